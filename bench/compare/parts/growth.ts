/** What a growing group costs, beside the last release. */
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../../src/core/percentile.ts";
import {
  connectionsOf,
  cpuSecondsOf,
  formGroup,
  healGroup,
  splitGroup,
  startMember,
  untilListed,
} from "../../support/daemon-group.ts";
import { timed } from "../../support/runs.ts";
import { besideRelease, type Comparison } from "../../support/comparison.ts";
import { idleCpuSeconds, idleInTestnet, settleMs, spreadInTestnet } from "./groups.ts";
import { lastRelease } from "../../../harness/releases/build.ts";

const release = lastRelease;
/** A thawed member concludes that it slept, and holds all suspicions for 15 s. It would be the last to notice the next fault. */
const restAfterThawMs = 20_000;

const forty = besideRelease(
  "forty",
  [
    { what: "CPU to form 40 members", unit: "s" },
    { what: "Median connections then", unit: "links" },
    { what: "Until all list a frozen member as failed", unit: "s" },
    { what: "Healing a 20/20 partition", unit: "s" },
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
      await sleep(restAfterThawMs);
    }
    await splitGroup(group);
    return [...formed, median(detectionsMs) / 1_000, (await timed(() => healGroup(group))) / 1_000];
  },
  release,
);

const ten = besideRelease(
  "ten",
  [{ what: "One write to all of 10 nodes", unit: "ms" }],
  spreadInTestnet,
  release,
);

const twenty = besideRelease(
  "twenty",
  [{ what: "Idle CPU per minute, in a settled group of 20", unit: "s" }],
  idleInTestnet,
  release,
);

/** The twenty restart once the others have left, so that they know those only from their disks. */
const gone = besideRelease(
  "gone",
  [
    {
      what: "Idle CPU per minute among 20, with 50 more that are gone",
      unit: "s",
    },
  ],
  (build) => async (folder, stack) => {
    const all = await formGroup(folder, stack, 70, build);
    for (const daemon of all) daemon.askToStop();
    await Promise.all(all.map(({ ended }) => ended));
    const group = [];
    while (group.length < 20)
      group.push(await startMember({ folder, stack, build }, `n${group.length}`));
    await untilListed(group, "alive", group.length);
    return idleCpuSeconds(
      group.map(({ pid }) => pid),
      settleMs,
    );
  },
  release,
);

export const growth: readonly Comparison[] = [forty, twenty, gone, ten];
