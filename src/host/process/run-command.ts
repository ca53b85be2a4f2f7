/** Runs a program with its input and a time limit. Its whole process tree is ended when the time is over or the signal aborts. */
import { existsSync } from "node:fs";
import { access, constants } from "node:fs/promises";
import { delimiter, resolve } from "node:path";
import type { Socket } from "node:net";
import type { Readable } from "node:stream";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { LineSplitter } from "../../core/line-splitter.ts";
import { errnoOf } from "../files.ts";
import { hostLimits } from "../limits.ts";
import { systemClock } from "../system.ts";
import { superviseWithPipes } from "./pipes.ts";
import { stopProcess } from "./process-tree.ts";
import { signalOf, survivorsText, waitForSurvivors } from "./supervisor.ts";
import { isPath, programFiles } from "../platform/files/file-names.ts";

export type CommandToRun = {
  /** The program and its arguments. No shell interprets them. */
  readonly command: readonly string[];
  readonly folder: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly input: string;
  readonly timeoutMs: number;
  /** Called with each line of stdout and stderr, also for what the program leaves running in the background. */
  readonly onLine: (line: string) => void;
  /** Takes stdout as it is, so that `onLine` gets only stderr. */
  readonly onOutput?: (chunk: Uint8Array) => void;
  /** Called if processes cannot be killed. The run lasts until they end, so that the next one does not overlap. */
  readonly onSurvivors?: (problem: string) => void;
};

/** From SIGTERM until SIGKILL. */
const killDelayMs = 2_000;
/** How long a run waits for output after the program has ended: programs that it left in the background keep the pipes open. */
const lastOutputMs = 500;
const defaultPath = "/usr/bin:/bin";

/**
 * Resolves when the program has ended with exit code 0. Rejects with `TIMEOUT`, with `INTERNAL` and the exit code or why it could
 * not be started, or with the signal's reason.
 */
export async function runCommand(given: CommandToRun, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  const { command, folder: cwd, environment: env, timeoutMs, onOutput } = given;
  const [program = ""] = command;
  if (
    !existsSync(cwd) ||
    !(await hasProgram(program, cwd, env["PATH"] ?? env["Path"] ?? defaultPath))
  ) {
    const reason = `it is missing or not executable, or ${cwd} does not exist`;
    throw new CoterieError("INTERNAL", `${program} cannot be started: ${reason}`);
  }
  const running = superviseWithPipes(command, { cwd, env, mergesOutput: !onOutput });
  const { child, tree } = running;
  child.stdin.end(given.input);
  const outputs = [child.stdout, child.stderr] as Socket[];
  const outputRead = Promise.all([
    onOutput ? readBytes(child.stdout, onOutput) : readLines(child.stdout, given.onLine),
    readLines(child.stderr, given.onLine),
  ]);
  const ended = new AbortController();
  try {
    const late = systemClock.sleep(timeoutMs, AbortSignal.any([signal, ended.signal]));
    const code = await Promise.race([running.exitCode, late.catch(() => undefined)]);
    if (code === 0) return;
    if (code !== undefined) throw new CoterieError("INTERNAL", exitProblem(code));
    if (!(await stopProcess(tree, killDelayMs))) {
      given.onSurvivors?.(survivorsText(tree));
      await waitForSurvivors(tree, signal);
    }
    signal.throwIfAborted();
    throw new CoterieError("TIMEOUT", `not finished within ${timeoutMs / 1_000} s`);
  } finally {
    ended.abort();
    running.release();
    await Promise.race([outputRead, systemClock.sleep(lastOutputMs)]);
    child.stdin.destroy();
    child.unref();
    for (const output of outputs) output.unref();
  }
}

function exitProblem(code: number): string {
  const signal = signalOf(code);
  return signal === undefined ? `exit code ${code}` : `ended by ${signal} (exit code ${code})`;
}

function readBytes(stream: Readable, onChunk: (chunk: Uint8Array) => void): Promise<unknown> {
  return new Promise((done) => stream.on("data", onChunk).on("end", done).on("error", done));
}

async function readLines(stream: Readable, onLine: (line: string) => void): Promise<void> {
  const splitter = new LineSplitter(hostLimits.logTextCharsMax);
  const report = (line: Uint8Array | undefined): void => {
    onLine(line === undefined ? "(a very long line)" : Buffer.from(line).toString());
  };
  try {
    // The stream closes itself after its shutdown. Closing a pipe during that can crash Wine.
    const chunks = stream.iterator({ destroyOnReturn: false });
    for await (const chunk of chunks) for (const line of splitter.push(chunk)) report(line);
  } catch (error) {
    onLine(`(cannot read further output: ${toCoterieError(error).message})`);
  }
  for (const line of splitter.end()) report(line);
}

/** Rejects with `BAD_REQUEST` unless the program exists: a path, or a name in one of the folders of `PATH`. */
export async function checkProgram(program: string, folder: string, path: string): Promise<void> {
  if (await hasProgram(program, folder, path)) return;
  throw new CoterieError("BAD_REQUEST", `there is no program ${JSON.stringify(program)}`, {
    hint: "give its path, and pass each argument separately",
  });
}

async function hasProgram(program: string, folder: string, path: string): Promise<boolean> {
  const places = isPath(program)
    ? [resolve(folder, program)]
    : path.split(delimiter).map((place) => resolve(folder, place, program));
  for (const file of places.flatMap(programFiles)) if (await isExecutable(file)) return true;
  return false;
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
