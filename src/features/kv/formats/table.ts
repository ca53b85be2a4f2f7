/** Reads CSV and TSV as spreadsheets save them. Cells are text: nothing is taken for a number or a date. */
import { CsvError, parse } from "csv-parse/sync";
import { CoterieError } from "../../../core/errors.ts";
import { kvLimits } from "../limits.ts";
import { ConvertedLines, countLineEnds } from "./converted-lines.ts";

/** `isPadded`: a space follows each delimiter, and is not part of the next cell. */
type Dialect = { readonly delimiter: string; readonly isPadded?: boolean };
type Layout = Dialect & {
  /** Lines before the first row of data. */
  readonly skipped: number;
  /** Lower case. */
  readonly columns: readonly string[];
  readonly warnings: readonly string[];
};
type Row = { readonly line: number; readonly cells: readonly string[] };

const usualDelimiters = [",", ";", "\t", "|"];
const isFilled = (cell: string): boolean => cell.trim() !== "";
const columnName = (cell: string): string => cell.trim().toLowerCase();
const keyColumn = (columns: readonly string[]): number =>
  columns.indexOf(columns.includes("key") ? "key" : "name");

/** Whether the first lines have a delimiter. */
export function startsLikeTable(text: string): boolean {
  return /^sep=|[,;\t|]/.test(firstLines(text).join(""));
}

/** Without a header, only the user knows whether the first row is data: `format` is what they gave. */
export function readTable(text: string, format?: "csv" | "tsv"): ConvertedLines {
  const head = firstLines(text);
  const declared = /^"?sep=(.)"?[,;\t]*$/i.exec(head[0] ?? "")?.[1];
  const delimiters = declared ? [declared] : format === "tsv" ? ["\t"] : usualDelimiters;
  const start = declared ? 1 : 0;
  const layout =
    findHeader(head, start, delimiters) ?? guessLayout(head, start, delimiters, format);
  const { columns, skipped } = layout;
  const [key, value] = [keyColumn(columns), columns.indexOf("value")];
  const lines = new ConvertedLines("line");
  for (const warning of layout.warnings) lines.warnings.push(warning);
  const body = text.replace(new RegExp(`^(?:[^\r\n]*(?:\r\n?|\n|$)){${skipped}}`), "");
  forEachRow(body, layout, skipped + 1, ({ line, cells }) => {
    if (!cells.some(isFilled)) return;
    if (cells.length <= Math.max(key, value)) {
      lines.refuse(line, "the row has too few cells", "remove it if it is a note or a total");
    }
    if (cells.some((cell, at) => !columns[at] && isFilled(cell))) {
      const hint = `put a value that contains ${JSON.stringify(layout.delimiter)} in double quotes`;
      lines.refuse(line, "the row has a cell in a column without a name", hint);
    }
    if (columns.every((name, at) => name === columnName(cells[at] ?? ""))) {
      lines.warnings.push(`skipped line ${line}, which repeats the header`);
    } else lines.addText(line, cells[key]!.trim(), cells[value]!);
  });
  return lines;
}

function firstLines(text: string): string[] {
  return text.slice(0, kvLimits.importHeadChars).split(/\r\n?|\n/, kvLimits.importHeadLines);
}

function findHeader(
  head: readonly string[],
  start: number,
  delimiters: readonly string[],
): Layout | undefined {
  for (let at = start; at < head.length; at++) {
    if (!/value/i.test(head[at]!)) continue;
    for (const delimiter of delimiters) {
      const dialect = { delimiter, isPadded: head[at]!.includes(`${delimiter} `) };
      const columns = cellsOf(head[at]!, dialect).map(columnName);
      if (keyColumn(columns) < 0 || !columns.includes("value")) continue;
      const above = head.slice(0, at).map((line) => cellsOf(line, dialect));
      const warnings = [...titleWarnings(above, start), ...columnWarnings(columns, at + 1)];
      return { ...dialect, skipped: at + 1, columns, warnings };
    }
  }
  return undefined;
}

