/** A program in a process group of its own, which ends with this process, however that ends. */
import { type ChildProcess, spawn } from "node:child_process";
import { constants } from "node:os";
import type { Writable } from "node:stream";
import { CoterieError } from "../../core/errors.ts";
import { signalGroup } from "../../host/process/run-command.ts";

export type LeasedProgram = {
  /** Its exit code, or 128 and the number of the signal that ended it, as shells do. Rejects if it cannot be started. */
  readonly exitCode: Promise<number>;
  /** Sends a signal to the whole group. */
  signal(signal: NodeJS.Signals): void;
};

/** The program begins once its guard is there. */
const waitScript = 'read -r begin <&3 || exit 1; exec "$@" 3<&-';
/** Kills the group if this process ends before it says so: its end of the pipe is then closed. */
const guardScript = 'read -r ended || kill -s KILL -- "-$1"';

export function startLeasedProgram(
  command: readonly string[],
  env: NodeJS.ProcessEnv,
): LeasedProgram {
  const child = spawn("sh", ["-c", waitScript, "sh", ...command], {
    env,
    detached: true,
    stdio: ["inherit", "inherit", "inherit", "pipe"],
  });
  const exitCode = new Promise<number>((resolve, reject) => {
    child.once("error", ({ message }) => {
      reject(new CoterieError("INTERNAL", `the command cannot be started: ${message}`));
    });
    child.once("exit", (code, killedBy) => resolve(code ?? 128 + constants.signals[killedBy!]));
  });
  if (child.pid !== undefined) {
    const guard = startGuard(child.pid);
    child.once("exit", () => guard.stdin?.end("ended\n"));
    const begin = child.stdio[3] as Writable;
    begin.on("error", () => undefined); // it was killed before it began
    begin.end("begin\n");
  }
  return { exitCode, signal: (signal) => signalGroup(child, signal) };
}

function startGuard(group: number): ChildProcess {
  const words = ["-c", guardScript, "sh", String(group)];
  const guard = spawn("sh", words, { detached: true, stdio: ["pipe", "ignore", "ignore"] });
  guard.on("error", () => signalGroup({ pid: group }, "SIGKILL")); // nothing runs without it
  guard.unref();
  return guard;
}
