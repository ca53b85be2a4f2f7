/** Commands that stop the daemon, and start it again. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "../../cli/command.ts";
import type { CommandContext } from "../../cli/context.ts";
import { escapeText, humanDuration } from "../../cli/format.ts";
import { CoterieError, type ErrorCode, toCoterieError } from "../../core/errors.ts";
import { isLocked, lockHolder, unknownHolderError } from "../../host/data-dir/lock.ts";
import { StartDeadline } from "../../host/data-dir/start-progress.ts";
import { waitForExit } from "../../host/process/process-tree.ts";
import { handOver, isLockedOut, runProblem, unreachableProblem, warnOf } from "./job-problems.ts";
import { staleEntry } from "./stale-entry.ts";
import { cancelRetries, supervisedJob } from "./login-job.ts";
import { keptVariables } from "../../features/status/admin/kept-variables.ts";
import { adminLimits } from "../../features/status/admin/limits.ts";
import { proxyVariables } from "../../features/status/health/proxy-variables.ts";
import type { Health, Status } from "../../features/status/health/schema.ts";
import { readStartError, type StartLog, startLogOf } from "./start-log.ts";
import { keepsProcessId } from "../../host/platform/processes/replace-process.ts";
import { howToEnd, killCommand } from "../../host/platform/shell.ts";
import { hostLimits } from "../../host/limits.ts";

export function downCommand(command: Command): void {
  command
    .description(
      "The daemon accepts no more work, and first drains service connections, file transfers and requests. Anything still running 5 s before --timeout (10 s) is cut. Ctrl-C stops it at once. Pending retries of systemd or launchd are cancelled; with autostart on, the daemon returns at the next login or boot.",
    )
    .option("--now", "do not drain connections and requests")
    .examples("coterie down", "coterie down --timeout 5m", "coterie down --now")
    .run(down);
}

export function restartCommand(command: Command): void {
  command
    .description(
      "First runs coterie up --check, and leaves the daemon running if that fails. Otherwise it stops the daemon as coterie down does, which may take half of --timeout, and starts it again with the same options, wherever it runs: in a terminal, in the background, under systemd or launchd, or in a container. Then it runs the installed version. If this shell sets a proxy, as with HTTPS_PROXY, its proxy variables replace the daemon's. The exit code is 4 if it is not ready, or not healthy, within --timeout (60 s) after the check or the last progress of its start.",
    )
    .option("--wait-healthy", "return when the node is healthy, as by coterie status --check")
    .option("--now", "do not drain connections and requests")
    .examples("coterie restart", "coterie restart --wait-healthy")
    .run(restart);
}

const downTimeoutMs = 10_000;
const restartTimeoutMs = 60_000;
/** What remains of the timeout for the end of the process. */
const exitMs = 5_000;
const socketRestoredMs = hostLimits.dataDirCheckMs + 5_000;
const pollMs = 100;
/** For one answer while the daemon stops or starts. */
const answerMs = 2_000;

type StopOptions = { readonly now?: boolean };

/** A process that has the data directory but does not answer: it hangs, is suspended, or has lost its socket. */
function unresponsiveError(call: CommandContext, cause: CoterieError): CoterieError {
  const isStopping = cause.code === "SHUTTING_DOWN";
  if (!isAbsent(cause) || isStopping || !isLocked(call.dataDir)) return cause;
  const pid = lockHolder(call.dataDir);
  if (pid === undefined) return unknownHolderError(call.dataDir, cause.code);
  return new CoterieError(cause.code, `the daemon (process ${pid}) does not answer`, {
    hint: `${howToEnd(pid)}, which loses no saved data`,
    cause,
  });
}

/** True if the request did not reach a daemon, or its answer did not come back. */
export function isAbsent(error: unknown): boolean {
  const codes: readonly ErrorCode[] = [
    "NOT_RUNNING",
    "TIMEOUT",
    "UNREACHABLE",
    "UNKNOWN",
    "SHUTTING_DOWN",
  ];
  return codes.includes(toCoterieError(error).code);
}

/** A daemon that has lost its socket restores it, so this waits while the data directory is locked. */
async function statusOnceListening(call: CommandContext, timeoutMs: number): Promise<Status> {
  const untilMs = performance.now() + call.timeoutMs(socketRestoredMs);
  for (;;) {
    try {
      return await call.client.request("GET /v1/status", { timeoutMs });
    } catch (error) {
      const mayReturn = toCoterieError(error).code === "NOT_RUNNING" && isLocked(call.dataDir);
      if (!mayReturn || performance.now() > untilMs) throw error;
    }
    await sleep(pollMs);
  }
}

