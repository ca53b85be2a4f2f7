import { availableParallelism } from "node:os";
import { join } from "node:path";
import type { Command } from "../../src/cli/command.ts";
import type { CommandContext } from "../../src/cli/context.ts";
import { plural } from "../../src/cli/format.ts";
import { quote } from "../../src/cli/next-steps.ts";
import {
  choiceOption,
  collectOption,
  countTo,
  parseDurationOption,
} from "../../src/cli/options.ts";
import { CoterieError, exitCodes } from "../../src/core/errors.ts";
import { refuseDataDir } from "../../src/host/data-dir/guard.ts";
import { type ModelName, modelNames } from "../checkers/check.ts";
import { findInBatches } from "../faults/batches.ts";
import { leftOutText, possibleFaultKinds } from "../faults/fault-kinds.ts";
import {
  parseWorkload,
  type WorkloadName,
  workloadNames,
  workloads,
} from "../maelstrom/workloads.ts";
import { runInterruptibly } from "../processes/interruptible.ts";
import { nodesMax } from "../processes/launch.ts";
import { type NetKind, netKinds } from "../netns/namespaces.ts";
import { type FailedTest, type ProgramTestOptions, testProgram } from "../scenario/program-test.ts";
import {
  parseFaultKinds,
  type RandomFaultKind,
  faultKindsHelp,
  type ScheduledFault,
  randomFaults,
  randomSeed,
  seedMax,
} from "../faults/random-faults.ts";
import type { ProgramTest } from "../scenario/random-scenario.ts";
import type { StepResult } from "../scenario/recorder.ts";
import { replaysNeeded } from "../faults/reduce-faults.ts";
import {
  allowInconclusiveHelp,
  headline,
  inconclusiveError,
  operationsText,
  printIdleFaults,
  printLogEnds,
  printText,
  printUntried,
  untriedIn,
} from "../scenario/summary.ts";
import { notYetText, stepText } from "../scenario/timeline.ts";

const runsMax = 10_000;
const forUsualMs = 30_000;
const outageKinds: ReadonlySet<RandomFaultKind> = new Set(["all", "outage", "power"]);
const jobsMax = 8;
/** Programs under test need some of the machine, too. */
const jobsUsual = Math.min(jobsMax, Math.max(1, Math.floor(availableParallelism() / 2)));

export function testCommand(testnet: Command): void {
  testnet
    .command("test")
    .summary("test a program under random faults, in a new testnet")
    .description(
      "The program runs on each node. If a check fails, the faults are reduced to the fewest that still make it fail, and written as a scenario file, which `testnet run` repeats.",
    )
    .option(
      "--program <command>",
      "required: what runs on each node; {index}, {port} and {peers} are replaced, among others",
    )
    .option(
      "--maelstrom <workload>",
      `the program speaks Maelstrom's protocol, and the tester is its client: ${workloadNames.join(", ")}`,
      parseWorkload,
    )
    .option("-n <n>", "how many nodes (3)", countTo(nodesMax))
    .option(
      "--always <command>",
      "must exit with 0 at all times, even in an outage; may be repeated",
      collectOption,
    )
    .option(
      "--eventually <command>",
      "must exit with 0 within --timeout (30s), before and after the faults; may be repeated",
      collectOption,
    )
    .addOption(
      choiceOption("--model <model>", "consistency model to check the history against", modelNames),
    )
    .option(
      "--last-reads",
      "for eventually consistent programs: only the last read of each client must be right",
    )
    .option("--allow-inconclusive", allowInconclusiveHelp)
    .option("--seed <n>", "the same seed gives the same faults (random)", countTo(seedMax))
    .option(
      "--runs <n>",
      "how many seeds to test, from --seed on, until a check fails (1)",
      countTo(runsMax),
    )
    .option("--for <time>", "how long to inject faults, for each seed (30s)", parseDurationOption)
    .option("--rate <n>", "faults per minute (30)", countTo(6_000))
    .option("--faults <kinds>", faultKindsHelp, parseFaultKinds)
    .option("--repeat <n>", "how often the reduced test is repeated (5)", countTo(1_000))
    .option(
      "--jobs <n>",
      "how many testnets to run at the same time (half the cores)",
      countTo(jobsMax),
    )
    .option("--daemon", "also run a Coterie daemon on each node")
    .addOption(
      choiceOption("--net <kind>", "netns (Linux; the default there), or loopback", netKinds),
    )
    .option("--report <dir>", "folder of the reports and scenario files", "./coterie-report")
    .examples(
      "coterie testnet test --maelstrom broadcast --program ./node",
      "coterie testnet test --program './server {port} {peers}' --always ./check",
      "coterie testnet test --program ./server --model register --seed 7 --for 60s",
      "coterie testnet test --program ./server --model register --seed 1 --runs 20",
      "coterie testnet test --program ./server --model set --faults kill,partition",
    )
    .run(test);
}

