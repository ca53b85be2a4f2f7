/** Splits a table into rows and cells. */
import { pipeline } from "node:stream/promises";
import { CsvError, type Options, Parser } from "csv-parse";
import { parse } from "csv-parse/sync";
import { humanBytes } from "../../../../cli/format.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { kvLimits } from "../limits.ts";
import { countLineEnds } from "./converted-lines.ts";

/** `isPadded`: a space follows each delimiter, and is not part of the next cell. */
export type Dialect = { readonly delimiter: string; readonly isPadded?: boolean };
export type Row = { readonly line: number; readonly cells: readonly string[] };

/** A line that is not a row in this dialect is one cell. */
export function cellsOf(line: string, dialect: Dialect): readonly string[] {
  try {
    const [cells = []] = parse(line, optionsOf(dialect));
    return checkedCells(cells, line, dialect) ?? [line];
  } catch (error) {
    if (error instanceof CsvError) return [line];
    throw error;
  }
}

/** `first` is the number of the first line. Skips empty lines. Throws `BAD_FORMAT` or `TOO_LARGE`. */
export async function forEachRow(
  text: string,
  dialect: Dialect,
  first: number,
  visit: (row: Row) => void,
): Promise<void> {
  let next = first;
  const line = (): number => next + parser.info.empty_lines;
  const onRecord = (found: unknown): null => {
    const { record, raw } = found as { readonly record: string[]; readonly raw: string };
    const cells = checkedCells(record, raw, dialect);
    if (cells === undefined) throw badQuotes(line());
    visit({ line: line(), cells });
    next += cells.reduce((lines, cell) => lines + countLineEnds(cell), 1);
    // Even with `relax_column_count`, the parser builds an Error for each row that is not as long as the first, at ten
    // times the cost of the row. This makes every row the first.
    Object.assign(parser.info, { records: 0 });
    return null;
  };
  const parser = new Parser({ ...optionsOf(dialect), raw: true, on_record: onRecord });
  try {
    await pipeline(chunksOf(Buffer.from(text), line), parser);
  } catch (error) {
    throw error instanceof CsvError ? badQuotes(line()) : error;
  }
}

/** Throws if the parser stays in one row for a whole chunk. Its own `max_record_size` does not count empty cells. */
function* chunksOf(bytes: Buffer, line: () => number): Generator<Buffer, void> {
  const size = kvLimits.importRowBytesMax;
  for (let at = 0; at < bytes.length; at += size) {
    const before = line();
    yield bytes.subarray(at, at + size);
    if (line() > before || at + size >= bytes.length) continue;
    throw new CoterieError(
      "TOO_LARGE",
      `line ${before}: a row must be at most ${humanBytes(size)}`,
      {
        hint: "look for a quote that is not closed",
      },
    );
  }
}

function optionsOf({ delimiter, isPadded = false }: Dialect): Options {
  return {
    delimiter,
    ltrim: isPadded,
    record_delimiter: ["\r\n", "\n", "\r"],
    relax_column_count: true,
    relax_quotes: true,
    skip_empty_lines: true,
  };
}

/**
 * Undefined if the row has a stray quote. Most programs write TSV without quoting, so there a cell
 * such as `"Go" they said` is text, unless its quotes enclose a tab or a line end.
 */
function checkedCells(
  cells: readonly string[],
  raw: string,
  { delimiter }: Dialect,
): readonly string[] | undefined {
  if (!hasStrayQuote(cells, raw)) return cells;
  if (delimiter !== "\t" || cells.some((cell) => /[\t\r\n]/.test(cell))) return undefined;
  const written = raw.replaceAll(/[\r\n]/g, "").split("\t");
  return cells.map((cell, at) => {
    const text = written[at] ?? cell;
    return hasStrayQuote([cell], text) ? text : cell;
  });
}

/** `relax_quotes` admits `5" disk`, but would also join the rows between two stray quotes. */
function hasStrayQuote(cells: readonly string[], raw: string): boolean {
  let at = 0;
  for (const cell of cells) {
    if (cell.startsWith('"')) at = raw.indexOf(`"${cell.replaceAll('"', '""')}"`, at);
    if (at < 0) return true;
  }
  return false;
}

function badQuotes(line: number): CoterieError {
  return new CoterieError("BAD_FORMAT", `line ${line}: a quoted cell does not end with its quote`, {
    hint: "put the whole cell in double quotes, and double those within it",
  });
}
