/** Reads CSV and TSV as spreadsheets save them. Cells are text: nothing is taken for a number or a date. */
import { CoterieError } from "../../../../core/errors.ts";
import type { FileOptions } from "./import-options.ts";
import { kvLimits } from "../limits.ts";
import { ConvertedLines, countLineEnds } from "./converted-lines.ts";
import { isRule, markdownCells, markdownRows } from "./markdown-rows.ts";
import { cellsOf, type Dialect, forEachRow, type Row } from "./table-rows.ts";

type Layout = Dialect & {
  readonly isMarkdown?: boolean;
  /** Lines of the head before the first row of data. */
  readonly skipped: number;
  /** Lower case. */
  readonly columns: readonly string[];
  /** Positions in `columns`. */
  readonly key: number;
  readonly value: number;
  readonly warnings: readonly string[];
};
/** The first lines of a table. `first` is the number of the first, and `start` the position of that after a `sep=` line. */
type Head = { readonly lines: readonly string[]; readonly first: number; readonly start: number };

const usualDelimiters = [",", ";", "\t", "|"];
const isFilled = (cell: string): boolean => cell.trim() !== "";
const columnName = (cell: string): string => cell.trim().toLowerCase();

/** Whether the first lines have a delimiter. */
export function startsLikeTable(text: string): boolean {
  return /^sep=|[,;\t|]/.test(firstLines(text.trimStart()).join(""));
}

/** Without a header, only the user knows whether the first row is data: `format` is what they gave. */
export async function readTable(file: string, options: FileOptions): Promise<ConvertedLines> {
  const blank = /^\s*[\r\n]/.exec(file)?.[0] ?? "";
  const text = file.slice(blank.length);
  const top = firstLines(text);
  const declared = /^"?sep=(.)"?[,;\t]*$/i.exec(top[0] ?? "")?.[1];
  const delimiters = declared ? [declared] : options.format === "tsv" ? ["\t"] : usualDelimiters;
  const head = { lines: top, first: countLineEnds(blank) + 1, start: declared ? 1 : 0 };
  const layout = findHeader(head, delimiters, options) ?? guessLayout(head, delimiters, options);
  const { columns, key, value, skipped } = layout;
  const lines = new ConvertedLines("line");
  for (const warning of layout.warnings) lines.warnings.push(warning);
  const body = text.replace(new RegExp(`^(?:[^\r\n]*(?:\r\n?|\n|$)){${skipped}}`), "");
  const first = head.first + skipped;
  const addRow = ({ line, cells }: Row): void => {
    if (!cells.some(isFilled)) return;
    if (cells.length <= Math.max(key, value)) {
      lines.refuse(
        line,
        "the row has too few cells",
        "remove it if it is a note, a total or a code fence",
      );
    }
    if (cells.some((cell, at) => !columns[at] && isFilled(cell))) {
      const hint = layout.isMarkdown
        ? "write \\| for a | within a cell"
        : `put a value that contains ${JSON.stringify(layout.delimiter)} in double quotes`;
      lines.refuse(line, "the row has a cell in a column without a name", hint);
    }
    if (columns.every((name, at) => name === columnName(cells[at] ?? ""))) {
      lines.skip(line, "which repeats the header");
    } else if (line === first && cells.every((cell) => /^[-=]{3,}$/.test(cell.trim()))) {
      lines.skip(line, "which underlines the header");
    } else lines.addText(line, cells[key]!.trim(), cells[value]!);
  };
  if (layout.isMarkdown) for (const row of markdownRows(body, first, lines)) addRow(row);
  else await forEachRow(body, layout, first, addRow);
  return lines;
}

function firstLines(text: string): string[] {
  return text.slice(0, kvLimits.importHeadChars).split(/\r\n?|\n/, kvLimits.importHeadLines);
}

