/**
 * Starts users' commands as process trees: those of leases, hooks, schedules, jobs and testnets. A supervised tree has a watchdog,
 * a process in another session that kills the tree if we die. The command starts only when its watchdog is in place.
 */
import type { ChildProcess } from "node:child_process";
import type { Socket } from "node:net";
import { constants } from "node:os";
import { isWindows } from "../platform/os.ts";
import type { GatedTree, StartedTree, TreeOptions } from "../platform/processes/processes.ts";
import * as unix from "../platform/processes/unix-spawn.ts";
import * as windows from "../platform/processes/windows-spawn.ts";
import { waitUntil } from "../wait.ts";
import { entryUrl } from "./entry-url.ts";
import { hasMembers, membersOf, type ProcessIdentity } from "./process-tree.ts";
import { nodeProgram } from "../platform/node-program.ts";
import { matchingScript } from "./spare-scripts.ts";
import { runAfterExitWith } from "./waiting-shells.ts";

export type SupervisedTree = StartedTree & {
  /** Dismisses the watchdog. Whatever still runs may outlive this process. */
  release(): void;
};

const system: typeof windows = isWindows ? windows : unix;

function watchdogCommand(tree: ProcessIdentity): string[] {
  const script = matchingScript(entryUrl("watchdog", import.meta.url));
  return [nodeProgram(), script, JSON.stringify(tree)];
}

/** Starts a tree that outlives this process. The command begins only after `record` has returned, so a kill cannot leave it running unrecorded. */
export function startRecorded(
  command: readonly string[],
  options: TreeOptions,
  record: (tree: ProcessIdentity) => void,
): StartedTree {
  return openGate(system.startGated(command, options, false), record);
}

function openGate(
  { started, gate }: GatedTree,
  first: (tree: ProcessIdentity) => void,
): StartedTree {
  gate?.on("error", () => undefined); // it was killed before it began
  try {
    first(started.tree);
    gate?.write("\n");
    return started;
  } finally {
    gate?.end();
  }
}

/** Starts a tree that is killed if this process ends before `release`. */
export function supervise(command: readonly string[], options: TreeOptions): SupervisedTree {
  let release!: () => void;
  const started = openGate(system.startGated(command, options, true), (tree) => {
    const words = watchdogCommand(tree);
    release = isWindows ? runAfterExit(words) : runAfterExitWith(words.slice(0, -1), words.at(-1)!);
  });
  return { ...started, release };
}

/** As `supervise`, and the tree is also killed at a deadline, even while this process is stopped. It starts with the first deadline. */
export function superviseWithDeadline(
  command: readonly string[],
  options: TreeOptions,
): SupervisedTree & { killAfter(delayMs: () => number): void } {
  const { started, gate } = system.startGated(command, options, true);
  try {
    const watchdog = startBystander(watchdogCommand(started.tree), false, gate);
    return {
      ...started,
      release: () => void watchdog.kill("SIGKILL"),
      killAfter(delayMs) {
        // read before the delay is computed: being stopped in between must not postpone the deadline
        const nowMs = Number(process.hrtime.bigint()) / 1e6;
        watchdog.stdin!.write(`${nowMs + delayMs()}\n`);
      },
    };
  } finally {
    gate?.destroy(); // the watchdog has its own copy
  }
}

/** Runs a command when this process has ended, even by SIGKILL. Returns a function that cancels it. */
export function runAfterExit(command: readonly string[]): () => void {
  const waiting = startBystander(command, true);
  return () => void waiting.kill("SIGKILL");
}

/** Starts a process that gets no signals from our terminal, and whose input ends when we do. It `waits` for that to run the command. */
function startBystander(command: readonly string[], waits: boolean, stdout?: Socket): ChildProcess {
  const child = system.startBystander(command, waits, stdout ?? "ignore");
  child.unref();
  (child.stdin as Socket).unref().on("error", () => undefined); // it has done its work
  return child;
}

/** Names the members that have survived `killProcess`. */
export function survivorsText(tree: ProcessIdentity): string {
  const pids = membersOf(tree).map(({ pid }) => pid);
  return `process ${pids.join(", ")} cannot be killed: it belongs to another user, or hangs in the kernel`;
}

/** Resolves when they have ended by themselves, or the signal has aborted. */
export async function waitForSurvivors(tree: ProcessIdentity, signal: AbortSignal): Promise<void> {
  await waitUntil(() => signal.aborted || !hasMembers(tree), { timeoutMs: Infinity, everyMs: 250 });
}

/** The signal that an exit code of a shell stands for, if any. */
export function signalOf(exitCode: number): string | undefined {
  return Object.entries(constants.signals).find(([, number]) => number === exitCode - 128)?.[0];
}
