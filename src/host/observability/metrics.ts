/** Metrics: named counters, histograms of durations, and the resource usage of this process. */
import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import { Histogram } from "../../core/histogram.ts";
import type { Metrics } from "../../core/ports.ts";
import { hostLimits } from "../limits.ts";
import { takeTimerDelayMs, timerDelays } from "../system.ts";

/** Counts for names over the limit. Above zero it shows that names are built from data, which is a bug. */
const overflowCounter = "metrics.names_over_limit";

export function createMetrics(namesMax: number = hostLimits.metricNamesMax): Metrics {
  const counters = new Map<string, number>();
  const histograms = {
    "write.durable": new Histogram(),
    "write.seen": new Histogram(),
    "sync.session": new Histogram(),
    "event_loop.delay": timerDelays,
  };
  return {
    count(name, by = 1) {
      const known = counters.has(name) || counters.size < namesMax;
      const counter = known ? name : overflowCounter;
      counters.set(counter, (counters.get(counter) ?? 0) + by);
    },
    observe: (name, durationMs) => histograms[name].add(durationMs),
    duration: (name) => histograms[name].read(),
    read: () => Object.fromEntries([...counters].toSorted(([a], [b]) => (a < b ? -1 : 1))),
  };
}

export type ResourceUsage = {
  readonly rssBytes: number;
  /** Used JavaScript heap, without worker threads. */
  readonly heapBytes: number;
  readonly cpuMs: number;
};

export type ProcessStats = ResourceUsage & {
  readonly pid: number;
  readonly loopDelayMaxMs: number;
  readonly liveHeapBytes?: number;
};

let collected: Pick<ProcessStats, "liveHeapBytes"> = {};

/** The young generation is left out: it has filled again by the time that anybody hears of a collection. */
export function noteFullCollection(): void {
  const old = getHeapSpaceStatistics().filter(({ space_name: name }) => !name.startsWith("new_"));
  collected = { liveHeapBytes: old.reduce((sum, space) => sum + space.space_used_size, 0) };
}

export function readResourceUsage(): ResourceUsage {
  const { user, system } = process.cpuUsage();
  return {
    rssBytes: process.memoryUsage.rss(),
    heapBytes: getHeapStatistics().used_heap_size,
    cpuMs: Math.round((user + system) / 1000),
  };
}

/** `loopDelayMaxMs` covers the time since the last call. */
export function readProcessStats(): ProcessStats {
  return {
    ...readResourceUsage(),
    ...collected,
    pid: process.pid,
    loopDelayMaxMs: Math.round(takeTimerDelayMs() * 10) / 10,
  };
}
