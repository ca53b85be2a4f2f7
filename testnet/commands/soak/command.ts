/**
 * `coterie testnet soak`: injects random faults for a long time under writes of every type and kind, and samples every 5 s what
 * each node uses of the machine.
 */
import { execFileSync } from "node:child_process";
import { resolve } from "node:path";
import type { Command } from "../../../src/cli/command.ts";
import type { CommandContext } from "../../../src/cli/context.ts";
import { countTo, parseDurationOption } from "../../../src/cli/options.ts";
import { CoterieError, exitCodes, toCoterieError } from "../../../src/core/errors.ts";
import { refuseDataDir } from "../../../src/host/data-dir/guard.ts";
import { soakRefusal, usageRefusal } from "../../../src/host/platform/refusals.ts";
import { isRunning } from "../../../src/host/process/process-tree.ts";
import type { ProcessIdentity } from "../../lab/record/schema.ts";
import { runInterruptibly } from "../../lab/processes/interruptible.ts";
import { logEnd } from "../../lab/processes/log-end.ts";
import { nodesMax } from "../../lab/processes/launch.ts";
import type { Finding } from "../../judge/model/check-history.ts";
import { withFixedData } from "../../judge/model/fixed-load.ts";
import { countByKind, type DataKind, tally } from "../../judge/model/load.ts";
import { dataOption, openSpaces, waitForAgreement } from "../../judge/model/spaces.ts";
import { checkAll, underLoad, Workload } from "../../judge/model/workload.ts";
import {
  allowInconclusiveOption,
  countWrites,
  crashesOf,
  inconclusiveError,
  whyNoProgress,
} from "../../judge/model/evidence.ts";
import {
  daemonFaultsOption,
  isOutage,
  leftOutText,
  possibleFaultKinds,
  type RandomFaultKind,
  refuseClock,
  resolveFaultKinds,
  type SingleFaultKind,
} from "../../lab/faults/fault-kinds.ts";
import { randomSeed, seededRandom, seedMax } from "../../lab/faults/random-faults.ts";
import { type TemporaryTestnet, withTemporaryTestnet } from "../../run/steps/temporary-testnet.ts";
import { failures, reportText, type SoakResult, writeReport } from "./report.ts";
import { injectFaults } from "./inject.ts";
import { growthOf, Sampler } from "../../judge/usage/samples.ts";

const sampleMs = 5_000;
const convergeTimeoutMs = 120_000;
/** They fill within minutes. */
const smallHistories = '[state]\nhistorySize = "256KiB"\n[folders]\nhistory = "16KiB"\n';

export function soakCommand(testnet: Command): void {
  testnet
    .command("soak")
    .summary("inject faults into a new testnet for hours, and check that nothing is lost or leaked")
    .description(
      "It uses a testnet of its own, which is removed afterwards. The exit code is 0 only if no acknowledged write was lost, nothing deleted came back, all nodes agreed at the end, no memory, disk space or file descriptor leaked, no process was left, and there were as many faults as wanted. Every node must take writes before and after the faults, and none may crash. Outages and power failures restart all nodes, so leaks are not checked with them.",
    )
    .option("--for <time>", "how long to inject faults (1h)", parseDurationOption)
    .option("--nodes <n>", "how many nodes (8)", countTo(nodesMax))
    .option("--faults-per-hour <n>", "faults per hour (1000)", countTo(100_000))
    .option(
      "--writes-per-second <n>",
      "writes per second on each node, to each kind of data (2)",
      countTo(1_000),
    )
    .addOption(daemonFaultsOption())
    .addOption(dataOption())
    .addOption(allowInconclusiveOption())
    .option("--fixed-data", "overwrite the same keys and files, so that any growth is a leak")
    .option("--seed <n>", "the same seed gives the same faults (random)", countTo(seedMax))
    .option("--report <dir>", "directory of the report, JSON, text and SVG", "./soak-report")
    .examples("coterie testnet soak --for 10m --nodes 5", "coterie testnet soak --seed 4")
    .run(soak);
}

type SoakOptions = {
  readonly for?: number;
  readonly nodes?: number;
  readonly faultsPerHour?: number;
  readonly writesPerSecond?: number;
  readonly data?: readonly DataKind[];
  readonly faults?: readonly RandomFaultKind[];
  readonly allowInconclusive?: boolean;
  readonly fixedData?: boolean;
  readonly seed?: number;
  readonly report: string;
};

