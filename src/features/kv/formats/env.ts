/**
 * Reads `.env` files by the syntax that Docker Compose documents, without expanding variables. `dotenv` and Node's `parseEnv`
 * would lose data: both cut `A=p#ss` at the `#`, misread `\"`, and skip lines that they do not understand.
 */
import { ConvertedLines, countLineEnds } from "./converted-lines.ts";

const blankOrComment = /[ \t]*(?:#[^\n]*)?\n/y;
const assignment = /[ \t]*(?:export[ \t]+)?([^\s=#"',;]+)[ \t]*=/y;
/** No value has room for more escapes, and millions would overflow the stack. */
const doubleQuoted = /[ \t]*"([^"\\]*(?:\\[^][^"\\]*){0,262144})"[ \t]*(?:#[^\n]*)?\n/y;
const singleQuoted = /[ \t]*'([^']*)'[ \t]*(?:#[^\n]*)?\n/y;
const unquoted = /(?![ \t]*["'`])([^\n]*)\n/y;
const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t" };

/** Whether the first line that is not a comment is an assignment. */
export function startsLikeEnv(text: string): boolean {
  const line = /^[ \t]*[^\s#].*/m.exec(text)?.[0] ?? "";
  assignment.lastIndex = 0;
  return assignment.test(line) && !/^sep=\W[,;\t]*$/.test(line);
}

export function readEnv(file: string): ConvertedLines {
  const text = `${file.replaceAll(/\r\n?/g, "\n")}\n`;
  const lines = new ConvertedLines("line");
  let at = 0;
  let line = 1;
  const take = (pattern: RegExp): string | undefined => {
    pattern.lastIndex = at;
    const match = pattern.exec(text);
    if (match === null) return undefined;
    at = pattern.lastIndex;
    line += countLineEnds(match[0]);
    return match[1] ?? "";
  };
  while (at < text.length) {
    if (take(blankOrComment) !== undefined) continue;
    const start = line;
    const key =
      take(assignment) ??
      lines.refuse(start, "NAME=value is expected", "start a comment with #, or give --format");
    const value =
      take(doubleQuoted)?.replaceAll(
        /\\([nrt"\\$])/g,
        (_, char: string) => escapes[char] ?? char,
      ) ??
      take(singleQuoted) ??
      take(unquoted)
        ?.split(/[ \t]#/, 1)[0]
        ?.trim() ??
      lines.refuse(
        start,
        `the value of ${key} is not in one pair of single or double quotes`,
        'put it in double quotes, and write \\" for those within it',
      );
    lines.addText(start, key, value);
  }
  return lines;
}
