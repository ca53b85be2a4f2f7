/** The events that one subscriber has not handled yet. */
import { BoundedQueue } from "../../../core/bounded-queue.ts";
import type { UserEvent } from "./event.ts";
import { eventLimits } from "./limits.ts";

export type QueuedEvent = UserEvent & {
  /** Counts the following events that found the queue full. */
  readonly missedAfter?: number;
  /** Events of its author, of any topic, never reached this node since the one before it. */
  readonly afterLoss?: true;
};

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
  put(event: QueuedEvent): boolean {
    if (this.#bytes + queuedBytes(event) > eventLimits.queueBytesMax) {
      const last = this.#events.pop()!;
      this.#events.push({ ...last, missedAfter: (last.missedAfter ?? 0) + 1 });
      return false;
    }
    this.#events.push(event);
    this.#bytes += queuedBytes(event);
    this.#arrivals.put(true);
    return true;
  }

  /** Waits for events, and returns the first ones. They stay until `remove`. */
  async peek(max: number, signal: AbortSignal): Promise<QueuedEvent[]> {
    signal.throwIfAborted();
    while (this.length === 0) await this.#arrivals.take(signal);
    return this.#events.slice(0, max);
  }

  /** Returns the removed events, with any loss that was noted since `peek`. */
  remove(count: number): QueuedEvent[] {
    const events = this.#events.splice(0, count);
    for (const event of events) this.#bytes -= queuedBytes(event);
    return events;
  }
}

function queuedBytes({ data }: UserEvent): number {
  return data.length + eventLimits.queuedOverheadBytes;
}
