/** With a `time-limit`, the waits of a scenario add up to fixed times, so a fault that is slow to inject shortens the next wait. */
export const skippedText = "skipped, since the time limit has passed";

export class Timetable {
  readonly #endsAt: number;
  #dueAt = performance.now();

  constructor(limitMs: number) {
    this.#endsAt = this.#dueAt + limitMs;
  }

  get isOver(): boolean {
    return performance.now() > this.#endsAt;
  }

  /** Returns what is left of the next wait. */
  advance(waitMs: number): number {
    this.#dueAt += waitMs;
    return Math.max(0, this.#dueAt - performance.now());
  }
}
