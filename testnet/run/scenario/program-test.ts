/** Tests a program or the daemons under random faults, and reduces a failure to the fewest faults that still cause it. */
import { existsSync, readdirSync, rmdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { CommandContext } from "../../../src/cli/context.ts";
import { humanDuration } from "../../../src/cli/format.ts";
import { CoterieError, toCoterieError } from "../../../src/core/errors.ts";
import { temporaryTestnetDir } from "../steps/temporary-testnet.ts";
import { findInBatches } from "../../lab/faults/batches.ts";
import { faultCommandText } from "../../lab/faults/random-faults.ts";
import {
  type ReductionPhase,
  reduceFaults,
  type Schedule,
} from "../../lab/faults/reduce-faults.ts";
import { parseScenario } from "./parse.ts";
import { findFailure, type RunFiles, type ScenarioReport, type StepResult } from "./recorder.ts";
import { runScenario, type ScenarioOptions } from "./run-scenario.ts";
import type { KeepOptions } from "./runs/keep-run.ts";
import { removeRun } from "./runs/manifest.ts";
import { keepFailure, writeReport } from "./write-report.ts";

/** With fewer faults, the failure may appear later. */
const laterMs = 2_000;

export type ProgramTestOptions = Schedule & {
  /** Writes the scenario for these or fewer faults. */
  readonly scenarioOf: (schedule: Schedule) => string;
  /** How many of the faults had begun when a run ended. By default, a wait precedes each. */
  readonly countBegun?: (report: ScenarioReport) => number;
  /** The testnet of the first run, if it is not a temporary one. */
  readonly first?: Pick<ScenarioOptions, "dir" | "keep" | "isUp"> | undefined;
  readonly verdictOf?: ScenarioOptions["verdictOf"];
  /** Of the whole reduction, and of its run without faults. */
  readonly limits?: { readonly shrinkMsMax: number; readonly controlMsMax: number };
  /** Runs of the reduced test. With 0, a failure is not reduced. */
  readonly repeat: number;
  /** How many testnets of the reduction run at the same time. */
  readonly jobs: number;
  /** Of the scenario; the report is written beside it. */
  readonly file: string;
  /** Ends the reduction early, too. */
  readonly signal: AbortSignal;
  /** Of the first run. */
  readonly onStep: (result: StepResult) => Promise<void>;
  /** Of the first run, too; see `ScenarioOptions`. */
  readonly onNotYet?: (check: string, seen: string) => Promise<void>;
  readonly onProgress: (text: string) => Promise<void>;
};

export type Failure = {
  readonly check: string;
  readonly seen: string;
  /** The fewest found, as commands. */
  readonly faults: readonly string[];
  /** How many of `runs` failed with these faults: a failure may depend on timing. */
  readonly failed: number;
  /** Fewer than wanted, or none, if the reduction was interrupted. */
  readonly runs: number;
  /** The files of the last run that failed during the reduction. */
  readonly reducedFiles: RunFiles | undefined;
};

export type TestedProgram = {
  readonly report: ScenarioReport;
  /** Undefined if the run passed or is inconclusive. */
  readonly failed?: FailedTest;
};

/** Runs the test once, and writes its scenario and report. */
export async function testProgram(
  call: CommandContext,
  options: ProgramTestOptions,
): Promise<TestedProgram> {
  const startedAt = performance.now();
  const { onStep: onDone, onNotYet } = options;
  const keepFiles = (): KeepOptions => keepOptions(options, options);
  const report = await runSchedule(call, options, options, {
    onDone,
    onNotYet,
    keepFiles,
    settles: true,
    ...options.first,
  });
  const kept = keepFailure(dirname(options.file), options.file);
  if (kept !== undefined) {
    await options.onProgress(`the previous failure is kept as ${kept}.toml`);
  }
  save(options, options, report);
  const failure = findFailure(report.steps);
  const injected = options.faults.slice(0, (options.countBegun ?? countWaits)(report));
  if (failure === undefined || failure.inconclusive) return { report };

  const begunMs = report.steps.find(({ kind }) => kind === "wait")?.fromMs ?? 0;
  const finish = report.steps.find(({ kind }) => kind === "finish");
  const lastedMs =
    (finish?.fromMs ?? (failure.kind === "recovery" ? failure.fromMs : failure.toMs)) - begunMs;
  const controlMs = Math.max(0, lastedMs) + laterMs;
  // The last fault keeps its planned length, since a failover may take longer next time.
  const plannedMs = options.faults[injected.length]?.atMs ?? 0;
  const schedule = {
    faults: injected,
    forMs: Math.min(options.forMs, Math.max(controlMs, plannedMs)),
  };
  const settledMs = report.tookMs - Math.max(...report.steps.map(({ toMs }) => toMs));
  const otherMs = performance.now() - startedAt - settledMs - Math.min(options.forMs, lastedMs);
  const failed = new FailedTest(call, options, { failure, schedule, controlMs, otherMs });
  return { report, failed };
}

function countWaits({ steps }: ScenarioReport): number {
  return steps.filter(({ kind, ok }) => kind === "wait" && ok).length;
}

type FirstRun = {
  readonly failure: StepResult;
  /** Until the failure. */
  readonly schedule: Schedule;
  /** See `ReductionOptions`. */
  readonly controlMs: number;
  /** How long it took besides its faults. */
  readonly otherMs: number;
};

export class FailedTest {
  /** Of the first run. */
  readonly failure: StepResult;
  readonly #call: CommandContext;
  readonly #options: ProgramTestOptions;
  readonly #otherMs: number;
  readonly #controlMs: number;
  #fewest: Schedule;
  #seen: string;
  #reducedFiles: RunFiles | undefined;
  /** Of the repetitions. */
  #runs = 0;
  #failed = 0;
  #searchEndsAt = Infinity;

  constructor(call: CommandContext, options: ProgramTestOptions, first: FirstRun) {
    this.#call = call;
    this.#options = options;
    this.failure = first.failure;
    this.#otherMs = first.otherMs;
    this.#controlMs = Math.min(first.controlMs, options.limits?.controlMsMax ?? Infinity);
    this.#fewest = first.schedule;
    this.#seen = first.failure.seen;
  }

  get isInterrupted(): boolean {
    return this.#options.signal.aborted;
  }

  /** Looks for the fewest faults. The last failure remains as scenario and report. */
  async reduce(): Promise<Failure> {
    const { signal, file, repeat, onProgress } = this.#options;
    try {
      if (this.#fewest.faults.length > 0 && repeat > 0) await this.#search();
    } catch (error) {
      // the failure is known all the same
      if (!signal.aborted) await onProgress(`the search ended: ${toCoterieError(error).message}`);
    }
    const [runs, failed] = [this.#runs, this.#failed];
    const repeated = runs === 0 ? "" : `\n# ${failed} of ${runs} runs failed\n`;
    writeFileSync(file, this.#options.scenarioOf(this.#fewest) + repeated);
    const faults = this.#fewest.faults.map(({ command }) => faultCommandText(command));
    return {
      check: this.failure.text,
      seen: this.#seen,
      faults,
      failed,
      runs,
      reducedFiles: this.#reducedFiles,
    };
  }

  async #search(): Promise<void> {
    const { jobs, onProgress, limits } = this.#options;
    this.#searchEndsAt = performance.now() + (limits?.shrinkMsMax ?? Infinity);
    await onProgress("looking for the fewest faults that cause it; Ctrl-C keeps the best result");
    await reduceFaults(this.#fewest, {
      fails: (schedule) => this.#fails(schedule),
      controlMs: this.#controlMs,
      jobs,
      onPhase: (phase) => this.#announce(phase),
    });
    await this.#repeat();
    const isDoubtful = this.#failed < this.#runs && this.#fewest.faults.length > 0;
    if (isDoubtful && (await this.#failsWithoutFaults())) await this.#repeat();
  }

  /** A failure that comes and goes may have spared the first run without faults by chance. */
  async #failsWithoutFaults(): Promise<boolean> {
    const { repeat, jobs } = this.#options;
    const forMs = this.#controlMs;
    await this.#announce({ what: "trying it without faults again", runsMax: repeat, jobs, forMs });
    const found = await findInBatches(Array.from({ length: repeat }), jobs, async () => {
      if (!(await this.#fails({ faults: [], forMs }))) return undefined;
      this.#runs = 0;
      this.#failed = 0;
      return true;
    });
    return found === true;
  }

  async #repeat(): Promise<void> {
    const { repeat, jobs } = this.#options;
    const schedule = this.#fewest;
    await this.#announce({ what: "repeating it", runsMax: repeat, jobs, forMs: schedule.forMs });
    await findInBatches(Array.from({ length: repeat }), jobs, async () => {
      if (await this.#fails(schedule, true)) this.#failed++;
      this.#runs++;
    });
  }

  /** Runs the test with this schedule, and keeps it if the same check fails. */
  async #fails(schedule: Schedule, settles = false): Promise<boolean> {
    const startedAt = performance.now();
    if (startedAt + schedule.forMs > this.#searchEndsAt)
      throw new CoterieError("TIMEOUT", "another run would exceed its time limit");
    const keepFiles = (ended: ScenarioReport): KeepOptions | undefined =>
      this.#sameFailure(ended) && { ...keepOptions(this.#options, schedule), isReduced: true };
    const report = await runSchedule(this.#call, this.#options, schedule, { keepFiles, settles });
    this.#options.signal.throwIfAborted();
    const failure = this.#sameFailure(report);
    if (failure !== undefined) {
      if (this.#reducedFiles !== undefined) removeRun(this.#reducedFiles.dir);
      this.#reducedFiles = report.files;
      save(this.#options, schedule, report);
      this.#fewest = schedule;
      this.#seen = failure.seen;
    }
    const took = humanDuration(performance.now() - startedAt);
    const otherwise = report.steps.some(isWrong) ? "fails differently" : "no failure";
    const verdict = failure === undefined ? otherwise : "fails";
    await this.#options.onProgress(`  ${verdict} after ${took}: ${faultsText(schedule)}`);
    return failure !== undefined;
  }

  #sameFailure({ steps }: ScenarioReport): StepResult | undefined {
    return steps.find((step) => isWrong(step) && step.text === this.failure.text);
  }

  #announce({ what, runsMax, jobs, forMs }: ReductionPhase): Promise<void> {
    const runs = runsMax === 1 ? "1 run" : `up to ${runsMax} runs`;
    const takesMs = Math.ceil(runsMax / jobs) * (forMs + this.#otherMs);
    return this.#options.onProgress(`${what}: ${runs}, in roughly ${humanDuration(takesMs)}`);
  }
}

const isWrong = ({ ok, inconclusive }: StepResult): boolean => !ok && !inconclusive;

const namedFaultsMax = 3;

function faultsText({ faults }: Schedule): string {
  if (faults.length === 0) return "no faults";
  if (faults.length > namedFaultsMax) return `${faults.length} faults`;
  return faults.map(({ command }) => faultCommandText(command)).join(", ");
}

function keepOptions(options: ProgramTestOptions, schedule: Schedule): KeepOptions {
  return { folder: dirname(options.file), scenario: options.scenarioOf(schedule) };
}

async function runSchedule(
  call: CommandContext,
  options: ProgramTestOptions,
  schedule: Schedule,
  listeners: Pick<ScenarioOptions, "onDone" | "onNotYet" | "keepFiles" | "settles"> & {
    readonly dir?: string;
  },
): Promise<ScenarioReport> {
  const { file, signal, verdictOf } = options;
  signal.throwIfAborted();
  const scenario = parseScenario(file, options.scenarioOf(schedule));
  // the runs of a reduction use the same file system as the first one
  const power = options.faults.some(({ command }) => command.options["power"] === true);
  const dir = listeners.dir ?? temporaryTestnetDir({ power });
  try {
    return await runScenario(call, scenario, { dir, signal, verdictOf, ...listeners });
  } finally {
    // one that was refused before it began
    if (existsSync(dir) && readdirSync(dir).length === 0) rmdirSync(dir);
  }
}

function save(options: ProgramTestOptions, schedule: Schedule, report: ScenarioReport): void {
  writeReport(dirname(options.file), report);
  writeFileSync(options.file, options.scenarioOf(schedule));
}