type TestOptions = {
  readonly program?: string;
  readonly maelstrom?: WorkloadName;
  readonly n?: number;
  readonly always?: readonly string[];
  readonly eventually?: readonly string[];
  readonly model?: ModelName;
  readonly lastReads?: boolean;
  readonly allowInconclusive?: boolean;
  readonly seed?: number;
  readonly runs?: number;
  readonly for?: number;
  readonly rate?: number;
  readonly faults?: readonly RandomFaultKind[];
  readonly repeat?: number;
  readonly jobs?: number;
  readonly daemon?: boolean;
  readonly net?: NetKind;
  readonly report: string;
  readonly timeout?: number;
};

/** Maelstrom's programs keep nothing on disk, so by default none is killed. */
function withWorkload(options: TestOptions): TestOptions {
  const { maelstrom } = options;
  if (maelstrom === undefined) return options;
  if (options.model !== undefined || options.lastReads === true) {
    throw new CoterieError("USAGE", "--maelstrom chooses the model itself", {
      hint: "omit --model and --last-reads",
    });
  }
  const { model, isEventual: lastReads } = workloads[maelstrom];
  const usual = possibleFaultKinds.filter((kind) => kind !== "kill");
  return { ...options, model, lastReads, faults: options.faults ?? usual };
}

async function test(call: CommandContext, given: TestOptions): Promise<number> {
  const options = withWorkload(given);
  refuseDataDir("write", options.report);
  const program = programTest(options);
  const { runs = 1, jobs = jobsUsual, report } = options;
  const { seed: first = randomSeed(seedMax - runs + 1) } = options;
  if (first + runs - 1 > seedMax) throw new CoterieError("USAGE", `the last seed is ${seedMax}`);
  const seeds = Array.from({ length: runs }, (_, run) => first + run);
  if (program.always.length > 0 && options.faults?.some((kind) => outageKinds.has(kind))) {
    call.out.noteUnlessJson(
      "--always also runs while all nodes are down; use --eventually for a check that needs an answer",
    );
  }
  const leftOut = leftOutText(options.faults, { nodes: program.nodes });
  if (leftOut !== undefined) call.out.noteUnlessJson(leftOut);
  // a seed without faults proves nothing, but takes nothing from what the others prove
  const hasFaults = (seed: number): boolean => faultsOf(seed, program, options).length > 0;
  const skipsEmpty = seeds.some(hasFaults);
  return runInterruptibly(async (signal) => {
    const tested: TestedSeed[] = [];
    await findInBatches(seeds, jobs, async (seed) => {
      if (skipsEmpty && !hasFaults(seed)) {
        await printText(call, `seed ${seed}: no faults, skipped`);
        return undefined;
      }
      const file = join(report, `seed-${seed}.toml`);
      const result = await testSeed(call, { ...options, jobs, program, seed, file, signal });
      tested.push(result);
      return result.ok ? undefined : result;
    }).catch((error: unknown) => {
      if (!signal.aborted || tested.length === 0) throw error;
    });
    return reportResult(
      call,
      tested.toSorted((a, b) => a.seed - b.seed),
      report,
      signal,
    );
  });
}

function faultsOf(
  seed: number,
  { nodes }: ProgramTest,
  options: Pick<TestOptions, "for" | "rate" | "faults">,
): ScheduledFault[] {
  const { for: forMs = forUsualMs, rate: perMinute = 30, faults: kinds } = options;
  return randomFaults({ seed, nodes, forMs, perMinute, kinds });
}

/** What is the same for all seeds. */
function programTest(options: TestOptions): ProgramTest {
  const {
    n: nodes = 3,
    always = [],
    eventually = [],
    model,
    daemon = false,
    net,
    program,
  } = options;
  if (program === undefined) {
    throw new CoterieError("USAGE", "--program is missing", {
      hint: "for example: coterie testnet test --program 'node server.js {port} {peers}' --model register",
    });
  }
  if (always.length + eventually.length === 0 && model === undefined) {
    throw new CoterieError("USAGE", "there is nothing to check", {
      hint: "add --always, --eventually or --model",
    });
  }
  const { lastReads, allowInconclusive } = options;
  if (lastReads === true && model === undefined) {
    throw new CoterieError("USAGE", "--last-reads needs a model", { hint: "add --model" });
  }
  const eventuallyMs = options.timeout ?? 30_000;
  return {
    nodes,
    program,
    maelstrom: options.maelstrom,
    daemon,
    net,
    always,
    eventually,
    eventuallyMs,
    model,
    lastReads,
    allowInconclusive,
  };
}

