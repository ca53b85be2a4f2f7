/** Reads what a command is given: a value, a ticket, a file or stdin. */
import { isUtf8 } from "node:buffer";
import { createReadStream } from "node:fs";
import { createInterface } from "node:readline/promises";
import { Writable } from "node:stream";
import { CoterieError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";
import { decodeTextFile } from "../core/text-file.ts";
import { refuseNodeFile } from "../host/data-dir/guard.ts";
import { humanBytes } from "./format.ts";
import type { Io } from "./output.ts";
import { whyDiskRefuses } from "../host/disk/disk-refusals.ts";

/** `below` is as much of the following text as arrived with the line. */
export type FirstLine = { readonly line: string; readonly below: string };

function splitFirstLine(text: string): FirstLine {
  const [line = ""] = text.split("\n", 1);
  return { line, below: text.slice(line.length + 1) };
}

/**
 * Returns all bytes that have arrived when the first line or the stream ends. Those after the line
 * also stay in the stream, which is paused. Throws `TOO_LARGE` for a line too long for a secret.
 */
async function readPastLine(stream: NodeJS.ReadStream): Promise<Buffer> {
  let bytes = Buffer.alloc(0);
  if (stream.readableEnded) return bytes;
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const read = (chunk: Buffer | string): void => {
    bytes = Buffer.concat([bytes, Buffer.from(chunk)]);
    if (bytes.includes("\n")) resolve();
    else if (bytes.length > secretCharsMax)
      reject(new CoterieError("TOO_LARGE", "this is too long"));
  };
  const end = (): void => resolve();
  stream.on("data", read).on("end", end).resume();
  try {
    await promise;
    stream.pause();
    const next = bytes.indexOf("\n") + 1;
    if (next > 0 && next < bytes.length && !stream.readableEnded)
      stream.unshift(bytes.subarray(next));
    // process.stdin stops reading a tick later, even if the next reader has begun
    await new Promise((paused) => setImmediate(paused));
    return bytes;
  } finally {
    stream.off("data", read).off("end", end);
  }
}

/** A failure of a local file, in words. */
export function inputFileError(
  path: string,
  doing: "read" | "write",
  error: unknown,
): CoterieError {
  const code = (error as NodeJS.ErrnoException).code;
  const known: Readonly<Record<string, string>> = {
    ENOENT: doing === "read" ? "there is no such file" : "there is no such folder",
    EACCES: "permission denied",
    EISDIR: "it is a folder",
    ENOSPC: "no space left on the disk",
    EROFS: "the file system is read-only",
  };
  const refusal = doing === "write" ? whyDiskRefuses(error) : undefined;
  if (refusal !== undefined)
    return new CoterieError("BAD_FILE", `cannot write ${path}: ${refusal}`, { cause: error });
  const why = known[code ?? ""] ?? (error instanceof Error ? error.message : String(error));
  const kind = code === "ENOENT" ? "NOT_FOUND" : code === "ENOSPC" ? "STORE_FULL" : "INTERNAL";
  return new CoterieError(kind, `cannot ${doing} ${path}: ${why}`, { cause: error });
}

/** All bytes of a stream; throws `TOO_LARGE` as soon as there are more than `bytesMax`. */
export async function readInput(
  stream: AsyncIterable<Uint8Array>,
  bytesMax: number,
  what: string,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > bytesMax) {
      throw new CoterieError("TOO_LARGE", `${what} must be at most ${humanBytes(bytesMax)}`);
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** The chunks of a file or, for `-`, of stdin. */
export async function* readChunks(
  path: string,
  stdin: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  if (path !== "-") refuseNodeFile("read", path);
  const source: AsyncIterable<Uint8Array> = path === "-" ? stdin : createReadStream(path);
  try {
    for await (const chunk of source) yield chunk;
  } catch (error) {
    throw inputFileError(path === "-" ? "stdin" : path, "read", error);
  }
}

export type ValueInput = {
  readonly kind: "text" | "json" | "bytes";
  readonly bytes: Uint8Array;
};

/** How a value is given, and what it is. */
export type ValueOptions = {
  readonly file?: string;
  readonly jsonValue?: boolean;
  readonly bytes?: boolean;
};

/** The value as an argument (`-` is stdin), or from `--file`. Throws `USAGE`, `TOO_LARGE` or `BAD_VALUE`. */
export async function readValue(
  value: string | undefined,
  options: ValueOptions,
  stdin: NodeJS.ReadStream,
): Promise<ValueInput> {
  const { file } = options;
  if ((value === undefined) === (file === undefined)) {
    throw new CoterieError("USAGE", "give either a value or --file", {
      hint: "a value of - reads stdin",
    });
  }
  if (value !== undefined && value !== "-") return toValueInput(Buffer.from(value), options);
  const chunks = readChunks(file ?? "-", stdin);
  return toValueInput(await readInput(chunks, limits.valueBytesMax, "a value"), options);
}

/** The bytes with their kind; throws `BAD_VALUE` when they are not what the options say. */
export function toValueInput(bytes: Uint8Array, options: ValueOptions): ValueInput {
  if (options.bytes && options.jsonValue) {
    throw new CoterieError("USAGE", "--json-value and --bytes cannot be used together");
  }
  if (options.bytes) return { kind: "bytes", bytes };
  if (!isUtf8(bytes)) {
    throw new CoterieError("BAD_VALUE", "the value is not UTF-8 text", {
      hint: "use --bytes to write it as it is",
    });
  }
  if (!options.jsonValue) return { kind: "text", bytes };
  try {
    JSON.parse(Buffer.from(bytes).toString("utf8"));
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new CoterieError("BAD_VALUE", `the value is not JSON: ${why}`, {
      hint: "omit --json-value to write it as text",
    });
  }
  return { kind: "json", bytes };
}

const secretCharsMax = 64 * 1024;

/**
 * Asks for a secret on a terminal, or reads the first line of stdin. Secrets do not belong on the command line, which every
 * user of the machine can read.
 */
export async function readSecret(
  { stdin, stderr }: Pick<Io, "stdin" | "stderr">,
  prompt: string,
): Promise<string> {
  if (stdin.isTTY === true) stderr.write(prompt);
  return splitFirstLine(decodeTextFile(await readPastLine(stdin))).line;
}

/** Throws `ABORTED` unless the answer is yes. */
export async function confirm(io: Pick<Io, "stdin" | "stderr">, question: string): Promise<void> {
  const answer = await readSecret(io, `${question} [y/N] `);
  if (!/^y(?:es)?$/i.test(answer.trim())) throw new CoterieError("ABORTED", "nothing was changed");
}

/** For a command that has found, after its question, that the answer was about something else. */
export function changedMeanwhile(what: string): CoterieError {
  return new CoterieError("CONFLICT", `nothing was done, since ${what} has changed meanwhile`, {
    hint: "run the command again",
  });
}

/** As `readSecret`, but a terminal does not show what is typed. */
export async function readPassphrase(
  io: Pick<Io, "stdin" | "stderr">,
  prompt: string,
): Promise<string> {
  return (await readHiddenLine(io, prompt)).line;
}

/** Decodes as UTF-8 whatever arrives, since existing keys were derived from that reading. */
export async function readHiddenLine(
  { stdin, stderr }: Pick<Io, "stdin" | "stderr">,
  prompt: string,
): Promise<FirstLine> {
  if (stdin.isTTY !== true) return splitFirstLine((await readPastLine(stdin)).toString());
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input: stdin, output, terminal: true });
  stderr.write(prompt);
  lines.once("SIGINT", () => {
    lines.close(); // resets the terminal
    process.kill(process.pid, "SIGINT");
  });
  try {
    return { line: await lines.question(""), below: "" };
  } finally {
    lines.close();
    stderr.write("\n");
  }
}

