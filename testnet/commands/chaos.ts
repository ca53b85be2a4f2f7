/** `coterie testnet chaos`: generates a scenario of random faults under load, and runs it in a testnet that is up. */
import type { Command } from "../../src/cli/command.ts";
import type { CommandContext } from "../../src/cli/context.ts";
import { escapeText, plural } from "../../src/cli/format.ts";
import { countTo, parseDurationOption } from "../../src/cli/options.ts";
import { exitCodes } from "../../src/core/errors.ts";
import { countsText as operationsText } from "../judge/checkers/inconclusive.ts";
import { countsText, type DataKind } from "../judge/model/load.ts";
import { dataOption } from "../judge/model/spaces.ts";
import { daemonFaultsOption, leftOutText, refuseClock } from "../lab/faults/fault-kinds.ts";
import {
  type RandomFaultKind,
  randomFaults,
  randomSeed,
  type ScheduledFault,
  seedMax,
} from "../lab/faults/random-faults.ts";
import type { Schedule } from "../lab/faults/reduce-faults.ts";
import { runInterruptibly } from "../lab/processes/interruptible.ts";
import { checkHasDaemons } from "../lab/processes/program.ts";
import { commandFor, openTestnet } from "../lab/record/testnet.ts";
import { observedIn } from "../run/scenario/check-result.ts";
import {
  allowInconclusiveOption,
  conclude,
  daemonScenario,
  failureText,
  injectedIn,
  reportDir,
  type ReportFlags,
  reportOption,
  shrinkOption,
  stepsUnderLoad,
  testDaemons,
  type TestedDaemons,
  writesOf,
} from "../run/scenario/daemon-test.ts";
import { parseScenario } from "../run/scenario/parse.ts";
import { isCheck, type StepResult } from "../run/scenario/recorder.ts";
import { runScenario } from "../run/scenario/run-scenario.ts";
import { untriedIn, untriedLines } from "../run/scenario/summary.ts";

const usualReportDir = "./coterie-report";

/** As a step of a scenario, which has a report of its own, it writes one only with `--report`. */
export function chaosCommand(testnet: Command, { isStep = false } = {}): void {
  testnet
    .command("chaos")
    .summary("inject random faults under load; then heal, and check that nothing was lost")
    .option("--seed <n>", "the same seed gives the same faults (random)", countTo(seedMax))
    .option("--for <time>", "how long to inject faults (60s)", parseDurationOption)
    .option("--rate <n>", "faults per minute (30)", countTo(6_000))
    .addOption(daemonFaultsOption())
    .addOption(dataOption())
    .addOption(allowInconclusiveOption())
    .addOption(reportOption(usualReportDir))
    .addOption(shrinkOption())
    .examples("coterie testnet chaos --seed 7 --for 60s", "coterie testnet chaos --faults all")
    .run((call, options: ChaosOptions) => chaos(call, options, isStep));
}

type ChaosOptions = ReportFlags & {
  readonly dir: string;
  readonly seed?: number;
  readonly for?: number;
  readonly rate?: number;
  readonly faults?: readonly RandomFaultKind[];
  readonly data?: readonly DataKind[];
  readonly allowInconclusive?: boolean;
  readonly timeout?: number;
};

