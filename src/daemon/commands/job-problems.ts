/** Explains why the service manager does not run the daemon, in the same words for every command. */
import { accessSync, constants, existsSync } from "node:fs";
import type { CommandContext } from "../../cli/context.ts";
import { escapeText } from "../../cli/format.ts";
import { CoterieError, exitCodes, toCoterieError } from "../../core/errors.ts";
import { dataDirPaths } from "../../host/data-dir/data-dir.ts";
import { isLocked, lockHolder } from "../../host/data-dir/lock.ts";
import { hasPassphrase } from "../../host/data-dir/passphrase.ts";
import { type LoginJob, supervisedJob } from "./login-job.ts";
import { missingProgram } from "./stale-entry.ts";
import type { Advice } from "../../features/framework/problem.ts";

export const handOver = "run: coterie down; then: coterie up --detach";

/** Finds what will prevent every start. */
export function entryProblem(
  dataDir: string,
  job: LoginJob,
  isRunning = isLocked(dataDir),
): Advice | undefined {
  const { isEnabled, environment } = job;
  const missing = missingProgram(job, isRunning);
  if (!isEnabled || missing !== undefined) return missing;
  if (environment === undefined || !hasPassphrase(dataDirPaths(dataDir))) return undefined;
  if (environment["COTERIE_PASSPHRASE_FILE"] ?? environment["COTERIE_PASSPHRASE"]) return undefined;
  return {
    message: "the daemon cannot start at login: it has no passphrase file",
    fix: "set COTERIE_PASSPHRASE_FILE, and run: coterie autostart on",
  };
}

export function missingNodeError(dataDir: string): CoterieError {
  return new CoterieError(
    "NOT_INITIALISED",
    `autostart is on, but there is no node in ${dataDir}`,
    {
      hint: "if it is on another disk, mount that disk; to create a new node, run: coterie init",
    },
  );
}

