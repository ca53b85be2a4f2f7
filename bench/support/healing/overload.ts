/** An injected split of daemons that share one core. Needs `taskset`. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { cpuSecondsOf } from "../daemon-group.ts";
import { falseFailures, splitAndHeal, type Work } from "./faults.ts";
import { cpuSeconds, type Figures, type SplitGroup } from "./split-group.ts";
import { countFalse, untilAllAlive } from "./statuses.ts";

const calmPercentMax = 60;
const calmSampleSeconds = 3;
const calmWaitSecondsMax = 45;

/** Returns the cores that this process may use. */
export function allowedCores(): number[] {
  const list = /Cpus_allowed_list:\s*(\S+)/.exec(readFileSync("/proc/self/status", "utf8"))![1]!;
  return list.split(",").flatMap((range) => {
    const [first = 0, last = first] = range.split("-").map(Number);
    return Array.from({ length: last - first + 1 }, (_, offset) => first + offset);
  });
}

export async function pin({ members }: SplitGroup, cores: readonly number[]): Promise<void> {
  for (const { pid } of members)
    await promisify(execFile)("taskset", ["--all-tasks", "-cp", cores.join(","), `${pid}`]);
}

/** Resolves with the percentage of a core that the group still uses. */
async function untilCalm({ members }: SplitGroup): Promise<number> {
  for (let waited = calmSampleSeconds; ; waited += calmSampleSeconds) {
    const before = cpuSecondsOf(members);
    await sleep(1_000 * calmSampleSeconds);
    const percent = (100 * (cpuSecondsOf(members) - before)) / calmSampleSeconds;
    if (percent <= calmPercentMax || waited >= calmWaitSecondsMax) return percent;
  }
}

/** Does one run on a formed group, which stays pinned. Accusations count until the group is calm again. */
export async function runOverloaded(
  group: SplitGroup,
  core: number,
): Promise<{ figures: Figures; work: Work }> {
  const { members } = group;
  await pin(group, [core]);
  const percentBefore = await untilCalm(group);
  await untilAllAlive(members);
  const { times, work, ...cut } = await splitAndHeal(group, { rest: () => untilCalm(group) });
  await untilCalm(group);
  const figures = {
    ...times,
    [falseFailures]: countFalse(members, "failed", cut),
    "false suspicions": countFalse(members, "suspect", cut),
    "CPU seconds apart": work.split[cpuSeconds]! * members.length,
    "CPU seconds to heal": work.healing[cpuSeconds]! * members.length,
    "% of the core used before": percentBefore,
  };
  return { figures, work };
}
