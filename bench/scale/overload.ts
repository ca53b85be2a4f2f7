/**
 * `npm run bench -- overload [--nodes 60] [--runs 3] [--builds current,COMMIT] [--logs DIR]`: daemons that share one core are split in
 * two, and heal. Each build's group is formed once. The groups run at the same time on a core each, and change cores between runs.
 */
import { join } from "node:path";
import { checkoutOf } from "../../harness/roaming/builds.ts";
import { formIsolated } from "../support/healing/daemons.ts";
import { falseFailures, toHeal } from "../support/healing/faults.ts";
import { allowedCores, pin, runOverloaded } from "../support/healing/overload.ts";
import { byRun, printWork, Results, saveLogs } from "../support/healing/results.ts";
import type { SplitGroup } from "../support/healing/split-group.ts";
import {
  type Measurement,
  report,
  wholeNumber,
  withTemporaryFolder,
} from "../support/measurement.ts";
import { withOwnLoopback } from "../support/own-loopback.ts";
import { parseFlags } from "../../scripts/flags.ts";
import { lastRelease } from "../../harness/releases/build.ts";

const release = lastRelease;
const { values } = parseFlags({
  options: {
    nodes: { type: "string", default: "60" },
    runs: { type: "string", default: "3" },
    builds: { type: "string", default: `current,${release}` },
    logs: { type: "string" },
  },
});
const size = wholeNumber("--nodes", values.nodes, 2);
const runs = wholeNumber("--runs", values.runs, 1);
const builds = values.builds.split(",");
// A release is built first, since the namespace has no registry.
const checkouts = builds.map(checkoutOf);
const cores = allowedCores();
const results = new Results();

/** Works on as many builds at a time as there are cores. */
async function inTurns(
  work: (index: number) => Promise<void>,
  afterTurn?: () => Promise<unknown>,
): Promise<void> {
  const waiting = [...builds.keys()];
  while (waiting.length > 0) {
    await Promise.all(waiting.splice(0, cores.length).map(work));
    await afterTurn?.();
  }
}

async function runOnce(group: SplitGroup, index: number, run: number): Promise<void> {
  try {
    const { figures, work } = await runOverloaded(group, cores[(index + run) % cores.length]!);
    results.add(builds[index]!, run, figures);
    printWork(work);
  } finally {
    if (values.logs !== undefined) saveLogs(group, values.logs, `overload-${builds[index]}`);
  }
}

async function* measure(folder: string): AsyncGenerator<Measurement> {
  await using stack = new AsyncDisposableStack();
  const groups: SplitGroup[] = [];
  await inTurns(async (index) => {
    groups[index] = await formIsolated(join(folder, `${index}`), stack, size, checkouts[index]!);
  });
  // A group that waits for its turn must not burden one core more than another.
  const unpin = (): Promise<unknown> => Promise.all(groups.map((group) => pin(group, cores)));
  for (let run = 1; run <= runs; run++)
    await inTurns((index) => runOnce(groups[index]!, index, run), unpin);
  results.printMedians(builds);
  for (const build of builds.filter((name) => name !== release)) {
    yield* results.ratio(toHeal, build, release, 1.2);
    const counts = results.of(build, falseFailures);
    yield {
      what: `${falseFailures} of ${build}, in its worst run`,
      wanted: 0,
      value: Math.max(...counts),
      unit: "faults",
      details: byRun(counts),
    };
  }
}

const exitCode = withOwnLoopback();
if (exitCode === undefined)
  await withTemporaryFolder((folder) => report(measure(folder), { json: false }));
else process.exitCode = exitCode;