/** Returns the cause of the last failure, with the code that `up` has for it. `INTERNAL` means that only the log knows. */
export function failureCause(dataDir: string, job: LoginJob): CoterieError {
  const { exitCode, detail = "it exited", environment } = job;
  const paths = dataDirPaths(dataDir);
  const file = environment?.["COTERIE_PASSPHRASE_FILE"];
  if (!existsSync(paths.network))
    return new CoterieError(
      "NOT_INITIALISED",
      `there is no node in ${dataDir}, whose disk may not be mounted`,
    );
  // systemd's credentials exist only while the unit runs.
  if (hasPassphrase(paths) && file && !/^\/run\/.*credentials\//.test(file) && !isReadable(file))
    return new CoterieError("BAD_PASSPHRASE", `the passphrase file ${file} cannot be read`);
  if (exitCode === exitCodes.refused)
    return new CoterieError("BAD_PASSPHRASE", "its passphrase was wrong or missing");
  if (exitCode === exitCodes.usage)
    return new CoterieError("BAD_CONFIG", "its settings were invalid");
  return new CoterieError(
    "INTERNAL",
    exitCode === undefined ? detail : `it exited with code ${exitCode}`,
  );
}

function isReadable(file: string): boolean {
  try {
    accessSync(file, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}

/** Explains a job that has failed or is retrying. */
export function failureProblem(
  dataDir: string,
  job: LoginJob,
  cause = failureCause(dataDir, job),
): Advice | undefined {
  const { supervisor } = job.manager;
  if (supervisor === undefined) return undefined;
  const seeLog = `see: ${supervisor.logCommand(job.name)}`;
  // Between its pauses, a retrying job briefly starts and stops.
  const isDoomed = ["starting", "stopping"].includes(job.phase) && cause.code !== "INTERNAL";
  if (job.phase === "retrying" || isDoomed) {
    return {
      message: `the daemon has failed, and ${supervisor.title} is retrying: ${cause.message}`,
      fix: `${seeLog}; to stop the retries, run: coterie down`,
    };
  }
  if (job.phase !== "failed") return undefined;
  return {
    message: `the daemon has failed, and ${supervisor.title} has given up: ${cause.message}`,
    fix: `${seeLog}; to try again, run: coterie up --detach`,
  };
}

export function unreachableProblem({
  isEnabled,
  phase,
  manager,
  detail,
}: LoginJob): Advice | undefined {
  if (!isEnabled || phase !== "unknown" || manager.supervisor === undefined) return undefined;
  return {
    message: `${manager.supervisor.title} cannot be reached (${detail})`,
    fix: "log in as this user, not with su or sudo",
  };
}

export function unsupervised(reason = "it was started by hand", fix = handOver): Advice {
  return {
    message: `the daemon is not supervised, so nothing restarts it after a crash: ${reason}`,
    fix,
  };
}

/** True if the job keeps failing because a daemon that was started by hand has the lock. */
export function isLockedOut(dataDir: string, { phase, pid }: LoginJob): boolean {
  const isMidRetry = phase === "starting" || phase === "stopping";
  const hasOtherHolder = isMidRetry && pid !== (lockHolder(dataDir) ?? pid);
  return (phase === "retrying" || hasOtherHolder) && isLocked(dataDir);
}

/** Compares the job with what runs in the data directory. */
export function runProblem(dataDir: string, job: LoginJob): Advice | undefined {
  if (!isLocked(dataDir)) return failureProblem(dataDir, job);
  if (isLockedOut(dataDir, job)) {
    return {
      message:
        "the daemon is not supervised: it was started by hand, and the service keeps retrying beside it",
      fix: handOver,
    };
  }
  return job.isEnabled && ["stopped", "failed"].includes(job.phase) ? unsupervised() : undefined;
}

export function warnOf(call: CommandContext, problem: Advice | undefined): void {
  if (problem !== undefined)
    call.out.note(`warning: ${escapeText(problem.message)}; ${call.runnable(problem.fix)}`);
}

/** Says what a start by hand would stop at. */
async function explainStart(dataDir: string, error: CoterieError): Promise<CoterieError> {
  if (isLocked(dataDir)) return error;
  const explained = (obstacle: string, step: string): CoterieError =>
    new CoterieError(error.code, `${error.message}: ${obstacle}`, {
      hint: `${step}: coterie up --detach`,
      cause: error,
    });
  const paths = dataDirPaths(dataDir);
  try {
    if (existsSync(paths.config)) await (await import("../setup.ts")).readConfig(dataDir);
  } catch (thrown) {
    return explained(toCoterieError(thrown).message, "correct that, then run");
  }
  if (!hasPassphrase(paths)) return error;
  return explained("the keys of this node are locked", "start it, and enter the passphrase");
}

/** Adds what the service manager or the data directory tells to a `NOT_RUNNING` error. */
export async function explainNotRunning(
  call: CommandContext,
  error: CoterieError,
): Promise<CoterieError> {
  const job = await supervisedJob(call);
  if (job === undefined) return explainStart(call.dataDir, error);
  const explained = (message: string, hint: string): CoterieError =>
    new CoterieError(error.code, message, { hint, cause: error });
  const { dataDir } = call;
  if (job.phase !== "starting" && isLocked(dataDir)) return error;
  const problem = entryProblem(dataDir, job) ?? failureProblem(dataDir, job);
  if (problem !== undefined) return explained(problem.message, problem.fix);
  if (job.phase === "starting") {
    return explained(
      `${job.supervisor.title} is starting the daemon`,
      `try again in a moment, or see: ${job.supervisor.logCommand(job.name)}`,
    );
  }
  if (!job.isEnabled) return explainStart(dataDir, error);
  return explained(error.message, "start it with: coterie up --detach");
}

export async function warnOfFailedJob(call: CommandContext): Promise<void> {
  const job = await supervisedJob(call);
  warnOf(call, job && failureProblem(call.dataDir, job));
}
