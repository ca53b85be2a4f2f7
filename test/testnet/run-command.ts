import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { runCommand } from "../../src/cli/main.ts";
import type { Io } from "../../src/cli/output.ts";
import { commands } from "../../src/commands.ts";
import { program } from "../../harness/daemon-process.ts";

export type Outcome = { readonly code: number; readonly out: string; readonly err: string };

/** Runs a testnet command in this process; its coded errors come through as they are. */
export async function runMain(words: readonly string[], script = program): Promise<Outcome> {
  const stdout = new PassThrough();
  const stderr = new PassThrough();
  const texts = Promise.all([text(stdout), text(stderr)]);
  const { stdin, env } = process;
  const io = { stdin, stdout, stderr, env, script } as unknown as Io;
  try {
    const code = await runCommand(["testnet", ...words], commands, io);
    stdout.end();
    stderr.end();
    const [out, err] = await texts;
    return { code, out, err };
  } finally {
    stdout.end();
    stderr.end();
  }
}
