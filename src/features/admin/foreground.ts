/** The process of `coterie up`: a node with what belongs to a process, namely signals, exception handlers, V8's flags and stderr. */
import { flushCompileCache } from "node:module";
import { CoterieError, exitCodes, toCoterieError } from "../../core/errors.ts";
import { alignedDelayMs } from "../../core/ticks.ts";
import type { NodeOptions, OpenNode, ReadyInfo } from "../../daemon/node-options.ts";
import { limitLogFile } from "../../host/log-file.ts";
import { canImproveCodeCache, saveCodeCache } from "../../host/process/code-cache.ts";
import { collectBuffersEarly, withDefaultFlags } from "../../host/process/heap.ts";
import {
  environmentForPrograms,
  notifyServiceManager,
} from "../../host/process/service-manager.ts";
import { watchParentProcess, watchSignals } from "../../host/process/signals.ts";
import { SleepWatcher } from "../../host/platform/sleep-watcher.ts";
import { systemClock } from "../../host/system.ts";
import { adminLimits } from "./limits.ts";
import { startLogOf } from "./start-log.ts";

type ProcessOptions = Omit<
  NodeOptions,
  "log" | "onShutdown" | "onRestart" | "onJoin" | "onFailure"
> & {
  /** Stop when standard input ends before it said `release`. */
  readonly lifeline: boolean;
  /** Rejects if this process could not start the program again. */
  readonly checkRestart: () => Promise<void>;
  /** Gets the name of the node after it has joined a network. */
  readonly onJoined?: (name: string) => void;
};

/** Why a node is stopped while its process may go on. */
type Interruption =
  | { readonly isRepairable: boolean }
  | { readonly finishJoin: () => Promise<string> };

/** A disk that damages the store again and again should be replaced. */
const repairsMax = 3;

/**
 * Runs a node until this process is told to stop. If its store is damaged, the node starts again, which repairs it. If the store
 * fails for another reason, the process ends, so that a supervisor starts it again. Resolves with the exit code, or with
 * `restart` if a client asked for that. A node that joins a network starts again in this process, which no supervisor notices. Throws if the node cannot start.
 */
export async function runUntilStopped(
  { lifeline, checkRestart, onJoined, ...options }: ProcessOptions,
  onReady: (info: ReadyInfo) => void,
): Promise<number | "restart"> {
  let node: OpenNode | undefined;
  /** The data directory is safe at any moment: what was acknowledged is on disk. */
  const force = (why: string): void => {
    node?.log.error("forced to stop", { why });
    process.exit(exitCodes.error);
  };
  const signals = watchSignals({ force, reload: () => void reload(node) });
  if (lifeline) watchParentProcess(() => signals.requestStop("the parent process exited"));
  watchExceptions(() => node);
  let stopCollecting: (() => void) | undefined;
  let cancelCaching: (() => void) | undefined;
  let sleepWatcher: SleepWatcher | undefined;
  try {
    const { openNode } = await import("../../daemon/daemon.ts");
    let drainMs: number = adminLimits.shutdownDrainMs;
    let restarts = false;
    const onShutdown = (withinMs: number, isRestart = false): void => {
      drainMs = withinMs;
      restarts = isRestart;
      void node?.drain(withinMs);
      signals.requestStop(isRestart ? "coterie restart" : "coterie down");
    };
    const onRestart = async (withinMs: number): Promise<void> => {
      // A stop that is requested during the checks must not turn into a restart.
      const stop = !restarts && (await Promise.race([checkRestart(), signals.stopRequested]));
      if (stop && !restarts) throw new CoterieError("SHUTTING_DOWN", "the daemon is stopping");
      onShutdown(withinMs, true);
    };
    const { ticket, ...others } = options;
    let { settings = {} } = options;
    for (let repairs = 0; ;) {
      const isFirst: boolean = node === undefined;
      const interruption = Promise.withResolvers<Interruption>();
      node = await openNode({
        ...others,
        settings,
        ...(isFirst && ticket !== undefined ? { ticket } : {}),
        log: process.stderr,
        onShutdown,
        onRestart,
        onJoin: (finishJoin) => interruption.resolve({ finishJoin }),
        onFailure: (isRepairable) => interruption.resolve({ isRepairable }),
      });
      if (isFirst) {
        onReady(node.info);
        flushCompileCache(); // for daemons that start while this one runs
        stopCollecting = collectBuffersEarly(); // not before: changed flags of V8 void that cache
        cancelCaching = cacheCodeLater(node);
        limitDaemonLog(node);
        void notify(node, "READY=1");
        const { log } = node;
        const onSleep = async (): Promise<unknown> => node?.client.request("POST /v1/sleep");
        sleepWatcher = new SleepWatcher({ env: environmentForPrograms(), log, onSleep });
        if (!lifeline) sleepWatcher.start(); // a testnet says itself when a node sleeps
      }
      const end = await Promise.race([signals.stopRequested, interruption.promise]);
      const isJoining = typeof end !== "string" && "finishJoin" in end;
      const cause = isJoining ? "coterie join" : "the store has failed";
      node.log.info("leaving", { why: typeof end === "string" ? end : cause });
      if (isJoining) await node.drain(adminLimits.shutdownDrainMs);
      if (typeof end === "string") {
        await node.drain(drainMs);
        // systemd counts from here, and expects the process to end
        if (!restarts) void notify(node, "STOPPING=1");
      }
      const cancelForce = systemClock.after(adminLimits.shutdownMs, () => force("the deadline"));
      await node.stop();
      cancelForce();
      if (typeof end === "string") return restarts ? "restart" : exitCodes.ok;
      if (!isJoining) {
        if (!end.isRepairable || repairs++ === repairsMax) return exitCodes.error;
        continue;
      }
      try {
        const name = await end.finishJoin();
        if ("node.name" in settings) settings = { ...settings, "node.name": name };
        onJoined?.(name);
      } catch (error) {
        node.log.error("the join failed", { reason: toCoterieError(error).message });
      }
    }
  } finally {
    stopCollecting?.();
    cancelCaching?.();
    sleepWatcher?.stop();
    signals.stop();
  }
}

