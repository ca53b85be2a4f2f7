/** `coterie maelstrom test`: Maelstrom's command line, translated into a scenario. */
import { accessSync, constants, statSync } from "node:fs";
import { resolve } from "node:path";
import { InvalidArgumentError } from "commander";
import type { Command } from "../../../src/cli/command.ts";
import type { CommandContext } from "../../../src/cli/context.ts";
import { escapeText } from "../../../src/cli/format.ts";
import { countTo } from "../../../src/cli/options.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { quote, scriptOf } from "../../../src/host/platform/shell.ts";
import { availabilityOption } from "../../judge/checkers/options.ts";
import { runsMax, testSeeds } from "../test-seeds.ts";
import { parseFaultKindsOrNone, type RandomFaultKind } from "../../lab/faults/fault-kinds.ts";
import { nodesMax } from "../../lab/processes/launch.ts";
import { allowInconclusiveHelp } from "../../run/scenario/summary.ts";
import { strictHelp } from "../../run/scenario/warnings.ts";
import { kindsFor, nemesisFaults } from "./nemesis.ts";
import { showLatestReport } from "./serve.ts";
import { flagOptions, type MaelstromFlags, numberOf } from "../../run/maelstrom/settings.ts";
import {
  parseWorkload,
  type WorkloadName,
  workloadNames,
} from "../../run/maelstrom/workloads/workloads.ts";

/** Clients of `lin-kv` give up early, so that they keep asking during a failover. */
function maelstromDefaults(workload: WorkloadName, latencyMs = 0): MaelstromFlags {
  const requestTimeout = workload === "lin-kv" ? Math.max(1, (10 * latencyMs) / 1_000) : 5;
  return { rate: 5, concurrency: "1n", requestTimeout };
}

export function maelstromCommands(maelstrom: Command): void {
  maelstrom.ignoresClosedOutput = true; // What was started must be stopped.
  const seconds = numberOf("seconds", 0.1, 86_400);
  const command = maelstrom
    .command("test")
    .summary("test a program that speaks Maelstrom's protocol, with Maelstrom's flags")
    .description(
      "The exit code is 1 if a check fails or the run is inconclusive. A failure is reduced to the fewest faults that cause it, and written as a scenario file, which `testnet run` repeats.",
    )
    .argument("[args...]", "arguments of the program, after --")
    .option("-w, --workload <name>", `${workloadNames.join(", ")} (lin-kv)`, parseWorkload)
    .option("--bin <file>", "required: the executable that runs a node")
    .option("--node-count <n>", "how many nodes (5)", countTo(nodesMax))
    .option(
      "--nodes <names>",
      "one node for each name, as in n1,n2; they are numbered from n0",
      parseNodes,
    )
    .option("--time-limit <seconds>", "how long the clients send requests (60)", seconds)
    .option(
      "--nemesis <kinds>",
      "faults to inject: partition, or those of testnet test --faults (none)",
      parseFaultKindsOrNone,
    )
    .option(
      "--nemesis-interval <seconds>",
      "mean length of a fault, and of the pause after it (10)",
      seconds,
    )
    .addOption(availabilityOption());
  for (const option of flagOptions()) command.addOption(option);
  command
    .option("--recovery-time <seconds>", "pause before the final reads (10)", seconds)
    .option(
      "--test-count <n>",
      "how many seeds to test, from --seed on, until a check fails (1)",
      countTo(runsMax),
    )
    .option("--no-shrink", "do not look for the fewest faults that cause a failure")
    .option("--strict", strictHelp)
    .option("--allow-inconclusive", allowInconclusiveHelp)
    .option("--report <dir>", "directory of the reports and scenario files", "./coterie-report")
    .examples(
      "coterie maelstrom test -w echo --bin ./node --node-count 1 --time-limit 10",
      "coterie maelstrom test -w broadcast --bin ./node --nemesis partition",
    )
    .run(test);
  maelstrom
    .command("serve")
    .summary("open the report of the latest test in a browser")
    .option("--report <dir>", "directory of the reports", "./coterie-report")
    .option("--no-open", "only print the address")
    .examples("coterie maelstrom serve")
    .run(showLatestReport);
}

