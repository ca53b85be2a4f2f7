/**
 * Collects short-lived buffers early. V8 counts buffers as part of its heap and runs a full collection after every 20 to 60 MiB
 * of new ones. During a transfer that was 160 collections per GiB and half of the CPU time. A minor collection frees
 * short-lived buffers too, in about a millisecond, so this module triggers one for every 8 MiB of new buffers.
 */
import { constants, type NodeGCPerformanceDetail, PerformanceObserver } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { systemClock } from "../system.ts";

const MiB = 1024 * 1024;
const buffersBytesMax = 8 * MiB;
/**
 * How much the heap may grow during that time before V8 runs a full collection. V8's own limit is so low that one collection
 * would follow another.
 */
const heapGrowthBytes = 32 * MiB;
/** About V8's default, which is lower for small heaps. */
const growthPercentMin = 50;
const bufferCheckMs = 2;
/** Stops after this time without a minor collection. */
const bufferQuietMs = 1_500;

function exposeGarbageCollector(): NodeJS.GCFunction {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as NodeJS.GCFunction;
  setFlagsFromString("--no-expose-gc");
  return collect;
}

/**
 * Runs one full garbage collection. Startup leaves about 35 MB of garbage (compiled schemas, parsed modules), which V8 would
 * keep for minutes in an idle daemon (measured: 136 MB resident before, 101 MB after).
 */
export function collectGarbage(): void {
  exposeGarbageCollector()();
}

/** Starts collecting early; the returned function stops it. Call it once per process, since V8's flags are global. */
export function collectBuffersEarly(): () => void {
  const watch = new BufferCollector();
  const observer = new PerformanceObserver((list) => {
    // the types do not declare `detail`
    const entries = list.getEntries() as unknown as { detail: NodeGCPerformanceDetail }[];
    const isFull = entries.some(
      ({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR,
    );
    if (isFull) watch.begin();
  });
  observer.observe({ entryTypes: ["gc"] });
  return () => {
    observer.disconnect();
    watch.end();
  };
}

/** Starts after a full collection, which buffers may have caused, and stops when no more are allocated. */
class BufferCollector {
  /** Created on first use, since its V8 context takes memory. */
  #collect: NodeJS.GCFunction | undefined;
  #cancel: (() => void) | undefined;
  /** The smallest size of all buffers since the last collection. */
  #leastBytes = 0;
  #movedAtMs = 0;
  #hasRoom = false;

  begin(): void {
    if (this.#cancel !== undefined) return;
    this.#leastBytes = getHeapStatistics().external_memory;
    this.#movedAtMs = systemClock.monotonicMs();
    this.#look();
  }

  end(): void {
    this.#cancel?.();
    this.#cancel = undefined;
    if (this.#hasRoom) setFlagsFromString("--heap-growing-percent=0"); // V8's default
    this.#hasRoom = false;
  }

  #look(): void {
    const { external_memory: bytes, used_heap_size: heapBytes } = getHeapStatistics();
    this.#leastBytes = Math.min(this.#leastBytes, bytes);
    if (bytes - this.#leastBytes > buffersBytesMax) {
      if (!this.#hasRoom) allowHeapGrowth(heapBytes);
      this.#hasRoom = true;
      this.#collect ??= exposeGarbageCollector();
      this.#collect({ type: "minor" });
      this.#leastBytes = getHeapStatistics().external_memory;
      this.#movedAtMs = systemClock.monotonicMs();
    } else if (systemClock.monotonicMs() - this.#movedAtMs > bufferQuietMs) {
      this.end();
      return;
    }
    this.#cancel = systemClock.after(bufferCheckMs, () => this.#look());
  }
}

function allowHeapGrowth(heapBytes: number): void {
  const percent = Math.ceil((100 * heapGrowthBytes) / heapBytes);
  setFlagsFromString(`--heap-growing-percent=${Math.max(growthPercentMin, percent)}`);
}
