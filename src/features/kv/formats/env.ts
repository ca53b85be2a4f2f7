/**
 * Reads `.env` files by the syntax that Docker Compose documents, without expanding variables. `dotenv` and Node's `parseEnv`
 * would lose data: both cut `A=p#ss` at the `#`, misread `\"`, and skip lines that they do not understand.
 */
import { limits } from "../../../core/limits.ts";
import { ConvertedLines, countLineEnds, endsWithEscape } from "./converted-lines.ts";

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
const windowsPath = /(?:^|=)(?:[A-Za-z]:|\.{1,2}|%\w+%|\\)\\/;
const keptBackslash = "a backslash at the end of a line is kept, and does not continue the line";

/** Whether the first line that is neither a comment nor a bare name is an assignment. */
export function startsLikeEnv(text: string): boolean {
  for (const [line] of text.matchAll(/^[ \t]*[^\s#].*/gm)) {
    bareName.lastIndex = assignment.lastIndex = 0;
    if (!bareName.test(`${line}\n`)) return assignment.test(line) && !/^sep=\W[,;\t]*$/.test(line);
  }
  return false;
}

/** `isNamed`: the file's name or `--format` says that it is a `.env` file. */
export function readEnv(file: string, isNamed: boolean): ConvertedLines {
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
      lines.refuse(
        start,
        "NAME=value is expected",
        "start a comment with #, or give --format, such as --format properties",
      );
    const plain = take(unquoted)
      ?.split(/[ \t]#/, 1)[0]
      ?.trim();
    if (plain !== undefined) {
      checkContinuation(lines, start, plain, text.slice(at, text.indexOf("\n", at)));
      if (!isNamed) checkPropertiesSyntax(lines, start, `${key}=${plain}`);
    }
    const value =
      plain ??
      take(doubleQuoted)?.replaceAll(/\\([nrt"\\$\n])/g, (escape, char: string) => {
        if (char !== "\n") return escapes[char] ?? char;
        lines.warnOnce(start, keptBackslash);
        return escape;
      }) ??
      take(singleQuoted) ??
      take(backticked) ??
      lines.refuse(
        start,
        `the value of ${key} is not in one pair of quotes or backticks`,
        'put it in double quotes, and write \\" for those within it',
      );
    lines.addText(start, key, value);
  }
  return lines;
}

/** Compose keeps a final backslash. Shells and Java join the lines, but disagree on indentation. */
function checkContinuation(lines: ConvertedLines, line: number, value: string, next: string): void {
  if (!endsWithEscape(value)) return;
  const isSeparate = /^\s*(?:#|$)|^(?:export\s+)?[A-Za-z_][\w.-]*\s*=/.test(next);
  if (!isSeparate || (/[\s,;&]\\$/.test(value) && next !== "")) {
    lines.refuse(
      line,
      "the line is continued with a backslash, which programs read differently",
      "join the lines, put the value in single quotes to keep the backslash, or give --format properties",
    );
  }
  if (!windowsPath.test(value)) lines.warnOnce(line, keptBackslash);
}

/** Without a name, only escapes and `!` comments tell a `.properties` file from a `.env` file. */
function checkPropertiesSyntax(lines: ConvertedLines, line: number, text: string): void {
  const hint = "--format properties decodes escapes, and --format env keeps them";
  if (/^!|^[^"]*\\(?:u[\da-fA-F]{4}|[:=])/.test(text) && !windowsPath.test(text)) {
    lines.refuse(line, "this may be an escape or a comment of a .properties file", hint);
  }
  if ((windowsPath.test(text) ? /:\\\\/ : /\\[\\nrtu #!]/).test(text)) {
    lines.warnOnce(line, `backslashes are stored as written; ${hint}`);
  }
}
