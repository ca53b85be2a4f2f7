/**
 * Returns the heap's unused pages to the system once a load has ended. V8 collects garbage as it
 * allocates, so a resting daemon would keep them. No timer runs unless the heap has grown.
 */
import type { Clock } from "../../core/ports.ts";
import { IntervalTokenBucket } from "../../core/token-bucket.ts";

const MiB = 1024 * 1024;
const growthBytesMin = 16 * MiB;
/** Shrinking blocks the event loop in proportion to the heap, so a larger one is left to V8. */
const heapBytesMax = 192 * MiB;
/** The process rests if its event loop is busy for at most 5% of this time. */
const restMs = 4_000;
const busyMsMax = 0.05 * restMs;
/** A periodic load would otherwise pay for a pause, and for growing again, in every period. */
const shrinksBurst = 3;
const shrinkIntervalMs = 300_000;

type HeapShrinkerDeps = {
  readonly clock: Clock;
  /** The resident size of the heap, including garbage and free space. */
  readonly heapBytes: () => number;
  /** How long the event loop has been busy. By CPU time, a starved process would seem to rest. */
  readonly busyMs: () => number;
  readonly shrink: () => void;
};

export class HeapShrinker {
  readonly #deps: HeapShrinkerDeps;
  readonly #shrinks = new IntervalTokenBucket(shrinksBurst, shrinkIntervalMs);
  /** The size of the heap at the start, or after it was last shrunk. */
  #restingBytes: number;
  #cancel: (() => void) | undefined;

  constructor(deps: HeapShrinkerDeps) {
    this.#deps = deps;
    this.#restingBytes = deps.heapBytes();
  }

  /** Call it after each garbage collection. */
  onCollection(): void {
    if (this.#cancel === undefined && this.#isWorthShrinking()) this.#awaitRest();
  }

  stop(): void {
    this.#cancel?.();
  }

  #isWorthShrinking(): boolean {
    const bytes = this.#deps.heapBytes();
    return bytes >= this.#restingBytes + growthBytesMin && bytes <= heapBytesMax;
  }

  #awaitRest(): void {
    const { clock, busyMs } = this.#deps;
    const beforeMs = busyMs();
    this.#cancel = clock.after(restMs, () => this.#shrinkIfResting(busyMs() - beforeMs));
  }

  #shrinkIfResting(busyMs: number): void {
    const { clock, heapBytes, shrink } = this.#deps;
    this.#cancel = undefined;
    if (!this.#isWorthShrinking()) return;
    const nowMs = clock.monotonicMs();
    if (busyMs > busyMsMax || !this.#shrinks.has(nowMs)) return this.#awaitRest();
    this.#shrinks.take(nowMs);
    shrink();
    this.#restingBytes = heapBytes();
  }
}
