/** Runs a generated scenario that tests Coterie's own daemons: the common part of `partition-test`, `chaos` and `soak`. */
import { accessSync, constants, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Option } from "commander";
import { stringify } from "smol-toml";
import type { CommandContext } from "../../../src/cli/context.ts";
import { escapeBlock, plural } from "../../../src/cli/format.ts";
import { quote } from "../../../src/cli/next-steps.ts";
import { CoterieError, type ErrorCode, toCoterieError } from "../../../src/core/errors.ts";
import { refuseDataDir } from "../../../src/host/data-dir/guard.ts";
import { type DataKind, dataKinds } from "../../judge/model/load.ts";
import { faultCommandText, type ScheduledFault } from "../../lab/faults/random-faults.ts";
import type { Schedule } from "../../lab/faults/reduce-faults.ts";
import { makeReportDir } from "../../lab/record/git-ignore.ts";
import { type ProgramTestOptions, type TestedProgram, testProgram } from "./program-test.ts";
import { findFailure, type ScenarioReport, type StepResult } from "./recorder.ts";
import { inconclusiveError } from "./summary.ts";
import { skippedText } from "./timetable.ts";

/** The search for the fewest faults ends after this, since that of a long run could take days. */
const shrinkMsMax = 600_000;
const controlMsMax = 60_000;

export type ReportFlags = { readonly report?: string; readonly shrink?: boolean };

export function reportOption(usual: string): Option {
  return new Option("--report <dir>", `directory of the report and the scenario file (${usual})`);
}

export function allowInconclusiveOption(): Option {
  const help = "pass even if a node takes no writes before or after the faults";
  return new Option("--allow-inconclusive", help);
}

export function shrinkOption(): Option {
  return new Option("--no-shrink", "after a failure, do not look for the fewest faults");
}

/** Makes the directory before the run. If the usual one cannot be written, the report goes to a temporary one. */
export function reportDir(given: string | undefined, usual: string): string {
  const dir = given ?? usual;
  try {
    refuseDataDir("write", dir);
    makeReportDir(dir);
    accessSync(dir, constants.W_OK);
    return dir;
  } catch (error) {
    if (given === undefined) return mkdtempSync(join(tmpdir(), "coterie-report-"));
    if (error instanceof CoterieError) throw error;
    const message = `cannot write the report into ${dir}: ${toCoterieError(error).message}`;
    throw new CoterieError("BAD_DATA_DIR", message, { hint: "name another folder with --report" });
  }
}

type DaemonSettings = {
  readonly nodes: number;
  readonly seed: number;
  readonly data?: readonly DataKind[] | undefined;
  readonly allowInconclusive?: boolean | undefined;
};

/** The text of the scenario. `more` has further keys of the file. */
export function daemonScenario(
  name: string,
  { nodes, seed, data = dataKinds, allowInconclusive }: DaemonSettings,
  step: readonly object[],
  more: object,
): string {
  return stringify({
    title: `${name}, seed ${seed}`,
    nodes,
    data,
    seed,
    ...more,
    ...(allowInconclusive === true && { "allow-inconclusive": true }),
    timeout: "24d", // Each step has a deadline of its own.
    step,
  });
}

/** The steps that inject these faults, each at its time after `load = "start"`. */
export function faultSteps(faults: readonly ScheduledFault[], more: object = {}): object[] {
  return faults.flatMap(({ atMs, command }) => [
    atStep(atMs),
    { testnet: faultCommandText(command), ...more },
  ]);
}

function atStep(ms: number): object {
  return { at: `${Math.max(1, Math.round(ms)) / 1_000}s` };
}

/** The steps of `chaos` and `soak`, up to their own checks. */
export function stepsUnderLoad({ faults, forMs }: Schedule, withinMs: number): object[] {
  const within = `${withinMs / 1_000}s`;
  return [
    { testnet: "heal --all" },
    { expect: "writable", on: "all", within },
    { load: "start" },
    ...faultSteps(faults, { "on-failure": "warn" }),
    atStep(forMs),
    { load: "stop" },
    { testnet: "heal --all", "on-failure": "continue" },
    { expect: "writable", on: "all", within, "on-failure": "continue" },
    { expect: "healed", within, "on-failure": "continue" },
  ];
}

