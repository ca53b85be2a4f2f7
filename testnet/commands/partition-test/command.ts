/**
 * `coterie testnet partition-test`: cuts a network of real daemons in many ways, writes on all sides, heals it, and
 * compares what every node shows with a model of the acknowledged writes.
 */
import { InvalidArgumentError } from "commander";
import type { Command } from "../../../src/cli/command.ts";
import { type CommandContext, silent } from "../../../src/cli/context.ts";
import { humanCount, plural } from "../../../src/cli/format.ts";
import { countTo, parseDurationOption } from "../../../src/cli/options.ts";
import { CoterieError, exitCodes } from "../../../src/core/errors.ts";
import { distinctFindings } from "../../judge/model/losses.ts";
import { type DataKind, dataKinds, tally } from "../../judge/model/load.ts";
import { dataOption } from "../../judge/model/spaces.ts";
import { randomSeed, seedMax } from "../../lab/faults/random-faults.ts";
import { runInterruptibly } from "../../lab/processes/interruptible.ts";
import { nodesMax } from "../../lab/processes/launch.ts";
import { isRecorded } from "../../lab/record/testnet.ts";
import { observedIn } from "../../run/scenario/check-result.ts";
import {
  conclude,
  daemonScenario,
  failureText,
  reportDir,
  type ReportFlags,
  reportOption,
  shrinkOption,
  testDaemons,
  type TestedDaemons,
} from "../../run/scenario/daemon-test.ts";
import { findFailure, type StepResult } from "../../run/scenario/recorder.ts";
import { printText, untriedIn, untriedLines } from "../../run/scenario/summary.ts";
import { down } from "../../run/steps/start-stop.ts";
import { noteKept, temporaryTestnetDir } from "../../run/steps/temporary-testnet.ts";
import { nodesOption } from "../nodes-option.ts";
import { type PartitionKind, partitionKinds } from "./partitions.ts";
import {
  type Round,
  roundOf,
  roundText,
  stoppedText,
  summarize,
  tableText,
  verdictText,
} from "./report.ts";
import { drawRounds, roundSteps } from "./rounds.ts";

const nodesMin = 4;
const usualReportDir = "./coterie-report";
/** Programs know a one-way partition by this name, which `--kinds` and the JSON therefore keep. */
const oldOneWay = "asymmetric";

export function partitionTestCommand(testnet: Command): void {
  testnet
    .command("partition-test")
    .summary("partition a new testnet repeatedly under load, and check that nothing was lost")
    .description(
      "It uses a testnet of its own, which is removed afterwards unless --keep is given. The exit code is 0 only if writes were acknowledged in each partition, none of them was lost, no daemon crashed, nothing deleted came back, all nodes converged, and gossip works after the last heal.",
    )
    .option("--rounds <n>", "how many partitions (20)", countTo(100_000))
    .addOption(nodesOption("how many nodes, from 4 (5)"))
    .option("--kinds <list>", `kinds of partitions (${partitionKinds.join(",")})`, parseKinds)
    .option(
      "--split <sizes>",
      "always partition into groups of these sizes, such as 5-5",
      parseSizes,
    )
    .option("--silent", "close no connection and let dials time out, as when packets are dropped")
    .option("--for <time>", "how long each partition lasts (4s)", parseDurationOption)
    .option("--writes <n>", "writes on each side, to each kind of data (150)", countTo(1_000_000))
    .addOption(dataOption())
    .option(
      "--plain",
      "write only registers, each under a key of its own; --data then defaults to public",
    )
    .option("--seed <n>", "the same seed gives the same partitions (random)", countTo(seedMax))
    .option("--allow-inconclusive", "pass even if no write was acknowledged during a partition")
    .option("--keep", "leave the testnet running, to inspect its nodes and their logs")
    .addOption(reportOption(usualReportDir))
    .addOption(shrinkOption())
    .examples(
      "coterie testnet partition-test --rounds 7 --nodes 6",
      "coterie testnet partition-test --kinds ring,bridge --seed 11",
      "coterie testnet partition-test --split 5-5 --rounds 3",
    )
    .run(partitionTest);
}

type PartitionTestOptions = ReportFlags & {
  readonly rounds?: number;
  readonly nodes?: number;
  readonly kinds?: readonly PartitionKind[];
  readonly split?: readonly number[];
  readonly silent?: boolean;
  readonly for?: number;
  readonly writes?: number;
  readonly data?: readonly DataKind[];
  readonly plain?: boolean;
  readonly seed?: number;
  readonly allowInconclusive?: boolean;
  readonly keep?: boolean;
};

