/** Finds git's working copies, and reads their files of patterns (https://git-scm.com/docs/gitrepository-layout). */
import { existsSync, readFileSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { CoterieError, quotePath } from "../../../../core/errors.ts";
import { decodeTextFile } from "../../../../core/text-file.ts";
import { pathError } from "../../../../host/files.ts";
import { folderLimits } from "../limits.ts";
import { readableText, withoutComments } from "../model/gitignore.ts";
import { rulesProblem } from "../model/ignore-rules.ts";
import type { PatternFile } from "../model/pattern-files.ts";
import { expandTilde, inConfigHome, readSettings, type Setting, smallText } from "./git-config.ts";

/** A worktree has its own index in `gitDir`, and shares `commonDir` with the others. */
export type WorkingCopy = {
  readonly top: string;
  readonly gitDir: string;
  readonly commonDir: string;
  readonly settings: readonly Setting[];
};

/** The working copy that begins at the directory. In a worktree or a submodule, `.git` is a file that names the repository. */
export function workingCopyAt(top: string): WorkingCopy | undefined {
  const dotGit = join(top, ".git");
  if (!existsSync(dotGit)) return undefined;
  const named = /^gitdir: (.+)/.exec(smallText(dotGit))?.[1];
  if (named === undefined && !existsSync(join(dotGit, "HEAD"))) return undefined;
  const gitDir = resolve(top, named ?? ".git");
  const commonDir = resolve(gitDir, smallText(join(gitDir, "commondir")).trim());
  return { top, gitDir, commonDir, settings: readSettings(gitDir, commonDir) };
}

/** `info/exclude`, and then the global excludes. If the settings leave open which those are, it has all candidates. */
export function excludeFiles({ top, commonDir, settings }: WorkingCopy): string[] {
  let globals = [inConfigHome("ignore")];
  for (const { key, value, isDoubtful } of settings) {
    if (key === "core.excludesfile")
      globals = [resolve(top, expandTilde(value)), ...(isDoubtful ? globals : [])];
  }
  return [join(commonDir, "info", "exclude"), ...globals];
}

/** Throws `BAD_FILE`. */
export function excludesOf(copy: WorkingCopy): PatternFile[] {
  return excludeFiles(copy).flatMap(readPatternFile);
}

/** Empty if it has no pattern. Throws `BAD_FILE`. */
export function readPatternFile(file: string): PatternFile[] {
  const text = readableText(readRuleFile(file));
  const patterns = withoutComments(text);
  const problem = rulesProblem(patterns);
  if (problem !== undefined) throw unusable(file, problem);
  return patterns === "" ? [] : [{ file, prefix: "", text }];
}

/** Empty if there is no such file. Throws `BAD_FILE`. */
export function readRuleFile(path: string): string {
  if (!existsSync(path)) return "";
  try {
    const found = statSync(path);
    if (!found.isFile()) return "";
    if (found.size > folderLimits.ruleTextCharsMax) throw unusable(path, "is larger than 1 MiB");
    return decodeTextFile(readFileSync(path));
  } catch (error) {
    throw unusableBecause(pathError("read", path, error, "BAD_FILE").message);
  }
}

export function unusable(path: string, problem: string): CoterieError {
  return unusableBecause(`an ignore file at ${quotePath(path)} ${problem}`);
}

export function unusableBecause(message: string): CoterieError {
  return new CoterieError("BAD_FILE", message, {
    hint: "correct it, or send ignored files too with --include-ignored",
  });
}
