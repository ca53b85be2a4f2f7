/**
 * Publishes batches in order. In a run of writes that deliver their batches themselves (durability/deliveries.ts), gossip waits as long
 * as it would for an open batch. The other members then take many batches in one transaction.
 */
import type { Clock } from "../../core/ports.ts";
import type { LocalBatch } from "../author/author.ts";
import { stateLimits } from "../limits.ts";

type PublishQueueDeps = { readonly clock: Clock; readonly publish: (batch: LocalBatch) => void };

export class PublishQueue {
  readonly #deps: PublishQueueDeps;
  readonly #waiting: LocalBatch[] = [];
  #deliveredMs = -Infinity;
  #cancelWait: (() => void) | undefined;

  constructor(deps: PublishQueueDeps) {
    this.#deps = deps;
  }

  add(batch: LocalBatch, isDelivered = false): void {
    const { clock } = this.#deps;
    this.#waiting.push(batch);
    if (!isDelivered) return this.flush();
    const nowMs = clock.monotonicMs();
    const isRun = nowMs - this.#deliveredMs < stateLimits.openBatchMs;
    this.#deliveredMs = nowMs;
    if (isRun) this.#cancelWait ??= clock.after(stateLimits.openBatchMs, () => this.flush());
    else this.flush();
  }

  flush(): void {
    this.#cancelWait?.();
    this.#cancelWait = undefined;
    for (const batch of this.#waiting.splice(0)) this.#deps.publish(batch);
  }
}
