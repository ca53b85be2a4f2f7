/**
 * Finds and ends a process with everything that it has started. It needs no privileges, and also works from another process than the
 * one that started the tree.
 */
import { isWindows } from "../platform/os.ts";
import type { ProcessIdentity } from "../platform/processes/processes.ts";
import * as unix from "../platform/processes/unix-processes.ts";
import * as windows from "../platform/processes/windows-processes.ts";
import { waitUntil } from "../wait.ts";

export type { ProcessIdentity };
export {
  isZombie,
  pauseProcess,
  resumeProcess,
  sendSignal,
  signalProcess,
} from "../platform/processes/unix-processes.ts";

type Processes = {
  exists(pid: number): boolean;
  /** For a process that has just been started. Undefined when it is not running. */
  identify(pid: number): ProcessIdentity | undefined;
  /** True also for one that is paused. */
  isRunning(identity: ProcessIdentity): boolean;
  membersOf(identity: ProcessIdentity): readonly { readonly pid: number }[];
  /** Kills all members. Resolves with false if some remain, because they belong to another user or are stuck in the kernel. */
  killProcess(identity: ProcessIdentity): Promise<boolean>;
  /** Asks them to end where the system can, and after the timeout continues as `killProcess`. */
  stopProcess(identity: ProcessIdentity, timeoutMs?: number): Promise<boolean>;
};

const processes: Processes = isWindows ? windows : unix;

export const { identify, isRunning, membersOf, killProcess, stopProcess } = processes;

/** Whether `pauseProcess`, `resumeProcess` and `signalProcess` work. */
export const hasSignals = !isWindows;

export function isPaused(identity: ProcessIdentity): boolean {
  return hasSignals && unix.isPaused(identity);
}

/** True while any member is running, even after the root has exited. */
export function hasMembers(identity: ProcessIdentity): boolean {
  return isRunning(identity) || membersOf(identity).length > 0;
}

/** Waits for any process, which need not be a child. Resolves with false if it still runs at the timeout. */
export function waitForExit(pid: number, timeoutMs: number, everyMs = 25): Promise<boolean> {
  return waitUntil(() => !processes.exists(pid), { timeoutMs, everyMs });
}
