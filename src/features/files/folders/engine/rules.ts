/** The ignore rules in force. Those of the top ignore file come from its base, so a save in progress never lifts them. */
import { isDeepStrictEqual } from "node:util";
import { decodeTextFile } from "../../../../core/text-file.ts";
import { folderLimits } from "../limits.ts";
import { absent, bytesId, type Content, hasSameBytes, type HeldBlock } from "../model/content.ts";
import { Gitignore } from "../model/gitignore.ts";
import { IgnoreRules, isGitignore } from "../model/ignore-rules.ts";
import { ignoreFile, parentOf } from "../model/paths.ts";
import { type PatternFile, PatternFiles } from "../model/pattern-files.ts";
import { type Mistake, mistakesIn } from "../model/pattern-mistakes.ts";
import { needsFirstScan } from "../model/phase.ts";
import { correctedText, noRuleText, ruleTextOf } from "../model/rule-text.ts";
import { whyIgnored } from "../model/why-ignored.ts";
import type { BaseChange } from "../store/folder-index.ts";
import { FormerRules } from "./former-rules.ts";
import { IdleExceptions } from "./idle-exceptions.ts";
import type { EngineDeps, Seen, Task } from "./parts.ts";

/** Stands for an ignore file whose bytes are not kept. It is refused, whereas an empty text would let everything be sent. */
const unreadable = "\0";

type RulesDeps = Pick<EngineDeps, "disk" | "index" | "only" | "chunkBytes" | "followsGit" | "root">;

export class Rules {
  current = new IgnoreRules("");
  readonly idleExceptions = new IdleExceptions();
  readonly #deps: RulesDeps;
  #former: FormerRules;
  #top = "";
  #others = noRuleText;
  /** By directory. Undefined unless the folder follows git. It is replaced, and never changed. */
  #gitignores: ReadonlyMap<string, readonly [Gitignore]> | undefined;
  /** The same for the rules of git that no file of the folder has. */
  #excludes: ReadonlyMap<string, readonly [PatternFiles]> = new Map();
  #foldsCase: boolean;
  #mistakes: readonly Mistake[] | undefined;
  #loaded: string | undefined;
  readonly #changed = new Set<string>();

  constructor(deps: RulesDeps) {
    this.#deps = deps;
    this.#foldsCase = deps.index.meta?.foldsCase ?? false;
    this.#former = new FormerRules(deps.index, this.#foldsCase);
    this.#loadGitignores();
    this.reloadRuleFiles();
    this.reload();
    this.#changed.clear();
  }

  /** Returns the directories below which the rules have changed since the last call. */
  takeChanged(): string[] {
    const directories = this.#changed.has("") ? [""] : [...this.#changed];
    this.#changed.clear();
    return directories;
  }

