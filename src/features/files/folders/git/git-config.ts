/**
 * Reads git's settings (https://git-scm.com/docs/git-config) without running git, which may be missing, and which a repository's own
 * settings can make run any program.
 */
import { readFileSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve, sep } from "node:path";
import { decodeTextFile } from "../../../../core/text-file.ts";
import { resolveLinks, unlessFailing } from "../../../../host/files.ts";
import { escapeGlob } from "../model/glob.ts";
import { RuleSet } from "../model/ignore-rules.ts";

/** `key` is as `git config --list` prints it. `isDoubtful`: it is included on a condition that is not evaluated here. */
export type Setting = {
  readonly key: string;
  readonly value: string;
  readonly isDoubtful: boolean;
};

/** As in git. */
const includeDepthMax = 10;
const fileBytesMax = 2 ** 20;

const tokens =
  /\[(?<section>[\w.-]+)(?:\s+"(?<sub>(?:[^"\\\n]|\\.)*)")?\]|[#;].*|(?<name>[a-z][\w-]*)[ \t]*(?:=(?<value>(?:"(?:[^"\\\n]|\\[^])*"|\\[^]|[^"\\#;\n])*))?/gi;
const escapes: Readonly<Record<string, string>> = { "\n": "", n: "\n", t: "\t", b: "\b" };

const home = (): string => process.env["HOME"] || homedir();
const withSlashes = (path: string): string => path.replaceAll(sep, "/");

export const expandTilde = (path: string): string => path.replace(/^~(?=\/|$)/, home);

export function inConfigHome(name: string): string {
  return join(process.env["XDG_CONFIG_HOME"] || join(home(), ".config"), "git", name);
}

/** Empty unless it is a small regular file that this user can read. Git passes over the others too. */
export function smallText(path: string): string {
  const read = (): string => {
    const found = statSync(path, { throwIfNoEntry: false });
    return found?.isFile() && found.size <= fileBytesMax ? decodeTextFile(readFileSync(path)) : "";
  };
  return unlessFailing(read) ?? "";
}

/** Later settings overrule earlier ones. */
export function readSettings(gitDir: string, commonDir: string): Setting[] {
  const { GIT_CONFIG_GLOBAL, GIT_CONFIG_NOSYSTEM, GIT_CONFIG_SYSTEM } = process.env;
  const files = [
    isTrue(GIT_CONFIG_NOSYSTEM) ? [] : (GIT_CONFIG_SYSTEM ?? "/etc/gitconfig"),
    GIT_CONFIG_GLOBAL ?? [inConfigHome("config"), join(home(), ".gitconfig")],
    join(commonDir, "config"),
    join(gitDir, "config.worktree"),
  ];
  return files.flat().flatMap((file) => [...settingsIn(file, gitDir, false, 0)]);
}

export const isTrue = (value = ""): boolean => /^(?:true|yes|on|1)$/i.test(value);

function* settingsIn(
  file: string,
  gitDir: string,
  isDoubtful: boolean,
  depth: number,
): Generator<Setting> {
  let heading = "";
  for (const { groups } of smallText(file).replaceAll("\r\n", "\n").matchAll(tokens)) {
    const { section, sub, name, value: written = "true" } = groups!;
    if (section !== undefined)
      heading = section.toLowerCase() + (sub ? `.${sub.replaceAll(/\\(.)/g, "$1")}` : "");
    if (name === undefined) continue;
    const key = `${heading}.${name.toLowerCase()}`;
    const value = written
      .trim()
      .replaceAll(/"|\\([^])/g, (_, char?: string) => (char ? (escapes[char] ?? char) : ""));
    yield { key, value, isDoubtful };
    const condition = /^includeif\.(.*)\.path$/.exec(key)?.[1];
    const applies = condition ? holds(condition, file, gitDir) : key === "include.path";
    if (applies === false || depth === includeDepthMax) continue;
    const included = resolve(dirname(file), expandTilde(value));
    yield* settingsIn(included, gitDir, isDoubtful || applies === undefined, depth + 1);
  }
}

/** Undefined for a condition on the branch or the remotes. */
function holds(condition: string, file: string, gitDir: string): boolean | undefined {
  const [, anyCase, written] = /^gitdir(\/i)?:(.*)/.exec(condition) ?? [];
  if (written === undefined) return undefined;
  const start = (path: string): string => escapeGlob(withSlashes(resolveLinks(path)));
  const glob = written
    .replace(/^[~.](?=\/)/, (sign) => start(sign === "~" ? home() : dirname(file)))
    .replace(/^(?!\/|[a-z]:)/i, "**/")
    .replace(/\/$/, "/**");
  const rules = new RuleSet(glob, { foldsCase: anyCase !== undefined });
  return rules.verdictOf(withSlashes(resolveLinks(gitDir)).replace(/^\//, ""), true) === true;
}
