/** Runs jobs in folders of their own, as a daemon does. */
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type {
  Executor,
  JobExit,
  JobToRun,
} from "../../src/features/programs/jobs/executors/executor.ts";
import { createProcessExecutor } from "../../src/features/programs/jobs/executors/process.ts";
import { systemClock } from "../../src/host/system.ts";

export type JobRun = {
  readonly folder: string;
  readonly ended: Promise<JobExit>;
  /** What the program wrote on `stdout` or `stderr`. */
  readonly output: (name?: "stdout" | "stderr") => string;
};

let createdJobs = 0;

/** A job that runs a script of `sh` in a new folder, which is in the one given. */
export function createJob(parent: string, script: string, changes: Partial<JobToRun>): JobToRun {
  const id = String(++createdJobs).padStart(32, "0");
  const folder = join(parent, id);
  mkdirSync(folder);
  return {
    id,
    folder,
    inputs: [],
    command: ["sh", "-c", script],
    cpus: 1,
    memoryBytes: 2 ** 27,
    diskBytes: 2 ** 25,
    timeoutMs: 20_000,
    isUnsandboxed: false,
    ...changes,
  };
}

export class JobRunner {
  readonly executor: Executor;
  readonly folder: string;

  constructor(folder: string, programFolders: readonly string[] = [], clock = systemClock) {
    this.folder = folder;
    this.executor = createProcessExecutor({ clock, folder, programFolders });
  }

  start(script: string, changes: Partial<JobToRun> = {}, signal?: AbortSignal): JobRun {
    const job = createJob(this.folder, script, changes);
    const { folder } = job;
    return {
      folder,
      ended: this.executor.run(job, signal ?? new AbortController().signal),
      output: (name = "stdout") => readFileSync(join(folder, name), "utf8"),
    };
  }

  /** Resolves with the output of a program that succeeds. */
  async outputOf(script: string, changes: Partial<JobToRun> = {}): Promise<string> {
    const run = this.start(script, changes);
    const { exitCode, reason } = await run.ended;
    if (exitCode !== 0) throw new Error(`${script}: ${exitCode} ${reason} ${run.output("stderr")}`);
    return run.output();
  }
}

/** Why jobs cannot run in a sandbox here; null if they can. */
export async function sandboxProblem(folder: string): Promise<string | null> {
  const { problem } = await new JobRunner(folder).executor.examine();
  return problem;
}