function parseNodes(text: string): string[] {
  const names = text.split(",").map((name) => name.trim());
  const areNames = names.every((name) => /\D/.test(name)) && new Set(names).size === names.length;
  if (areNames && names.length <= nodesMax) return names;
  throw new InvalidArgumentError(
    `It must be up to ${nodesMax} different names, such as n1,n2. For a number, use --node-count.`,
  );
}

type TestOptions = MaelstromFlags & {
  readonly workload?: WorkloadName;
  readonly bin?: string;
  readonly nodeCount?: number;
  readonly nodes?: readonly string[];
  readonly timeLimit?: number;
  readonly nemesis?: readonly RandomFaultKind[];
  readonly nemesisInterval?: number;
  readonly availability?: number;
  readonly recoveryTime?: number;
  readonly testCount?: number;
  readonly shrink: boolean;
  readonly allowInconclusive?: boolean;
  readonly strict?: boolean;
  readonly report: string;
};

function test(
  call: CommandContext,
  args: readonly string[],
  options: TestOptions,
): Promise<number> {
  const { workload = "lin-kv", nemesis = [] } = options;
  const nodes = options.nodeCount ?? options.nodes?.length ?? 5;
  if (options.nodes?.some((name, at) => name !== `n${at}`))
    call.out.noteUnlessJson("nodes are numbered from n0, whatever their names in --nodes");
  const { timeLimit = 60, nemesisInterval = 10, recoveryTime = 10 } = options;
  const forMs = Math.round(1_000 * timeLimit);
  const kinds = kindsFor(nodes, nemesis);
  if (kinds.length < nemesis.length) call.out.noteUnlessJson("a single node cannot be partitioned");
  // The published command of exercise 6c has an en dash, and Maelstrom silently runs it without faults.
  const dashed = args.find((each) => /^[–—]/.test(each));
  if (dashed !== undefined) {
    const flag = escapeText(dashed.replace(/^[–—-]+/, "--"));
    throw new CoterieError("USAGE", `a typographic dash makes ${flag} an argument of the program`, {
      hint: "retype it with two hyphens",
    });
  }
  // Maelstrom fails an echo that gets no answer, and partitions are its only faults.
  const mustAnswer = workload === "echo" && kinds.every((kind) => kind === "partition");
  const availability = options.availability ?? (mustAnswer ? 1 : undefined);
  return testSeeds(call, {
    program: {
      nodes,
      program: scriptOf([executablePath(options.bin), ...args]),
      maelstrom: { ...maelstromDefaults(workload, options.latency), ...options, workload },
      availability: options.rate === 0 ? undefined : availability,
      ending: "finish",
      eventuallyMs: Math.round(1_000 * recoveryTime),
      allowInconclusive: options.allowInconclusive,
      strict: options.strict,
      daemon: false,
      always: [],
      eventually: [],
      model: undefined,
    },
    faultsOf: (seed) =>
      nemesisFaults({ seed, nodes, kinds, forMs, intervalMs: 1_000 * nemesisInterval }),
    forMs,
    seed: options.seed,
    runs: options.testCount ?? 1,
    repeat: options.shrink ? 1 : 0,
    // Tests that share the machine would distort each other's latencies.
    jobs: 1,
    report: options.report,
  });
}

/** Throws `USAGE`. */
function executablePath(file: string | undefined): string {
  if (file === undefined) {
    throw new CoterieError("USAGE", "--bin is missing", {
      hint: "give the path of your program, as in --bin ./node",
    });
  }
  const path = resolve(file);
  if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) {
    throw new CoterieError("USAGE", `--bin: ${path} is not a file`, {
      hint: "give the path of the built program or script, and put its arguments after --",
    });
  }
  try {
    accessSync(path, constants.X_OK);
  } catch {
    throw new CoterieError("USAGE", `--bin: ${path} is not executable`, {
      hint: `run: chmod +x ${quote(path)}`,
    });
  }
  return path;
}