/** From `COTERIE_TICKET`, or the file that `COTERIE_TICKET_FILE` names. */
export async function ticketOfEnvironment(
  io: Pick<Io, "env" | "stdin">,
): Promise<string | undefined> {
  const { COTERIE_TICKET: ticket, COTERIE_TICKET_FILE: file } = io.env;
  if (ticket || !file) return (ticket ?? file)?.trim();
  return readTicketFile(file, io.stdin);
}

/** A ticket is ASCII, so dropping NULs also reads UTF-16 without a byte order mark. */
async function readTicketFile(path: string, stdin: NodeJS.ReadStream): Promise<string> {
  const bytes = await readInput(readChunks(path, stdin), secretCharsMax, "a ticket");
  return decodeTextFile(bytes).replaceAll("\0", "").trim();
}

/**
 * Returns the ticket: `given` itself, or that of the environment, or what the user enters. `-` reads stdin, to its end or, with
 * `lineOnly`, one line.
 */
export async function readTicket(
  given: string | undefined,
  io: Pick<Io, "env" | "stdin" | "stderr">,
  lineOnly = false,
): Promise<string> {
  const { stdin } = io;
  const ticket = given ?? (await ticketOfEnvironment(io));
  if (ticket !== undefined && ticket !== "-") return ticket.trim();
  if (stdin.isTTY === true) return askTicket(io);
  if (lineOnly) return (await readSecret(io, "Ticket: ")).trim();
  return readTicketFile("-", stdin);
}

/** Reads until the ticket is whole or a line is empty. Pasted lines that were left unread would go to the shell. */
async function askTicket(io: Pick<Io, "stdin" | "stderr">): Promise<string> {
  const { isPartialTicket } = await import("../core/ticket.ts");
  let line = (await readSecret(io, "Ticket: ")).trim();
  let ticket = line;
  while (line !== "" && isPartialTicket(ticket)) {
    line = (await readSecret(io, "> ")).trim();
    ticket += line;
  }
  return ticket;
}
