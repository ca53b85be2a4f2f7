/**
 * `npm run bench -- split [--nodes 30] [--runs 3] [--builds current,COMMIT,serf] [--only split,outage,frozen] [--rest-seconds 20]
 * [--apart-seconds 35] [--logs DIR]`: packets between the halves of a group are dropped for that time or until all have noticed, and later
 * for 5 s. Then one member freezes. A build is `current`, a commit, the path of a built checkout, or `serf`. In a group of
 * `current+COMMIT`, every other member runs that release.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { median } from "../../src/core/percentile.ts";
import { checkoutOf } from "../../harness/roaming/builds.ts";
import { cpuSecondsOf } from "../support/daemon-group.ts";
import { formAcrossLink } from "../support/healing/daemons.ts";
import {
  falseFailures,
  freezeOne,
  interrupt,
  splitAndHeal,
  toDetect,
  toHeal,
} from "../support/healing/faults.ts";
import { byRun, Results, saveLogs } from "../support/healing/results.ts";
import { formSerf } from "../support/healing/serf.ts";
import type { Figures, SplitGroup } from "../support/healing/split-group.ts";
import { countAccusations, countFalse, untilAllAlive } from "../support/healing/statuses.ts";
import {
  type Measurement,
  report,
  requireThat,
  wholeNumber,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { withOwnLoopback } from "../support/own-loopback.ts";
import { parseFlags } from "../../scripts/flags.ts";
import { lastRelease } from "../../harness/releases/build.ts";

const release = lastRelease;
const allParts = ["split", "outage", "frozen"];
const outageMs = 5_000;
const outageFailures = "false failures of the own half in an outage";
const toDetectFrozen = "seconds to detect a frozen member";

const { values } = parseFlags({
  options: {
    nodes: { type: "string", default: "30" },
    runs: { type: "string", default: "3" },
    builds: { type: "string", default: `current,${release},serf` },
    only: { type: "string", default: allParts.join(",") },
    "rest-seconds": { type: "string", default: "20" },
    "apart-seconds": { type: "string", default: "35" },
    logs: { type: "string" },
  },
});
const size = wholeNumber("--nodes", values.nodes, 2);
const runs = wholeNumber("--runs", values.runs, 1);
const restMs = 1_000 * wholeNumber("--rest-seconds", values["rest-seconds"], 0);
const apartMsMin = 1_000 * wholeNumber("--apart-seconds", values["apart-seconds"], 0);
const only = values.only.split(",");
requireThat(
  only.every((part) => allParts.includes(part)),
  `--only lists some of ${allParts.join(",")}`,
);
const builds = values.builds.split(",");
// A release is built first, since the namespace has no registry.
const checkouts = new Map(
  builds.filter((name) => name !== "serf").map((name) => [name, name.split("+").map(checkoutOf)]),
);
const results = new Results();

/** No bound refers to these. */
const skipped: Readonly<Record<string, string>> = { serf: "outage", [release]: "frozen" };
const partsOf = (build: string): string[] => only.filter((part) => part !== skipped[build]);

async function rest({ members }: SplitGroup): Promise<void> {
  await sleep(restMs);
  await untilAllAlive(members);
}

/** All builds stay apart for equally long. One that notices sooner would otherwise heal while its halves are still regrouping. */
function splitEvenly(group: SplitGroup): ReturnType<typeof splitAndHeal> {
  // Reading all metrics would load the daemons just before the cut, and this benchmark reports no counts.
  return splitAndHeal({ ...group, counts: () => Promise.resolve({}) }, { apartMsMin });
}

/** Accusations are counted after the rest that follows a fault, since some come late. */
async function* figuresOf(group: SplitGroup, build: string): AsyncGenerator<Figures> {
  const { members } = group;
  const parts = partsOf(build);
  await rest(group);
  yield { "CPU seconds to form and rest": cpuSecondsOf(members) };
  if (parts.includes("split")) {
    const cpuBefore = cpuSecondsOf(members);
    const split = await splitEvenly(group);
    yield split.times;
    await rest(group);
    yield { "CPU seconds of the split and its healing": cpuSecondsOf(members) - cpuBefore };
    yield { [falseFailures]: countFalse(members, "failed", split) };
    // Serf does not log the suspicions that it hears of.
    if (build !== "serf") yield { "false suspicions": countFalse(members, "suspect", split) };
  }
  if (parts.includes("outage")) {
    const outage = await interrupt(group, outageMs);
    await rest(group);
    const { own, other } = countAccusations(members, "failed", outage);
    yield { [outageFailures]: own, "failures of the other half in an outage": other };
  }
  if (parts.includes("frozen")) yield { [toDetectFrozen]: await freezeOne(group) };
}

async function runOnce(folder: string, build: string, run: number): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const checkout = checkouts.get(build);
  const group =
    checkout === undefined
      ? await formSerf(stack, size)
      : await formAcrossLink(folder, stack, size, checkout);
  const { logs } = values;
  if (logs !== undefined) stack.defer(() => saveLogs(group, logs, `split-${build}-${run}`));
  for await (const figures of figuresOf(group, build)) results.add(build, run, figures);
}

function* verdictsOn(build: string): Generator<Measurement> {
  yield* results.ratio(toDetect, build, "serf", 0.85);
  yield* results.ratio(toHeal, build, release, 1);
  yield* results.ratio(toDetectFrozen, build, "serf", 1);
  const theirs = results.of(release, outageFailures);
  if (theirs.length === 0) return;
  const ours = results.of(build, outageFailures);
  yield {
    what: `${outageFailures}, ${build} beside ${release}`,
    wanted: median(theirs),
    value: median(ours),
    unit: "faults",
    details: byRun(ours),
  };
}

async function* measure(): AsyncGenerator<Measurement> {
  const measured = builds.filter((build) => partsOf(build).length > 0);
  for (let run = 1; run <= runs; run++)
    for (const build of measured)
      await withTemporaryFolder((folder) => runOnce(folder, build, run));
  results.printMedians(measured);
  for (const build of checkouts.keys()) if (build !== release) yield* verdictsOn(build);
}

const exitCode = withOwnLoopback();
if (exitCode === undefined) await report(measure(), { json: false });
else process.exitCode = exitCode;
