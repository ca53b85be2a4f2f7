/**
 * Publishes batches in order. In a run of writes that deliver their batches themselves (durability/deliveries.ts), or of single
 * writes that cannot join the open batch, gossip waits as long as it would for that batch. The other members then take many batches in
 * one read and one transaction.
 */
import type { Clock } from "../../core/ports.ts";
import type { LocalBatch } from "../author/author.ts";
import { stateLimits } from "../limits.ts";
import { WriteRun } from "./write-run.ts";

type PublishQueueDeps = { readonly clock: Clock; readonly publish: (batch: LocalBatch) => void };

export class PublishQueue {
  readonly #deps: PublishQueueDeps;
  readonly #waiting: LocalBatch[] = [];
  readonly #run: WriteRun;
  /** How many of the waiting batches `joinRun` has held back. */
  #ofRun = 0;
  #cancelPause: (() => void) | undefined;
  #deliveredMs = -Infinity;
  #cancelWait: (() => void) | undefined;

  constructor(deps: PublishQueueDeps) {
    this.#deps = deps;
    this.#run = new WriteRun(deps.clock);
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

  /**
   * Call it when the commit of a single write begins, and the returned function once that is on disk. Its batch waits only if enough
   * others have just preceded it, and only until they pause.
   */
  joinRun(): (batch: LocalBatch) => void {
    const { clock } = this.#deps;
    const waits = this.#run.extend();
    this.#cancelPause?.();
    return (batch) => {
      this.#run.onReplied(true);
      if (!waits) return this.add(batch);
      this.#waiting.push(batch);
      this.#ofRun++;
      this.#cancelWait ??= clock.after(stateLimits.openBatchMs, () => this.flush());
      this.#cancelPause = clock.after(stateLimits.putGapMs, () => this.flush());
    };
  }

  flush(): void {
    if (this.#ofRun > 0) this.#run.onLeft(this.#ofRun);
    this.#ofRun = 0;
    this.#cancelPause?.();
    this.#cancelWait?.();
    this.#cancelWait = undefined;
    for (const batch of this.#waiting.splice(0)) this.#deps.publish(batch);
  }
}
