/**
 * Runs jobs on a cluster through Slurm's commands, in the sandbox of `sandbox.ts` on a node of the cluster. Jobs are found again by their
 * names, so nothing has to be remembered when the daemon is killed.
 */
import { readdir, readFile, readlink, rm } from "node:fs/promises";
import { join } from "node:path";
import { raceSignal } from "../../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import type { Clock, Log } from "../../../../core/ports.ts";
import { writeFileAtomic } from "../../../../host/files.ts";
import type { Executor, ExecutorReport, JobExit, JobToRun } from "./executor.ts";
import { checkInputNames, removeInputs } from "./job-folder.ts";
import { lastErrorLine } from "./run-job.ts";
import {
  prepareSandbox,
  processesMax,
  readStatus,
  sandboxCommand,
  sandboxCommandOfRoot,
} from "./sandbox.ts";
import { findNodes, minutesToRequest, timeoutAdvice } from "./slurm-partitions.ts";
import { hasEnded, type QueuedJob, runSlurmCommand, SlurmQueue } from "./slurm-queue.ts";
import { batchArguments, type BatchLimit, batchScript, batchScriptName } from "./slurm-script.ts";
import { diskReason, folderSize, memoryReason, timeReason } from "./usage.ts";

export type SlurmExecutorOptions = {
  readonly clock: Clock;
  readonly log: Log;
  /** Aborted when the daemon stops. Then `run` stays pending, and the jobs go on. */
  readonly stopped: AbortSignal;
  /** Folders besides `/usr` that jobs can read, such as `/opt/tools`. */
  readonly programFolders: readonly string[];
};

/** A job that has to wait longer may find a faster member. */
export const pendingMsMax = 3_600_000;
/** Such a job would also delay others. https://slurm.schedmd.com/job_reason_codes.html */
export const hopelessReasons =
  /^(?:AccountNotAllowed|BadConstraints|Invalid|JobHeld|MaxMemPerLimit|Partition|QOSMin|QOSNotAllowed)|Per(?:Job|Node)(?:Limit)?$| held$/;
/** Slurm knows best how a job ended, but learns it late if its controller was down. */
const endedPollsMax = 3;
/** How the cluster can end a job that has done nothing wrong. */
const interruptions: Readonly<Record<string, string>> = {
  BOOT_FAIL: "the node of the cluster did not boot",
  CANCELLED: "the job was cancelled in Slurm",
  NODE_FAIL: "the node of the cluster failed",
  PREEMPTED: "the cluster needed the node for a more important job",
  REVOKED: "the job was moved to another cluster",
};
const limitStates: Readonly<Record<string, BatchLimit>> = {
  DEADLINE: "time",
  OUT_OF_MEMORY: "memory",
  TIMEOUT: "time",
};
/** As shells report SIGKILL. */
const killedExitCode = 137;
const reportValidMs = 30_000;
const scancelMsMax = 500;
const cancelPollMs = 50;
const cancelPollsMax = 40;

const clusterLimits: ExecutorReport["limits"] = [
  { limit: "files", holds: "enforced", detail: "bubblewrap on the node" },
  { limit: "network", holds: "enforced", detail: "bubblewrap on the node" },
  { limit: "memory", holds: "watched", detail: "by Slurm, and measured every 0.2 s" },
  { limit: "processes", holds: "enforced", detail: `${processesMax} for each job` },
  { limit: "cpus", holds: "no", detail: "Slurm reserves them; most clusters also enforce it" },
  { limit: "disk", holds: "watched", detail: "measured every 0.5 s, less often with many files" },
  { limit: "time", holds: "watched", detail: "measured every 0.2 s" },
];

export function createSlurmExecutor(options: SlurmExecutorOptions): Executor {
  return new SlurmExecutor(options);
}

class SlurmExecutor implements Executor {
  readonly outlivesDaemon = true;
  readonly #options: SlurmExecutorOptions;
  readonly #queue: SlurmQueue;
  #report: { readonly report: Promise<ExecutorReport>; readonly untilMs: number } | undefined;

  constructor(options: SlurmExecutorOptions) {
    this.#options = options;
    this.#queue = new SlurmQueue(options.clock, options.log);
  }

