/** Reads from the disk what synchronized folders ignore, for other readers of their files. It works for the folders of any node. */
import { existsSync, readFileSync, statSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { CoterieError, quotePath } from "../../core/errors.ts";
import { decodeTextFile } from "../../core/text-file.ts";
import { isFolderTop } from "../../host/data-dir/synced-folder.ts";
import { pathError } from "../../host/files.ts";
import { isWindows } from "../../host/platform/os.ts";
import { folderLimits } from "./limits.ts";
import { IgnoreRules, Patterns } from "./model/ignore-rules.ts";
import { childOf, ignoreFile, isReserved, nameOf, ownDirectory } from "./model/paths.ts";
import { ruleTextOf } from "./model/rule-text.ts";
import { readStignore } from "./model/stignore.ts";

/** The rules for the entries of one directory. `texts` are by their paths in the folder. */
type Governing = {
  readonly top: string;
  readonly texts: ReadonlyMap<string, string>;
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
    if (!this.#known.has(directory)) this.#known.set(directory, this.#read(directory));
    return this.#known.get(directory);
  }

  #read(directory: string): Governing | undefined {
    if (isFolderTop(directory)) {
      const textOf = (path: string): string => readRuleFile(join(directory, path));
      const paths = [ignoreFile, ...readStignore(textOf, isWindows).files];
      return combine(directory, new Map(paths.map((path) => [path, textOf(path)])));
    }
    const above =
      dirname(directory) === directory ? undefined : this.#governing(dirname(directory));
    const text = above === undefined ? "" : readRuleFile(join(directory, ignoreFile));
    if (above === undefined || text === "") return above;
    const path = childOf(pathIn(above.top, directory), ignoreFile);
    return combine(above.top, new Map(above.texts).set(path, text));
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

function combine(top: string, texts: ReadonlyMap<string, string>): Governing {
  const others = ruleTextOf(new Map([...texts].filter(([path]) => path !== ignoreFile)), isWindows);
  if (typeof others === "string") throw unusable(top, others);
  const foldsCase = existsSync(join(top, ownDirectory.toUpperCase()));
  const rules = new IgnoreRules(
    others.before + texts.get(ignoreFile)! + others.after,
    [],
    foldsCase,
  );
  if (rules.problem !== undefined) throw unusable(top, rules.problem);
  return { top, texts, rules };
}

function unusable(path: string, problem: string): CoterieError {
  return new CoterieError("BAD_FILE", `an ignore file at ${quotePath(path)} ${problem}`, {
    hint: "correct it, or send ignored files too with --include-ignored",
  });
}
