/** Tells from the lateness of a timer whether the router keeps up. If it does not, timeouts and latencies say nothing about the program. */

export const tickMs = 100;
/** A busy machine delays each tick a little, which does no harm. */
const harmlessMs = 50;
/** This is below the shortest default timeout of a request. */
const debtMsMax = 1_500;

export class Lag {
  /** The most that one tick was late. */
  longestMs = 0;
  /** One long stall raises the debt as many short ones do, and punctual ticks pay it off. */
  #debtMs = 0;
  #lastMs: number | undefined;

  tick(nowMs: number): void {
    const lateMs = nowMs - (this.#lastMs ?? nowMs) - tickMs;
    this.#lastMs = nowMs;
    this.longestMs = Math.max(this.longestMs, Math.round(lateMs));
    this.#debtMs = Math.max(0, this.#debtMs + lateMs - harmlessMs);
  }

  get isBehind(): boolean {
    return this.#debtMs > debtMsMax;
  }
}
