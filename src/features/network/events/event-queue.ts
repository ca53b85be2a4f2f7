/** The events that one subscriber has not handled yet. */
import { BoundedQueue } from "../../../core/bounded-queue.ts";
import type { UserEvent } from "./event.ts";
import { eventLimits } from "./limits.ts";

/** `missedAfter` counts the following events that found the queue full. */
export type QueuedEvent = UserEvent & { readonly missedAfter?: number };

export class EventQueue {
  readonly #events: QueuedEvent[] = [];
  readonly #arrivals = new BoundedQueue<true>(1);
  #bytes = 0;

  get length(): number {
    return this.#events.length;
  }

  /**
   * Returns false if the queue is full. The loss is then noted on the last event, since no later one may ever come. A full queue is
   * longer than any batch, so that event has not been read yet.
   */
  put(event: UserEvent): boolean {
    const { queueMax, queueBytesMax } = eventLimits;
    if (this.length >= queueMax || this.#bytes + event.data.length > queueBytesMax) {
      const last = this.#events.pop()!;
      this.#events.push({ ...last, missedAfter: (last.missedAfter ?? 0) + 1 });
      return false;
    }
    this.#events.push(event);
    this.#bytes += event.data.length;
    this.#arrivals.put(true);
    return true;
  }

  /** Waits for events, and returns the first ones. They stay until `remove`. */
  async peek(max: number, signal: AbortSignal): Promise<QueuedEvent[]> {
    signal.throwIfAborted();
    while (this.length === 0) await this.#arrivals.take(signal);
    return this.#events.slice(0, max);
  }

  remove(count: number): void {
    for (const { data } of this.#events.splice(0, count)) this.#bytes -= data.length;
  }
}