  /** Replaces `current` if the top ignore file or the kind of disk has changed. */
  reload(): void {
    const { index } = this.#deps;
    const { foldsCase = this.#foldsCase } = index.meta ?? {};
    if (foldsCase !== this.#foldsCase) {
      this.#foldsCase = foldsCase;
      this.#former = new FormerRules(index, foldsCase);
      this.#loadGitignores();
      this.#combine();
    }
    const base = index.base(ignoreFile);
    const id = base === undefined ? "" : bytesId(base.content);
    const isInProgress = base !== undefined && base.stat === undefined;
    if (id === this.#loaded || (isInProgress && this.#loaded !== undefined)) return;
    const blocks = base && index.blocks.of({ path: ignoreFile, id: base.id }, base.content);
    this.#top = this.#textOf(base?.content ?? absent, blocks);
    this.#loaded = isInProgress ? "in progress" : id;
    this.#combine();
  }

  reloadRuleFiles(): void {
    const { disk, root } = this.#deps;
    const others = ruleTextOf(this.#otherTexts(), disk.isWindows, root);
    this.#others = typeof others === "string" ? { before: unreadable, after: "" } : others;
    this.#combine();
  }

  /** Puts a directory's `.gitignore` in force. */
  setGitignore(directory: string, text = ""): void {
    const next = new Gitignore(text, this.#foldsCase);
    if (next.text === (this.#gitignores?.get(directory)?.[0].text ?? "")) return;
    const gitignores = new Map(this.#gitignores);
    if (next.text === "") gitignores.delete(directory);
    else gitignores.set(directory, [next]);
    this.#gitignores = gitignores;
    this.#onGitChanged(directory);
  }

  /** The directories where excludes begin to apply. */
  get excluding(): Iterable<string> {
    return this.#excludes.keys();
  }

  hasExcludes(directory: string): boolean {
    return this.#excludes.has(directory);
  }

  /** Puts a directory's excludes in force, and holds what the earlier ones ignored. */
  setExcludes(directory: string, files: readonly PatternFile[]): void {
    const { index } = this.#deps;
    const known = this.#excludes.get(directory)?.[0];
    if (isDeepStrictEqual(files, known?.files ?? [])) return;
    index.store.transaction(() => {
      if (known !== undefined) this.#former.addExcludes(directory, known);
      index.setExcludes(directory, files);
    });
    const excludes = new Map(this.#excludes);
    if (files.length === 0) excludes.delete(directory);
    else excludes.set(directory, [new PatternFiles(files, this.#foldsCase)]);
    this.#excludes = excludes;
    this.#onGitChanged(directory);
  }

  /** Names the file and line that ignore a path, if it is ignored. */
  whyIgnored(path: string, isDirectory: boolean): string | undefined {
    const { disk, root = "" } = this.#deps;
    if (!this.current.ignores(path, isDirectory)) return undefined;
    const texts = this.#allTexts();
    const place = { root, isWindows: disk.isWindows, foldsCase: this.#foldsCase };
    return whyIgnored({ rules: this.#withoutOnly(), texts, ...place }, path, isDirectory);
  }

  /** The first patterns that cannot match what was meant. `root` is the folder's directory. */
  mistakes(root: string): readonly Mistake[] {
    if (this.current.problem !== undefined) return [];
    const idle = this.idleExceptions.mistakes(() => this.#allTexts(), this.#foldsCase);
    this.#mistakes ??= this.#findMistakes(root);
    return [...this.#mistakes, ...idle.take(folderLimits.patternMistakesMax)];
  }

  #findMistakes(root: string): Mistake[] {
    let withoutOnly: IgnoreRules | undefined;
    const ignoresDirectory = (path: string): boolean => {
      withoutOnly ??= this.#withoutOnly();
      return withoutOnly.ignores(path, true);
    };
    const texts = this.#allTexts();
    const all = mistakesIn(texts, { root, isWindows: this.#deps.disk.isWindows, ignoresDirectory });
    return [...all.take(folderLimits.patternMistakesMax)];
  }

  /** No change of the top ignore file lifts a rule unasked, since `git checkout` looks like an edit. */
  onBase({ path, before, next }: BaseChange): void {
    if (path !== ignoreFile || hasSameBytes(before?.content ?? absent, next?.content ?? absent))
      return;
    const hasRules = next?.content.kind === "file" && next.content.size > 0;
    const isFirst = before === undefined && needsFirstScan(this.#deps.index.meta);
    const isRepair = hasRules && this.current.problem !== undefined;
    if (!isFirst && !isRepair) this.remember([this.current.text]);
  }

  /** Why the ignore file cannot be trusted to mean what its author wrote, if so. */
  problemOf({ content }: Seen): string | undefined {
    return (
      this.#whyUnreadable(content) ?? (content.kind === "file" ? this.current.problem : undefined)
    );
  }

  /** True if earlier rules ignored the path, and the user has not agreed to send it yet. */
  wasIgnored(path: string, isDirectory: boolean): boolean {
    if (path === ignoreFile) return false;
    return this.#former.ignores(path, isDirectory, this.current, this.#gitignores, this.#excludes);
  }

  /** Call it before the ignore file is changed for another member. */
  beforeChange({ seen }: Task): void {
    const onDisk = correctedText(this.#textOf(seen.content, seen.blocks), this.#deps.root ?? "");
    this.remember([this.current.text, onDisk]);
  }

  /** What these rules ignore is not sent until `forgetFormer`. */
  remember(texts: readonly string[]): void {
    this.#former.add(texts);
  }

  /** As `remember`, for a version of a directory's `.gitignore`. */
  rememberGitignore(directory: string, text: string): void {
    this.#former.addGitignore(directory, text);
  }

  forgetFormer(): void {
    this.#former.clear();
  }

  /** Records the rules in force for the next start. */
  save(): void {
    this.#former.save(this.current);
  }

  /** Holds what the last run ignored, since a move of the folder or another release can change the rules too. */
  resume(): void {
    this.#former.resume(this.current, this.#deps.followsGit === true);
  }

  #loadGitignores(): void {
    const { followsGit, index } = this.#deps;
    if (followsGit !== true) return;
    const gitignores = new Map<string, readonly [Gitignore]>();
    for (const [path, { text }] of index.ruleFiles()) {
      const rules = isGitignore(path) ? new Gitignore(text, this.#foldsCase) : undefined;
      if (rules?.text) gitignores.set(parentOf(path), [rules]);
    }
    this.#gitignores = gitignores;
    this.#excludes = new Map(
      index.excludes().map(([at, files]) => [at, [new PatternFiles(files, this.#foldsCase)]]),
    );
  }

  #onGitChanged(directory: string): void {
    this.#mistakes = undefined;
    this.idleExceptions.forgetBelow(directory);
    this.current = this.current.withGit(this.#gitignores, this.#excludes);
    this.#changed.add(directory);
  }

  #withoutOnly(): IgnoreRules {
    const git = { gitignores: this.#gitignores, excludes: this.#excludes };
    return new IgnoreRules(this.current, [], this.#foldsCase, git);
  }

  #allTexts(): Map<string, string> {
    return new Map([[ignoreFile, this.#top], ...this.#otherTexts()]);
  }

  #otherTexts(): Map<string, string> {
    return new Map(this.#deps.index.ruleFiles().map(([path, { text }]) => [path, text]));
  }

  #combine(): void {
    const { before, after } = this.#others;
    const { only, root = "" } = this.#deps;
    const text = before + correctedText(this.#top, root) + after;
    this.current = new IgnoreRules(text, only, this.#foldsCase);
    this.#onGitChanged("");
  }

  #whyUnreadable(content: Content): string | undefined {
    if (content.kind === "link") return "is a symbolic link";
    const isTooLarge = content.kind === "file" && content.size > this.#deps.chunkBytes;
    return isTooLarge ? "is larger than 1 MiB" : undefined;
  }

  #textOf(content: Content, blocks: readonly HeldBlock[] = []): string {
    if (this.#whyUnreadable(content) !== undefined) return unreadable;
    return decodeTextFile((blocks.length === 1 && blocks[0]!.bytes) || new Uint8Array(0));
  }
}
