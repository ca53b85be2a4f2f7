/** Further network namespaces, for a program that runs in one of its own. */
import { execFileSync } from "node:child_process";
import { readlinkSync } from "node:fs";
import { waitUntil } from "../../src/host/wait.ts";
import { startProgram } from "./comparison.ts";
import { requireThat } from "./measurement.ts";
import { hasOwnLoopback } from "./own-loopback.ts";

/** Returns a command that runs the one after it in the namespace of a process. */
export const enter = (pid: number): [string, ...string[]] => ["nsenter", "-t", `${pid}`, "-n"];

export function runIn(pid: number, script: string): void {
  const [program, ...words] = enter(pid);
  execFileSync(program, [...words, "sh", "-ec", script]);
}

/** Resolves with the id of a process in the new namespace. */
export async function startNamespace(stack: AsyncDisposableStack): Promise<number> {
  requireThat(hasOwnLoopback, "this user may create network namespaces");
  // `cat` ends with its input, so it cannot outlive this process.
  const pid = startProgram(stack, "unshare", ["-n", "cat"], ["pipe", "ignore", "inherit"]).pid!;
  const hasLeft = (): boolean =>
    readlinkSync(`/proc/${pid}/ns/net`) !== readlinkSync("/proc/self/ns/net");
  requireThat(await waitUntil(hasLeft, { timeoutMs: 10_000 }), "there is a new namespace");
  runIn(pid, "ip link set lo up");
  return pid;
}