  /** Remembers the answer for a while, also that a node could not run the last job. */
  examine(): Promise<ExecutorReport> {
    const { clock } = this.#options;
    if (this.#report === undefined || clock.monotonicMs() >= this.#report.untilMs) {
      this.#report = { report: this.#examine(), untilMs: clock.monotonicMs() + reportValidMs };
    }
    return this.#report.report;
  }

  async #examine(): Promise<ExecutorReport> {
    try {
      const nodes = await findNodes();
      if (nodes.length === 0)
        return refusal("no node of the cluster is up in the partition for jobs");
      const cpus = nodes.reduce((sum, node) => sum + node.cpus, 0);
      const memoryBytes = nodes.reduce((sum, node) => sum + node.memoryBytes, 0);
      return { problem: null, cpus, memoryBytes, limits: clusterLimits };
    } catch (error) {
      return refusal(toCoterieError(error).message);
    }
  }

  async run(job: JobToRun, signal: AbortSignal): Promise<JobExit> {
    checkInputNames(job);
    signal.throwIfAborted();
    try {
      return await this.#run(job, signal);
    } catch (error) {
      await this.#cancel(job);
      const { code, hint, message } = toCoterieError(error);
      if (code === "BAD_RUNTIME") {
        const report = Promise.resolve(refusal(`${message}; ${hint}`));
        this.#report = { report, untilMs: this.#options.clock.monotonicMs() + reportValidMs };
      }
      const advice = await timeoutAdvice(message, job.timeoutMs);
      if (advice === undefined) throw error;
      // Only the message reaches the submitter.
      throw new CoterieError(code, `${message}; ${advice}`, { cause: error });
    }
  }

  async #run(job: JobToRun, signal: AbortSignal): Promise<JobExit> {
    const wasSubmitted = (await readdir(job.folder)).includes(batchScriptName);
    if (!wasSubmitted) {
      // of an attempt that was cancelled
      for (const name of ["started", "ended"]) await rm(join(job.folder, name), { force: true });
      await this.#submit(job, signal);
    }
    let queued = await this.#untilEnded(job, signal);
    if (wasSubmitted && queued === undefined && !(await readdir(job.folder)).includes("started")) {
      await this.#submit(job, signal); // the daemon was killed just before it did
      queued = await this.#untilEnded(job, signal);
    }
    const exit = await exitOf(job, queued);
    removeInputs(job);
    return exit;
  }

  async #submit(job: JobToRun, signal: AbortSignal): Promise<void> {
    const { folder, cpus, memoryBytes, diskBytes, timeoutMs } = job;
    prepareSandbox(folder);
    const script = join(folder, batchScriptName);
    await writeFileAtomic(script, batchScript);
    const commandOf = process.getuid?.() === 0 ? sandboxCommandOfRoot : sandboxCommand;
    const { programFolders } = this.#options;
    const words = [
      ["--parsable", `--job-name=${nameOf(job)}`, "--no-requeue", "--chdir=/"],
      ["--output=/dev/null", "--error=/dev/null", "--propagate=NONE"],
      ["--export=ALL"], // with anything else, Slurm starts a login shell for the environment
      ["--nodes=1", "--ntasks=1", `--cpus-per-task=${cpus}`],
      [`--mem=${Math.ceil(memoryBytes / 2 ** 20)}M`],
      [`--time=${minutesToRequest(timeoutMs)}`],
      [script, folder],
      batchArguments({ time: timeoutMs, memory: memoryBytes, disk: diskBytes }),
      commandOf({ ...job, programFolders }),
    ];
    await raceSignal(runSlurmCommand("sbatch", words.flat()), signal);
  }

  /** Resolves with undefined if Slurm does not know the job, or not any more. */
  async #untilEnded(job: JobToRun, signal: AbortSignal): Promise<QueuedJob | undefined> {
    const { clock, stopped } = this.#options;
    const startMs = clock.monotonicMs();
    let endedPolls = 0;
    let isOver = false;
    this.#queue.hurry();
    for (;;) {
      const jobs = await raceSignal(this.#queue.next(), signal);
      if (stopped.aborted) await new Promise(() => undefined);
      if (!isOver && (await readdir(job.folder)).includes("ended")) {
        isOver = true;
        this.#queue.hurry();
      }
      if (jobs === undefined) continue;
      const queued = jobs.get(nameOf(job));
      if (queued === undefined || hasEnded(queued)) return queued;
      const { state, reason } = queued;
      const isLate = clock.monotonicMs() - startMs > pendingMsMax;
      if (state === "PENDING" && (isLate || hopelessReasons.test(reason))) {
        throw new CoterieError("OVERLOADED", `Slurm does not start the job: ${reason}`);
      }
      if (state === "PENDING" || !isOver) continue;
      if (++endedPolls > endedPollsMax) return queued;
      this.#queue.hurry();
    }
  }

  /** Ends the job, or takes it out of the queue. Also works if Slurm does not answer. Afterwards the job can be run again. */
  async #cancel(job: JobToRun): Promise<void> {
    const { clock, log } = this.#options;
    await rm(join(job.folder, batchScriptName), { force: true });
    const name = `--name=${nameOf(job)}`;
    const removed = runSlurmCommand("scancel", [name]).catch((error: unknown) => {
      const { message: reason } = toCoterieError(error);
      log.warn("a job stays in the Slurm queue; it will end at once", { job: job.id, reason });
    });
    await Promise.race([removed, clock.sleep(scancelMsMax)]);
    for (let polls = 0; polls < cancelPollsMax && (await isRunning(job)); polls++) {
      await clock.sleep(cancelPollMs);
    }
  }
}

