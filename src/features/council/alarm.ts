import type { Clock } from "../../core/ports.ts";

/** Runs background work at the earliest time that was asked for, and never twice at once. */
export class Alarm {
  readonly #clock: Clock;
  readonly #work: () => Promise<void>;
  #state: "waiting" | "running" | "stopped" = "waiting";
  #dueMs = Number.POSITIVE_INFINITY;
  #cancel: (() => void) | undefined;

  /** `work` must not reject. */
  constructor(clock: Clock, work: () => Promise<void>) {
    this.#clock = clock;
    this.#work = work;
  }

  within(delayMs: number): void {
    const dueMs = this.#clock.monotonicMs() + delayMs;
    if (dueMs >= this.#dueMs) return;
    this.#dueMs = dueMs;
    if (this.#state !== "waiting") return;
    this.#cancel?.();
    this.#cancel = this.#clock.after(Math.max(0, delayMs), () => void this.#run());
  }

  stop(): void {
    this.#state = "stopped";
    this.#cancel?.();
  }

  async #run(): Promise<void> {
    this.#state = "running";
    this.#dueMs = Number.POSITIVE_INFINITY;
    await this.#work();
    const askedMs = this.#dueMs - this.#clock.monotonicMs();
    if (this.#state === "running") this.#state = "waiting";
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.within(askedMs);
  }
}
