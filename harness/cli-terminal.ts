/** Runs the command line in this process: as if on a terminal of 80x24, or as if piped. */
import { open } from "node:fs/promises";
import { Readable, Writable } from "node:stream";
import { StringDecoder } from "node:string_decoder";
import { main } from "../src/cli/main.ts";
import type { Io } from "../src/cli/output.ts";
import { commands } from "../src/commands.ts";

class Screen extends Writable {
  readonly isTTY: boolean;
  readonly columns = 80;
  readonly rows = 24;
  readonly #decoder = new StringDecoder();
  text = "";

  constructor(isTTY: boolean) {
    super();
    this.isTTY = isTTY;
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.text += this.#decoder.write(chunk);
    done();
  }
}

type Outcome = { readonly code: number; readonly out: string; readonly err: string };

/** A command expects its process to end, so it may leave listeners behind. */
function saveSignalListeners(): () => void {
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
  const saved = new Set(signals.flatMap((signal) => process.listeners(signal)));
  return () => {
    for (const signal of signals)
      for (const listener of process.listeners(signal))
        if (!saved.has(listener)) process.off(signal, listener);
  };
}

/** A function is called once the command waits for input, so it can act while a question is open. */
type Typed = string | (() => Promise<string>);

async function* chunksOf(typed: Typed): AsyncGenerator<Buffer> {
  yield Buffer.from(typeof typed === "string" ? typed : await typed());
}

async function runHere(
  words: readonly string[],
  folder: string,
  isTTY: boolean,
  typed?: Typed,
  stdout = new Screen(isTTY),
): Promise<Outcome> {
  const stderr = new Screen(isTTY);
  const env = { COTERIE_DATA_DIR: folder };
  const stdin =
    typed === undefined
      ? Readable.from([])
      : Object.assign(Readable.from(chunksOf(typed)), { isTTY });
  const io = { stdin, stdout, stderr, env, script: "" } as unknown as Io;
  const restore = saveSignalListeners();
  const code = await main(words, commands, io).finally(restore);
  return { code, out: stdout.text, err: stderr.text };
}

export function runOnTerminal(
  words: readonly string[],
  folder: string,
  typed?: Typed,
): Promise<Outcome> {
  return runHere(words, folder, true, typed);
}

/** As a child process would, but without the price of one. */
export function runPiped(
  words: readonly string[],
  folder: string,
  input?: string,
): Promise<Outcome> {
  return runHere(words, folder, false, input);
}

/** As `coterie WORDS >>FILE`. */
export async function runRedirected(
  words: readonly string[],
  folder: string,
  file: string,
): Promise<Outcome> {
  await using opened = await open(file, "a");
  const stdout = Object.assign(new Screen(false), { fd: opened.fd });
  const outcome = await runHere(words, folder, false, undefined, stdout);
  await opened.writeFile(outcome.out);
  return outcome;
}