/** Prints a script that can be run again, with a summary in comments. */
async function chaos(
  call: CommandContext,
  options: ChaosOptions,
  isStep: boolean,
): Promise<number> {
  const { for: forMs = 60_000, rate: perMinute = 30, timeout: timeoutMs = 60_000 } = options;
  const { seed = randomSeed(), faults: kinds, data } = options;
  const { dir, record } = openTestnet(options.dir);
  const nodes = record.nodes.length;
  checkHasDaemons(record, "chaos", "to test a program, see: coterie testnet test --help");
  if (record.program?.clockLibrary === undefined) refuseClock(kinds);
  const faults = randomFaults({ seed, nodes, forMs, perMinute, kinds, dir });
  const leftOut = leftOutText(kinds, { nodes, dir });
  if (leftOut !== undefined) call.out.noteUnlessJson(leftOut);
  const only = Object.entries({ faults: kinds, data })
    .map(([name, list]) => (list === undefined ? "" : ` --${name} ${list.join(",")}`))
    .join("");
  const more = {
    ...(record.netns !== undefined && { net: "netns" }),
    ...(kinds?.includes("clock") && { program: record.program?.command, daemon: true }),
  };
  const scenarioOf = (schedule: Schedule): string => {
    const within = `${timeoutMs / 1_000}s`;
    const steps = [
      ...stepsUnderLoad(schedule, timeoutMs),
      { expect: "members", who: "all", are: "alive", within, "on-failure": "continue" },
      { expect: "no leaks", within: "10s" },
    ];
    return daemonScenario("Chaos", { ...options, nodes, seed }, steps, more);
  };
  const hasReport = !isStep || options.report !== undefined;
  const folder = hasReport ? reportDir(options.report, usualReportDir) : undefined;
  return runInterruptibly(async (signal) => {
    await printLine(
      call,
      `# chaos --seed ${seed} --for ${forMs}ms --rate ${perMinute}${only}, ${nodes} nodes`,
    );
    const first = { dir, isUp: true };
    const onStep = (step: StepResult): Promise<void> => printStep(call, dir, step);
    const test = { faults, forMs, scenarioOf, first, signal, onStep, shrink: options.shrink };
    const tested =
      folder === undefined
        ? {
            report: await runScenario(call, parseScenario("chaos", scenarioOf(test)), {
              ...first,
              signal,
            }),
          }
        : await testDaemons(call, { ...test, dir: folder, name: `chaos-${seed}` });
    if (observedIn(tested.report.steps).healing === undefined && !tested.report.ok)
      call.out.noteUnlessJson(
        call.runnable(`faults may remain; see them with: ${commandFor(dir, "status")}`),
      );
    signal.throwIfAborted();
    await printResult(call, tested, { dir, seed, faults, kinds });
    await conclude(call, tested, (failure) => {
      return { code: failure.code ?? "PARTIAL", message: failureText(failure) };
    });
    return exitCodes.ok;
  });
}

async function printStep(call: CommandContext, dir: string, step: StepResult): Promise<void> {
  const { kind, text, fromMs, seen, ok, inconclusive, code } = step;
  if (kind === "testnet") {
    await printLine(call, `${commandFor(dir, text)}  # ${(fromMs / 1_000).toFixed(1)} s`);
    if (code !== undefined) call.out.noteUnlessJson(`this failed: ${escapeText(seen)}`);
  } else if (isCheck(step)) {
    const verdict = inconclusive ? "inconclusive" : ok ? "ok" : "FAILED";
    for (const line of `${verdict}: ${text}${seen && `: ${seen}`}`.split("\n"))
      await printLine(call, `# ${escapeText(line)}`);
  }
}

async function printResult(
  call: CommandContext,
  { report, page }: Pick<TestedDaemons, "report"> & { readonly page?: string },
  drawn: {
    readonly dir: string;
    readonly seed: number;
    readonly faults: readonly ScheduledFault[];
    readonly kinds: readonly RandomFaultKind[] | undefined;
  },
): Promise<void> {
  const faults = injectedIn(report).map(({ line, error }, at) => {
    return { atMs: drawn.faults[at]!.atMs, line: commandFor(drawn.dir, line), error };
  });
  const untried = untriedIn({ ...report, faults: [] }); // The recording has earlier faults too.
  const { counts, data, ...totals } = writesOf(report);
  if (call.out.json) {
    const {
      healing,
      members = { tookMs: 0, disagreements: [] },
      ...found
    } = observedIn(report.steps);
    const { lost = [], leaked = [], before = [], after = [] } = found;
    const crashes = report.steps.flatMap(({ kind, ok, seen }) =>
      kind === "program" && !ok ? seen : [],
    );
    const convergedMs = healing && !healing.difference ? Math.round(healing.allEqualMs) : null;
    const checked = { crashes, convergedMs, members, lost, leaked, before, after };
    const inconclusive = report.inconclusive ?? null;
    const writes = { ...totals, ...report.writes, data };
    return call.out.printJson({
      seed: drawn.seed,
      faults,
      untried,
      ...checked,
      inconclusive,
      writes,
      counts,
      page,
    });
  }
  const failed = faults.filter(({ error }) => error !== null).length;
  for (const line of [
    `${plural(faults.length, "fault")}, ${failed} of them failed`,
    ...untriedLines(untried, drawn.kinds),
    operationsText(counts),
    `acknowledged writes by type ${countsText(report.writes)}`,
    `by kind of data ${countsText(data)}`,
    ...(page === undefined ? [] : [`report: ${page}`]),
    ...(report.ok && report.inconclusive === undefined ? ["all checks held"] : []),
  ])
    await printLine(call, `# ${line}`);
}

async function printLine(call: CommandContext, line: string): Promise<void> {
  if (!call.out.json) await call.out.printLine(call.runnable(line));
}
