/**
 * Signals all processes of a sandbox. Only `kill -1` inside its PID namespace reaches them at once, so that none escapes by forking.
 * Anywhere else that call would hit every process of the user. So the namespace is entered through an open descriptor, never through
 * a process id, which another process may have by then.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, fstatSync, openSync } from "node:fs";
import { text } from "node:stream/consumers";
import { CoterieError } from "../../../../core/errors.ts";
import type { Clock } from "../../../../core/ports.ts";
import { ifPresent } from "../../../../host/files.ts";
import { sendSignal } from "../../../../host/process/process-tree.ts";

export type PidNamespace = {
  /** Resolves with false if the signal may not have been sent. Rejects if the namespace cannot be entered. */
  signalAll(signal: "STOP" | "CONT"): Promise<boolean>;
  close(): void;
};

/** The job runs as the same user as the sender, so it can stop or kill it. */
const senderMs = 1_000;

/** A parent outside of the namespace has the id 0. `kill` fails if there are no processes yet. */
const senderScript = `[ "$PPID" = 0 ] || { echo "not in the namespace of the job" >&2; exit 1; }
kill -"$0" -1 || :`;

/**
 * Opens the PID namespace with this inode; undefined if the process is not in it. Call it while the sandbox is being set up: without
 * root, only the user namespace that owns the PID namespace gives the right to enter it, and `--disable-userns` then moves the process
 * into a nested one. That also keeps the job from tracing the sender, which sees the files of the machine.
 */
export function openPidNamespace(
  pid: number,
  inode: number,
  clock: Clock,
): PidNamespace | undefined {
  const [user, pids] = ["user", "pid"].map((kind) =>
    ifPresent(() => openSync(`/proc/${pid}/ns/${kind}`, "r"), undefined),
  );
  const held = [user, pids].filter((descriptor) => descriptor !== undefined);
  const close = (): void => held.splice(0).forEach((descriptor) => closeSync(descriptor));
  if (user === undefined || pids === undefined || fstatSync(pids).ino !== inode) {
    close();
    return undefined;
  }
  return {
    signalAll: async (signal) => held.length > 0 && (await send(signal, held, clock)),
    close,
  };
}

async function send(signal: string, namespaces: readonly number[], clock: Clock): Promise<boolean> {
  const rights =
    process.getuid?.() === 0 ? [] : ["--user=/proc/self/fd/3", "--preserve-credentials"];
  const words = [...rights, "--pid=/proc/self/fd/4", "sh", "-c", senderScript, signal];
  const sender = spawn("nsenter", words, {
    env: { PATH: process.env["PATH"] },
    detached: true,
    stdio: ["ignore", "ignore", "pipe", ...namespaces],
  });
  const cancel = clock.after(senderMs, () => sendSignal(-sender.pid!, "SIGKILL"));
  const [said] = await Promise.all([text(sender.stderr!), once(sender, "exit")]).finally(cancel);
  if (sender.signalCode !== null) return false;
  if (sender.exitCode === 0) return true;
  throw new CoterieError("BAD_RUNTIME", `cannot signal the job: ${said.trim()}`);
}
