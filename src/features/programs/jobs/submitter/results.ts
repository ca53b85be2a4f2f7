/**
 * Keeps the results of this node's jobs in the block store. A part that the user has received is only cached, so it makes room when
 * `files.quota` is full. Any other part stays for as long as its job, even if a delivered one has the same content.
 */
import { CoterieError } from "../../../../core/errors.ts";
import type { Clock } from "../../../../core/ports.ts";
import type { ContentCache } from "../../../files/shares/content-cache.ts";
import { ContentUses } from "../content-uses.ts";
import type { LocalWorker } from "../worker/local-worker.ts";
import { type Job, type ResultPart, storedParts } from "./job.ts";

type ResultsDeps = {
  readonly clock: Clock;
  readonly cache: ContentCache;
  readonly uses: ContentUses;
  readonly localWorker: Pick<LocalWorker, "running">;
};

export class Results {
  readonly #deps: ResultsDeps;
  readonly #cachedUses: ContentUses;

  constructor(deps: ResultsDeps) {
    this.#deps = deps;
    const release = (cid: string): void => deps.cache.remove(cid);
    this.#cachedUses = new ContentUses(deps.clock, { kept: () => [], release });
  }

  add(job: Job): void {
    for (const stored of storedParts(job)) this.#usesOf(stored).add([stored]);
  }

  remove(job: Job): void {
    for (const stored of storedParts(job)) this.#usesOf(stored).remove([stored]);
  }

  /** Call it before `markDelivered`, or the parts would become garbage. */
  async cache(job: Job, parts: readonly ResultPart[]): Promise<void> {
    for (const { cid, part } of storedParts(job)) {
      if (parts.includes(part)) await this.#deps.cache.add(cid);
    }
  }

  markDelivered(job: Job, parts: readonly ResultPart[]): void {
    this.remove(job);
    job.delivered = [...new Set([...(job.delivered ?? []), ...parts])];
    this.add(job);
  }

  /** Frees the space in time for the user's next command, unless a job that runs here may be storing the same content. */
  releaseNow(): void {
    if (this.#deps.localWorker.running().length > 0) return;
    this.#deps.uses.releaseNow();
    this.#cachedUses.releaseNow();
  }

  #usesOf({ isDelivered }: { readonly isDelivered: boolean }): ContentUses {
    return isDelivered ? this.#cachedUses : this.#deps.uses;
  }
}

export function evictedParts(job: Job, cache: Pick<ContentCache, "has">): ResultPart[] {
  return storedParts(job)
    .filter(({ cid, isDelivered }) => isDelivered && !cache.has(cid))
    .map(({ part }) => part);
}

export function deliveredBy(jobs: readonly Job[], cid: string): Job | undefined {
  return jobs.findLast((job) =>
    storedParts(job).some((stored) => stored.isDelivered && stored.cid === cid),
  );
}

export function evictionError({ id }: Job): CoterieError {
  const message = `this result of job ${id.slice(0, 8)} was delivered, and later evicted to make room`;
  return new CoterieError("NOT_FOUND", message, {
    hint: "use the copy that you received, or run the job again",
  });
}