async function partitionTest(call: CommandContext, options: PartitionTestOptions): Promise<number> {
  const { out } = call;
  const { split, seed = randomSeed(), keep = false, plain = false } = options;
  const nodes = split?.reduce((sum, size) => sum + size) ?? options.nodes ?? 5;
  if (split === undefined && nodes < nodesMin) {
    throw new CoterieError("USAGE", `--nodes must be at least ${nodesMin}`);
  }
  const { rounds: count = 20, kinds = partitionKinds, for: forMs = 4_000, writes = 150 } = options;
  const drawn = { ...options, seed, nodes, rounds: count, kinds, forMs, writes };
  const plans = drawRounds(drawn);
  const faultsOf = (some: typeof plans) =>
    some.flatMap(({ faults }, at) => faults.map(({ command }) => ({ atMs: at * forMs, command })));
  const settings = {
    ...options,
    nodes,
    seed,
    data: options.data ?? (plain ? (["public"] as const) : dataKinds),
  };
  const folder = reportDir(options.report, usualReportDir);
  return runInterruptibly(async (signal) => {
    out.noteUnlessJson(`seed ${seed}, ${nodes} nodes`);
    const dir = temporaryTestnetDir();
    const rounds: Round[] = [];
    let steps: StepResult[] = [];
    const running = testDaemons(call, {
      dir: folder,
      name: `partition-test-${seed}`,
      faults: faultsOf(plans),
      forMs: count * forMs,
      scenarioOf: ({ faults }) => {
        const more = plain ? { workload: "plain" } : {};
        return daemonScenario("Partition test", settings, roundSteps(plans, faults, drawn), more);
      },
      countBegun: (report) => {
        const begun = report.steps.filter(({ text }) => text === "load prepare").length;
        return faultsOf(plans.slice(0, begun)).length;
      },
      verdictOf: verdictText,
      first: { dir, keep },
      shrink: options.shrink,
      signal,
      onStep: async (step) => {
        steps.push(step);
        const round = rounds.length < count && roundOf(plans[rounds.length]!, steps);
        if (!round) return;
        steps = [];
        await printText(call, roundText(rounds.push(round) - 1, round));
      },
    });
    await Promise.allSettled([running]);
    if (keep && isRecorded(dir)) await leaveRunning(call, dir, signal);
    if (signal.aborted) out.noteUnlessJson(`interrupted: ${stoppedText(rounds.length)}`);
    const tested = await running;
    signal.throwIfAborted();
    await printResult(call, tested, rounds, { seed, nodes, ...(keep && { dir }) }, options.kinds);
    const verdict = verdictText(tested.report);
    await conclude(call, tested, (failure) => ({
      code: failure.observed?.lost?.length ? "PARTIAL" : (failure.code ?? "SCENARIO_FAILED"),
      message: out.json
        ? `failed: ${stoppedText(rounds.length)}: ${failureText(failure)}`
        : verdict,
    }));
    out.noteUnlessJson(verdict);
    return exitCodes.ok;
  });
}

/** Only an interruption stops a testnet that is to be kept. */
async function leaveRunning(call: CommandContext, dir: string, signal: AbortSignal): Promise<void> {
  if (signal.aborted) await down(silent(call), { dir });
  // After an error, no JSON result names the directory.
  else if (call.out.json) call.out.note(`the testnet keeps running in ${dir}`);
  else noteKept(call, dir);
}

async function printResult(
  call: CommandContext,
  { report, page }: TestedDaemons,
  rounds: readonly Round[],
  head: object,
  asked: readonly PartitionKind[] | undefined,
): Promise<void> {
  const { out } = call;
  const { acknowledged, unanswered } = tally(rounds);
  const untried = untriedIn(report);
  if (!out.json) {
    const rows = summarize(rounds, "allEqualMs");
    await out.printWrapped(`\n${tableText(rows, out.tty ? out.columns : Infinity)}`);
    await out.printLine(
      `${plural(rounds.length, "round")}, ${plural(acknowledged, "write")} acknowledged, ${humanCount(unanswered)} unanswered`,
    );
    for (const line of untriedLines(untried, asked)) await printText(call, line);
    const failure = findFailure(report.steps);
    if (failure !== undefined && !failure.inconclusive) await printText(call, failureText(failure));
    return out.printLine(`report: ${page}`);
  }
  const withOldName = ({ kind, ...rest }: { readonly kind: PartitionKind }): object => {
    return { kind: kind === "one-way" ? oldOneWay : kind, ...rest };
  };
  const afterRounds = report.steps.filter(({ observed }) => observed?.healing === undefined);
  const { lost = [], gossipFailures = [] } = observedIn(afterRounds);
  await out.printJson({
    ...head,
    acknowledged,
    // No write counts as failed: after any error, the model allows that it took effect.
    counts: { ok: acknowledged, failed: 0, unknown: unanswered },
    untried,
    inconclusive: report.inconclusive ?? null,
    rows: summarize(rounds, "equalMs").map(withOldName),
    rounds: rounds.map(withOldName),
    later: distinctFindings(lost),
    gossipFailures,
    page,
  });
}

function parseKinds(text: string): PartitionKind[] {
  return text.split(",").map((name) => {
    const kind = partitionKinds.find((one) => one === (name === oldOneWay ? "one-way" : name));
    if (kind !== undefined) return kind;
    throw new InvalidArgumentError(`Kinds are ${partitionKinds.join(", ")}.`);
  });
}

function parseSizes(text: string): number[] {
  const sizes = text.split("-").map(countTo(nodesMax));
  const sum = sizes.reduce((total, size) => total + size);
  if (sizes.length > 1 && sum <= nodesMax) return sizes;
  throw new InvalidArgumentError(`It must be two or more sizes such as 5-5, ${nodesMax} in all.`);
}