const logCheckMs = 10_000;

/** Limits the file that is the stderr of a daemon in the background, under launchd or in a testnet. */
function limitDaemonLog({ info, log }: Pick<OpenNode, "info" | "log">): void {
  try {
    limitLogFile(startLogOf(info.dataDir).file);
  } catch (error) {
    log.warn("the log file cannot be truncated", { reason: toCoterieError(error).message });
  }
  systemClock.after(alignedDelayMs(systemClock, logCheckMs), () => limitDaemonLog({ info, log }));
}

async function notify(node: OpenNode, state: "READY=1" | "STOPPING=1"): Promise<void> {
  try {
    await notifyServiceManager(state);
  } catch (error) {
    const { message: reason } = toCoterieError(error);
    node.log.error("systemd was not notified", { state, reason });
  }
}

async function reload(node: OpenNode | undefined): Promise<void> {
  if (node === undefined) return; // it has not read the configuration yet, or is about to
  try {
    const { changed, needRestart } = await node.client.request("POST /v1/config/reload");
    const fields = { changed: changed.length, needRestart: needRestart.join(" ") };
    node.log.info("configuration reloaded", fields);
  } catch (error) {
    const { code, message: reason } = toCoterieError(error);
    node.log.error("the configuration was not reloaded", { code, reason });
  }
}

function watchExceptions(node: () => OpenNode | undefined): void {
  const report = (message: string, thrown: unknown): void => {
    const { message: reason, stack = reason } =
      thrown instanceof Error ? thrown : new Error(String(thrown));
    const log = node()?.log;
    if (log === undefined) process.stderr.write(`coterie: ${message}: ${stack}\n`);
    else log.error(message, { reason, stack });
  };
  process.on("unhandledRejection", (reason) => report("unhandled rejection", reason));
  process.on("uncaughtException", (error) => {
    report("uncaught exception, this is a bug", error);
    process.exit(exitCodes.error);
  });
}

/** By then a node has met its neighbours, and so has run most of the code that it needs. */
const codeCacheMs = 4_000;

function cacheCodeLater({ client, log }: OpenNode): (() => void) | undefined {
  if (!canImproveCodeCache()) return undefined;
  const save = async (): Promise<void> => {
    try {
      const { peers } = await client.request("GET /v1/peers");
      await withDefaultFlags(() => saveCodeCache(peers.length > 0));
    } catch (error) {
      log.debug("could not save the code cache", { reason: toCoterieError(error).message });
    }
  };
  return systemClock.after(codeCacheMs, () => void save());
}
