/**
 * `coterie testnet soak`: injects random faults for a long time under writes of every type and kind, and samples every 5 s what
 * each node uses of the machine.
 */
import { execFileSync } from "node:child_process";
import { resolve } from "node:path";
import type { Command } from "../../../src/cli/command.ts";
import type { CommandContext } from "../../../src/cli/context.ts";
import { countTo, parseDurationOption } from "../../../src/cli/options.ts";
import { CoterieError, exitCodes } from "../../../src/core/errors.ts";
import { soakRefusal, usageRefusal } from "../../../src/host/platform/refusals.ts";
import { isRunning } from "../../../src/host/process/process-tree.ts";
import type { DataKind } from "../../judge/model/load.ts";
import { dataOption } from "../../judge/model/spaces.ts";
import {
  daemonFaultsOption,
  isOutage,
  leftOutText,
  possibleFaultKinds,
  type RandomFaultKind,
  refuseClock,
  resolveFaultKinds,
} from "../../lab/faults/fault-kinds.ts";
import { randomSeed, seedMax } from "../../lab/faults/random-faults.ts";
import type { Schedule } from "../../lab/faults/reduce-faults.ts";
import { runInterruptibly } from "../../lab/processes/interruptible.ts";
import type { ProcessIdentity } from "../../lab/record/schema.ts";
import { readRecord } from "../../lab/record/testnet.ts";
import {
  allowInconclusiveOption,
  conclude,
  daemonScenario,
  reportDir,
  type ReportFlags,
  reportOption,
  shrinkOption,
  stepsUnderLoad,
  testDaemons,
} from "../../run/scenario/daemon-test.ts";
import { temporaryTestnetDir } from "../../run/steps/temporary-testnet.ts";
import { nodesOption } from "../nodes-option.ts";
import { soakFaults } from "./faults.ts";
import { failures, reportText, resultOf, writeReport } from "./report.ts";

const convergeTimeoutMs = 120_000;
const usualReportDir = "./soak-report";

export function soakCommand(testnet: Command): void {
  testnet
    .command("soak")
    .summary("inject faults into a new testnet for hours, and check that nothing is lost or leaked")
    .description(
      "It uses a testnet of its own, which is removed afterwards. The exit code is 0 only if no acknowledged write was lost, nothing deleted came back, all nodes agreed at the end, no memory, disk space or file descriptor leaked, no process was left, and there were as many faults as wanted. Every node must take writes before and after the faults, and none may crash. Outages and power failures restart all nodes, so leaks are not checked with them.",
    )
    .option("--for <time>", "how long to inject faults (1h)", parseDurationOption)
    .addOption(nodesOption("how many nodes (8)"))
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
    .addOption(reportOption(usualReportDir))
    .addOption(shrinkOption())
    .examples("coterie testnet soak --for 10m --nodes 5", "coterie testnet soak --seed 4")
    .run(soak);
}

type SoakOptions = ReportFlags & {
  readonly for?: number;
  readonly nodes?: number;
  readonly faultsPerHour?: number;
  readonly writesPerSecond?: number;
  readonly data?: readonly DataKind[];
  readonly faults?: readonly RandomFaultKind[];
  readonly allowInconclusive?: boolean;
  readonly fixedData?: boolean;
  readonly seed?: number;
};

async function soak(call: CommandContext, options: SoakOptions): Promise<number> {
  const { out } = call;
  const { nodes = 8, seed = randomSeed(), for: forMs = 3_600_000 } = options;
  const { faultsPerHour: perHourWanted = 1_000, writesPerSecond = 2 } = options;
  if (nodes < 2) throw new CoterieError("USAGE", "--nodes must be at least 2");
  if (soakRefusal !== undefined) throw new CoterieError("REFUSED", soakRefusal);
  if (usageRefusal !== undefined) out.noteUnlessJson(usageRefusal);
  refuseClock(options.faults);
  const kinds = resolveFaultKinds(options.faults ?? possibleFaultKinds, { nodes });
  const leftOut = leftOutText(options.faults, { nodes });
  if (leftOut !== undefined) out.noteUnlessJson(leftOut);
  const folder = reportDir(options.report, usualReportDir);
  const faults = soakFaults({ seed, nodes, forMs, perHour: perHourWanted, kinds });
  const scenarioOf = (schedule: Schedule): string => {
    const steps = stepsUnderLoad(schedule, convergeTimeoutMs);
    // A run that was shrunk is too short to show growth.
    const isWhole = schedule.forMs === forMs && schedule.faults.length === faults.length;
    if (isWhole) steps.push({ expect: "no growth" });
    return daemonScenario("Soak", { ...options, nodes, seed }, steps, {
      ...(options.fixedData && { workload: "fixed" }),
      "writes-per-second": writesPerSecond,
      "time-limit": `${schedule.forMs / 1_000}s`,
    });
  };
  return runInterruptibly(async (signal) => {
    out.noteUnlessJson(`seed ${seed}, ${nodes} nodes`);
    const dir = temporaryTestnetDir({ power: kinds.includes("power") });
    let daemons: ProcessIdentity[] = [];
    const onStep = async (): Promise<void> => {
      daemons = readRecord(dir).record.nodes.flatMap(({ process }) => process ?? []);
    };
    const test = {
      faults,
      forMs,
      scenarioOf,
      first: { dir },
      signal,
      onStep,
      shrink: options.shrink,
    };
    const tested = await testDaemons(call, { ...test, dir: folder, name: `soak-${seed}` });
    signal.throwIfAborted();
    const { report, page } = tested;
    const plan = { seed, forMs, perHourWanted, hasOutages: kinds.some(isOutage) };
    const result = {
      ...plan,
      ...resultOf(report, forMs),
      leftProcesses: leftProcesses(dir, daemons),
    };
    const failed = failures(result, report.steps);
    const text = reportText(result, failed, options.faults);
    writeReport(folder, result, text, report.logs);
    if (out.json) {
      const { samples: _samples, ...summary } = result;
      await out.printJson({ ...summary, failures: failed, report: resolve(folder), page });
    } else {
      await out.printLine(`plots: ${resolve(folder, "soak.svg")}\nreport: ${page}`);
      await out.printWrapped(text);
    }
    const message = failed.join("; ");
    if (failed.length > 0 && tested.failed === undefined)
      throw new CoterieError("PARTIAL", message);
    await conclude(call, tested, () => ({ code: "PARTIAL", message }));
    return exitCodes.ok;
  });
}

/** Command lines of daemons that still run. Each names its data directory, unless it hides a ticket. */
function leftProcesses(dir: string, daemons: readonly ProcessIdentity[]): string[] {
  const running = new Set(daemons.filter(isRunning).map(({ pid }) => pid));
  const lines = execFileSync("ps", ["-Ao", "pid=,args="], { encoding: "utf8" }).split("\n");
  return lines.filter(
    (line) => line.includes(`--data-dir=${dir}`) || running.has(Number.parseInt(line, 10)),
  );
}
