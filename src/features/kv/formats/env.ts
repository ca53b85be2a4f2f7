/**
 * Reads `.env` files by the syntax that Docker Compose documents, without expanding variables. `dotenv` and Node's `parseEnv`
 * would lose data: both cut `A=p#ss` at the `#`, misread `\"`, and skip lines that they do not understand.
 */
import { limits } from "../../../core/limits.ts";
import { ConvertedLines, countLineEnds } from "./converted-lines.ts";

const blankOrComment = /[ \t\n]*(?:#[^\n]*)?\n/y;
/** Compose takes the value of such a variable from the environment. */
const bareName = /[ \t]*(?:export[ \t]+)?([A-Za-z_][\w.-]*)(?:[ \t]+(?:#[^\n]*)?)?\n/y;
const assignment = /[ \t]*(?:export[ \t]+)?([^\s=#"',;]+)[ \t]*=/y;
/** No value has room for more escapes, and millions would overflow the stack. */
const doubleQuoted = /[ \t]*"([^"\\]*(?:\\[^][^"\\]*){0,262144})"[ \t]*(?:#[^\n]*)?\n/y;
const singleQuoted = /[ \t]*'([^']*)'[ \t]*(?:#[^\n]*)?\n/y;
/** As in `dotenv`: text, not a command. */
const backticked = /[ \t]*`([^`]*)`[ \t]*(?:#[^\n]*)?\n/y;
const unquoted = /(?![ \t]*["'`])([^\n]*)\n/y;
const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t" };

/** Whether the first line that is neither a comment nor a bare name is an assignment. */
export function startsLikeEnv(text: string): boolean {
  for (const [line] of text.matchAll(/^[ \t]*[^\s#].*/gm)) {
    bareName.lastIndex = assignment.lastIndex = 0;
    if (!bareName.test(`${line}\n`)) return assignment.test(line) && !/^sep=\W[,;\t]*$/.test(line);
  }
  return false;
}

export function readEnv(file: string): ConvertedLines {
  const text = `${file.replaceAll(/\r[\r\n]*/g, (ends) => "\n".repeat(countLineEnds(ends)))}\n`;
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
    const name = take(bareName);
    if (name !== undefined) {
      lines.skip(start, `where ${name.slice(0, limits.nameBytesMax)} has no value`);
      continue;
    }
    const key =
      take(assignment) ??
      lines.refuse(start, "NAME=value is expected", "start a comment with #, or give --format");
    const value =
      take(doubleQuoted)?.replaceAll(
        /\\([nrt"\\$])/g,
        (_, char: string) => escapes[char] ?? char,
      ) ??
      take(singleQuoted) ??
      take(backticked) ??
      take(unquoted)
        ?.split(/[ \t]#/, 1)[0]
        ?.trim() ??
      lines.refuse(
        start,
        `the value of ${key} is not in one pair of quotes or backticks`,
        'put it in double quotes, and write \\" for those within it',
      );
    lines.addText(start, key, value);
  }
  return lines;
}
