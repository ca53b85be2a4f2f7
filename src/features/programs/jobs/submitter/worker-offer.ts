/** What the scheduler knows of a worker: its latest offer, less what was started there since. */
import type { PeerId } from "../../../../core/ports.ts";
import type { Job } from "./job.ts";
import type { JobSpec, Offer } from "../protocol.ts";

export class Worker {
  /** Undefined while it is not connected. */
  offer: Offer | undefined;
  #startedCount = 0;
  /** Jobs that the offer does not take into account yet. */
  #unseen: (Pick<JobSpec, "cpus" | "memoryBytes"> & { readonly count: number })[] = [];

  get freeCpus(): number {
    return this.#unseen.reduce((free, { cpus }) => free - cpus, this.offer?.freeCpus ?? 0);
  }

  get freeMemoryBytes(): number {
    const free = this.offer?.freeMemoryBytes ?? 0;
    return this.#unseen.reduce((left, { memoryBytes }) => left - memoryBytes, free);
  }

  update(offer: Offer): void {
    this.offer = offer;
    this.#unseen = this.#unseen.filter(({ count }) => count > offer.seen);
  }

  started({ cpus, memoryBytes }: JobSpec): void {
    this.#unseen.push({ cpus, memoryBytes, count: ++this.#startedCount });
  }
}

type Facts = {
  hasContent(peer: PeerId, cid: string): boolean;
  roundTripMs(peer: PeerId): number;
};

/** A guess, which only has to tell large inputs from small ones. */
const bytesPerMs = 10_000;
/** A job on an idle machine is worth this delay, since jobs on a busy one share its disk and its caches. */
const busyMs = 200;

/** Roughly the time in milliseconds until the job can begin, with a preference for machines that are less busy. */
export function costOf(job: Job, peer: PeerId, worker: Worker, facts: Facts): number {
  const missing = job.spec.inputs.filter(({ cid }) => !facts.hasContent(peer, cid));
  const bytes = missing.reduce((sum, input) => sum + input.bytes, 0);
  const usedPart = 1 - worker.freeCpus / Math.max(1, worker.offer?.cpus ?? 1);
  return bytes / bytesPerMs + 3 * facts.roundTripMs(peer) + busyMs * usedPart;
}