type SeedOptions = Omit<TestOptions, "program"> &
  Pick<ProgramTestOptions, "file" | "jobs" | "signal"> & {
    readonly program: ProgramTest;
    readonly seed: number;
  };

type TestedSeed = {
  readonly seed: number;
  /** The paths of the scenario and of the report's page. */
  readonly file: string;
  readonly page: string;
  readonly untried: readonly string[];
  readonly steps: readonly StepResult[];
  readonly ok: boolean;
  readonly inconclusive: string | undefined;
  readonly failed: FailedTest | undefined;
};

/** Prints each step if there is only one seed, or else one line. */
async function testSeed(
  call: CommandContext,
  { program, seed, file, jobs, signal, runs = 1, ...options }: SeedOptions,
): Promise<TestedSeed> {
  const { for: forMs = forUsualMs, repeat = 5 } = options;
  const { nodes } = program;
  const faults = faultsOf(seed, program, options);
  const text = `seed ${seed}: ${plural(faults.length, "fault")} in ${forMs / 1_000} s on ${nodes} nodes`;
  const isAlone = runs === 1;
  if (isAlone) await printText(call, text);
  const { report, failed } = await testProgram(call, {
    test: program,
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
  if (!signal.aborted) await printLogEnds(call, report);
  return {
    seed,
    file,
    page: file.replace(/toml$/, "html"),
    ok,
    inconclusive,
    untried: untriedIn(report),
    steps: report.steps,
    failed,
  };
}

/** The last line names the report, whatever the result. */
async function reportResult(
  call: CommandContext,
  tested: readonly TestedSeed[],
  folder: string,
  signal: AbortSignal,
): Promise<number> {
  const untried = (tested[0]?.untried ?? []).filter((kind) =>
    tested.every((each) => each.untried.includes(kind)),
  );
  await printUntried(call, untried);
  await printIdleFaults(
    call,
    tested.flatMap(({ steps }) => steps),
  );
  const wrong = tested.find(({ failed }) => failed !== undefined);
  if (wrong?.failed !== undefined) return reportFailure(call, wrong, wrong.failed, signal);
  const only = tested.length === 1 ? tested[0] : undefined;
  const where = only === undefined ? `the reports are in ${folder}` : `see ${only.page}`;
  if (signal.aborted) await printText(call, `interrupted; ${where}`);
  signal.throwIfAborted();
  const seeds = tested.map(({ seed }) => seed);
  const doubtful = tested.find(({ inconclusive }) => inconclusive !== undefined);
  if (call.out.json) {
    const inconclusive = doubtful?.inconclusive ?? null;
    await call.out.printJson({ seeds, failure: null, inconclusive, untried });
  }
  if (doubtful?.inconclusive === undefined) {
    const range = only === undefined ? ` with seeds ${seeds[0]} to ${seeds.at(-1)}` : "";
    await printText(call, `all checks held${range}; ${where}`);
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
  { seed, file, page }: TestedSeed,
  failed: FailedTest,
  signal: AbortSignal,
): Promise<never> {
  const failure = await failed.reduce();
  if (call.out.json) await call.out.printJson({ failure: { seed, file, ...failure } });
  const { check, seen, faults, runs } = failure;
  // these lines refer to the history that is kept, which is that of the last failed run
  if (seen.includes("\n")) await printText(call, `${check}: ${seen}`);
  const cause = faults.length === 0 ? "without faults" : `with ${faults.join(" and ")}`;
  const repeated = runs === 0 ? "" : `, ${failure.failed} of ${plural(runs, "run")} failed`;
  const message = `seed ${seed}: ${check}: ${headline(seen)}; ${cause}${repeated}`;
  const replay = `coterie testnet run ${quote(file)} --repeat ${replaysNeeded(failure.failed, runs)}`;
  const hint = `see ${page}, or repeat it with: ${replay}`;
  // after a signal, the exit code is all that the shell is told
  if (signal.aborted) call.out.noteUnlessJson(call.runnable(`${message}; ${hint}`));
  throw new CoterieError("SCENARIO_FAILED", message, { hint });
}
