/**
 * The two times that a voter saves with each write.
 *
 * - Its running time over all restarts is a lower bound of the real time, so leases age by it and never end early.
 * - The stamp of its last vote only grows. A member that has seen a stamp which the store does not know proves that it was rolled back.
 */
import type { Clock } from "../../../../core/ports.ts";
import { councilLimits } from "../limits.ts";

/** The last stamp before a restart, and the first one after it. */
type Pause = readonly [from: number, to: number];

export type VoterTimes = {
  readonly ranMs: number;
  readonly votedAt: number;
  /** Releases before 0.6.0 did not save them. */
  readonly pauses?: readonly Pause[];
};

export class VoterClock {
  /** As they were in the store at the start. */
  readonly atStart: VoterTimes;
  /** The last stamp that is on the disk, which is the only one that others may see. */
  flushedVote: number;
  readonly #clock: Clock;
  readonly #startedMs: number;
  #pauses: readonly Pause[];
  #lastVote: number;

  constructor(clock: Clock, saved: VoterTimes = { ranMs: 0, votedAt: 0 }) {
    this.#clock = clock;
    this.#startedMs = clock.monotonicMs();
    this.atStart = saved;
    this.flushedVote = saved.votedAt;
    this.#lastVote = saved.votedAt;
    this.#pauses = saved.pauses ?? [];
  }

  get now(): VoterTimes {
    const ranMs = this.atStart.ranMs + this.#clock.monotonicMs() - this.#startedMs;
    return { ranMs, votedAt: this.#lastVote, pauses: this.#pauses };
  }

  /** Stamps follow the wall clock, so a store that was rolled back skips those that it has forgotten. */
  stampVote(): void {
    const before = this.#lastVote;
    this.#lastVote = Math.max(before + 1, Math.floor(this.#clock.wallMs()));
    if (before !== this.atStart.votedAt) return;
    const pause: Pause = [before, this.#lastVote];
    this.#pauses = [...this.#pauses, pause].slice(-councilLimits.pausesRemembered);
  }

  hasForgotten(vote: number): boolean {
    return vote > this.#lastVote || this.#pauses.some(([from, to]) => from < vote && vote < to);
  }
}
