/** What a command prints: results on stdout; notes, progress and errors on stderr. */
import { inspect } from "node:util";
import { stringifyExactly } from "../api/stored-json.ts";
import { type ErrorBody, errorCodes, toCoterieError } from "../core/errors.ts";
import { journalPrefix } from "../host/platform/systemd-journal.ts";
import { escapeJson, escapeText } from "./format.ts";
import { runnableCommands } from "./next-steps.ts";
import { type Column, fitColumns, type Paint, paintFor, tableLines, truncate } from "./table.ts";
import { fitTerminal } from "./wrap.ts";

type ErrorFormat = {
  readonly json: boolean;
  readonly debug: boolean;
  /** From `--data-dir`. */
  readonly dataDir?: string | undefined;
};

export function errorLine({ code, message, hint }: ErrorBody, json: boolean): string {
  if (json) return JSON.stringify({ error: { code, message, hint } });
  const text = hint === undefined ? message : `${message}; ${hint}`;
  return `coterie: ${escapeText(text.replaceAll(/(?<!\s)\s*\n\s*/g, " "))}`;
}

/** Prints the error and returns its exit code. */
export function printError(io: Io, thrown: unknown, look: ErrorFormat): number {
  const error = toCoterieError(thrown);
  const { hint, ...body } = error.toBody();
  const shown =
    hint === undefined ? body : { ...body, hint: runnableCommands(hint, io, look.dataDir) };
  const line = errorLine(shown, look.json);
  const prefix = journalPrefix(io.stderr, "error");
  io.stderr.write(`${prefix}${look.json ? line : fitTerminal(io.stderr, line)}\n`);
  if (look.debug) io.stderr.write(`${inspect(error, { depth: 4 })}\n`);
  return errorCodes[error.code].exit;
}

/** The process as the command line sees it. */
export type Io = {
  readonly stdin: NodeJS.ReadStream;
  readonly stdout: NodeJS.WriteStream;
  readonly stderr: NodeJS.WriteStream;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The script that starts another `coterie`. */
  readonly script: string;
};

export function processIo(): Io {
  return {
    get stdin() {
      return process.stdin; // opened on first use
    },
    stdout: process.stdout,
    stderr: process.stderr,
    env: process.env,
    script: process.argv[1] ?? "",
  };
}

/** What ends waiting for a reader. */
const writable = ["drain", "close", "error"] as const;

/** Node reopens stdout after an error, so `destroyed` does not last. */
const closedStreams = new WeakSet<object>();

export function noteReaderGone(stdout: Io["stdout"]): void {
  closedStreams.add(stdout);
}

export class Output {
  readonly json: boolean;
  readonly paint: Paint;
  readonly #io: Io;

  constructor(io: Io, json: boolean) {
    this.#io = io;
    this.json = json;
    this.paint = paintFor(io.stdout, io.env);
  }

  get tty(): boolean {
    return this.#io.stdout.isTTY === true;
  }

  get columns(): number {
    return this.#io.stdout.columns || 80;
  }

  get rows(): number {
    return this.#io.stdout.rows || 24;
  }

  /** True once nothing reads stdout any more. */
  get readerGone(): boolean {
    return this.#io.stdout.destroyed || closedStreams.has(this.#io.stdout);
  }

  /** Waits while the reader is slower than we are; drops what nothing will read. */
  async write(chunk: string | Uint8Array): Promise<void> {
    const { stdout } = this.#io;
    if (this.readerGone || stdout.write(chunk)) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    for (const event of writable) stdout.once(event, resolve);
    await promise;
    for (const event of writable) stdout.off(event, resolve);
  }

  async printLine(text: string): Promise<void> {
    await this.write(`${text}\n`);
  }

  /** One document: indented on a terminal, else on one line. */
  async printJson(value: unknown): Promise<void> {
    await this.printLine(escapeJson(stringifyExactly(value, this.tty ? "  " : "")));
  }

  /** One line of a stream of JSON lines. */
  async printJsonLine(value: unknown): Promise<void> {
    await this.printLine(escapeJson(stringifyExactly(value)));
  }

  /** On a terminal, long lines break between words. */
  printWrapped(text: string): Promise<void> {
    return this.printLine(fitTerminal(this.#io.stdout, text));
  }

  /** See `fitColumns` for `optional`. */
  async printTable<Row>(
    columns: readonly Column<Row>[],
    rows: readonly Row[],
    optional: readonly string[] = [],
  ): Promise<void> {
    const shown = this.tty ? fitColumns(columns, rows, optional, this.columns) : columns;
    for (const text of tableLines(shown, rows, this)) await this.printWrapped(text);
  }

  /** A line on stderr, for people. */
  note(text: string): void {
    const { stderr } = this.#io;
    stderr.write(`${fitTerminal(stderr, escapeText(text))}\n`);
  }

  /** As `note`, but not beside a JSON document. */
  noteUnlessJson(text: string): void {
    if (!this.json) this.note(text);
  }

  /** As `note`, but only where a person is likely to read it: with results on a terminal. */
  noteOnTerminal(text: string): void {
    if (this.tty && !this.json) this.note(text);
  }
}

/** One line on stderr that rewrites itself, on terminals only and at most ten times a second. */
const intervalMs = 100;

export class ProgressLine {
  readonly #stream: NodeJS.WriteStream;
  #shownAt = -Infinity;

  constructor(stream: NodeJS.WriteStream) {
    this.#stream = stream;
  }

  show(text: () => string): void {
    if (this.#stream.isTTY !== true) return;
    const now = performance.now();
    if (now - this.#shownAt < intervalMs) return;
    this.#shownAt = now;
    this.#stream.write(`\r${truncate(text(), (this.#stream.columns || 80) - 1)}\u001b[K`);
  }

  /** Shows each report as it arrives, then clears the line. Resolves with the last report. */
  async follow<Report>(
    reports: AsyncIterable<Report>,
    textOf: (report: Report) => string,
  ): Promise<Report | undefined> {
    let last: Report | undefined;
    try {
      for await (const report of reports) {
        last = report;
        this.show(() => textOf(report));
      }
      return last;
    } finally {
      this.clear();
    }
  }

  clear(): void {
    if (this.#shownAt > -Infinity) this.#stream.write("\r\u001b[K");
  }

  [Symbol.dispose](): void {
    this.clear();
  }
}
