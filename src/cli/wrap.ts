/** Breaks long lines between words. What people copy stays whole, even if it is wider than the terminal. */
import { stripVTControlCharacters } from "node:util";
import { displayWidth } from "./table.ts";

/** A command follows a colon or semicolon, or begins the text, and ends with its clause or column. */
const command =
  /(?<=[:;] |^(?:\p{Cc}\[\d+m)?)(?:npx |node \S*)?coterie(?:\.js)? (?!is )(?:(?! {2}|, (?:and|or) )[^;])*[;,]?/u;
/** Text in quotes or backticks, such as a key or a path with spaces. */
const quotation = /(["'`]).{1,70}?\1(?!\w)\S*/u;
const unbreakable = new RegExp(`(?:${command.source}|${quotation.source}|\\S+) *`, "gu");
const startsWithCommand = new RegExp(`^${command.source}`, "u");

/** A column with less room than this moves to the next line. */
const roomColumnsMin = 24;

function visibleWidth(text: string): number {
  return displayWidth(stripVTControlCharacters(text));
}

export function wrap(text: string, columns: number): string[] {
  const lines: string[] = [];
  let line = "";
  let endsCommand = false;
  const isLong = visibleWidth(text) > columns;
  for (const word of text.match(unbreakable) ?? []) {
    const isCommand = startsWithCommand.test(word);
    // A shell would run the prose after a command's semicolon, if both were pasted as one line.
    const isProseAfterCommand = isLong && endsCommand && !isCommand;
    endsCommand = isCommand && word.trimEnd().endsWith(";");
    if (isProseAfterCommand || (line !== "" && visibleWidth((line + word).trimEnd()) > columns)) {
      lines.push(line.trimEnd());
      line = "";
    }
    line += word;
  }
  return [...lines, line.trimEnd()];
}

/** The indentation and columns before the column that overflows. Two or more spaces separate columns. */
function leadingColumns(line: string, columns: number): string {
  let head = "";
  for (const gap of line.matchAll(/ {2,}/g)) {
    if (visibleWidth(line.slice(0, gap.index)) > columns) break;
    head = line.slice(0, gap.index + gap[0].length);
  }
  return head;
}

/** Wraps a sentence with a hanging indent, and a row of a table within the column that overflows. */
export function fitLine(line: string, columns: number): string[] {
  if (visibleWidth(line) <= columns) return [line];
  const head = leadingColumns(line, columns);
  const start = visibleWidth(head);
  const hasRoom = columns - start >= roomColumnsMin;
  const isRow = head.trim() !== "";
  const indent = hasRoom ? start + (isRow ? 0 : 2) : 4;
  const [first = "", ...rest] = wrap(line.slice(head.length), columns - indent);
  const indented = (text: string): string =>
    " ".repeat(Math.max(0, Math.min(indent, columns - visibleWidth(text)))) + text;
  const above = isRow ? [head.trimEnd()] : [];
  const isAttached = visibleWidth(head + first) <= columns || visibleWidth(first) > columns;
  return [...(isAttached ? [head + first] : [...above, indented(first)]), ...rest.map(indented)];
}

/** Leaves the text as it is unless the stream is a terminal. */
export function fitTerminal(
  { isTTY, columns }: { readonly isTTY?: boolean; readonly columns?: number },
  text: string,
): string {
  if (isTTY !== true) return text;
  return text
    .split("\n")
    .flatMap((line) => fitLine(line, columns || 80))
    .join("\n");
}