/** A title has one cell, or is a comment. A row with more may be data. */
function titleWarnings(above: readonly (readonly string[])[], start: number): string[] {
  return above.flatMap((cells, at) => {
    const filled = cells.filter(isFilled);
    if (at < start || filled.length === 0) return [];
    if (filled.length === 1 || filled[0]!.startsWith("#")) {
      return [`skipped line ${at + 1}, a title above the header`];
    }
    const message = `line ${at + 1} may be data, but is above the header in line ${above.length + 1}`;
    throw new CoterieError("BAD_FORMAT", message, { hint: "remove it, or move the header up" });
  });
}

function columnWarnings(columns: readonly string[], line: number): string[] {
  const used = [columns[keyColumn(columns)], "value"];
  const twice = used.find((name) => columns.filter((other) => other === name).length > 1);
  if (twice !== undefined) {
    const message = `line ${line}: two columns are named ${twice}`;
    throw new CoterieError("BAD_FORMAT", message, { hint: "rename or remove one" });
  }
  const others = columns.filter((name) => name !== "" && !used.includes(name));
  return others.length === 0 ? [] : [`columns not imported: ${others.join(", ")}`];
}

/** The delimiter of a table without a header is the one that splits its first row in two. */
function guessLayout(
  head: readonly string[],
  start: number,
  delimiters: readonly string[],
  format: string | undefined,
): Layout {
  const first = head.slice(start).find(isFilled) ?? "";
  // a quoted value may continue in the next line
  const fitting = delimiters.filter((delimiter) =>
    [first, `${first}"`].some((line) => cellsOf(line, { delimiter }).length === 2),
  );
  const [delimiter, another] = fitting;
  if (format === undefined || delimiter === undefined) {
    throw new CoterieError("BAD_FORMAT", 'no header row names the columns "key" and "value"', {
      hint:
        format === undefined
          ? "add one, or give --format csv if every row, including the first, is a key and a value"
          : "add one; a table without a header must have two columns",
    });
  }
  if (another !== undefined) {
    const both = `${JSON.stringify(delimiter)} or ${JSON.stringify(another)}`;
    throw new CoterieError("BAD_FORMAT", `the delimiter may be ${both}`, {
      hint: "add a header row, or a first line such as sep=; or give --format tsv for tabs",
    });
  }
  return { delimiter, skipped: start, columns: ["key", "value"], warnings: [] };
}

/** A line that is not a row in this dialect is one cell. */
function cellsOf(line: string, dialect: Dialect): readonly string[] {
  let found: readonly string[] = [];
  try {
    forEachRow(line, dialect, 1, ({ cells }) => (found = cells));
    return found;
  } catch (error) {
    if (error instanceof CoterieError) return [line];
    throw error;
  }
}

function forEachRow(
  text: string,
  dialect: Dialect,
  first: number,
  visit: (row: Row) => void,
): void {
  let line = first;
  const badQuotes = (): CoterieError =>
    new CoterieError("BAD_FORMAT", `line ${line}: a quoted cell does not end with its quote`, {
      hint: "put the whole cell in double quotes, and double those within it",
    });
  const onRecord = (found: unknown): null => {
    const { record: cells, raw } = found as { readonly record: string[]; readonly raw: string };
    // `relax_quotes` admits `5" disk`, but would also join the rows between two stray quotes
    const isStray = (cell: string): boolean =>
      cell.startsWith('"') && !raw.includes(`"${cell.replaceAll('"', '""')}"`);
    if (cells.some(isStray)) throw badQuotes();
    visit({ line, cells });
    line += countLineEnds(raw);
    return null;
  };
  try {
    parse(text, {
      delimiter: dialect.delimiter,
      ltrim: dialect.isPadded === true,
      record_delimiter: ["\r\n", "\n", "\r"],
      relax_column_count: true,
      relax_quotes: true,
      raw: true,
      on_record: onRecord,
    });
  } catch (error) {
    throw error instanceof CsvError ? badQuotes() : error;
  }
}
