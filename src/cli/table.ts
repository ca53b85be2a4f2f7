/**
 * Lists: aligned columns with a heading on a terminal; elsewhere one row per line, fields separated by tabs, no
 * heading, unrounded. Every field is escaped here, so that no row can pass for two.
 */
import { eastAsianWidth } from "get-east-asian-width";
import { escapeText, humanAgo, isoTime } from "./format.ts";

/** Columns that text takes on a terminal: two for wide characters (UAX 11) and emoji, none for combining marks. */
const zeroWidthCharacters = /\p{Mn}|\p{Me}|\p{Cf}/u;

function characterWidth(character: string): number {
  if (character <= "~") return 1;
  if (zeroWidthCharacters.test(character)) return 0;
  return /\p{Emoji_Presentation}/u.test(character) ? 2 : eastAsianWidth(character.codePointAt(0)!);
}

export function displayWidth(text: string): number {
  let width = 0;
  for (const character of text) width += characterWidth(character);
  return width;
}

/** At most `columns` wide, with an ellipsis for what is left out. */
export function truncate(text: string, columns: number): string {
  if (text.length <= columns && displayWidth(text) <= columns) return text;
  let width = 0;
  let out = "";
  for (const character of text) {
    width += characterWidth(character);
    if (width > columns - 1) break;
    out += character;
  }
  return `${out}…`;
}

export function padEnd(text: string, columns: number): string {
  return text + " ".repeat(Math.max(0, columns - displayWidth(text)));
}

export function padStart(text: string, columns: number): string {
  return " ".repeat(Math.max(0, columns - displayWidth(text))) + text;
}

export type Column<Row> = {
  readonly title: string;
  readonly plain: (row: Row) => string;
  /** For people; `plain` when absent. */
  readonly human?: (row: Row) => string;
  readonly style?: (row: Row) => Style | undefined;
  readonly right?: true;
  readonly widthMax?: number;
};

/** A column of Unix milliseconds: how long ago on a terminal, ISO 8601 elsewhere. */
export function timeColumn<Row>(
  title: string,
  of: (row: Row) => number | null,
  otherwise = "-",
): Column<Row> {
  const shown = (format: (at: number) => string) => (row: Row) => {
    const at = of(row);
    return at === null ? otherwise : format(at);
  };
  return { title, plain: shown(isoTime), human: shown((at) => humanAgo(at, Date.now())) };
}

export type TableStyle = { readonly tty: boolean; readonly paint: Paint };

export function tableLines<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  look: TableStyle,
): string[] {
  if (!look.tty) {
    return rows.map((row) => columns.map((column) => escapeText(column.plain(row))).join("\t"));
  }
  const cells = rows.map((row) =>
    columns.map((column) => {
      const text = escapeText((column.human ?? column.plain)(row));
      return column.widthMax === undefined ? text : truncate(text, column.widthMax);
    }),
  );
  const widths = columns.map((column, index) =>
    Math.max(column.title.length, ...cells.map((row) => displayWidth(row[index] ?? ""))),
  );
  const line = (texts: readonly string[], styleOf: (index: number) => Style | undefined) =>
    texts
      .map((text, index) => {
        const width = widths[index] ?? 0;
        const last = index === columns.length - 1;
        const padded = columns[index]?.right
          ? padStart(text, width)
          : last
            ? text
            : padEnd(text, width);
        const style = styleOf(index);
        return style === undefined ? padded : look.paint(style, padded);
      })
      .join("  ")
      .trimEnd();
  const heading = line(
    columns.map((column) => column.title),
    () => "bold",
  );
  return [
    heading,
    ...cells.map((row, at) => line(row, (index) => columns[index]?.style?.(rows[at]!))),
  ];
}

/** Leaves out the columns with these titles, in this order, until the table fits a terminal. */
export function fitColumns<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  optional: readonly string[],
  width: number,
): readonly Column<Row>[] {
  const [next, ...later] = optional;
  const fits = (line: string): boolean => displayWidth(line) <= width;
  if (next === undefined || tableLines(columns, rows, { tty: true, paint: noPaint }).every(fits))
    return columns;
  return fitColumns(
    columns.filter(({ title }) => title !== next),
    rows,
    later,
    width,
  );
}

/** Colours, on terminals only and never with NO_COLOR (no-color.org) or TERM=dumb. */
const styleCodes = {
  bold: "1",
  dim: "2",
  red: "31",
  green: "32",
  yellow: "33",
  cyan: "36",
} as const;

export type Style = keyof typeof styleCodes;
export type Paint = (style: Style, text: string) => string;

export const noPaint: Paint = (_style, text) => text;

export function paintFor(
  stream: { readonly isTTY?: boolean },
  env: Readonly<Record<string, string | undefined>>,
): Paint {
  if (stream.isTTY !== true || (env.NO_COLOR ?? "") !== "" || env.TERM === "dumb") return noPaint;
  return (style, text) => `\u001b[${styleCodes[style]}m${text}\u001b[0m`;
}
