/** Reads Java's `.properties` files by the rules of `java.util.Properties.load`. */
import { ConvertedLines, eachLine, endsWithEscape, type Line } from "./converted-lines.ts";

const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", f: "\f" };
const asEnv = "--format env reads it as a .env file";

export function readProperties(file: string): ConvertedLines {
  const lines = new ConvertedLines("line", "last wins");
  for (const { line, text } of logicalLines(file)) {
    const key = text.slice(0, keyLength(text));
    const value = text.slice(key.length).replace(/^[ \t\f]*[=:]?[ \t\f]*/, "");
    if (/^export \w+=/.test(text)) lines.refuse(line, "a .properties file has no export", asEnv);
    if (/^(["']).*\1$|\s#/.test(value)) {
      lines.warnOnce(line, `quotes and # are part of a value in a .properties file; ${asEnv}`);
    }
    lines.addText(line, unescaped(key, line, lines), unescaped(value, line, lines));
  }
  return lines;
}

/** Joins continued lines, and leaves out comments, which cannot be continued. */
function* logicalLines(file: string): Generator<Line, void> {
  let start = 0;
  let joined = "";
  for (const { line, text } of eachLine(file)) {
    const part = text.replace(/^[ \t\f]+/, "");
    if (joined === "") {
      if (/^(?:[#!]|$)/.test(part)) continue;
      start = line;
    }
    if (endsWithEscape(part)) {
      joined += part.slice(0, -1);
      continue;
    }
    yield { line: start, text: joined + part };
    joined = "";
  }
  if (joined !== "") yield { line: start, text: joined };
}

function keyLength(text: string): number {
  for (const match of text.matchAll(/\\.|[=: \t\f]/gs)) {
    if (match[0].length === 1) return match.index;
  }
  return text.length;
}

function unescaped(text: string, line: number, lines: ConvertedLines): string {
  if (/^[A-Za-z]:\\\w/.test(text)) {
    lines.refuse(line, "the backslashes of this path are escapes", `double them; ${asEnv}`);
  }
  const result = text.replaceAll(/\\(u[\da-fA-F]{4}|.)/gs, (_, escape: string) => {
    if (escape.length > 1) return String.fromCharCode(Number.parseInt(escape.slice(1), 16));
    if (escape === "u") {
      lines.refuse(line, "the escape \\u needs four hex digits", "write \\\\ for a backslash");
    }
    if (!/[nrtf\\=:#! '"]/.test(escape)) {
      const hint = `write \\\\ for a backslash, or remove it; ${asEnv}`;
      lines.refuse(
        line,
        `the backslash of \\${escape} begins no escape, and would be dropped`,
        hint,
      );
    }
    return escapes[escape] ?? escape;
  });
  if (result.isWellFormed()) return result;
  return lines.refuse(line, "a \\u escape is half of a surrogate pair", "add the other half");
}
