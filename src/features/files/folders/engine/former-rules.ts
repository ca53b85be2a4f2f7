/** The ignore rules that were in force since the user last agreed to send what they ignored. The index keeps them. */
import { Gitignore } from "../model/gitignore.ts";
import { IgnoreRules } from "../model/ignore-rules.ts";
import type { FolderIndex } from "../store/folder-index.ts";
import { writeUnlessFull } from "../store/json-table.ts";

type Versions = ReadonlyMap<string, readonly Gitignore[]>;

/** Two of these marks precede the rules in force among the stored texts. Readers skip what is between them. */
const mark = "\n# coterie: rules in force\n";

export class FormerRules {
  readonly #index: FolderIndex;
  readonly #foldsCase: boolean;
  #own: readonly IgnoreRules[];
  readonly #gitignores = new Map<string, readonly Gitignore[]>();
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
  }

  /** `gitignores` are those of `current`. Refused rules may have named any path. */
  ignores(
    path: string,
    isDirectory: boolean,
    current: IgnoreRules,
    gitignores: Versions | undefined,
  ): boolean {
    if (this.#isEmpty) return false;
    if (this.#combined?.current !== current) {
      const versions = gitignores && this.#withFormer(gitignores);
      const own = this.#gitignores.size > 0 ? [current, ...this.#own] : this.#own;
      this.#combined = { current, all: own.map((rules) => rules.withGit(versions)) };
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

  clear(): void {
    if (this.#isEmpty) return;
    this.#index.store.transaction(() => {
      for (const directory of this.#gitignores.keys())
        this.#index.setFormerGitignores(directory, undefined);
      this.#setOwn([]);
    });
    this.#gitignores.clear();
  }

  /** Stores the rules in force, if there is room. */
  save(current: IgnoreRules): void {
    if (current.problem !== undefined) return;
    const text = current.text === "" ? undefined : mark + mark + current.text;
    if (text === this.#inForce) return;
    if (writeUnlessFull(this.#index.store, () => this.#write(this.#own, text)))
      this.#inForce = text;
  }

  /** Adds the rules that were last stored as being in force, unless they still are. */
  resume(current: IgnoreRules): void {
    const last = this.#inForce?.slice(this.#inForce.indexOf(mark, mark.length) + mark.length);
    if (last !== undefined && last !== current.text) this.add([last]);
  }

  get #isEmpty(): boolean {
    return this.#own.length + this.#gitignores.size === 0;
  }

  #parse(text: string): IgnoreRules {
    return new IgnoreRules(text, [], this.#foldsCase);
  }

  /** The first version of each directory is the one in force. */
  #withFormer(gitignores: Versions): Versions {
    const all = new Map(gitignores);
    for (const [directory, former] of this.#gitignores)
      all.set(directory, [...(gitignores.get(directory) ?? [new Gitignore("")]), ...former]);
    return all;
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
