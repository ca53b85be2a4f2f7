/** Runs jobs on this machine, in a sandbox unless the owner allows otherwise. */
import { mkdtemp } from "node:fs/promises";
import { availableParallelism, totalmem } from "node:os";
import { join } from "node:path";
import { toCoterieError } from "../../../../core/errors.ts";
import type { Clock } from "../../../../core/ports.ts";
import { isLinux } from "../../../../host/platform/os.ts";
import { lendingRefusal, sandboxRefusal } from "../../../../host/platform/refusals.ts";
import type { Executor, ExecutorReport, JobExit, JobToRun } from "./executor.ts";
import { checkInputNames, removeJobFolder } from "./job-folder.ts";
import { endJobsIn } from "./job-processes.ts";
import { lastErrorLine, runJob } from "./run-job.ts";
import { processesMax } from "./sandbox.ts";
import { explainSandboxError } from "./sandbox-problem.ts";
import { endUnits, examineSystemd, type SystemdLimits } from "./systemd.ts";
import { startRetryMs } from "../../../framework/retried-start.ts";

export type ProcessExecutorOptions = {
  readonly clock: Clock;
  /** Contains the folders of all jobs of this executor, and nothing else. Jobs that an earlier daemon left there are ended. */
  readonly folder: string;
  /** Folders besides `/usr` that jobs can read, such as `/opt/tools`. */
  readonly programFolders: readonly string[];
};

const pausePollMs = 100;
/** How long the result of a trial of the sandbox is used. */
const trialValidMs = 60_000;

const trialJob: Omit<JobToRun, "folder"> = {
  id: "0".repeat(32),
  inputs: [],
  command: ["true"],
  cpus: 1,
  memoryBytes: 2 ** 26,
  diskBytes: 2 ** 26,
  timeoutMs: 30_000,
  isUnsandboxed: false,
};

export function createProcessExecutor(options: ProcessExecutorOptions): Executor {
  return new ProcessExecutor(options);
}

class ProcessExecutor implements Executor {
  readonly outlivesDaemon = false;
  readonly #options: ProcessExecutorOptions;
  #isPaused = false;
  #systemd: Promise<SystemdLimits | undefined> | undefined;
  #trial: { readonly problem: Promise<string | null>; readonly untilMs: number } | undefined;

  constructor(options: ProcessExecutorOptions) {
    this.#options = options;
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused;
  }

  async examine(): Promise<ExecutorReport> {
    const systemd = await this.#findSystemd();
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#trial === undefined || nowMs >= this.#trial.untilMs) {
      const problem: Promise<string | null> = this.#trySandbox().catch((error: unknown) => {
        // The disk is at fault and not the sandbox, so this may pass at any time.
        this.#trial = { problem, untilMs: nowMs + startRetryMs };
        return toCoterieError(error).message;
      });
      this.#trial = { problem, untilMs: nowMs + trialValidMs };
    }
    const problem = await this.#trial.problem;
    const limits = lendingRefusal === undefined ? limitsWith(systemd, problem === null) : [];
    return { problem, cpus: availableParallelism(), memoryBytes: totalmem(), limits };
  }

  async run(job: JobToRun, signal: AbortSignal): Promise<JobExit> {
    checkInputNames(job);
    while (this.#isPaused) await this.#options.clock.sleep(pausePollMs, signal);
    return await this.#run(job, () => this.#isPaused, signal);
  }

  async #run(job: JobToRun, isPaused: () => boolean, signal: AbortSignal): Promise<JobExit> {
    const systemd = await this.#findSystemd();
    signal.throwIfAborted();
    return await runJob(job, { ...this.#options, systemd, isPaused }, signal);
  }

  /** The first call ends the jobs of an earlier daemon. */
  #findSystemd(): Promise<SystemdLimits | undefined> {
    const start = async (): Promise<SystemdLimits | undefined> => {
      if (!isLinux) return undefined;
      await endJobsIn(this.#options.folder);
      const systemd = await examineSystemd();
      if (systemd !== undefined) await endUnits(this.#options.folder);
      return systemd;
    };
    return (this.#systemd ??= start());
  }

  /** Runs a program that does nothing. Returns why that fails, or rejects if it cannot be tried. */
  async #trySandbox(): Promise<string | null> {
    if (sandboxRefusal !== undefined) return sandboxRefusal;
    const folder = await mkdtemp(join(this.#options.folder, "trial-"));
    try {
      const signal = new AbortController().signal;
      const { exitCode, reason } = await this.#run({ ...trialJob, folder }, () => false, signal);
      if (exitCode === 0) return null;
      return await explainSandboxError(reason ?? (await lastErrorLine(folder)));
    } catch (error) {
      const { code, message } = toCoterieError(error);
      if (code !== "BAD_RUNTIME") throw error;
      return await explainSandboxError(message);
    } finally {
      await removeJobFolder(folder);
    }
  }
}

function limitsWith(
  systemd: SystemdLimits | undefined,
  hasSandbox: boolean,
): ExecutorReport["limits"] {
  const none = { holds: "no", detail: "no sandbox: only --unsandboxed members run jobs" } as const;
  const sandbox = hasSandbox ? ({ holds: "enforced", detail: "bubblewrap" } as const) : none;
  return [
    { limit: "files", ...sandbox },
    { limit: "network", ...sandbox },
    systemd
      ? { limit: "memory", holds: "enforced", detail: "systemd" }
      : { limit: "memory", holds: "watched", detail: "measured every 0.2 s" },
    hasSandbox || systemd
      ? { limit: "processes", holds: "enforced", detail: `${processesMax} for each job` }
      : { limit: "processes", ...none },
    systemd?.cpus
      ? { limit: "cpus", holds: "enforced", detail: "systemd" }
      : { limit: "cpus", holds: "no", detail: "jobs have the lowest priority" },
    {
      limit: "disk",
      holds: "watched",
      detail: "measured every 0.5 s, or less often with many files",
    },
    { limit: "time", holds: "watched", detail: "measured every 0.2 s" },
  ];
}
