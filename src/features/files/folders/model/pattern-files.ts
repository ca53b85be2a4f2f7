/** Files of git that are read from this machine and are not synchronized, such as `.git/info/exclude` or a `.gitignore` above a folder. */
import { listsWantedFiles, withoutBlankets } from "./blankets.ts";
import { hashOf } from "./content.ts";
import type { GitPatterns } from "./git-layers.ts";
import { Gitignore } from "./gitignore.ts";
import { childOf } from "./paths.ts";

/** `file` is absolute. `prefix` leads from the directory that its patterns start in to the one that they are used for. */
export type PatternFile = { readonly file: string; readonly prefix: string; readonly text: string };

export class PatternFiles implements GitPatterns {
  /** The first that has a pattern for a path decides. */
  readonly files: readonly PatternFile[];
  readonly #foldsCase: boolean;
  readonly #rules: readonly Gitignore[];
  #id: string | undefined;

  constructor(files: readonly PatternFile[], foldsCase: boolean) {
    this.files = files;
    this.#foldsCase = foldsCase;
    this.#rules = files.map(({ text }) => new Gitignore(text, foldsCase));
  }

  get id(): string {
    return (this.#id ??= hashOf(JSON.stringify(this.files)));
  }

  verdictOf(path: string, isDirectory: boolean): boolean | undefined {
    for (const [at, rules] of this.#rules.entries()) {
      const verdict = rules.verdictOf(childOf(this.files[at]!.prefix, path), isDirectory);
      if (verdict !== undefined) return verdict;
    }
    return undefined;
  }

  /** With `keepsLists`, a file that lists the wanted files of the directory stays as it is. */
  sparing(directory: string, keepsLists = false): PatternFiles {
    const files = this.files.map((each) => {
      const below = directory === "" ? each.prefix : childOf(each.prefix, directory);
      if (keepsLists && listsWantedFiles(each.text, below)) return each;
      return { ...each, text: withoutBlankets(each.text, below, this.#foldsCase) };
    });
    return new PatternFiles(files, this.#foldsCase);
  }
}
