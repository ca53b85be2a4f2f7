/** Reads an export as it arrives. A line that fails is reported, and the others are written. */
import { isUtf8 } from "node:buffer";
import { decodeUtf8 } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import { type ImportLine, ImportLines } from "../../../core/import-lines.ts";
import type { LineBytes } from "../../../core/line-splitter.ts";
import { checkVersion, type Item, type ParsedLine, parseLine } from "./format.ts";
import { addFailure, type ImportReport } from "./import-report.ts";
import { ItemWriter, type ItemWriterDeps } from "./item-writer.ts";
import { exportLimits } from "./limits.ts";
import type { Selection } from "./selection.ts";

export class Importer {
  readonly #selection: Selection;
  readonly #report: ImportReport;
  readonly #writer: ItemWriter;
  readonly #lines: ImportLines;
  #line = 0;
  /** Lines since the header. */
  #entries = 0;
  #at: "start" | "items" | "end" = "start";
  /** A first line that cannot be read. It was the header if an item follows. */
  #unreadStart: { readonly line: number; readonly refusal: CoterieError } | undefined;
  /** The last line of the first export that has no end. */
  #truncatedAfter: number | undefined;

  constructor(deps: ItemWriterDeps, selection: Selection, report: ImportReport) {
    this.#selection = selection;
    this.#report = report;
    this.#writer = new ItemWriter(deps, report);
    this.#lines = new ImportLines(exportLimits.lineBytesMax, deps.context.clock);
  }

  /** Settles when no write is under way. Throws `BAD_FORMAT` if the file is truncated or no export, and errors of the upload. */
  async run(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const lines of this.#lines.read(chunks)) await this.#addLines(lines);
    await this.#writer.flush();
    if (this.#lines.stopped !== undefined) throw this.#lines.stopped;
    if (this.#at === "start")
      throw this.#unreadStart?.refusal ?? new CoterieError("BAD_FORMAT", "it is empty");
    if (this.#at === "items") this.#truncatedAfter ??= this.#line;
    if (this.#truncatedAfter !== undefined) throw truncated(this.#truncatedAfter);
  }

  async #addLines(lines: readonly ImportLine[]): Promise<void> {
    for (const { number, bytes } of lines) {
      this.#line = number;
      const line = this.#parse(bytes);
      if (line === undefined) continue;
      this.#lines.markValid();
      if (line.kind === "header") await this.#begin(line);
      else if (line.kind === "end") this.#end(line.entries);
      else if (this.#isSelected(line.namespace, line.item)) {
        const { into = line.namespace } = this.#selection;
        if (!this.#writer.fits(into, line.item)) await this.#writer.flush();
        this.#writer.add(this.#line, bytes!.length, into, line.item);
      } else this.#report.skipped++;
    }
  }

  /** Undefined for a line that is blank or invalid. */
  #parse(bytes: LineBytes): ParsedLine | undefined {
    let line: ParsedLine | undefined;
    try {
      const text = textOf(bytes).trim(); // also of a byte order mark
      if (text === "") return undefined;
      line = parseLine(text);
    } catch (error) {
      if (this.#at !== "start") addFailure(this.#report, this.#line, error);
    }
    if (this.#at === "start") this.#checkStart(bytes, line);
    if (line === undefined || line.kind === "item") this.#entries++;
    return line;
  }

  /** Throws `BAD_FORMAT` unless the file begins with a header, or with a damaged line and then an item. */
  #checkStart(bytes: LineBytes, line: ParsedLine | undefined): void {
    const unread = this.#unreadStart;
    if (unread === undefined) {
      if (line?.kind === "header") return;
      if (line !== undefined) throw notAnExport(bytes, line);
      this.#unreadStart = { line: this.#line, refusal: notAnExport(bytes, line) };
      return;
    }
    if (line?.kind !== "item") throw unread.refusal;
    addFailure(this.#report, unread.line, new CoterieError("BAD_FORMAT", "the header is damaged"));
    this.#at = "items";
  }

  /** A file may hold several exports, one after the other. */
  async #begin({ version, atMs }: Extract<ParsedLine, { kind: "header" }>): Promise<void> {
    await this.#writer.flush();
    if (this.#at === "items") this.#truncatedAfter ??= this.#line - 1;
    checkVersion(version);
    this.#writer.begin(atMs);
    this.#at = "items";
    this.#entries = 0;
  }

  #end(entries = 0): void {
    this.#at = "end";
    this.#report.removed += Math.max(0, entries - this.#entries);
  }

  #isSelected(namespace: string, { type, key }: Item): boolean {
    const { namespaces, types, prefix } = this.#selection;
    const isNamed = namespaces?.includes(namespace) ?? true;
    return isNamed && types.includes(type) && key.startsWith(prefix);
  }
}

function textOf(bytes: LineBytes): string {
  if (bytes === undefined) {
    throw new CoterieError(
      "TOO_LARGE",
      `a line must be at most ${exportLimits.lineBytesMax} bytes`,
    );
  }
  if (isUtf8(bytes)) return decodeUtf8(bytes);
  throw new CoterieError("BAD_FORMAT", "not UTF-8", {
    hint: "save the file as UTF-8, or export it again",
  });
}

function truncated(line: number): CoterieError {
  return new CoterieError(
    "BAD_FORMAT",
    `it is truncated after line ${line}, or its end is damaged`,
    {
      hint: "import the complete file, which skips what is here already",
    },
  );
}

function notAnExport(bytes: LineBytes, line: ParsedLine | undefined): CoterieError {
  const message = "it does not begin with the header of an export";
  const start = Buffer.from(bytes?.subarray(0, 16) ?? []).toString();
  const hint =
    line !== undefined
      ? "keep the first and the last line when you edit an export"
      : start.startsWith("coterie backup")
        ? "if it is a backup, run: coterie export --from-backup FILE"
        : "for keys and values in other formats, run: coterie kv import FILE";
  return new CoterieError("BAD_FORMAT", message, { hint });
}
