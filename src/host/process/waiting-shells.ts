/**
 * Shells that run a command once this process has ended. A shell that is no longer needed waits a moment for the next command, since
 * forking a daemon is the largest cost of a short job.
 */
import type { ChildProcess } from "node:child_process";
import type { Socket } from "node:net";
import { startWaitingShell } from "../platform/processes/unix-spawn.ts";

type IdleShell = {
  readonly shell: ChildProcess;
  readonly command: string;
  readonly timer: NodeJS.Timeout;
};

const idleMs = 1_000;
const idleShells = new Set<IdleShell>();

/** As `runAfterExit`, for a command of which only the last word varies. That must be a single line. Not for Windows. */
export function runAfterExitWith(command: readonly string[], lastWord: string): () => void {
  const key = JSON.stringify(command);
  let shell: ChildProcess | undefined = takeIdle(key) ?? start(command);
  shell.stdin!.write(`${lastWord}\n`);
  return () => {
    if (shell !== undefined) keepIdle(shell, key);
    shell = undefined; // A second call must not disarm it for its next user.
  };
}

function start(command: readonly string[]): ChildProcess {
  const shell = startWaitingShell(command);
  shell.unref();
  (shell.stdin as Socket).unref().on("error", () => undefined); // it was killed
  return shell;
}

function keepIdle(shell: ChildProcess, command: string): void {
  shell.stdin!.write("\n");
  const end = (): void => {
    idleShells.delete(idle);
    shell.kill("SIGKILL");
  };
  const idle = { shell, command, timer: setTimeout(end, idleMs).unref() };
  idleShells.add(idle);
}

function takeIdle(command: string): ChildProcess | undefined {
  const idle = [...idleShells].find((one) => one.command === command && isReading(one.shell));
  if (idle === undefined) return undefined;
  idleShells.delete(idle);
  clearTimeout(idle.timer);
  return idle.shell;
}

function isReading({ stdin }: ChildProcess): boolean {
  return stdin!.writable && stdin!.writableLength === 0;
}
