/** Finds the job that the service manager has for a data directory, and cancels its retries. */
import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import type { CommandContext } from "../../cli/context.ts";
import { dataDirPaths, resolveDataDir } from "../../host/data-dir/data-dir.ts";
import { unlessFailing } from "../../host/files.ts";
import { hasAutostart, jobManagerOf } from "../../host/platform/autostart/index.ts";
import type { JobManager, JobState, JobSupervisor } from "../../host/platform/autostart/manager.ts";
import type { Env } from "../../host/platform/os.ts";

/** A job at the moment when its manager was asked. */
export type LoginJob = JobState & {
  readonly name: string;
  readonly manager: JobManager;
  /** The text of its file; empty if it has none. */
  readonly text: string;
  /** Undefined if the manager does not say. */
  readonly environment: Env | undefined;
};

export type SupervisedJob = LoginJob & { readonly supervisor: JobSupervisor };

const defaultName = "coterie";

export function jobName({ io, dataDir }: CommandContext): string {
  const { COTERIE_DATA_DIR: _chosen, ...env } = io.env;
  if (dataDir === resolveDataDir(undefined, env)) return defaultName;
  const { hash } = process.getBuiltinModule("node:crypto"); // It would slow down `status`.
  return `coterie-${hash("sha256", dataDir).slice(0, 8)}`;
}

/** Throws on a system without autostart, and for a user without a home directory. */
export async function loginJob(call: CommandContext): Promise<LoginJob> {
  const manager = jobManagerOf(call.io.env, call.dataDir);
  const name = jobName(call);
  const state = await manager.stateOf(name);
  const { file, phase } = state;
  const text = (file && unlessFailing(() => readFileSync(file, "utf8"))) ?? "";
  const canAsk = text !== "" && phase !== "unknown";
  const environment = canAsk ? await manager.supervisor?.environmentOf(name) : undefined;
  const job = { ...state, name, manager, text, environment };
  return isForOtherNode(call, job)
    ? { ...job, phase: "stopped", isEnabled: false, file: undefined }
    : job;
}

/** A shell with its own `HOME` or `XDG_DATA_HOME` has another default data directory, under the same job name. */
function isForOtherNode({ dataDir }: CommandContext, job: LoginJob): boolean {
  const command = job.manager.commandIn(job.text);
  if (job.name !== defaultName || job.environment === undefined || command.length === 0)
    return false;
  const [, flag] = /^--data-dir[=\n](.+)/m.exec(command.join("\n")) ?? [];
  const { HOME = homedir() } = job.environment;
  const env = { XDG_DATA_HOME: join(HOME, ".local/share"), ...job.environment };
  return resolveDataDir(flag, env) !== dataDir;
}

/** Returns undefined where `loginJob` would throw, since other commands must work there. */
export function availableManager(call: CommandContext): JobManager | undefined {
  if (!hasAutostart) return undefined;
  try {
    jobName(call);
    return jobManagerOf(call.io.env, call.dataDir);
  } catch {
    return undefined; // The user has no home directory.
  }
}

/** Returns the job, even a disabled one, on a system whose manager restarts daemons. */
export async function supervisedJob(call: CommandContext): Promise<SupervisedJob | undefined> {
  const supervisor = availableManager(call)?.supervisor;
  return supervisor && { ...(await loginJob(call)), supervisor };
}

/** Stops a job that is about to start a daemon, and resolves with true if there was one. */
export async function cancelRetries(job: LoginJob | undefined): Promise<boolean> {
  if (job === undefined) return false;
  const isFailing = job.phase === "stopping" && (job.exitCode ?? job.detail) !== undefined;
  if (!isFailing && job.phase !== "retrying" && job.phase !== "starting") return false;
  await job.manager.supervisor?.stop(job.name);
  return true;
}

/** True if the directory has no node, and none has left it, as when its disk is not mounted. */
export function isNodeMissing(dataDir: string): boolean {
  const { network, left } = dataDirPaths(dataDir);
  return !existsSync(network) && !existsSync(left);
}
