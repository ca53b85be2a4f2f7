/** What `coterie up` does while autostart is on: it lets the service manager start the daemon, or says why not. */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import type { CommandContext } from "../../cli/context.ts";
import { escapeText, humanDuration } from "../../cli/format.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { dataDirPaths } from "../../host/data-dir/data-dir.ts";
import { hasPassphrase } from "../../host/data-dir/passphrase.ts";
import { StartDeadline } from "../../host/data-dir/start-progress.ts";
import { waitUntil } from "../../host/wait.ts";
import type { Status } from "../../features/status/health/schema.ts";
import {
  entryProblem,
  failureCause,
  failureProblem,
  handOver,
  unreachableProblem,
  unsupervised,
  warnOf,
} from "./job-problems.ts";
import {
  availableManager,
  cancelRetries,
  isNodeMissing,
  jobName,
  type SupervisedJob,
  supervisedJob,
} from "./login-job.ts";
import { isAbsent } from "./stop-commands.ts";
import type { Advice } from "../../features/framework/problem.ts";

const pollMs = 150;

/** Returns why the job cannot start the daemon that the user asks for with these flags, if so. */
export async function obstacleTo(
  call: CommandContext,
  job: SupervisedJob,
  flags: readonly string[],
): Promise<Advice | undefined> {
  const { dataDir } = call;
  // The user reads the remedy when the daemon has started by hand.
  const problem = unreachableProblem(job) ?? entryProblem(dataDir, job, true);
  if (problem !== undefined) return unsupervised(problem.message, problem.fix);
  const lacking = [...flags, ...(await lackingVariables(call, job))];
  if (lacking.length > 0) {
    return unsupervised(
      `${job.supervisor.title} would start it without ${lacking.join(", ")}`,
      `save any settings with coterie config set, and ${handOver}`,
    );
  }
  const hasLeft = !existsSync(dataDirPaths(dataDir).network) && !isNodeMissing(dataDir);
  return hasLeft ? unsupervised(`${job.supervisor.title} does not create nodes`) : undefined;
}

async function lackingVariables(
  { dataDir, io }: CommandContext,
  { environment = {} }: SupervisedJob,
): Promise<string[]> {
  const { describeKeys, variableOf } = await import("../../config/schema.ts");
  const names = describeKeys().map(({ key }) => variableOf(key));
  if (hasPassphrase(dataDirPaths(dataDir)))
    names.push("COTERIE_PASSPHRASE", "COTERIE_PASSPHRASE_FILE");
  names.push("COTERIE_TICKET", "COTERIE_TICKET_FILE");
  return names.filter((name) => {
    const value = io.env[name];
    return value && environment[name] !== value && environment[name] !== resolve(value);
  });
}

/**
 * Waits for the daemon of a job that was just started. A job that fails is left to retry, since the
 * user has asked for a daemon. `check` throws what a start would throw, to name the cause.
 */
export async function untilJobAnswers(
  call: CommandContext,
  job: SupervisedJob,
  check?: () => Promise<unknown>,
): Promise<Status> {
  const { client, dataDir, out } = call;
  const deadline = new StartDeadline(dataDir, call.timeoutMs(), (text) =>
    out.noteUnlessJson(escapeText(text)),
  );
  const { name, manager, supervisor, text, environment } = job;
  let status: Status | undefined;
  const isSettled = async (): Promise<boolean> => {
    const now = { ...(await manager.stateOf(name)), name, manager, supervisor, text, environment };
    if (["retrying", "failed", "stopped", "masked"].includes(now.phase))
      throw await startError(dataDir, now, check);
    try {
      if (now.phase === "running") status = await client.request("GET /v1/status");
    } catch (error) {
      if (!isAbsent(error)) throw error;
    }
    return status !== undefined || deadline.hasPassed();
  };
  await waitUntil(isSettled, { timeoutMs: Infinity, everyMs: pollMs });
  if (status !== undefined) return status;
  const message = `the daemon was not ready within ${humanDuration(call.timeoutMs())}; ${supervisor.title} is still starting it`;
  throw new CoterieError("TIMEOUT", message, {
    hint: `see: ${supervisor.logCommand(name)}; to stop it, run: coterie down`,
  });
}

async function startError(
  dataDir: string,
  job: SupervisedJob,
  check?: () => Promise<unknown>,
): Promise<CoterieError> {
  let cause = failureCause(dataDir, job);
  if (check !== undefined && ["INTERNAL", "BAD_CONFIG"].includes(cause.code)) {
    const found = await check().then(() => cause, toCoterieError);
    if (found.code !== "BAD_PASSPHRASE") cause = found; // Only the job may have the passphrase.
  }
  const { message, fix } = failureProblem(dataDir, job, cause) ?? {
    message: `${job.supervisor.title} did not start the daemon`,
    fix: `see: ${job.supervisor.logCommand(job.name)}`,
  };
  return new CoterieError(cause.code, message, { hint: fix });
}

/** True if autostart is on, but did not start this process. Every daemon asks this, so the files are consulted first. */
export async function bypassesAutostart(call: CommandContext): Promise<boolean> {
  const manager = availableManager(call);
  if (manager?.enabledFile(jobName(call)) === undefined) return false;
  if (manager.supervisor?.isParent(jobName(call))) return false;
  return (await supervisedJob(call))?.isEnabled === true;
}

/** Keeps the job from starting a daemon as soon as the user ends this one. A failure is only a warning. */
export async function displaceJob(call: CommandContext): Promise<void> {
  if (availableManager(call)?.supervisor?.isParent(jobName(call))) return;
  try {
    await cancelRetries(await supervisedJob(call));
  } catch (error) {
    warnOf(call, {
      message: toCoterieError(error).message,
      fix: "see: coterie autostart status",
    });
  }
}
