import type { Clock } from "./ports.ts";

/** A timer that fires at the earliest time requested since it last fired. */
export class Alarm {
  readonly #clock: Clock;
  readonly #onDue: (dueMs: number) => void;
  #timer: { readonly dueMs: number; readonly cancel: () => void } | "stopped" | undefined;

  constructor(clock: Clock, onDue: (dueMs: number) => void) {
    this.#clock = clock;
    this.#onDue = onDue;
  }

  /** `dueMs` is a time of the monotonic clock. */
  at(dueMs: number): void {
    this.#arm(dueMs, dueMs - this.#clock.monotonicMs());
  }

  after(delayMs: number): void {
    this.#arm(this.#clock.monotonicMs() + delayMs, delayMs);
  }

  /** Cancels the timer, and ignores all later requests. */
  stop(): void {
    if (this.#timer !== "stopped") this.#timer?.cancel();
    this.#timer = "stopped";
  }

  #arm(dueMs: number, delayMs: number): void {
    if (this.#timer === "stopped" || dueMs >= (this.#timer?.dueMs ?? Infinity)) return;
    this.#timer?.cancel();
    const cancel = this.#clock.after(delayMs, () => {
      this.#timer = undefined;
      this.#onDue(dueMs);
    });
    this.#timer = { dueMs, cancel };
  }
}
