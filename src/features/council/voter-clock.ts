/**
 * The two times that a voter saves with each write.
 *
 * - Its running time over all restarts is a lower bound of the real time, so leases age by it and never end early.
 * - The stamp of its last vote only grows. A member that has seen a stamp which the store does not know proves that it was rolled back.
 */
import type { Clock } from "../../core/ports.ts";

export type VoterTimes = { readonly ranMs: number; readonly votedAt: number };

export class VoterClock {
  /** As they were in the store at the start. */
  readonly atStart: VoterTimes;
  /** The last stamp that is on the disk, which is the only one that others may see. */
  flushedVote: number;
  readonly #clock: Clock;
  readonly #startedMs: number;
  #firstVote = Number.POSITIVE_INFINITY;
  #lastVote: number;

  constructor(clock: Clock, saved: VoterTimes = { ranMs: 0, votedAt: 0 }) {
    this.#clock = clock;
    this.#startedMs = clock.monotonicMs();
    this.atStart = saved;
    this.flushedVote = saved.votedAt;
    this.#lastVote = saved.votedAt;
  }

  get now(): VoterTimes {
    const ranMs = this.atStart.ranMs + this.#clock.monotonicMs() - this.#startedMs;
    return { ranMs, votedAt: this.#lastVote };
  }

  /** Stamps follow the wall clock, so a store that was rolled back skips those that it has forgotten. */
  stampVote(): void {
    this.#lastVote = Math.max(this.#lastVote + 1, Math.floor(this.#clock.wallMs()));
    this.#firstVote = Math.min(this.#firstVote, this.#lastVote);
  }

  hasForgotten(vote: number): boolean {
    return vote > this.atStart.votedAt && (vote < this.#firstVote || vote > this.#lastVote);
  }
}
