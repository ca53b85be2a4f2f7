/** Makes 1 GiB of buffers that die at once, beside a heap as large as a daemon's, and says how often V8 collected all of it. */
import { constants, PerformanceObserver } from "node:perf_hooks";
import { getHeapStatistics } from "node:v8";
import { collectBuffersEarly } from "../../../src/host/process/heap.ts";

if (process.argv[2] === "early") collectBuffersEarly();
let collections = 0;
new PerformanceObserver((list) => {
  const entries = list.getEntries() as unknown as { detail: { kind: number } }[];
  collections += entries.filter(({ detail }) => {
    return detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
  }).length;
}).observe({ entryTypes: ["gc"] });

const heap = Array.from({ length: 300_000 }, (_, index) => ({ index, next: [index] }));
let mostBytes = 0;
for (let turn = 0; turn < 1_024; turn++) {
  for (let made = 0; made < 16; made++) Buffer.alloc(65_536);
  mostBytes = Math.max(mostBytes, getHeapStatistics().external_memory);
  await new Promise((resolve) => setTimeout(resolve, turn % 4 === 0 ? 1 : 0));
}
process.stdout.write(`${JSON.stringify({ collections, mostBytes, kept: heap.length })}\n`);
process.exit();
