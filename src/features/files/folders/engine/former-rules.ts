/** The ignore rules that were in force since the user last agreed to send what they ignored. The index keeps them. */
import { Gitignore } from "../model/gitignore.ts";
import type { GitPatterns } from "../model/git-layers.ts";
import { type Gitignores, IgnoreRules } from "../model/ignore-rules.ts";
import { PatternFiles } from "../model/pattern-files.ts";
import type { FolderIndex } from "../store/folder-index.ts";
import { writeUnlessFull } from "../store/json-table.ts";

/** Two of these marks precede the rules in force among the stored texts. Readers skip what is between them. */
const mark = "\n# coterie: rules in force\n";
/** Between the marks, it says that exceptions lifted git's blankets under those rules. Releases up to 0.9.0 drop it. */
const liftsBlankets = "# exceptions lift blankets";
/** Ends a former text under which they did not. */
const keepsBlankets = "\n# coterie: exceptions keep blankets";

export class FormerRules {
  readonly #index: FolderIndex;
  readonly #foldsCase: boolean;
  #own: readonly IgnoreRules[];
  readonly #gitignores = new Map<string, readonly Gitignore[]>();
  readonly #excludes = new Map<string, readonly PatternFiles[]>();
  /** The stored text of the rules in force. */
  #inForce: string | undefined;
  /** The former rules with all versions of git's, as long as `current` is in force. */
  #combined: { readonly current: IgnoreRules; readonly all: readonly IgnoreRules[] } | undefined;

  constructor(index: FolderIndex, foldsCase: boolean) {
    this.#index = index;
    this.#foldsCase = foldsCase;
    const texts = index.formerRules;
    this.#inForce = texts.find((text) => text.startsWith(mark));
    this.#own = texts.filter((text) => text !== this.#inForce).map((text) => this.#parse(text));
    for (const [directory, versions] of index.formerGitignores())
      this.#gitignores.set(
        directory,
        versions.map((text) => new Gitignore(text, foldsCase)),
      );
    for (const [directory, versions] of index.formerExcludes())
      this.#excludes.set(
        directory,
        versions.map((files) => new PatternFiles(files, foldsCase)),
      );
  }

  /** `gitignores` and `excludes` are those of `current`. Refused rules may have named any path. */
  ignores(
    path: string,
    isDirectory: boolean,
    current: IgnoreRules,
    gitignores: Gitignores | undefined,
    excludes: Gitignores,
  ): boolean {
    if (this.#isEmpty) return false;
    if (this.#combined?.current !== current) {
      const versions = gitignores && withFormer(gitignores, this.#gitignores);
      const ofCopies = withFormer(excludes, this.#excludes);
      const hasGitChanged = this.#gitignores.size + this.#excludes.size > 0;
      const own = hasGitChanged ? [current, ...this.#own] : this.#own;
      this.#combined = { current, all: own.map((rules) => rules.withGit(versions, ofCopies)) };
    }
    return this.#combined.all.some(
      (rules) => rules.problem !== undefined || rules.ignores(path, isDirectory),
    );
  }

  add(texts: readonly string[]): void {
    const added = new Set(texts);
    for (const { text } of this.#own) added.delete(text);
    this.#setOwn([...this.#own, ...Array.from(added, (text) => this.#parse(text))]);
  }

  addGitignore(directory: string, text: string): void {
    const added = new Gitignore(text, this.#foldsCase);
    const others = this.#gitignores.get(directory)?.filter((each) => each.text !== added.text);
    const versions = [...(others ?? []), added];
    this.#index.setFormerGitignores(
      directory,
      versions.map((each) => each.text),
    );
    this.#gitignores.set(directory, versions);
    this.#combined = undefined;
  }

  addExcludes(directory: string, added: PatternFiles): void {
    const others = this.#excludes.get(directory)?.filter(({ id }) => id !== added.id);
    const versions = [...(others ?? []), added];
    this.#index.setFormerExcludes(
      directory,
      versions.map(({ files }) => files),
    );
    this.#excludes.set(directory, versions);
    this.#combined = undefined;
  }

  clear(): void {
    if (this.#isEmpty) return;
    this.#index.store.transaction(() => {
      for (const directory of this.#gitignores.keys())
        this.#index.setFormerGitignores(directory, undefined);
      for (const directory of this.#excludes.keys())
        this.#index.setFormerExcludes(directory, undefined);
      this.#setOwn([]);
    });
    this.#excludes.clear();
    this.#gitignores.clear();
  }

  /** Stores the rules in force, if there is room. */
  save(current: IgnoreRules): void {
    if (current.problem !== undefined) return;
    const text = current.text === "" ? undefined : mark + liftsBlankets + mark + current.text;
    if (text === this.#inForce) return;
    if (writeUnlessFull(this.#index.store, () => this.#write(this.#own, text)))
      this.#inForce = text;
  }

  /** Adds the rules that were last stored as being in force, unless they still are and mean the same. */
  resume(current: IgnoreRules, followsGit: boolean): void {
    const last = this.#inForce?.slice(this.#inForce.indexOf(mark, mark.length) + mark.length);
    if (last !== undefined && last !== current.text) this.add([last]);
    if (!followsGit || this.#inForce?.startsWith(mark + liftsBlankets)) return;
    const texts = [current, ...this.#own].map(({ text }) => text);
    const changed = texts.filter((text) => /^!/m.test(text) && !text.endsWith(keepsBlankets));
    if (changed.length > 0) this.add(changed.map((text) => text + keepsBlankets));
  }

  get #isEmpty(): boolean {
    return this.#own.length + this.#gitignores.size + this.#excludes.size === 0;
  }

  #parse(text: string): IgnoreRules {
    const rules = new IgnoreRules(text, [], this.#foldsCase);
    return text.endsWith(keepsBlankets) ? rules.keepingBlankets() : rules;
  }

  #setOwn(own: readonly IgnoreRules[]): void {
    this.#write(own, this.#inForce);
    this.#own = own;
    this.#combined = undefined;
  }

  #write(own: readonly IgnoreRules[], inForce: string | undefined): void {
    const texts = own.map(({ text }) => text);
    this.#index.formerRules = inForce === undefined ? texts : [...texts, inForce];
  }
}

/** The first version of each directory is the one in force. */
function withFormer(inForce: Gitignores, former: Gitignores): Gitignores {
  const all = new Map<string, readonly GitPatterns[]>(inForce);
  for (const [directory, versions] of former)
    all.set(directory, [...(inForce.get(directory) ?? [new Gitignore("")]), ...versions]);
  return all;
}
