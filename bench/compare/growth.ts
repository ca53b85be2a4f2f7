/** What a growing group costs, beside the last release. */
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../src/core/percentile.ts";
import { connectionsOf, cpuSecondsOf, formGroup, healingMs, untilListed } from "../daemon-group.ts";
import { timed } from "../speed/runs.ts";
import { besideRelease, type Comparison } from "./comparison.ts";
import { idleInTestnet, spreadInTestnet } from "./groups.ts";

const forty = besideRelease(
  "forty",
  [
    { what: "CPU to form 40 members", unit: "s", required: 1.15, goal: 1 },
    { what: "Median connections then", unit: "links" },
    { what: "Until all list a frozen member as failed", unit: "s", required: 1.25, goal: 1 },
    { what: "Healing a 20/20 partition", unit: "s", required: 1.25, goal: 1 },
  ],
  (build) => async (folder, stack) => {
    const group = await formGroup(folder, stack, 40, build);
    await sleep(10_000);
    const formed = [cpuSecondsOf(group), median(await connectionsOf(group))];
    const detectionsMs: number[] = [];
    for (const frozen of [group[10]!, group[20]!, group[30]!]) {
      const others = group.filter((daemon) => daemon !== frozen);
      frozen.signal("SIGSTOP");
      detectionsMs.push(await timed(() => untilListed(others, "failed", 1)));
      frozen.signal("SIGCONT");
      await untilListed(group, "alive", group.length);
    }
    return [...formed, median(detectionsMs) / 1_000, (await healingMs(group)) / 1_000];
  },
);

const ten = besideRelease(
  "ten",
  [{ what: "One write to all of 10 nodes", unit: "ms", required: 1.25, goal: 1 }],
  spreadInTestnet,
);

const twenty = besideRelease(
  "twenty",
  [{ what: "Idle CPU per minute, in a settled group of 20", unit: "s", required: 1.15, goal: 1 }],
  idleInTestnet,
);

export const growth: readonly Comparison[] = [forty, twenty, ten];