/** Resolves with the state of the daemon before it stops. */
async function requestStop(
  call: CommandContext,
  query: { readonly drainMs: number; readonly restart?: true },
): Promise<Status> {
  const timeoutMs = call.timeoutMs(downTimeoutMs);
  try {
    const status = await statusOnceListening(call, timeoutMs);
    const checkMs = query.restart ? adminLimits.restartCheckMs : 0;
    const input = { timeoutMs: timeoutMs + checkMs, query };
    await call.client.request("POST /v1/shutdown", input);
    return status;
  } catch (error) {
    throw unresponsiveError(call, toCoterieError(error));
  }
}

function drainMsOf({ now }: StopOptions, timeoutMs: number): number {
  const drainMs = Math.min(Math.max(0, timeoutMs - exitMs), adminLimits.shutdownDrainMsMax);
  return now ? 0 : Math.round(drainMs);
}

async function down(call: CommandContext, options: StopOptions): Promise<void> {
  const { out } = call;
  const status = await stopDaemonAndJob(call, options);
  if (out.json)
    await out.printJson({
      stopped: true,
      pid: status?.process.pid ?? null,
      name: status?.name ?? null,
    });
  else if (status === undefined) out.note("the daemon's pending start is cancelled");
  else out.noteOnTerminal(`${status.name} has stopped`);
}

/** Resolves with undefined if there was no daemon, but a job that would have started one. */
async function stopDaemonAndJob(
  call: CommandContext,
  options: StopOptions,
): Promise<Status | undefined> {
  const job = await supervisedJob(call);
  if (job === undefined) return stopDaemon(call, options);
  const unreachable = unreachableProblem(job);
  if (unreachable !== undefined)
    call.out.noteUnlessJson(
      `warning: ${escapeText(unreachable.message)}, so any pending retry remains`,
    );
  // This comes first, or a retry could take the lock that the daemon releases.
  if (await cancelRetries(job))
    return isLocked(call.dataDir) ? stopDaemon(call, options) : undefined;
  if (job.phase !== "running" && job.phase !== "stopping") return stopDaemon(call, options);
  let status: Status | undefined;
  try {
    status = await stopDaemon(call, options);
  } catch (cause) {
    if (!isAbsent(cause)) throw cause;
    const { code, message } = toCoterieError(cause);
    // The manager would restart a daemon that the user kills.
    const hint = `end it with: ${job.supervisor.stopCommand(job.name)}`;
    if (isLocked(call.dataDir)) throw new CoterieError(code, message, { hint, cause });
  }
  await job.supervisor.stop(job.name); // A daemon that failed while it stopped would be restarted.
  return status;
}

async function stopDaemon(call: CommandContext, options: StopOptions): Promise<Status> {
  const timeoutMs = call.timeoutMs(downTimeoutMs);
  const status = await requestStop(call, { drainMs: drainMsOf(options, timeoutMs) });
  const untilMs = performance.now() + timeoutMs;
  const { process: daemon } = status;
  const report = new WorkReport(call);
  while (!(await waitForExit(daemon.pid, pollMs))) {
    if (performance.now() > untilMs) {
      throw new CoterieError(
        "TIMEOUT",
        `the daemon (process ${daemon.pid}) is still running after ${humanDuration(timeoutMs)}`,
        { hint: `wait, or end it with: ${killCommand(daemon.pid)}` },
      );
    }
    await report.show();
  }
  return status;
}

/** Says what the daemon waits for, whenever that changes. The first Ctrl-C ends the waiting, the second one this command. */
class WorkReport {
  readonly #call: CommandContext;
  readonly #query: { readonly restart?: true };
  #shown = "";
  #isInterrupted = false;

