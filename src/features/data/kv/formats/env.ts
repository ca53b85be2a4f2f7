/**
 * Reads `.env` files by the syntax that Docker Compose documents, without expanding variables. `dotenv` and Node's `parseEnv`
 * would lose data: both cut `A=p#ss` at the `#`, misread `\"`, and skip lines that they do not understand.
 */
import { limits } from "../../../../core/limits.ts";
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
const finalBackslash = "a backslash ends the line, which shells join with the next";
const asCompose = "give --format env to read it as Docker Compose does";

/** What says that the file is a `.env` file. Only `--format env` chooses Compose's reading where programs differ. */
export type EnvEvidence = "content" | "name" | "option";

/** Refuses a line that programs read differently, unless the user chose the format. */
type Doubt = (reason: string, fix: string) => void;

/** Whether the first line that is neither a comment nor a bare name is an assignment. */
export function startsLikeEnv(text: string): boolean {
  for (const [line] of text.matchAll(/^[ \t]*[^\s#].*/gm)) {
    bareName.lastIndex = assignment.lastIndex = 0;
    if (!bareName.test(`${line}\n`)) return assignment.test(line) && !/^sep=\W[,;\t]*$/.test(line);
  }
  return false;
}

export function readEnv(file: string, evidence: EnvEvidence): ConvertedLines {
  const text = `${file.replaceAll(/\r[\r\n]*/g, (ends) => "\n".repeat(countLineEnds(ends)))}\n`;
  const lines = new ConvertedLines("line", "last wins");
  let at = 0;
  let line = 1;
  let afterUnquoted = 0;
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
    const doubt: Doubt = (reason, fix) => {
      if (evidence !== "option") lines.refuse(start, reason, `${fix}, or ${asCompose}`);
    };
    const isExport = /^[ \t]*export[ \t]/.test(text.slice(at, text.indexOf("\n", at)));
    const name = take(bareName);
    if (name !== undefined) {
      if (start === afterUnquoted && !isExport) {
        const reason = "this may be a name without a value, or the rest of the value above";
        doubt(reason, "put a value of several lines in quotes");
      }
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
      afterUnquoted = line;
      checkContinuation(lines, start, plain, text.slice(at, text.indexOf("\n", at)));
      if (endsWithEscape(plain) && !windowsPath.test(plain))
        doubt(finalBackslash, "put the value in single quotes to keep it");
      if (evidence === "content") checkPropertiesSyntax(lines, start, `${key}=${plain}`);
    }
    const value =
      plain ??
      unescaped(take(doubleQuoted), doubt) ??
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

function unescaped(quoted: string | undefined, doubt: Doubt): string | undefined {
  return quoted?.replaceAll(/\\([nrt"\\$\n])/g, (escape, char: string) => {
    if (char === "\n") doubt(finalBackslash, "put the value in single quotes to keep it");
    else if (char in escapes && /^[A-Za-z]:\\[^\\]/.test(quoted))
      doubt(`the ${escape} in this path is an escape`, "put the path in single quotes");
    return char === "\n" ? escape : (escapes[char] ?? char);
  });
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
}

/** Without a name, only escapes and `!` comments tell a `.properties` file from a `.env` file. */
function checkPropertiesSyntax(lines: ConvertedLines, line: number, text: string): void {
  const hint = "--format properties decodes escapes, and --format env keeps them";
  const mayEscape = windowsPath.test(text)
    ? /:\\\\/.test(text)
    : /^!|^[^"]*\\[\\nrtu #!:=]/.test(text);
  if (mayEscape)
    lines.refuse(line, "this may be an escape or a comment of a .properties file", hint);
}
