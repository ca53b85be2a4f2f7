/**
 * Ends the programs of cancelled jobs, and brings back what they have printed. The job itself has ended at once; its attempt is `awaited`
 * until the output is here or known to be lost, also across restarts and while the worker is away.
 */
import { toCoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import type { AttemptReport, Outcome, SubmitterLine, WorkerLine } from "../protocol.ts";
import { type Attempt, awaitedAttempt, type Job } from "./job.ts";

type CancellationsDeps = {
  send(peer: PeerId, line: SubmitterLine): void;
  isConnected(peer: PeerId): boolean;
  /** Fetches the outcome from the worker, and makes it that of the job. */
  keep(job: Job, peer: PeerId, outcome: Outcome): Promise<void>;
  /** The job must be saved, and then its worker can forget the attempt. */
  settled(job: Job, attempt: Attempt): void;
};

type Awaited = { readonly job: Job; readonly attempt: Attempt; isFetching: boolean };

export class Cancellations {
  readonly #deps: CancellationsDeps;
  /** By the ids of the attempts. */
  readonly #awaited = new Map<string, Awaited>();

  constructor(deps: CancellationsDeps) {
    this.#deps = deps;
  }

  /** The workers that have yet to answer. */
  peers(): PeerId[] {
    return [...this.#awaited.values()].map(({ attempt }) => attempt.peerId);
  }

  /** Takes any job that has ended. */
  add(job: Job): void {
    const attempt = awaitedAttempt(job);
    if (attempt === undefined) return;
    const awaited = { job, attempt, isFetching: false };
    this.#awaited.set(attempt.id, awaited);
    this.#endProgram(attempt);
    const isConnected = this.#deps.isConnected(attempt.peerId);
    attempt.problem = isConnected
      ? null
      : "the member cannot be reached, so the program may still run";
  }

  remove(job: Job): void {
    const attempt = awaitedAttempt(job);
    if (attempt !== undefined && this.#awaited.delete(attempt.id))
      this.#deps.send(attempt.peerId, { forget: attempt.id });
  }

  /** Takes the first line of a worker. */
  connected(peer: PeerId, { attempts = [] }: WorkerLine): void {
    for (const awaited of this.#awaited.values()) {
      const { id, peerId } = awaited.attempt;
      if (peerId !== peer || awaited.isFetching) continue;
      if (!attempts.includes(id)) this.#settle(awaited, "the member no longer has the job");
    }
  }

  /** Returns false if the report is about another attempt. */
  reported(peer: PeerId, { id, state, reason, outcome }: AttemptReport): boolean {
    const awaited = this.#awaited.get(id);
    if (awaited?.attempt.peerId !== peer) return false;
    if (awaited.isFetching) return true;
    if (outcome !== null) void this.#fetch(awaited, { ...outcome, files: null });
    else if (state === "returned" || state === "ended")
      this.#settle(awaited, reason ?? "the member returned the job");
    else this.#endProgram(awaited.attempt);
    return true;
  }

  #endProgram({ id, peerId }: Attempt): void {
    this.#deps.send(peerId, { forget: id, keepsOutput: true });
  }

  async #fetch(awaited: Awaited, outcome: Outcome): Promise<void> {
    const { peerId } = awaited.attempt;
    awaited.isFetching = true;
    try {
      await this.#deps.keep(awaited.job, peerId, outcome);
      this.#settle(awaited);
    } catch (error) {
      // A worker that was lost reports the attempt again when it is back.
      if (this.#deps.isConnected(peerId)) this.#settle(awaited, toCoterieError(error).message);
    } finally {
      awaited.isFetching = false;
    }
  }

  #settle({ job, attempt }: Awaited, whyLost?: string): void {
    if (!this.#awaited.delete(attempt.id)) return; // The job was removed.
    attempt.output = whyLost === undefined ? "kept" : "lost";
    attempt.problem = whyLost === undefined ? null : `its output is lost: ${whyLost}`;
    this.#deps.settled(job, attempt);
  }
}
