/** Starts processes that a testnet needs beside those of its nodes. */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import {
  identify,
  type ProcessIdentity,
  stopProcess,
} from "../../src/host/process/process-tree.ts";

const readyMs = 15_000;

export type BackgroundProcess = {
  readonly process: ProcessIdentity;
  /** It remains when this process ends. */
  release(): Promise<void>;
  stop(): Promise<boolean>;
};

/** Resolves with the line that it prints when it is ready, or with undefined if it ends before or takes too long. */
export async function startInBackground(
  [program = "", ...words]: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<(BackgroundProcess & { readonly ready: string }) | undefined> {
  const child = spawn(program, words, {
    detached: true, // Ctrl-C is for the command alone
    env,
    stdio: ["pipe", "pipe", "ignore"],
  });
  child.stdin.on("error", () => undefined); // it has ended: its stdout says so
  const identity = child.pid === undefined ? undefined : identify(child.pid);
  const timer = setTimeout(() => child.kill("SIGKILL"), readyMs); // which also ends its output
  const ready = await firstLine(child).finally(() => clearTimeout(timer));
  if (ready === undefined || identity === undefined) return undefined;
  return {
    process: identity,
    ready,
    release: () => detachChild(child),
    stop: () => stopProcess(identity),
  };
}

/** The first line that a process prints, or undefined if it ends without one. */
export async function firstLine({ stdout }: ChildProcess): Promise<string | undefined> {
  if (stdout !== null) for await (const line of createInterface({ input: stdout })) return line;
  return undefined;
}

/** Lets a process go on when this one ends. */
export async function detachChild(child: ChildProcess): Promise<void> {
  child.stdout?.destroy();
  child.stderr?.destroy();
  child.unref();
  // not `end`, which on Windows waits until the pipe is read to its end
  await new Promise<void>((resolve) => child.stdin?.write("release\n", () => resolve()));
  child.stdin?.destroy();
}
