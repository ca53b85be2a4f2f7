import { once } from "node:events";
import { CoterieError } from "../../../src/core/errors.ts";
import { superviseWithPipes } from "../../../src/host/process/pipes.ts";
import { killProcess } from "../../../src/host/process/process-tree.ts";
import { signalOf } from "../../../src/host/process/supervisor.ts";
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
  /** More output than this throws `TOO_LARGE`. Without it, only the end of the output is kept. */
  readonly wholeOutputCharsMax?: number;
  readonly signal?: AbortSignal | undefined;
};

export type CommandResult = {
  /** Null if it was killed, as after the timeout. */
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
};

/** Runs a shell command in the network of a testnet. Rejects when the signal aborts; then all that it has started is killed. */
export async function runCommand(command: string, place: CommandPlace): Promise<CommandResult> {
  const { dir, env, node: index, timeoutMs, signal, wholeOutputCharsMax } = place;
  signal?.throwIfAborted();
  const node = index === undefined ? undefined : readRecord(dir).record.nodes[index];
  const { words, env: variables } = programCommand(dir, node, command, env);
  const running = superviseWithPipes(words, { env: variables, mergesOutput: false });
  const { child, tree } = running;
  child.stdin.end();
  const output = { stdout: "", stderr: "" };
  let killed: Promise<boolean> | undefined;
  const kill = (): void => void (killed ??= killProcess(tree));
  const isTooLarge = (): boolean =>
    Math.max(output.stdout.length, output.stderr.length) > (wholeOutputCharsMax ?? Infinity);
  for (const name of ["stdout", "stderr"] as const) {
    child[name].setEncoding("utf8").on("data", (text: string) => {
      if (isTooLarge()) return;
      output[name] += text;
      if (wholeOutputCharsMax === undefined) output[name] = output[name].slice(-outputCharsMax);
      if (isTooLarge()) kill();
    });
  }
  const timer = setTimeout(kill, timeoutMs);
  signal?.addEventListener("abort", kill);
  try {
    const [code] = await Promise.all([running.exitCode, once(child, "close")]);
    await killed;
    signal?.throwIfAborted();
    if (isTooLarge()) {
      const message = `"${command}" printed more than ${wholeOutputCharsMax} characters`;
      throw new CoterieError("TOO_LARGE", message, { hint: "redirect its output to a file" });
    }
    return { code: signalOf(code) === "SIGKILL" ? null : code, ...output };
  } finally {
    running.release();
    clearTimeout(timer);
    signal?.removeEventListener("abort", kill);
  }
}