function refusal(problem: string): ExecutorReport {
  return { problem, cpus: 0, memoryBytes: 0, limits: clusterLimits };
}

/** So that the owner sees in Slurm whose jobs these are. */
function nameOf({ id }: JobToRun): string {
  return `coterie-${id}`;
}

async function isRunning({ folder }: JobToRun): Promise<boolean> {
  const files = await readdir(folder).catch((): string[] => []); // it may have been removed
  return files.includes("started") && !files.includes("ended");
}

/** Rejects if the job did not end by itself or at one of its limits. */
async function exitOf(job: JobToRun, queued: QueuedJob | undefined): Promise<JobExit> {
  const { state = "" } = queued ?? {};
  const limit = limitStates[state] ?? (await readLimit(job, state));
  if (limit === "") return await programExit(job);
  return { exitCode: killedExitCode, reason: limitReason(job, limit) };
}

/** What the batch script has written. */
async function readLimit({ folder }: JobToRun, state: string): Promise<BatchLimit | ""> {
  const files = await readdir(folder); // with NFS, this also makes new files visible
  if (files.includes("ended") && !(state in interruptions)) {
    const limit = (await readFile(join(folder, "ended"), "utf8")).trim();
    if (limit !== "interrupted") return limit as BatchLimit | "";
  }
  if (state === "FAILED" && !files.includes("started")) {
    throw new CoterieError("BAD_RUNTIME", `the nodes of the cluster cannot use ${folder}`, {
      hint: "lend with a --folder that the nodes share with this machine",
    });
  }
  const unexplained = `the job left no result; its state in Slurm is ${state || "unknown"}`;
  throw new CoterieError("UNREACHABLE", interruptions[state] ?? unexplained);
}

function limitReason(job: JobToRun, limit: BatchLimit): string {
  if (limit === "time") return timeReason(job.timeoutMs);
  return limit === "memory" ? memoryReason(job.memoryBytes) : diskReason(job.diskBytes);
}

async function programExit(job: JobToRun): Promise<JobExit> {
  const { folder, diskBytes } = job;
  const { exitCode } = await readStatus(folder);
  if (exitCode === undefined) {
    const line = await lastErrorLine(folder);
    const node = await readlink(join(folder, "started"));
    throw new CoterieError("BAD_RUNTIME", `bubblewrap does not work on the node ${node}: ${line}`, {
      hint: "ask the cluster's administrators for bubblewrap 0.8 or newer, and for user namespaces",
    });
  }
  const { bytes } = await folderSize(folder, diskBytes);
  if (bytes <= diskBytes) return { exitCode, reason: null };
  return { exitCode: killedExitCode, reason: limitReason(job, "disk") };
}
