import { beforeEach, expect, test } from "vitest";
import { planOf } from "../../harness/roaming/plan.ts";
import { runPlan } from "../../harness/roaming/run-plan.ts";
import { launchersOf } from "../../harness/roaming/builds.ts";
import {
  checkMs,
  needsProxies,
  needsRouters,
  startWorkingGroup,
  testedBuilds,
  veryPatient,
} from "./roaming-of-test.ts";
import { serverAndLaptops } from "../../harness/roaming/worlds.ts";
import { lastRelease } from "../../harness/releases/build.ts";

/** Three consecutive seeds have one group of each size. */
const seeds = [1, 2, 3].map((offset) => Number(process.env["PROPERTY_SEED"]) + offset);

beforeEach(needsRouters);
beforeEach(needsProxies);

test.for(seeds)("members work together after each step of seed %i", veryPatient, async (seed) => {
  const lines = [
    `replay: npm run bench -- roaming --from ${seed} --seeds 1 --builds ${testedBuilds}`,
  ];
  const { failure } = await runPlan(planOf(seed, 5, { allowsOffice: testedBuilds === "current" }), {
    launchers: launchersOf(testedBuilds),
    env: process.env,
    timeoutMs: checkMs,
    print: (line) => void lines.push(line),
  });
  expect(failure, lines.join("\n")).toBeUndefined();
});

test.for([
  { relay: "current", builds: `current,${lastRelease}` },
  { relay: "released", builds: `${lastRelease},current` },
])(
  "a group that is half on the last release carries all traffic through a $relay relay",
  veryPatient,
  async ({ builds }) => {
    const net = await startWorkingGroup(serverAndLaptops("server", "home", "cafe", "flat"), builds);
    expect(net.expected.working).toHaveLength(6);
  },
);
