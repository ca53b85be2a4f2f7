/** Runs a command on several nodes at once. Each gets a copy of our input, and its output gets labels. */
import type { Readable, Writable } from "node:stream";
import type { Io } from "../../src/cli/output.ts";
import { raceSignal, settledWithin } from "../../src/core/concurrency.ts";
import { CoterieError } from "../../src/core/errors.ts";
import { errnoOf, fileProblem } from "../../src/host/files.ts";
import { isBrokenPipe } from "../../src/host/platform/os.ts";
import { superviseWithPipes } from "../../src/host/process/pipes.ts";
import { stopProcess } from "../../src/host/process/process-tree.ts";
import { systemClock } from "../../src/host/system.ts";
import { testnetLimits } from "../lab/limits.ts";
import type { Env } from "../lab/netns/namespaces.ts";
import { labelLines } from "./labels.ts";

export type NodeCommand = {
  readonly node: string;
  readonly words: readonly string[];
  readonly env: Env;
};

export type NodeExit = { readonly node: string; readonly exitCode: number };

/** Commands get this long to end after their reader has left, and again after SIGTERM. */
const graceMs = 2_000;

/** Commands that outlast the reader of stdout are `cut short`. If this rejects, all of them have been stopped too. */
export async function runLabelled(
  io: Io,
  commands: readonly NodeCommand[],
  json: boolean,
  signal: AbortSignal,
): Promise<NodeExit[] | "cut short"> {
  const early = Promise.withResolvers<"cut short">();
  let timer: NodeJS.Timeout | undefined;
  // Latin-1 passes any bytes through unchanged.
  const encoding = json ? "utf8" : "latin1";
  const copy = async (node: string, from: Readable, to: Writable): Promise<void> => {
    for await (const lines of linesOf(from.setEncoding(encoding))) {
      const error = await write(to, Buffer.from(labelLines(node, lines, json), encoding));
      if (!error || timer !== undefined) continue;
      if (!isBrokenPipe(errnoOf(error)))
        throw new CoterieError("INTERNAL", `cannot write the output: ${fileProblem(error)}`);
      timer = setTimeout(() => early.resolve("cut short"), graceMs);
    }
  };
  const running = commands.map(({ node, words, env }) => ({
    node,
    ...superviseWithPipes(words, { env, mergesOutput: false }),
  }));
  copyInput(
    io.stdin,
    running.map(({ child }) => child.stdin),
  ).catch(early.reject);
  const exits = running.map(async ({ node, child, exitCode: exited }) => {
    const [exitCode] = await Promise.all([
      exited.finally(() => child.stdin.destroy()), // Its output stays open as long as its input.
      copy(node, child.stdout, io.stdout),
      copy(node, child.stderr, io.stderr),
    ]);
    return { node, exitCode };
  });
  const stopAll = (): Promise<unknown> =>
    Promise.all(running.map(({ tree }) => stopProcess(tree, graceMs)));
  try {
    const result = await raceSignal(Promise.race([Promise.all(exits), early.promise]), signal);
    if (result === "cut short") await stopAll();
    return result;
  } catch (error) {
    await stopAll();
    // Their last lines are still printed, unless the reader is stuck.
    await settledWithin(systemClock, graceMs, Promise.allSettled(exits));
    throw error;
  } finally {
    clearTimeout(timer);
    for (const each of running) each.release();
  }
}

/** A terminal is not read, since that would suspend a background job. A command may end without reading its copy. */
async function copyInput(from: Io["stdin"], inputs: readonly Writable[]): Promise<void> {
  if (!from.isTTY) {
    for await (const chunk of from as AsyncIterable<Buffer>) {
      await Promise.all(inputs.map((input) => write(input, chunk)));
    }
  }
  for (const input of inputs) input.end();
}

function write(to: Writable, bytes: Buffer): Promise<Error | null | undefined> {
  return new Promise((resolve) => to.write(bytes, resolve));
}

/** Yields the whole lines of each chunk, and finally an unfinished one. An overlong line is broken. */
async function* linesOf(chunks: AsyncIterable<string>): AsyncGenerator<string[]> {
  let begun = "";
  for await (const chunk of chunks) {
    const lines = chunk.split("\n");
    lines[0] = begun + lines[0]!;
    begun = lines.at(-1)!.length > testnetLimits.labelledLineCharsMax ? "" : lines.pop()!;
    if (lines.length > 0) yield lines;
  }
  if (begun !== "") yield [begun];
}
