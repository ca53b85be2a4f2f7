/** Splits Markdown tables, and the similar ones that psql, MySQL and Org mode draw. */
import { type ConvertedLines, eachLine } from "./converted-lines.ts";
import type { Row } from "./table-rows.ts";

/** Whether the line is like `|---|:-:|` or `+---+---+`. */
export function isRule(line: string): boolean {
  return /^[-+|:\s]+$/.test(line) && line.includes("-") && /[|+]/.test(line);
}

/** Quotes are text. Borders, padding and the backticks around a whole cell are not. */
export function markdownCells(line: string): string[] {
  return line
    .trim()
    .replaceAll(/^\||(?<!\\)\|$/g, "")
    .split(/(?<!\\)\|/)
    .map((cell) =>
      cell
        .trim()
        .replaceAll("\\|", "|")
        .replace(/^`([^`]+)`$/, "$1"),
    );
}

/** What may follow the last row: a blank line, a code fence, a heading, or psql's count of rows. */
const tableEnd = /^\s*(?:$|```|#|\(\d+ [^)]*\)\s*$)/;

/** `body` follows the header, and `first` is the number of its first line. */
export function* markdownRows(
  body: string,
  first: number,
  lines: ConvertedLines,
): Generator<Row, void> {
  let previous: "rule" | "row" | "gap" | "row after gap" = "rule";
  for (const { line, text } of eachLine(body, first)) {
    if (isRule(text) && (line === first || text.includes("--"))) {
      if (previous === "row after gap") {
        lines.refuse(line - 1, "a second Markdown table begins", "import one table at a time");
      }
      if (previous === "row") previous = "rule";
    } else if (text.includes("|")) {
      if (/\*\*|<br|\]\(|&\w+;|\\[\\_*]/.test(text)) {
        lines.warnOnce(line, "Markdown formatting within a cell is stored as written");
      }
      yield { line, cells: markdownCells(text) };
      previous = previous === "gap" ? "row after gap" : "row";
    } else {
      if (previous.startsWith("row") && !tableEnd.test(text)) {
        const hint = "join it with the row above, or put a blank line between them";
        lines.refuse(line, "this may be the rest of the row above", hint);
      }
      if (text.trim() !== "") lines.skip(line, "which is not a row of the table");
      previous = "gap";
    }
  }
}