async function soak(call: CommandContext, options: SoakOptions): Promise<number> {
  const { out } = call;
  const { nodes = 8, seed = randomSeed() } = options;
  if (nodes < 2) throw new CoterieError("USAGE", "--nodes must be at least 2");
  refuseDataDir("write", options.report);
  if (soakRefusal !== undefined) throw new CoterieError("REFUSED", soakRefusal);
  if (usageRefusal !== undefined) out.noteUnlessJson(usageRefusal);
  refuseClock(options.faults);
  const kinds = resolveFaultKinds(options.faults ?? possibleFaultKinds, { nodes });
  const leftOut = leftOutText(options.faults, { nodes });
  if (leftOut !== undefined) out.noteUnlessJson(leftOut);
  return runInterruptibly(async (signal) => {
    out.noteUnlessJson(`seed ${seed}, ${nodes} nodes`);
    const { dir, daemons, logs, ...measured } = await withTemporaryTestnet(
      call,
      nodes,
      signal,
      (testnet) => measure(testnet, { ...options, nodes, seed, kinds, signal }),
      { config: options.fixedData ? smallHistories : "", power: kinds.includes("power") },
    );
    const result: SoakResult = { ...measured, leftProcesses: leftProcesses(dir, daemons) };
    writeReport(options.report, result, logs);
    const failed = failures(result);
    if (out.json) {
      const { samples: _samples, ...summary } = result;
      await out.printJson({ ...summary, failures: failed, report: resolve(options.report) });
    } else {
      await out.printWrapped(reportText(result));
      await out.printLine(`plots: ${resolve(options.report, "soak.svg")}`);
    }
    if (failed.length > 0) throw new CoterieError("PARTIAL", failed.join("; "));
    if (result.inconclusive !== null && !options.allowInconclusive)
      throw inconclusiveError(result.inconclusive);
    return exitCodes.ok;
  });
}

async function measure(
  testnet: TemporaryTestnet,
  options: SoakOptions & {
    readonly nodes: number;
    readonly seed: number;
    readonly kinds: readonly SingleFaultKind[];
    readonly signal: AbortSignal;
  },
): Promise<
  Omit<SoakResult, "leftProcesses"> & {
    readonly dir: string;
    readonly daemons: ProcessIdentity[];
    readonly logs: string[];
  }
> {
  const { nodes, seed, kinds, signal, for: forMs = 3_600_000 } = options;
  const { faultsPerHour: perHourWanted = 1_000, writesPerSecond = 2 } = options;
  const spaces = await openSpaces(testnet, "workload", options.data);
  const loads = (options.fixedData ? spaces.map(withFixedData) : spaces).map(
    (space) => new Workload(testnet, space, { random: seededRandom(seed), writesPerSecond }),
  );
  const wait = { timeoutMs: convergeTimeoutMs, signal };
  const unready = await whyNoProgress(testnet, loads, "before", wait);
  if (unready !== null && !options.allowInconclusive) throw inconclusiveError(unready);
  const sampler = new Sampler(testnet, sampleMs);
  const over = new AbortController();
  const sampling = sampler.run(over.signal);
  const { faults, untried, crashes } = await underLoad(loads, () =>
    injectFaults(testnet, sampler, { seed, forMs, perHour: perHourWanted, kinds }),
  ).finally(() => over.abort());
  await sampling;
  const errors = [...new Set([...crashes, ...crashesOf(testnet)])];
  // an error at the end must not cost the report of hours
  const noted = (step: string) => (error: unknown) => {
    errors.push(`${step}: ${toCoterieError(error).message}`);
    return [];
  };
  await testnet.run("heal", "--all").catch(noted("could not heal"));
  const unrecovered = await whyNoProgress(testnet, loads, "after", wait);
  const agreement = await waitForAgreement(spaces, testnet.live(), wait);
  const findings: Finding[] = [];
  for (const live of testnet.live()) {
    const unread = noted(`could not read node ${live.node.index}`);
    findings.push(...(await checkAll(loads, live).catch(unread)));
  }
  return {
    dir: testnet.dir,
    logs: testnet.record().nodes.map(logEnd),
    daemons: testnet.record().nodes.flatMap(({ process }) => process ?? []),
    seed,
    nodes,
    forMs,
    perHourWanted,
    faults,
    untried,
    hasOutages: kinds.some(isOutage),
    inconclusive: unready ?? unrecovered,
    counts: countWrites(loads),
    ...tally(loads),
    data: countByKind(loads),
    ...agreement,
    findings,
    errors,
    growth: growthOf(sampler.samples, forMs, spaces.length, options.fixedData),
    samples: sampler.samples,
  };
}

/** Command lines of daemons that still run. Each names its data directory, unless it hides a ticket. */
function leftProcesses(dir: string, daemons: readonly ProcessIdentity[]): string[] {
  const running = new Set(daemons.filter(isRunning).map(({ pid }) => pid));
  const lines = execFileSync("ps", ["-Ao", "pid=,args="], { encoding: "utf8" }).split("\n");
  return lines.filter(
    (line) => line.includes(`--data-dir=${dir}`) || running.has(Number.parseInt(line, 10)),
  );
}
