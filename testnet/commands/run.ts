import { createReadStream } from "node:fs";
import type { Command } from "../../src/cli/command.ts";
import type { CommandContext } from "../../src/cli/context.ts";
import { plural } from "../../src/cli/format.ts";
import { readInput } from "../../src/cli/input.ts";
import { CoterieError, exitCodes, toCoterieError } from "../../src/core/errors.ts";
import { refuseDataDir } from "../../src/host/data-dir/guard.ts";
import { decodeTextFile } from "../../src/core/text-file.ts";
import { testnetLimits } from "../lab/limits.ts";
import { runInterruptibly } from "../lab/processes/interruptible.ts";
import { summarizeCuts } from "../run/scenario/cuts.ts";
import { parseScenario, type Scenario } from "../run/scenario/parse.ts";
import { findFailure, type ScenarioReport } from "../run/scenario/recorder.ts";
import { runScenario } from "../run/scenario/run-scenario.ts";
import {
  headline,
  heldText,
  inconclusiveError,
  operationsText,
  printCuts,
  printDamage,
  printFiles,
  printIdleFaults,
  printLogEnds,
  printText,
  printWarnings,
} from "../run/scenario/summary.ts";
import { notYetText, stepText } from "../run/scenario/timeline.ts";
import { figuresOf, keepFailure, writeReport } from "../run/scenario/write-report.ts";
import { chaosCommand } from "./chaos.ts";
import { stepCommands } from "../run/steps/steps.ts";
import { noteKept } from "../run/steps/temporary-testnet.ts";

type RunOptions = {
  readonly dir: string;
  readonly report: string;
  readonly keep?: boolean;
  readonly repeat?: number;
  readonly allowInconclusive?: boolean;
  readonly strict?: boolean;
};

/** The commands of `coterie testnet` that the steps of a scenario file may use. */
function scenarioCommands(testnet: Command): void {
  stepCommands(testnet);
  chaosCommand(testnet, { isStep: true });
}

/** Starts a testnet, runs the steps, and stops the testnet whatever their result. */
export async function run(
  call: CommandContext,
  file: string,
  options: RunOptions,
): Promise<number> {
  const {
    report: folder,
    keep = false,
    repeat = 1,
    allowInconclusive = false,
    strict = false,
  } = options;
  if (keep && repeat > 1) {
    throw new CoterieError("USAGE", "--repeat needs a new testnet for each run", {
      hint: "omit --keep",
    });
  }
  refuseDataDir("read", file);
  refuseDataDir("write", folder);
  const source = await readScenario(file);
  const written = parseScenario(file, source, scenarioCommands);
  const scenario = {
    ...written,
    ...(allowInconclusive && { allowInconclusive }),
    ...(strict && { strict }),
  };
  return runInterruptibly(async (signal) => {
    for (let runs = 1; ; runs++) {
      if (repeat > 1) await printText(call, `run ${runs} of ${repeat}`);
      const report = await runOnce(call, scenario, { ...options, source }, signal);
      if (report.history !== null) await printText(call, operationsText(report));
      await printDamage(call, report);
      await printWarnings(call, report.steps);
      const isLast = runs === repeat || !report.ok || signal.aborted;
      if (isLast) return reportResult(call, folder, report, signal);
    }
  });
}

function runOnce(
  call: CommandContext,
  scenario: Scenario,
  { dir, keep = false, report: folder, source }: RunOptions & { readonly source: string },
  signal: AbortSignal,
): Promise<ScenarioReport> {
  const { title, nodes } = scenario;
  let isUp = false;
  return runScenario(call, scenario, {
    dir,
    signal,
    keep,
    settles: !keep, // A testnet that is kept stays as it failed.
    keepFiles: () => ({ folder, scenario: source }),
    verdictOf: (report) => (report.ok ? heldText(report) : undefined),
    onUp: (ms) => {
      isUp = true;
      const text = `${title}: ${plural(nodes, "node")} up after ${(ms / 1_000).toFixed(1)} s`;
      return printText(call, text);
    },
    onDone: async (result) => {
      if (!signal.aborted) await printText(call, stepText(result));
    },
    onNotYet: (check, seen) => printText(call, notYetText(check, seen)),
  }).finally(() => {
    if (keep && isUp) noteKept(call, dir);
  });
}

async function readScenario(file: string): Promise<string> {
  try {
    const chunks = createReadStream(file);
    return decodeTextFile(await readInput(chunks, testnetLimits.scenarioBytesMax, "a scenario"));
  } catch (error) {
    if (error instanceof CoterieError) throw error;
    const reason = `cannot read ${file}: ${toCoterieError(error).message}`;
    throw new CoterieError("NOT_FOUND", reason, {
      hint: "name a scenario file (docs/reference/scenarios.md)",
    });
  }
}

async function reportResult(
  call: CommandContext,
  folder: string,
  report: ScenarioReport,
  signal: AbortSignal,
): Promise<number> {
  refuseDataDir("write", folder); // it may be inside a node that this run has made and kept
  const kept = keepFailure(folder, report.file);
  if (kept !== undefined) call.out.noteUnlessJson(`the previous failure is kept as ${kept}.html`);
  const paths = writeReport(folder, report);
  const cuts = summarizeCuts(report.faults, report.nodes);
  if (call.out.json) await call.out.printJson({ ...figuresOf(report), cuts, paths });
  const { file, inconclusive } = report;
  if (!signal.aborted) await printLogEnds(call, report);
  if (report.ok) await printCuts(call, cuts);
  await printIdleFaults(call, report.steps);
  await printFiles(call, report.files);
  const doubt = inconclusive === undefined ? "" : `; inconclusive: ${headline(inconclusive)}`;
  await printText(call, `${heldText(report)}${doubt}; see ${paths.html}`);
  signal.throwIfAborted();
  const failed = findFailure(report.steps);
  if (failed === undefined) return exitCodes.ok;
  if (inconclusive !== undefined) throw inconclusiveError(file, inconclusive, paths.html);
  const message = `${file}:${failed.line}: ${failed.text}: ${headline(failed.seen)}`;
  throw new CoterieError("SCENARIO_FAILED", message, { hint: `see ${paths.html}` });
}
