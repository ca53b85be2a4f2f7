/** Reads from the disk what synchronized folders ignore, for other readers of their files. It works for the folders of any node. */
import { existsSync, lstatSync, readFileSync, statSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import { decodeTextFile } from "../../../core/text-file.ts";
import { isFolderTop } from "../../../host/data-dir/synced-folder.ts";
import { pathError } from "../../../host/files.ts";
import { isWindows } from "../../../host/platform/os.ts";
import { listedFolder } from "./claims.ts";
import { folderLimits } from "./limits.ts";
import { Gitignore } from "./model/gitignore.ts";
import { type Gitignores, IgnoreRules, Patterns, rulesProblem } from "./model/ignore-rules.ts";
import {
  childOf,
  gitignoreFile,
  ignoreFile,
  isReserved,
  nameOf,
  ownDirectory,
} from "./model/paths.ts";
import { correctedText, ruleTextOf } from "./model/rule-text.ts";
import { readStignore } from "./model/stignore.ts";

/** The rules for the entries of one directory. `texts` are by their paths in the folder. */
type Governing = {
  readonly top: string;
  readonly texts: ReadonlyMap<string, string>;
  /** Undefined unless the folder follows git. */
  readonly gitignores: Gitignores | undefined;
  readonly rules: IgnoreRules;
};

/** Remembers directories, and so serves one operation. Paths are absolute, and without symbolic links. */
export class RulesOnDisk {
  readonly #known = new Map<string, Governing | undefined>();

  /** Throws `BAD_FILE` if the rules cannot be used, since they may name any path. */
  ignores(path: string, isDirectory: boolean): boolean {
    const governing = this.#governing(dirname(path));
    if (governing === undefined) return false;
    const within = pathIn(governing.top, path);
    if (!isReserved(within)) return governing.rules.ignores(within, isDirectory);
    // Folders leave `.git` alone since merging would damage it. That does not make it secret, and a part of it is of no use.
    return (
      nameOf(within) === ".git" && new Patterns(governing.rules.text).matches(within, isDirectory)
    );
  }

  #governing(directory: string): Governing | undefined {
    return this.#known.getOrInsertComputed(directory, () => {
      const own = this.#read(directory);
      return own && withGitignoreOf(directory, own);
    });
  }

  #read(directory: string): Governing | undefined {
    if (isFolderTop(directory)) {
      const textOf = (path: string): string => readRuleFile(join(directory, path));
      const paths = [ignoreFile, ...readStignore(textOf, isWindows).files];
      const texts = new Map(paths.map((path) => [path, textOf(path)]));
      const listed = listedFolder(directory);
      // If no node can tell, as for a copy of the directory, it is safer to leave out more.
      const followsGit = listed === undefined || listed.gitignore === true;
      return combine(directory, texts, followsGit ? new Map() : undefined);
    }
    const above =
      dirname(directory) === directory ? undefined : this.#governing(dirname(directory));
    const text = above === undefined ? "" : readRuleFile(join(directory, ignoreFile));
    if (above === undefined || text === "") return above;
    const path = childOf(pathIn(above.top, directory), ignoreFile);
    return combine(above.top, new Map(above.texts).set(path, text), above.gitignores);
  }
}

function pathIn(top: string, path: string): string {
  return relative(top, path).replaceAll(sep, "/").normalize();
}

function readRuleFile(path: string): string {
  if (!existsSync(path)) return "";
  try {
    const found = statSync(path);
    if (found.size > folderLimits.ruleTextCharsMax) throw unusable(path, "is larger than 1 MiB");
    return found.isFile() ? decodeTextFile(readFileSync(path)) : "";
  } catch (error) {
    throw pathError("read", path, error, "BAD_FILE");
  }
}

const foldsCase = (top: string): boolean => existsSync(join(top, ownDirectory.toUpperCase()));

function combine(
  top: string,
  texts: ReadonlyMap<string, string>,
  gitignores: Gitignores | undefined,
): Governing {
  const nested = new Map([...texts].filter(([path]) => path !== ignoreFile));
  const others = ruleTextOf(nested, isWindows, top);
  if (typeof others === "string") throw unusable(top, others);
  const text = others.before + correctedText(texts.get(ignoreFile)!, top) + others.after;
  const rules = new IgnoreRules(text, [], foldsCase(top)).withGit(gitignores);
  if (rules.problem !== undefined) throw unusable(top, rules.problem);
  return { top, texts, gitignores, rules };
}

function withGitignoreOf(directory: string, governing: Governing): Governing {
  const { top, rules } = governing;
  const path = join(directory, gitignoreFile);
  // Git does not follow a link either.
  if (governing.gitignores === undefined || !existsSync(path) || !lstatSync(path).isFile())
    return governing;
  const gitignore = new Gitignore(readRuleFile(path), foldsCase(top));
  const problem = rulesProblem(gitignore.text);
  if (problem !== undefined) throw unusable(path, problem);
  const gitignores = new Map(governing.gitignores).set(pathIn(top, directory), [gitignore]);
  return { ...governing, gitignores, rules: rules.withGit(gitignores) };
}

function unusable(path: string, problem: string): CoterieError {
  return new CoterieError("BAD_FILE", `an ignore file at ${quotePath(path)} ${problem}`, {
    hint: "correct it, or send ignored files too with --include-ignored",
  });
}
