/** Runs one job on this machine, from its inputs to its exit code. */
import { open } from "node:fs/promises";
import { join } from "node:path";
import { CoterieError } from "../../../../core/errors.ts";
import type { Clock } from "../../../../core/ports.ts";
import { resolveLinks } from "../../../../host/files.ts";
import { ownDataDirs } from "../../../../host/data-dir/own-files.ts";
import { DiskWatch } from "./disk-watch.ts";
import type { JobExit, JobToRun } from "./executor.ts";
import { linkInputs, removeInputs } from "./job-folder.ts";
import {
  type JobProcesses,
  plainCommand,
  sandboxLister,
  startSandboxed,
  startUnsandboxed,
} from "./job-processes.ts";
import {
  prepareSandbox,
  readLocalStatus,
  sandboxCommand,
  sandboxCommandOfRoot,
} from "./sandbox.ts";
import { processesOfUnit, startUnit, type SystemdLimits } from "./systemd.ts";
import { diskReason } from "./usage.ts";
import { Watch } from "./watch.ts";

export type RunOptions = {
  readonly clock: Clock;
  readonly programFolders: readonly string[];
  readonly systemd: SystemdLimits | undefined;
  readonly isPaused: () => boolean;
};

/** As SIGKILL is reported. */
const killedExitCode = 137;

/** As `run` of an `Executor`. */
export async function runJob(
  job: JobToRun,
  options: RunOptions,
  signal: AbortSignal,
): Promise<JobExit> {
  const processes = (job.isUnsandboxed ? startPlain : startInSandbox)(job, options);
  // if this fails, it is tried again below
  const kill = (): void => void processes.kill().catch(() => undefined);
  signal.addEventListener("abort", kill);
  try {
    signal.throwIfAborted();
    const disk = new DiskWatch(job, processes, options.clock);
    const watch = new Watch(job, processes, disk, options.clock);
    const limit = await watch.untilEnded(options.isPaused);
    signal.throwIfAborted();
    const reason = limit ?? ((await disk.isOverAtEnd()) ? diskReason(job.diskBytes) : undefined);
    return reason === undefined ? await exitOf(job) : { exitCode: killedExitCode, reason };
  } catch (error) {
    signal.throwIfAborted(); // pausing or measuring a job fails while it is being ended
    throw error;
  } finally {
    signal.removeEventListener("abort", kill);
    await processes.kill();
    await processes.ended;
    removeInputs(job);
  }
}

function startInSandbox(job: JobToRun, options: RunOptions): JobProcesses {
  const { clock, programFolders } = options;
  const hasSystemd = options.systemd !== undefined;
  prepareSandbox(job.folder);
  const commandOf = process.getuid?.() === 0 ? sandboxCommandOfRoot : sandboxCommand;
  const dataDirs = ownDataDirs().map(resolveLinks);
  const words = commandOf({ ...job, programFolders, dataDirs, isHeld: !hasSystemd });
  if (!hasSystemd) return startSandboxed(job.folder, words, clock);
  return startUnit(job, { words, list: sandboxLister(job.folder) }, clock);
}

function startPlain(job: JobToRun, { clock, systemd }: RunOptions): JobProcesses {
  linkInputs(job);
  if (systemd === undefined) return startUnsandboxed(job);
  const list = async () => processesOfUnit(job, systemd);
  return startUnit(job, { words: plainCommand(job), list }, clock);
}

/** Rejects with `BAD_RUNTIME` if the program was not started, or was ended by something else than the executor. */
async function exitOf({ folder }: JobToRun): Promise<JobExit> {
  const { exitCode } = readLocalStatus(folder);
  if (exitCode !== undefined) return { exitCode, reason: null };
  const message = (await lastErrorLine(folder)) || "the job was ended by another program";
  throw new CoterieError("BAD_RUNTIME", message);
}

export async function lastErrorLine(folder: string): Promise<string> {
  await using file = await open(join(folder, "stderr"));
  const { size } = await file.stat();
  const { buffer, bytesRead } = await file.read({ position: Math.max(0, size - 1_000) });
  return buffer.toString("utf8", 0, bytesRead).trim().split("\n").at(-1) ?? "";
}
