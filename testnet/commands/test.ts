import { availableParallelism } from "node:os";
import type { Command } from "../../src/cli/command.ts";
import type { CommandContext } from "../../src/cli/context.ts";
import {
  choiceOption,
  collectOption,
  countTo,
  parseDurationOption,
} from "../../src/cli/options.ts";
import { CoterieError } from "../../src/core/errors.ts";
import { type ModelName, modelNames } from "../judge/checkers/check.ts";
import { availabilityOption, checkOptionsApply, modelOptions } from "../judge/checkers/options.ts";
import type { ConsistencyModel } from "../judge/checkers/transactions/consistency-models.ts";
import {
  leftOutText,
  parseFaultKindsOrNone,
  possibleFaultKinds,
} from "../lab/faults/fault-kinds.ts";
import { planFaults } from "../lab/faults/fault-plan.ts";
import {
  parseWorkload,
  type WorkloadName,
  workloadNames,
  workloads,
} from "../run/maelstrom/workloads/workloads.ts";
import { nodesOption } from "./nodes-option.ts";
import { type NetKind, netKinds } from "../lab/netns/namespaces.ts";
import { type RandomFaultKind, faultKindsHelp, seedMax } from "../lab/faults/random-faults.ts";
import type { ProgramTest } from "../run/scenario/random-scenario.ts";
import { allowInconclusiveHelp } from "../run/scenario/summary.ts";
import { strictHelp } from "../run/scenario/warnings.ts";
import { runsMax, testSeeds } from "./test-seeds.ts";

const outageKinds: ReadonlySet<RandomFaultKind> = new Set(["all", "outage", "power"]);
const jobsMax = 8;
/** Programs under test need some of the machine, too. */
const jobsUsual = Math.min(jobsMax, Math.max(1, Math.floor(availableParallelism() / 2)));

export function testCommand(testnet: Command): void {
  const command = testnet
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
    .addOption(nodesOption("how many nodes (3)"))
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
    );
  for (const option of modelOptions()) command.addOption(option);
  command
    .addOption(availabilityOption())
    .option("--strict", strictHelp)
    .option("--allow-inconclusive", allowInconclusiveHelp)
    .option("--seed <n>", "the same seed gives the same faults (random)", countTo(seedMax))
    .option(
      "--runs <n>",
      "how many seeds to test, from --seed on, until a check fails (1)",
      countTo(runsMax),
    )
    .option(
      "--isolate <time>",
      "first cut off each node in turn for this long, which should be twice a failover (20s, unless --for or --rate is given)",
      parseDurationOption,
    )
    .option(
      "--leader <command>",
      "prints the number, name or address of the current leader, at which faults are then aimed",
    )
    .option(
      "--for <time>",
      "how long to inject random faults, for each seed (30s)",
      parseDurationOption,
    )
    .option("--rate <n>", "faults per minute (30)", (text) =>
      text === "0" ? 0 : countTo(6_000)(text),
    )
    .option("--faults <kinds>", `none, ${faultKindsHelp}`, parseFaultKindsOrNone)
    .option("--repeat <n>", "how often the reduced test is repeated (5)", countTo(1_000))
    .option("--no-shrink", "do not look for the fewest faults that cause a failure")
    .option(
      "--jobs <n>",
      "how many testnets to run at the same time (half the cores)",
      countTo(jobsMax),
    )
    .option("--daemon", "also run a Coterie daemon on each node")
    .addOption(
      choiceOption("--net <kind>", "netns (Linux; the default there), or loopback", netKinds),
    )
    .option("--report <dir>", "directory of the reports and scenario files", "./coterie-report")
    .examples(
      "coterie testnet test --maelstrom broadcast --program ./node",
      "coterie testnet test --program './server {port} {peers}' --always ./check",
      "coterie testnet test --program ./server --model register --seed 7 --for 60s",
      "coterie testnet test --program ./server --model register --seed 1 --runs 20",
      "coterie testnet test --program ./server --model set --faults kill,partition",
      "coterie testnet test --program ./server --model set --leader ./who-leads",
    )
    .run(test);
  for (const flag of maelstromFlags)
    command.unknownOptionHints.set(
      flag,
      "the flags of Maelstrom work with: coterie maelstrom test",
    );
}

const maelstromFlags =
  "-w --workload --bin --node-count --time-limit --latency --nemesis --concurrency --topology".split(
    " ",
  );

type TestOptions = {
  readonly program?: string;
  readonly maelstrom?: WorkloadName;
  readonly nodes?: number;
  readonly always?: readonly string[];
  readonly eventually?: readonly string[];
  readonly model?: ModelName;
  readonly lastReads?: boolean;
  readonly independent?: boolean;
  readonly consistencyModels?: readonly ConsistencyModel[];
  readonly availability?: number;
  readonly allowInconclusive?: boolean;
  readonly strict?: boolean;
  readonly seed?: number;
  readonly runs?: number;
  readonly isolate?: number;
  readonly leader?: string;
  readonly for?: number;
  readonly rate?: number;
  readonly faults?: readonly RandomFaultKind[];
  readonly repeat?: number;
  readonly shrink: boolean;
  readonly jobs?: number;
  readonly daemon?: boolean;
  readonly net?: NetKind;
  readonly report: string;
  readonly timeout?: number;
};

