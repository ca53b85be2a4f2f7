/** Measures how much memory a daemon returns after heavy writes, and what returning it costs. */
import { setTimeout as sleep } from "node:timers/promises";
import { rssMiBOf, usedCpuSeconds } from "../../support/process-usage.ts";
import { timed, times } from "../../support/runs.ts";
import { besideRelease, type Comparison } from "../../support/comparison.ts";
import { type Cluster, randomKey, threeDaemons } from "./writes.ts";

const restMs = 15_000;

async function measure({ pid, put, putAll, seen }: Cluster): Promise<number[]> {
  let written = 0;
  const nextKey = (): string => {
    written++;
    return randomKey();
  };
  /** Runs the concurrent puts and the batches of `compare writes`, and returns their rate. */
  const load = async (): Promise<number> => {
    const before = written;
    const ms = await timed(async () => {
      await Promise.all(Array.from({ length: 64 }, () => times(200, () => put(nextKey()))));
      await times(300, () => putAll(Array.from({ length: 100 }, nextKey)));
      await seen(written);
    });
    return ((written - before) * 1_000) / ms;
  };
  const rate = await load();
  const loadedMiB = rssMiBOf(pid);
  const cpuSeconds = usedCpuSeconds(pid);
  await sleep(restMs);
  const restCpuMs = (usedCpuSeconds(pid) - cpuSeconds) * 1_000;
  return [rate, loadedMiB, rssMiBOf(pid), restCpuMs, await load()];
}

export const memory: Comparison = besideRelease(
  "memory",
  [
    { what: "Entries written", unit: "/s" },
    { what: "RSS after that load", unit: "MiB" },
    { what: "RSS 15 s later", unit: "MiB" },
    { what: "CPU time in those 15 s", unit: "ms" },
    { what: "Entries written after that rest", unit: "/s" },
  ],
  (build) => async (folder, stack) => measure(await threeDaemons(folder, stack, [], build)),
);
