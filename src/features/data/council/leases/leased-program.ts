/** Runs a program while a lease is held. No process that it starts outlasts the lease. */
import { closeSync, openSync } from "node:fs";
import { killProcess, stopProcess } from "../../../../host/process/process-tree.ts";
import {
  superviseWithDeadline,
  survivorsText,
  waitForSurvivors,
} from "../../../../host/process/supervisor.ts";
import { type HeldLease, keepLease, type LeaseHolderDeps } from "./lease-holder.ts";
import { isWindows } from "../../../../host/platform/os.ts";

export type LeasedProgram = {
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** Asks the program to end. */
  readonly stopped: AbortSignal;
  /** Called if processes cannot be killed. The lease is renewed until they end, if it can be. */
  readonly onSurvivors: (problem: string) => void;
};

/** For a program that is told to end, unless the lease ends earlier. */
const killDelayMs = 5_000;

/** Resolves with the exit code. If the lease was lost, resolves with whether all processes could be ended. */
export async function runLeasedProgram(
  { command, env, stopped, onSurvivors }: LeasedProgram,
  holder: LeaseHolderDeps,
  lease: HeldLease,
): Promise<number | "ended" | "still running"> {
  const stdio = ["inherit", "inherit", "inherit"] as const;
  const program = superviseWithDeadline(command, { env, stdio, sharesTerminal: hasTerminal() });
  const { tree } = program;
  const over = new AbortController();
  let isLost = false;
  let deadlineMs = Infinity;
  let stopping: Promise<boolean> | undefined;
  const stop = (graceMs: number): void => void (stopping ??= stopProcess(tree, graceMs));
  const end = (isLast: boolean): void => {
    isLost = true;
    if (!isLast) return stop(deadlineMs - holder.nowMs());
    void killProcess(tree); // its result is awaited below
    over.abort();
  };
  const onDeadline = (atMs: number): void => {
    deadlineMs = atMs;
    program.killAfter(() => atMs - holder.nowMs());
  };
  stopped.addEventListener("abort", () => stop(killDelayMs), { signal: over.signal });
  const kept = keepLease({ ...holder, onDeadline }, lease, end, over.signal);
  const code = await Promise.race([program.exitCode, kept]);
  isLost ||= holder.nowMs() >= deadlineMs; // the watchdog acted while this process was stopped
  if (!(await (stopping ?? killProcess(tree)))) {
    onSurvivors(survivorsText(tree));
    await waitForSurvivors(tree, over.signal);
    if (over.signal.aborted) return "still running";
  }
  program.release();
  over.abort();
  return isLost || code === undefined ? "ended" : code;
}

function hasTerminal(): boolean {
  if (isWindows) return process.stdin.isTTY === true;
  try {
    closeSync(openSync("/dev/tty", "r"));
    return true;
  } catch {
    return false; // there is no controlling terminal
  }
}