/** Maelstrom's programs keep nothing on disk, so by default none is killed. */
function faultKindsOf({ faults, rate, maelstrom, nodes }: TestOptions): readonly RandomFaultKind[] {
  if (rate === 0) return [];
  if (faults !== undefined || maelstrom === undefined) return faults ?? possibleFaultKinds;
  return nodes === 1 ? [] : possibleFaultKinds.filter((kind) => kind !== "kill");
}

function wantsFaults(options: TestOptions): boolean {
  return faultKindsOf(options).length > 0 || options.isolate !== undefined;
}

/** Returns how the workload of `--maelstrom` is checked. */
function workloadChecks(workload: WorkloadName, options: TestOptions): Partial<ProgramTest> {
  if (options.model !== undefined || options.lastReads === true || options.independent === true) {
    throw new CoterieError("USAGE", "--maelstrom chooses the model itself", {
      hint: "omit --model, --last-reads and --independent",
    });
  }
  const { model, checks } = workloads[workload];
  checkOptionsApply(model, options);
  const { consistencyModels } = options;
  const maelstrom = { workload, ...(consistencyModels && { consistencyModels }) };
  if (checks === "at the end") return { maelstrom, ending: "finish" };
  return { maelstrom, model, lastReads: checks === "last reads" };
}

async function test(call: CommandContext, options: TestOptions): Promise<number> {
  const program = programTest(options);
  const { nodes } = program;
  const { runs = 1, repeat = 5, jobs = jobsUsual, report } = options;
  if (!options.shrink && options.repeat !== undefined) {
    throw new CoterieError("USAGE", "--repeat applies to the reduced test", {
      hint: "omit --repeat or --no-shrink",
    });
  }
  if (options.maelstrom !== undefined && options.rate !== undefined) {
    call.out.noteUnlessJson(
      "--rate is faults per minute here; for requests a second, use: coterie maelstrom test",
    );
  }
  if (program.always.length > 0 && options.faults?.some((kind) => outageKinds.has(kind))) {
    call.out.noteUnlessJson(
      "--always also runs while all nodes are down; use --eventually for a check that needs an answer",
    );
  }
  const leftOut = leftOutText(options.faults, { nodes });
  if (leftOut !== undefined) call.out.noteUnlessJson(leftOut);
  const { faultsOf, forMs, canAim } = planFaults({
    nodes,
    kinds: faultKindsOf(options),
    forMs: options.for,
    perMinute: options.rate,
    isolateMs: options.isolate,
    aimsAtLeader: options.leader !== undefined,
  });
  if (options.leader !== undefined && !canAim) {
    throw new CoterieError("USAGE", "--leader has no effect with these faults", {
      hint: "add --isolate 20s, or omit --leader",
    });
  }
  return testSeeds(call, {
    program,
    faultsOf,
    askedFaults: options.faults,
    forMs,
    seed: options.seed,
    runs,
    repeat: options.shrink ? repeat : 0,
    jobs,
    report,
  });
}

function refuseModelOptions(options: TestOptions): void {
  const given = modelOptions().find((option) => option.attributeName() in options);
  if (given !== undefined)
    throw new CoterieError("USAGE", `${given.long} needs a model`, { hint: "add --model" });
}

/** What is the same for all seeds. */
function programTest(options: TestOptions): ProgramTest {
  const {
    nodes = 3,
    always = [],
    eventually = [],
    model,
    daemon = false,
    net,
    program,
    maelstrom,
  } = options;
  const ofWorkload = maelstrom && workloadChecks(maelstrom, options);
  if (program === undefined) {
    throw new CoterieError("USAGE", "--program is missing", {
      hint: "for example: coterie testnet test --program 'node server.js {port} {peers}' --model register",
    });
  }
  if (always.length + eventually.length === 0 && model === undefined && maelstrom === undefined) {
    throw new CoterieError("USAGE", "there is nothing to check", {
      hint: "add --always, --eventually or --model",
    });
  }
  const { lastReads, independent, consistencyModels, availability } = options;
  if (model !== undefined) checkOptionsApply(model, options);
  else if (maelstrom === undefined) refuseModelOptions(options);
  const eventuallyMs = options.timeout ?? 30_000;
  return {
    nodes,
    program,
    ending: wantsFaults(options) ? "recovery" : "none",
    leader: options.leader,
    daemon,
    net,
    always,
    eventually,
    eventuallyMs,
    model,
    lastReads,
    independent,
    consistencyModels,
    availability,
    allowInconclusive: options.allowInconclusive,
    strict: options.strict,
    ...ofWorkload,
  };
}
