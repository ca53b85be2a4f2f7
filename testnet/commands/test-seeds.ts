/** Tests a program with one seed after another, and reports the result: the common part of `testnet test` and `maelstrom test`. */
import { join } from "node:path";
import type { CommandContext } from "../../src/cli/context.ts";
import { plural } from "../../src/cli/format.ts";
import { quote } from "../../src/cli/next-steps.ts";
import { CoterieError, exitCodes } from "../../src/core/errors.ts";
import { refuseDataDir } from "../../src/host/data-dir/guard.ts";
import { findInBatches } from "../lab/faults/batches.ts";
import { randomSeed, type ScheduledFault, seedMax } from "../lab/faults/random-faults.ts";
import { replaysNeeded } from "../lab/faults/reduce-faults.ts";
import type { GossipFigures } from "../run/maelstrom/figures.ts";
import { runInterruptibly } from "../lab/processes/interruptible.ts";
import { type Activity, activityOf } from "../run/scenario/activity.ts";
import { summarizeCuts } from "../run/scenario/cuts.ts";
import {
  type FailedTest,
  type ProgramTestOptions,
  testProgram,
} from "../run/scenario/program-test.ts";
import { type ProgramTest, randomScenario } from "../run/scenario/random-scenario.ts";
import type { RunFiles, StepResult } from "../run/scenario/recorder.ts";
import {
  headline,
  inconclusiveError,
  operationsText,
  printCuts,
  printDamage,
  printFiles,
  printIdleFaults,
  printLogEnds,
  printText,
  printWarnings,
  untriedIn,
  untriedLines,
  warningCountText,
} from "../run/scenario/summary.ts";
import { notYetText, stepText } from "../run/scenario/timeline.ts";
import { warningsOf } from "../run/scenario/warnings.ts";
import type { WriteFates } from "../run/scenario/write-fates.ts";
import { timedFaults, type TimedFault } from "../run/scenario/write-report.ts";

export const runsMax = 10_000;

type SeedsOptions = Pick<ProgramTestOptions, "forMs" | "repeat" | "jobs"> & {
  readonly program: ProgramTest;
  readonly faultsOf: (seed: number) => ScheduledFault[];
  /** The kinds that the user has named. */
  readonly askedFaults?: readonly string[] | undefined;
  /** The first seed; random if undefined. */
  readonly seed: number | undefined;
  readonly runs: number;
  /** The folder of the reports. */
  readonly report: string;
};

export async function testSeeds(call: CommandContext, options: SeedsOptions): Promise<number> {
  const { runs, jobs, report, faultsOf } = options;
  refuseDataDir("write", report);
  const { seed: first = randomSeed(seedMax - runs + 1) } = options;
  if (first + runs - 1 > seedMax) throw new CoterieError("USAGE", `the last seed is ${seedMax}`);
  const seeds = Array.from({ length: runs }, (_, run) => first + run);
  // a seed without faults proves nothing, but takes nothing from what the others prove
  const hasFaults = (seed: number): boolean => faultsOf(seed).length > 0;
  const skipsEmpty = seeds.some(hasFaults);
  return runInterruptibly(async (signal) => {
    const tested: TestedSeed[] = [];
    await findInBatches(seeds, jobs, async (seed) => {
      if (skipsEmpty && !hasFaults(seed)) {
        await printText(call, `seed ${seed}: no faults, skipped`);
        return undefined;
      }
      const file = join(report, `seed-${seed}.toml`);
      const result = await testSeed(call, { ...options, seed, file, signal });
      const previous = tested.at(-1);
      if (previous?.files !== undefined) previous.files = { ...previous.files, latest: null };
      tested.push(result);
      return result.ok ? undefined : result;
    }).catch((error: unknown) => {
      if (!signal.aborted || tested.length === 0) throw error;
    });
    return reportResult(
      call,
      tested.toSorted((a, b) => a.seed - b.seed),
      options,
      signal,
    );
  });
}

type SeedOptions = SeedsOptions &
  Pick<ProgramTestOptions, "file" | "signal"> & { readonly seed: number };

type TestedSeed = {
  readonly seed: number;
  /** The paths of the scenario and of the report's page. */
  readonly file: string;
  readonly page: string;
  readonly untried: readonly string[];
  readonly steps: readonly StepResult[];
  readonly gossip: GossipFigures | undefined;
  readonly activity: readonly Activity[];
  readonly writeCounts: WriteFates | undefined;
  readonly faults: readonly TimedFault[];
  files: RunFiles | undefined;
  readonly ok: boolean;
  readonly inconclusive: string | undefined;
  readonly failed: FailedTest | undefined;
  /** The failure, if it has been printed with its step. */
  readonly printed: string | undefined;
};

