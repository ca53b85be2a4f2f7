import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Env } from "../netns/namespaces.ts";
import { programCommand } from "./program.ts";
import { readRecord } from "../record/testnet.ts";

const outputCharsMax = 1_000_000;

export type CommandPlace = {
  /** Of the testnet. */
  readonly dir: string;
  readonly env: Env;
  /** In whose network it runs; without one, where all nodes can be reached, also in a partition. */
  readonly node?: number | undefined;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
};

export type CommandResult = {
  /** Null if it was killed, as after the timeout. */
  readonly code: number | null;
  /** The last million characters. */
  readonly stdout: string;
  readonly stderr: string;
};

/** Runs a shell command in the network of a testnet. Rejects when the signal aborts; then all that it has started is killed. */
export async function runCommand(command: string, place: CommandPlace): Promise<CommandResult> {
  const { dir, env, node: index, timeoutMs, signal } = place;
  signal?.throwIfAborted();
  const node = index === undefined ? undefined : readRecord(dir).record.nodes[index];
  const { words, env: variables } = programCommand(dir, node, command, env);
  const [file = "", ...line] = words;
  const child = spawn(file, line, {
    detached: true, // a process group of its own
    env: variables,
    stdio: ["ignore", "pipe", "pipe"],
  });
  const output = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) {
    child[name].setEncoding("utf8").on("data", (text: string) => {
      output[name] = (output[name] + text).slice(-outputCharsMax);
    });
  }
  const kill = (): void => killGroup(child.pid);
  const timer = setTimeout(kill, timeoutMs);
  signal?.addEventListener("abort", kill);
  try {
    const [code] = (await once(child, "close")) as [number | null];
    signal?.throwIfAborted();
    return { code, ...output };
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", kill);
  }
}

/** The command may have ended, and what it has started may not. */
function killGroup(leader: number | undefined): void {
  if (leader === undefined) return;
  try {
    process.kill(-leader, "SIGKILL");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
