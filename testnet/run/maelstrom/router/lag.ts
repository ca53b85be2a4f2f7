/** Tells from the lateness of a timer whether the router keeps up. If it does not, timeouts and latencies say nothing about the program. */

export const tickMs = 100;
/** One delay of this length ends the test. */
const stallMs = 1_500;
/** So does a series of these. The shorter delays of a busy machine do not add up, since the router catches up after each. */
const slowMs = 500;
const slowTicksMax = 5;

export class Lag {
  /** The most that one tick was late. */
  longestMs = 0;
  #slowTicks = 0;
  #lastMs: number | undefined;

  tick(nowMs: number): void {
    const lateMs = nowMs - (this.#lastMs ?? nowMs) - tickMs;
    this.#lastMs = nowMs;
    this.longestMs = Math.max(this.longestMs, Math.round(lateMs));
    this.#slowTicks = lateMs > slowMs ? this.#slowTicks + 1 : 0;
  }

  get isBehind(): boolean {
    return this.longestMs > stallMs || this.#slowTicks >= slowTicksMax;
  }
}