/** Prints each step if there is only one seed, or else one line. */
async function testSeed(
  call: CommandContext,
  { program, seed, file, jobs, signal, runs, forMs, repeat, faultsOf }: SeedOptions,
): Promise<TestedSeed> {
  const { nodes, maelstrom } = program;
  const faults = faultsOf(seed);
  const text = `seed ${seed}: ${plural(faults.length, "fault")} in ${forMs / 1_000} s on ${plural(nodes, "node")}`;
  const test = { ...program, maelstrom: maelstrom && { ...maelstrom, seed } };
  const isAlone = runs === 1;
  if (isAlone) await printText(call, text);
  const { report, failed } = await testProgram(call, {
    scenarioOf: (schedule) => randomScenario(test, schedule.faults, schedule.forMs),
    faults,
    forMs,
    repeat,
    jobs,
    file,
    signal,
    onProgress: (line) => printText(call, isAlone ? line : `seed ${seed}: ${line}`),
    onStep: async (result) => {
      const isShown = isAlone && result.kind !== "wait" && !signal.aborted;
      if (isShown) await printText(call, stepText(result));
    },
    onNotYet: async (check, seen) => {
      if (isAlone) await printText(call, notYetText(check, seen));
    },
  });
  const { ok, inconclusive } = report;
  const held = inconclusive === undefined ? "all checks held" : "inconclusive";
  const result = failed === undefined ? held : `FAILED ${failed.failure.text}`;
  const operations = operationsText(report);
  await printText(call, isAlone ? operations : `${text}: ${result}; ${operations}`);
  if (isAlone || failed !== undefined) await printDamage(call, report);
  await printWarnings(call, report.steps);
  if (!signal.aborted) await printLogEnds(call, report);
  return {
    seed,
    file,
    page: file.replace(/toml$/, "html"),
    ok,
    inconclusive,
    untried: untriedIn(report),
    steps: report.steps,
    gossip: report.gossip,
    activity: activityOf(report.operations, nodes),
    writeCounts: report.writeCounts,
    faults: timedFaults(report),
    files: report.files,
    failed,
    printed: isAlone ? failed?.failure.seen : undefined,
  };
}

/** The last line names the report, whatever the result. */
async function reportResult(
  call: CommandContext,
  tested: readonly TestedSeed[],
  { report: folder, askedFaults, program }: SeedsOptions,
  signal: AbortSignal,
): Promise<number> {
  const untried = (tested[0]?.untried ?? []).filter((kind) =>
    tested.every((each) => each.untried.includes(kind)),
  );
  for (const line of untriedLines(untried, askedFaults)) await printText(call, line);
  const steps = tested.flatMap((each) => each.steps);
  await printIdleFaults(call, steps);
  const runs = tested.map(({ seed, ok, page, gossip, activity, writeCounts, faults, files }) => {
    return { seed, ok, page, gossip, activity, writeCounts, faults, files };
  });
  const details = { warnings: warningsOf(steps), runs };
  const wrong = tested.find(({ failed }) => failed !== undefined);
  if (wrong?.failed !== undefined) return reportFailure(call, wrong, wrong.failed, details, signal);
  const cuts = summarizeCuts(
    tested.flatMap(({ faults }) => faults),
    program.nodes,
  );
  await printCuts(call, cuts);
  const shown = tested.find(({ ok }) => !ok) ?? tested.at(-1);
  if (shown !== undefined) await printFiles(call, shown.files, `seed ${shown.seed}`);
  const only = tested.length === 1 ? tested[0] : undefined;
  const where = only === undefined ? `the reports are in ${folder}` : `see ${only.page}`;
  if (signal.aborted) await printText(call, `interrupted; ${where}`);
  if (signal.aborted && call.out.json) call.out.note(`interrupted; ${where}`);
  signal.throwIfAborted();
  const seeds = tested.map(({ seed }) => seed);
  const doubtful = tested.find(({ inconclusive }) => inconclusive !== undefined);
  if (call.out.json) {
    const inconclusive = doubtful?.inconclusive ?? null;
    await call.out.printJson({
      seeds,
      failure: null,
      inconclusive,
      untried,
      cuts,
      ...details,
    });
  }
  if (doubtful?.inconclusive === undefined) {
    const range = only === undefined ? ` with seeds ${seeds[0]} to ${seeds.at(-1)}` : "";
    await printText(call, `all checks held${range}${warningCountText(steps)}; ${where}`);
    return exitCodes.ok;
  }
  const error = inconclusiveError(`seed ${doubtful.seed}`, doubtful.inconclusive, doubtful.page);
  if (!doubtful.ok) throw error;
  await printText(call, `no check failed, but ${error.message}; ${where}`);
  return exitCodes.ok;
}

/** Reduces it first. Always throws. */
async function reportFailure(
  call: CommandContext,
  { seed, file, page, printed, files }: TestedSeed,
  failed: FailedTest,
  details: object,
  signal: AbortSignal,
): Promise<never> {
  const failure = await failed.reduce();
  if (call.out.json) await call.out.printJson({ failure: { seed, file, ...failure }, ...details });
  const { check, seen, faults, runs } = failure;
  // these lines refer to the history that is kept, which is that of the last failed run
  if (seen.includes("\n") && (runs > 0 || seen !== printed))
    await printText(call, `${check}: ${seen}`);
  await printFiles(call, files, `seed ${seed}`);
  await printFiles(call, failure.reducedFiles, "the reduced run");
  const cause = faults.length === 0 ? "without faults" : `with ${faults.join(" and ")}`;
  const repeated = runs === 0 ? "" : `, ${failure.failed} of ${plural(runs, "run")} failed`;
  const message = `seed ${seed}: ${check}: ${headline(seen)}; ${cause}${repeated}`;
  const replay = `coterie testnet run ${quote(file)} --repeat ${replaysNeeded(failure.failed, runs)}`;
  const hint = `see ${page}, or repeat it with: ${replay}`;
  // after a signal, the exit code is all that the shell is told
  if (signal.aborted) call.out.noteUnlessJson(call.runnable(`${message}; ${hint}`));
  throw new CoterieError("SCENARIO_FAILED", message, { hint });
}