function findHeader(
  head: Head,
  delimiters: readonly string[],
  { keyColumn, valueColumn = "value" }: FileOptions,
): Layout | undefined {
  for (const [at, line] of head.lines.entries()) {
    if (!line.toLowerCase().includes(columnName(valueColumn).split('"', 1)[0]!)) continue;
    for (const delimiter of delimiters) {
      const dialect = { delimiter, isPadded: line.includes(`${delimiter} `) };
      const isMarkdown =
        delimiter === "|" && (line.startsWith("| ") || isRule(head.lines[at + 1] ?? ""));
      const split = (row: string): readonly string[] =>
        isMarkdown ? markdownCells(row) : cellsOf(row, dialect);
      const columns = split(line).map(columnName);
      const used = [keyColumn ?? (columns.includes("key") ? "key" : "name"), valueColumn].map(
        columnName,
      );
      const [key = -1, value = -1] = used.map((name) => columns.indexOf(name));
      if (key < 0 || value < 0) continue;
      const above = head.lines.slice(0, at).map((each) => (isRule(each) ? [] : split(each)));
      const warnings = [
        ...titleWarnings(above, head),
        ...columnWarnings(columns, used, head.first + at),
      ];
      return { ...dialect, isMarkdown, skipped: at + 1, columns, key, value, warnings };
    }
  }
  return undefined;
}

/** A title has one cell, or is a comment. A row with more may be data. */
function titleWarnings(above: readonly (readonly string[])[], { first, start }: Head): string[] {
  return above.flatMap((cells, at) => {
    const filled = cells.filter(isFilled);
    if (at < start || filled.length === 0) return [];
    if (filled.length === 1 || filled[0]!.startsWith("#")) {
      return [`skipped line ${first + at}, a title above the header`];
    }
    const message = `line ${first + at} may be data, but is above the header in line ${first + above.length}`;
    throw new CoterieError("BAD_FORMAT", message, { hint: "remove it, or move the header up" });
  });
}

function columnWarnings(
  columns: readonly string[],
  used: readonly string[],
  line: number,
): string[] {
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
  { lines, start }: Head,
  delimiters: readonly string[],
  { format, keyColumn, valueColumn }: FileOptions,
): Layout {
  const first = lines.slice(start).find(isFilled) ?? "";
  const names = [keyColumn ?? "key", valueColumn ?? "value"].map((name) => JSON.stringify(name));
  const noHeader = `no header row names the columns ${names.join(" and ")}`;
  const nameThem = "name the columns with --key-column and --value-column";
  const isMarkdown = first.includes("|") && isRule(lines[start + 1] ?? "");
  if (isMarkdown || (keyColumn ?? valueColumn) !== undefined) {
    const message = `${noHeader}; the table begins with ${JSON.stringify(first.slice(0, 80))}`;
    throw new CoterieError("BAD_FORMAT", message, { hint: nameThem });
  }
  // a quoted value may continue in the next line
  const fitting = delimiters.filter((delimiter) =>
    [first, `${first}"`].some((line) => cellsOf(line, { delimiter }).length === 2),
  );
  const [delimiter, another] = fitting;
  if (format === undefined || delimiter === undefined) {
    throw new CoterieError("BAD_FORMAT", noHeader, {
      hint:
        format === undefined
          ? `${nameThem}, or give --format csv if every row, including the first, is a key and a value`
          : `${nameThem}; a table without a header must have two columns`,
    });
  }
  if (another !== undefined) {
    const both = `${JSON.stringify(delimiter)} or ${JSON.stringify(another)}`;
    throw new CoterieError("BAD_FORMAT", `the delimiter may be ${both}`, {
      hint: "add a header row, or a first line such as sep=; or give --format tsv for tabs",
    });
  }
  const columns = ["key", "value"];
  const isLikeHeader = cellsOf(first, { delimiter })
    .map(columnName)
    .some((name, at) => name === columns[at]);
  if (isLikeHeader) {
    throw new CoterieError("BAD_FORMAT", "the first row may be a header or data", {
      hint: `${nameThem}, or add the header key${delimiter === "\t" ? "<tab>" : delimiter}value above it`,
    });
  }
  return { delimiter, skipped: start, columns, key: 0, value: 1, warnings: [] };
}