export type InjectedFault = {
  /** Since the load started. */
  readonly atMs: number;
  /** The command, without `coterie testnet`. */
  readonly line: string;
  /** Null unless the command failed. */
  readonly error: string | null;
};

/** The faults of `faultSteps` that a run has reached. */
export function injectedIn({ steps }: ScenarioReport): InjectedFault[] {
  const startMs = steps.find(({ kind }) => kind === "load")?.toMs ?? 0;
  return steps.flatMap(({ kind, text, fromMs, seen, code }, at) => {
    if (kind !== "testnet" || steps[at - 1]?.kind !== "wait" || seen === skippedText) return [];
    return { atMs: fromMs - startMs, line: text, error: code === undefined ? null : seen };
  });
}

type Writes = NonNullable<ScenarioReport["load"]> & {
  readonly acknowledged: number;
  readonly unanswered: number;
};

export function writesOf({ load }: ScenarioReport): Writes {
  const { counts = { ok: 0, failed: 0, unknown: 0 }, data = {} } = load ?? {};
  return { counts, data, acknowledged: counts.ok, unanswered: counts.failed + counts.unknown };
}

export type DaemonTest = Pick<
  ProgramTestOptions,
  "scenarioOf" | "signal" | "onStep" | "first" | "countBegun" | "verdictOf"
> &
  Schedule & { readonly dir: string; readonly name: string; readonly shrink: boolean | undefined };

export type TestedDaemons = TestedProgram & { readonly page: string };

/** Runs it once, and leaves `NAME.toml` and its report in `dir`. */
export async function testDaemons(call: CommandContext, test: DaemonTest): Promise<TestedDaemons> {
  const path = join(test.dir, test.name);
  const tested = await testProgram(call, {
    ...test,
    file: `${path}.toml`,
    repeat: test.shrink === false ? 0 : 3,
    jobs: 1,
    limits: { shrinkMsMax, controlMsMax },
    onProgress: async (text) => call.out.noteUnlessJson(escapeBlock(text)),
  });
  const page = `${path}.html`;
  if (test.signal.aborted) call.out.note(`report: ${page}`);
  return { ...tested, page };
}

export function failureText({ kind, text, seen }: StepResult): string {
  return kind === "program" ? seen : `${text}: ${seen}`;
}

/** Throws unless the run has passed. A failure is shrunk first, and gets the code and message of `explain`. */
export async function conclude(
  call: CommandContext,
  { report, failed, page }: Pick<TestedDaemons, "report" | "failed"> & { readonly page?: string },
  explain: (failure: StepResult) => { readonly code: ErrorCode; readonly message: string },
): Promise<void> {
  const failure = findFailure(report.steps);
  if (failure === undefined) return;
  if (failure.inconclusive) throw inconclusiveError("the run", failure.seen, page);
  const { code, message } = explain(failure);
  if (failed === undefined) throw new CoterieError(code, message);
  // A leak shows only in a long run.
  const isLeak = (failure.observed?.leaked ?? failure.observed?.growth) !== undefined;
  const { faults = [], failed: times = 0, runs = 0 } = isLeak ? {} : await failed.reduce();
  const cause = faults.length === 0 ? "without faults" : `with ${faults.join(" and ")}`;
  const shrunk = runs === 0 ? "" : `${cause}, ${times} of ${plural(runs, "run")} failed; `;
  const hint = `${shrunk}see ${page}, or repeat it with: coterie testnet run ${quote(report.file)}`;
  // After a signal, the exit code is all that the shell is told.
  if (failed.isInterrupted) call.out.noteUnlessJson(call.runnable(`${message}; ${hint}`));
  throw new CoterieError(code, message, { hint });
}
