/** The ignore rules that were in force since the user last agreed to send what they ignored. The index keeps them. */
import { Gitignore } from "../model/gitignore.ts";
import { IgnoreRules, patternsIn } from "../model/ignore-rules.ts";
import { joinLines, patternsBelow } from "../model/rule-text.ts";
import type { FolderIndex } from "../store/folder-index.ts";
import { writeUnlessFull } from "../store/json-table.ts";

type Versions = ReadonlyMap<string, readonly Gitignore[]>;

/**
 * Marks the rules in force among the stored texts: first those of git, and after a second mark the others. A release that reads neither
 * `.gitignore` nor corrections takes them for former rules, and so holds their files after a downgrade.
 */
const mark = "\n# coterie: rules in force\n";
/** Rules with this text are refused. */
const tooMany = "\0";

export class FormerRules {
  readonly #index: FolderIndex;
  readonly #foldsCase: boolean;
  #own: readonly IgnoreRules[];
  readonly #gitignores = new Map<string, readonly Gitignore[]>();
  /** The stored text of the rules in force. */
  #inForce: string | undefined;
  /** The rules for which `#inForce` is up to date. */
  #saved: IgnoreRules | undefined;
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
    this.#combined = this.#saved = undefined;
  }

  clear(): void {
    if (this.#isEmpty) return;
    this.#index.store.transaction(() => {
      for (const directory of this.#gitignores.keys())
        this.#index.setFormerGitignores(directory, undefined);
      this.#setOwn([]);
    });
    this.#gitignores.clear();
    this.#saved = undefined;
  }

  /** Stores the rules in force, if there is room. */
  save(current: IgnoreRules, gitignores: Versions | undefined): void {
    if (current === this.#saved || current.problem !== undefined) return;
    const ofGit = joinLines(flatten(this.#withFormer(gitignores ?? new Map()))) ?? tooMany;
    const text = ofGit + current.text === "" ? undefined : mark + ofGit + mark + current.text;
    if (text !== this.#inForce) {
      if (!writeUnlessFull(this.#index.store, () => this.#write(this.#own, text))) return;
      this.#inForce = text;
    }
    this.#saved = current;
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

/** Patterns for the top of the folder. Only the version in force keeps its exceptions. */
function* flatten(gitignores: Versions): Generator<string> {
  for (const [directory, versions] of [...gitignores].toSorted(([a], [b]) => (a < b ? -1 : 1)))
    for (const [at, { text }] of versions.entries())
      for (const line of patternsIn(text))
        if (at === 0 || !line.startsWith("!")) yield* patternsBelow(directory, line);
}
