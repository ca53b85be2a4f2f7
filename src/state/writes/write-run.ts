/**
 * Tells whether single writes follow each other so quickly that they should leave together. A client that waits for each write to be
 * seen gains nothing from that, so writes that have waited alone double the run that the next needs.
 */
import type { Clock } from "../../core/ports.ts";
import { stateLimits } from "../limits.ts";

const { putGapMs, putRun } = stateLimits;

export class WriteRun {
  readonly #clock: Clock;
  #length = 0;
  #lengthNeeded: number = putRun.min;
  /** One write that waits alone can be chance. */
  #wasSingle = false;
  #repliedMs = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts a write, and returns true if it should wait for the next ones. */
  extend(): boolean {
    this.#length = this.#clock.monotonicMs() - this.#repliedMs <= putGapMs ? this.#length + 1 : 0;
    return this.#length >= this.#lengthNeeded;
  }

  /** A reply to a write of another kind ends the run. */
  onReplied(isOfRun: boolean): void {
    this.#repliedMs = isOfRun ? this.#clock.monotonicMs() : -Infinity;
  }

  /** Call it with the number of writes that have waited together. */
  onLeft(writes: number): void {
    if (writes > 1) this.#lengthNeeded = putRun.min;
    else if (this.#wasSingle)
      [this.#length, this.#lengthNeeded] = [0, Math.min(2 * this.#lengthNeeded, putRun.max)];
    this.#wasSingle = writes === 1;
  }
}
