/**
 * Runs a program in a process group of its own, with its input and a time limit. The whole group is ended when the time is over or
 * the signal aborts, so that no child of the program is left.
 */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { access, constants } from "node:fs/promises";
import { delimiter, resolve } from "node:path";
import type { Readable, Writable } from "node:stream";
import { CoterieError } from "../../core/errors.ts";
import { LineSplitter } from "../../core/line-splitter.ts";
import { errnoOf } from "../files.ts";
import { hostLimits } from "../limits.ts";
import { systemClock } from "../system.ts";

export type CommandToRun = {
  /** The program and its arguments. No shell is involved. */
  readonly command: readonly string[];
  readonly folder: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly input: string;
  readonly timeoutMs: number;
  /** Called with each line of stdout and stderr. */
  readonly onLine: (line: string) => void;
};

/** From SIGTERM until SIGKILL. */
const killDelayMs = 2_000;
/** How long output is read after the program has ended: programs that it left in the background keep the pipes open. */
const lastOutputMs = 500;

/**
 * Resolves when the program has ended with exit code 0. Rejects with `TIMEOUT`, with `INTERNAL` and the exit code or why it could
 * not be started, or with the signal's reason.
 */
export async function runCommand(given: CommandToRun, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  const [program = "", ...words] = given.command;
  const child = spawn(program, words, {
    cwd: given.folder,
    env: given.environment,
    detached: true,
    stdio: ["pipe", "pipe", "pipe"],
  });
  const exited = new Promise<string | undefined>((settle) => {
    child.once("error", (error) => settle(startProblem(program, given.folder, error)));
    child.once("exit", (code, killedBy) => settle(exitProblem(code, killedBy)));
  });
  child.stdin.on("error", () => undefined); // it may end before it has read everything
  child.stdin.end(given.input);
  const outputRead = Promise.all(
    [child.stdout, child.stderr].map((stream) => readLines(stream, given.onLine)),
  );
  const endedFor = await endInTime(child, exited, given.timeoutMs, signal);
  await Promise.race([outputRead, systemClock.sleep(lastOutputMs)]);
  child.stdout.destroy();
  child.stderr.destroy();
  if (endedFor !== undefined) throw endedFor;
  const problem = await exited;
  if (problem !== undefined) throw new CoterieError("INTERNAL", problem);
}

type Child = ChildProcessByStdio<Writable, Readable, Readable>;

/** Waits until the program has ended. If it had to be ended, resolves with the reason. */
async function endInTime(
  child: Child,
  exited: Promise<unknown>,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<unknown> {
  let reason: unknown;
  let cancelKill: (() => void) | undefined;
  const end = (why: unknown): void => {
    if (cancelKill !== undefined) return;
    reason = why;
    signalGroup(child, "SIGTERM");
    cancelKill = systemClock.after(killDelayMs, () => signalGroup(child, "SIGKILL"));
  };
  const abort = (): void => end(signal.reason);
  signal.addEventListener("abort", abort, { once: true });
  const cancelTimeout = systemClock.after(timeoutMs, () => {
    end(new CoterieError("TIMEOUT", `not finished within ${timeoutMs / 1_000} s`));
  });
  await exited;
  cancelTimeout();
  signal.removeEventListener("abort", abort);
  if (cancelKill === undefined) return undefined;
  cancelKill();
  signalGroup(child, "SIGKILL"); // children that ignored the first signal
  return reason;
}

/** Sends a signal to a process that leads a group, and to its children. */
export function signalGroup({ pid }: Pick<Child, "pid">, signal: NodeJS.Signals): void {
  if (pid === undefined) return; // it was never started
  try {
    process.kill(-pid, signal);
  } catch (error) {
    if (errnoOf(error) !== "ESRCH") throw error; // all have ended
  }
}

function exitProblem(code: number | null, killedBy: NodeJS.Signals | null): string | undefined {
  if (code === 0) return undefined;
  return killedBy === null ? `exit code ${code}` : `ended by ${killedBy}`;
}

function startProblem(program: string, folder: string, error: Error): string {
  const reason = errnoOf(error) === "ENOENT" ? `it or ${folder} does not exist` : error.message;
  return `${program} cannot be started: ${reason}`;
}

async function readLines(stream: Readable, onLine: (line: string) => void): Promise<void> {
  const splitter = new LineSplitter(hostLimits.logTextCharsMax);
  const report = (line: Uint8Array | undefined): void => {
    onLine(line === undefined ? "(a very long line)" : Buffer.from(line).toString());
  };
  try {
    for await (const chunk of stream) for (const line of splitter.push(chunk)) report(line);
  } catch (error) {
    if (errnoOf(error) !== "ERR_STREAM_PREMATURE_CLOSE") throw error; // closed by `runCommand`
  }
  for (const line of splitter.end()) report(line);
}

/** Rejects with `BAD_REQUEST` unless the program exists: a path, or a name in one of the folders of `PATH`. */
export async function checkProgram(program: string, folder: string, path: string): Promise<void> {
  const places = program.includes("/")
    ? [resolve(folder, program)]
    : path.split(delimiter).map((place) => resolve(folder, place, program));
  for (const place of places) if (await isExecutable(place)) return;
  throw new CoterieError("BAD_REQUEST", `there is no program ${JSON.stringify(program)}`, {
    hint: "give its path, and put the arguments in words of their own",
  });
}

async function isExecutable(path: string): Promise<boolean> {
  try {
    await access(path, constants.X_OK);
    return true;
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    return false;
  }
}