  /** `query` is that of the request to stop. */
  constructor(call: CommandContext, query: { readonly restart?: true } = {}) {
    this.#call = call;
    this.#query = query;
    process.once("SIGINT", () => (this.#isInterrupted = true));
  }

  async show(): Promise<void> {
    const { client, out } = this.#call;
    const timeoutMs = answerMs;
    try {
      const { waitingFor } = await client.request("GET /v1/shutdown", { timeoutMs });
      const text = waitingFor.join(", ");
      if (text === "") return;
      if (text !== this.#shown) out.noteUnlessJson(`waiting for ${text}; Ctrl-C stops at once`);
      this.#shown = text;
      const query = { ...this.#query, drainMs: 0 };
      if (this.#isInterrupted) await client.request("POST /v1/shutdown", { timeoutMs, query });
    } catch (error) {
      if (!isAbsent(error)) throw error;
    }
  }
}

async function restart(
  call: CommandContext,
  { waitHealthy = false, ...options }: StopOptions & { readonly waitHealthy?: boolean },
): Promise<void> {
  const { out } = call;
  const timeoutMs = call.timeoutMs(restartTimeoutMs);
  const rival = await supervisedJob(call);
  // A retry could take the lock during the restart, and the daemon's options would be lost.
  if (rival !== undefined && isLockedOut(call.dataDir, rival)) await cancelRetries(rival);
  const log = startLogOf(call.dataDir);
  const startedMs = performance.now();
  const drainMs = drainMsOf(options, timeoutMs / 2 + exitMs);
  const stale = await staleEntry(call);
  const before = await requestStop(call, { drainMs, restart: true }).catch((cause: unknown) => {
    const { code, message } = toCoterieError(cause);
    if (!message.startsWith("the program has moved")) throw cause;
    // The daemon does not know its entry.
    throw new CoterieError(code, message, { hint: stale?.fix ?? handOver, cause });
  });
  const deadline = new StartDeadline(call.dataDir, timeoutMs, (text) =>
    out.noteUnlessJson(escapeText(text)),
  );
  const state = { before, log, startedMs, deadline };
  const after = await untilStarted(call, state);
  await passVariables(call);
  const job = await supervisedJob(call);
  warnOf(call, stale ?? (job && runProblem(call.dataDir, job)));
  const { summary } = waitHealthy ? await untilHealthy(call, after, state) : { summary: null };
  const ms = Math.round(performance.now() - startedMs);
  const { name, version: to } = after;
  const from = before.version;
  if (out.json) return out.printJson({ name, from, to, summary, ms });
  const change = from === to ? to : `${from} -> ${to}`;
  const what = waitHealthy ? "healthy" : "ready";
  return out.printWrapped(escapeText(`${name}: ${change}, ${what} after ${humanDuration(ms)}`));
}

/** The daemon keeps its environment, which may date from a network without a proxy. */
export async function passVariables({ client, io }: CommandContext): Promise<void> {
  const [json, kept] = [proxyVariables(io.env), keptVariables(io.env)];
  if (json !== undefined) await client.request("PUT /v1/proxy-variables", { json });
  if (Object.keys(kept).length > 0) await client.request("PUT /v1/variables", { json: kept });
}

type Restart = {
  readonly before: Status;
  readonly log: StartLog;
  readonly startedMs: number;
  readonly deadline: StartDeadline;
};

/** Resolves when the new program answers. It may have the process id of the old one, but has run for less time. */
async function untilStarted(
  call: CommandContext,
  { before, log, startedMs, deadline }: Restart,
): Promise<Status> {
  const { pid } = before.process;
  const report = new WorkReport(call, { restart: true });
  while (!deadline.hasPassed()) {
    try {
      const status = await call.client.request("GET /v1/status", { timeoutMs: answerMs });
      if (status.uptimeMs < performance.now() - startedMs) return status;
    } catch (error) {
      if (!isAbsent(error)) throw error;
      if (await waitForExit(pid, 0)) {
        const failure = await readStartError(log);
        if (failure !== undefined || keepsProcessId) throw failure ?? endedError(pid);
      }
    }
    await report.show();
    await sleep(pollMs);
  }
  throw new CoterieError("TIMEOUT", `the daemon (process ${pid}) did not restart in time`, {
    hint: "see its log, and: coterie doctor",
  });
}

function endedError(pid: number): CoterieError {
  return new CoterieError("INTERNAL", `the daemon (process ${pid}) exited while restarting`, {
    hint: "see: coterie logs",
  });
}

async function untilHealthy(
  { client }: CommandContext,
  { version }: Status,
  { startedMs, deadline }: Restart,
): Promise<Health> {
  for (;;) {
    const health = await client.request("GET /v1/health");
    if (health.healthy) return health;
    if (deadline.hasPassed()) {
      const waited = humanDuration(performance.now() - startedMs);
      const message = `the daemon runs version ${version}, but is not healthy after ${waited}`;
      const hint = "for details, run: coterie doctor";
      throw new CoterieError("TIMEOUT", `${message}: ${health.summary}`, { hint });
    }
    await sleep(pollMs);
  }
}
