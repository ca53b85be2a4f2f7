/** What starts programs at login: systemd on Linux, launchd on macOS, the Startup folder on Windows. */
import { execFile } from "node:child_process";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { CoterieError } from "../../../core/errors.ts";
import type { Env } from "../os.ts";

const toolMsMax = 330_000;
const queryMsMax = 10_000;

export type Job = {
  /** `coterie`, or `coterie-HASH` for a node with another data directory than the default one. */
  readonly name: string;
  /** Runs the daemon in the foreground. */
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
};

export type JobState = {
  /** `retrying` waits for the next attempt, and `failed` has given up. `unknown` means that the manager does not say. */
  readonly phase:
    | "running"
    | "starting"
    | "stopping"
    | "retrying"
    | "failed"
    | "stopped"
    | "masked"
    | "unknown";
  readonly isEnabled: boolean;
  /** The file that describes the job, even if that does not start at login. */
  readonly file: string | undefined;
  /** The process of the current attempt. */
  readonly pid?: number | undefined;
  /** The exit code of the last attempt, unless a signal ended it. */
  readonly exitCode?: number;
  /** How the last attempt ended, or why the phase is unknown. */
  readonly detail?: string;
};

/** The last lines of a log, where they are from, and when the last one was written. */
export type LogTail = {
  readonly file: string;
  readonly lines: string[];
  readonly writtenAt: number;
};

/** The part of a manager that restarts a daemon after a failure. */
export type JobSupervisor = {
  readonly title: string;
  /** Starts the job at once, even if it waits for a retry or has failed. It does not wait until the daemon is ready. */
  start(name: string): Promise<void>;
  /** Stops the job and cancels its retries. The next login starts it as before. */
  stop(name: string): Promise<void>;
  /** The variables that the job's daemon gets. */
  environmentOf(name: string): Promise<Env>;
  /** True if the current process was started as a job. */
  isParent(name: string): boolean;
  /** Commands for hints. */
  stopCommand(name: string): string;
  logCommand(name: string): string;
  /** The job's last lines, if they do not go to `daemon.log`. */
  readLog?(name: string): Promise<LogTail | undefined>;
};

export type JobManager = {
  readonly supervisor?: JobSupervisor;
  /** Asks the manager, and falls back on its files if it does not answer. */
  stateOf(name: string): Promise<JobState>;
  /**
   * Starts the job at each login, and also now if `startsNow`. Then it resolves when the daemon is ready; launchd does not wait for
   * that. If it rejects, what starts at login is as before.
   */
  enable(job: Job, startsNow: boolean): Promise<void>;
  /** Turns off autostart without stopping a running daemon. */
  disable(name: string): Promise<void>;
  /** The job's file, if the user's files say that it starts at login. This is cheaper than `stateOf`, but the manager may disagree. */
  enabledFile(name: string): string | undefined;
  /** The command in the text of such a file; empty if it has none. */
  commandIn(text: string): string[];
  /** True if jobs start before anyone logs in. */
  startsAtBoot(): boolean;
  /** What the user should know about a job that starts at login. */
  readonly advice: string | undefined;
};

/** Runs a program and returns its output. Throws what it printed on stderr, with the hint. A timeout of 0 means none. */
export async function runTool(
  words: readonly string[],
  hint: string,
  env?: Env,
  timeoutMs = toolMsMax,
): Promise<string> {
  const [program = "", ...args] = words;
  try {
    const options = { env: env ?? process.env, timeout: timeoutMs, windowsHide: true };
    return (await promisify(execFile)(program, args, options)).stdout;
  } catch (error) {
    const { stderr, message, killed } = error as Error & { stderr?: string; killed?: boolean };
    const reason = killed ? `no answer within ${timeoutMs / 1000} s` : stderr?.trim() || message;
    throw new CoterieError("BAD_RUNTIME", `${words.join(" ")}: ${reason}`, { hint, cause: error });
  }
}

/** As `runTool`, for a question that a working manager answers at once. */
export function query(words: readonly string[]): Promise<string> {
  return runTool(words, "see: coterie autostart status", undefined, queryMsMax);
}

export function succeeds(words: readonly string[]): Promise<boolean> {
  return runTool(words, "").then(
    () => true,
    () => false,
  );
}

/**
 * Writes the file of a job. If `activate` then rejects, it puts back what was there. Whatever the umask, only the user may write to the
 * file, as launchctl(1) requires.
 */
export async function installFile(
  file: string,
  text: string,
  activate: () => Promise<void>,
): Promise<void> {
  const before = existsSync(file) ? readFileSync(file) : undefined;
  mkdirSync(dirname(file), { recursive: true, mode: 0o755 });
  writeFileSync(file, text, { mode: 0o644 });
  chmodSync(file, statSync(file).mode & 0o755); // An existing file has kept its mode.
  try {
    await activate();
  } catch (error) {
    if (before === undefined) rmSync(file, { force: true });
    else writeFileSync(file, before);
    throw error;
  }
}
