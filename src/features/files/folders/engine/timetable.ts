import { Alarm } from "../../../../core/alarm.ts";
import type { Clock } from "../../../../core/ports.ts";

/** With many items, those that are due within this time share a wake-up, since each one reads them all. */
const slackMs = 25;

/** Items that each become due once, on a single timer. */
export class Timetable<Item> {
  readonly #clock: Clock;
  readonly #onDue: (item: Item) => void;
  readonly #dueMs = new Map<Item, number>();
  readonly #alarm: Alarm;

  constructor(clock: Clock, onDue: (item: Item) => void) {
    this.#clock = clock;
    this.#onDue = onDue;
    this.#alarm = new Alarm(clock, (atMs) => this.#fire(atMs));
  }

  get size(): number {
    return this.#dueMs.size;
  }

  /** An item that is due earlier stays so. */
  add(item: Item, delayMs: number): void {
    const dueMs = this.#clock.monotonicMs() + delayMs;
    if (dueMs >= (this.#dueMs.get(item) ?? Infinity)) return;
    this.#dueMs.set(item, dueMs);
    this.#alarm.at(dueMs);
  }

  has(item: Item): boolean {
    return this.#dueMs.has(item);
  }

  delete(item: Item): void {
    this.#dueMs.delete(item);
  }

  stop(): void {
    this.#alarm.stop();
  }

  #fire(atMs: number): void {
    const nowMs = Math.max(atMs, this.#clock.monotonicMs());
    let nextMs = Infinity;
    for (const [item, dueMs] of this.#dueMs) {
      if (dueMs > nowMs) nextMs = Math.min(nextMs, dueMs);
      else if (this.#dueMs.delete(item)) this.#onDue(item);
    }
    this.#alarm.at(Math.max(nextMs, nowMs + slackMs));
  }
}
