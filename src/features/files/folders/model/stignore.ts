/** Translates Syncthing's ignore patterns to gitignore syntax. There, the first pattern that fits decides, and only a leading slash anchors one. */
import { posix } from "node:path";
import { folderLimits } from "../limits.ts";
import { parentOf } from "./paths.ts";

export const stignoreFile = ".stignore";

const linesOf = (text: string): IteratorObject<string> =>
  text
    .matchAll(/\S[^\r\n]*/g)
    .map(([line]) => line.trim())
    .filter((line) => !line.startsWith("//"));

function includedBy(path: string, line: string): string | undefined {
  const [, name] = /^#include\s+(.+)/.exec(line) ?? [];
  return name && posix.join(parentOf(path) || ".", name).normalize();
}

/** `meant` is the pattern with `/` between directories and `\` as its escape character. */
export type StignoreLine = {
  readonly file: string;
  readonly written: string;
  readonly meant: string;
};

/** The patterns of `.stignore` with its includes, and the files that they come from. Past `patternsMax`, the rest is left out. */
export function readStignore(
  textOf: (path: string) => string,
  isWindows: boolean,
): { files: Set<string>; lines: StignoreLine[] } {
  const files = new Set<string>();
  const lines: StignoreLine[] = [];
  const read = (file: string): void => {
    files.add(file);
    let escape = isWindows ? "|" : "\\";
    for (const written of linesOf(textOf(file))) {
      if (lines.length > folderLimits.patternsMax) return;
      const chosen = /^#escape\s*=\s*(.)$/u.exec(written)?.[1];
      escape = chosen ?? escape;
      const included = includedBy(file, isWindows ? written.replaceAll("\\", "/") : written);
      const meant = chosen === undefined ? withUsualEscapes(written, escape, isWindows) : written;
      if (included === undefined) lines.push({ file, written, meant });
      else if (!files.has(included)) read(included);
    }
  };
  read(stignoreFile);
  return { files, lines };
}

/** On Windows, a backslash that does not escape separates directories. */
function withUsualEscapes(line: string, escape: string, isWindows: boolean): string {
  if (escape === "\\") return line;
  return (isWindows ? line.replaceAll("\\", "/") : line)
    .split(escape + escape)
    .map((part) => part.replaceAll(escape, "\\"))
    .join(`\\${escape}`);
}

/**
 * The patterns that a line stands for. 0.3.0 read every line as written, and an upgrade must not
 * send what it ignored. So that reading stays, and Syncthing's is added unless it is an exception.
 */
export function readingsOf({ written, meant }: StignoreLine): string[] {
  return meant === written || flagsOf(written).includes("!") ? [written] : [written, meant];
}

/** Alternatives multiply, so the caller limits how much it takes. */
export function* translateStignore(patterns: readonly string[]): Generator<string> {
  const hasExceptions = patterns.some((pattern) => flagsOf(pattern).includes("!"));
  for (const pattern of patterns.toReversed()) {
    const flags = flagsOf(pattern);
    const sign = flags.includes("!") ? "!" : "";
    const body = pattern.slice(flags.length).replace(/\/$/, "/**");
    for (const each of expand(flags.includes("(?i)") ? inAnyCase(body) : body)) {
      const glob = each.startsWith("/") ? each : `**/${each}`;
      // git does not look for exceptions in an ignored directory
      if (sign !== "" && glob === each)
        for (const { index } of glob.matchAll(/(?!^)\//g)) yield `!${glob.slice(0, index)}/`;
      yield sign + (/^[#!]|\//.test(each) ? glob : each);
      if (hasExceptions) yield `${sign}${glob}/**`;
    }
  }
}

export const flagsOf = (pattern: string): string => /^(?:!|\(\?[id]\)){0,3}/.exec(pattern)![0];

export const inAnyCase = (glob: string): string =>
  glob.replaceAll(/\\.|\[(!?)([^[\]]*)\]|\p{L}/gu, (all, not = "", members: string = all) => {
    const [lower, upper] = [members.toLowerCase(), members.toUpperCase()];
    return all.startsWith("\\") || lower === upper ? all : `[${not}${lower}${upper}]`;
  });

/** Spells out `{a,b}`, and `**` inside a name, which also matches slashes. */
function* expand(first: string): Generator<string> {
  for (const globs = [first]; globs.length > 0;) {
    const glob = globs.pop()!;
    const choice =
      /(?<!\\)\{([^{}]*)\}/.exec(glob) ?? /(?<=[^/*])\*{2,}|(?<!\*)\*{2,}(?=[^/*])/.exec(glob);
    if (choice === null) yield glob;
    else {
      const [before, after] = [
        glob.slice(0, choice.index),
        glob.slice(choice.index + choice[0].length),
      ];
      for (const each of choice[1]?.split(",") ?? ["*", "*/**/*"])
        globs.push(before + each + after);
    }
  }
}
