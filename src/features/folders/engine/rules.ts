/** The ignore rules in force. Those of the top ignore file come from its base, so a save in progress never lifts them. */
import { decodeTextFile } from "../../../core/text-file.ts";
import { folderLimits } from "../limits.ts";
import { absent, bytesId, type Content, type HeldBlock } from "../model/content.ts";
import { IgnoreRules } from "../model/ignore-rules.ts";
import { ignoreFile } from "../model/paths.ts";
import { type Mistake, mistakesIn } from "../model/pattern-mistakes.ts";
import { noRuleText, ruleTextOf } from "../model/rule-text.ts";
import type { BaseChange } from "../store/folder-index.ts";
import type { EngineDeps, Seen, Task } from "./parts.ts";

/** Stands for an ignore file whose bytes are not kept. It is refused, whereas an empty text would let everything be sent. */
const unreadable = "\0";

type RulesDeps = Pick<EngineDeps, "disk" | "index" | "only" | "chunkBytes">;

export class Rules {
  current = new IgnoreRules("");
  readonly #deps: RulesDeps;
  #former: readonly IgnoreRules[] = [];
  #top = "";
  #others = noRuleText;
  #foldsCase = false;
  #mistakes: readonly Mistake[] | undefined;
  #loaded: string | undefined;

  constructor(deps: RulesDeps) {
    this.#deps = deps;
    this.#loadFormer();
    this.reloadRuleFiles();
    this.reload();
  }

  /** Replaces `current` if the top ignore file or the kind of disk has changed. */
  reload(): void {
    const { index } = this.#deps;
    const { foldsCase = this.#foldsCase } = index.meta ?? {};
    if (foldsCase !== this.#foldsCase) {
      [this.#foldsCase, this.#former] = [foldsCase, []];
      this.#loadFormer();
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
    const others = ruleTextOf(this.#otherTexts(), this.#deps.disk.isWindows);
    this.#others = typeof others === "string" ? { before: unreadable, after: "" } : others;
    this.#combine();
  }

  /** The first patterns that cannot match what was meant. `root` is the folder's directory. */
  mistakes(root: string): readonly Mistake[] {
    if (this.current.problem !== undefined) return [];
    if (this.#mistakes !== undefined) return this.#mistakes;
    let withoutOnly: IgnoreRules | undefined;
    const ignoresDirectory = (path: string): boolean => {
      withoutOnly ??= new IgnoreRules(this.current.text, [], this.#foldsCase);
      return withoutOnly.ignores(path, true);
    };
    const texts = new Map([[ignoreFile, this.#top], ...this.#otherTexts()]);
    const all = mistakesIn(texts, { root, isWindows: this.#deps.disk.isWindows, ignoresDirectory });
    this.#mistakes = [...all.take(folderLimits.patternMistakesMax)];
    return this.#mistakes;
  }

  /** An ignore file that vanishes or is emptied, as by `git checkout`, lifts nothing unasked. */
  onBase({ path, next }: BaseChange): void {
    const hasRules = next?.content.kind === "file" && next.content.size > 0;
    if (path === ignoreFile && this.#top !== "" && !hasRules) this.remember([this.current.text]);
  }

  /** Why the ignore file cannot be trusted to mean what its author wrote, if so. */
  problemOf({ content }: Seen): string | undefined {
    return (
      this.#whyUnreadable(content) ?? (content.kind === "file" ? this.current.problem : undefined)
    );
  }

  /** True if another member's change or the loss of an ignore file has stopped ignoring the path, and the user has not agreed yet. Refused rules may have named any path. */
  wasIgnored(path: string, isDirectory: boolean): boolean {
    if (path === ignoreFile) return false;
    return this.#former.some(
      (rules) => rules.problem !== undefined || rules.ignores(path, isDirectory),
    );
  }

  /** Call it before the ignore file is changed for another member. */
  beforeChange({ seen }: Task): void {
    this.remember([this.current.text, this.#textOf(seen.content, seen.blocks)]);
  }

  /** What these rules ignore is not sent until `forgetFormer`. */
  remember(texts: readonly string[]): void {
    this.#setFormer([...this.#deps.index.formerRules, ...texts]);
  }

  forgetFormer(): void {
    if (this.#former.length > 0) this.#setFormer([]);
  }

  #setFormer(texts: readonly string[]): void {
    this.#deps.index.formerRules = texts;
    this.#loadFormer();
  }

  #otherTexts(): Map<string, string> {
    return new Map(this.#deps.index.ruleFiles().map(([path, { text }]) => [path, text]));
  }

  #combine(): void {
    this.#mistakes = undefined;
    const { before, after } = this.#others;
    this.current = new IgnoreRules(before + this.#top + after, this.#deps.only, this.#foldsCase);
  }

  #loadFormer(): void {
    this.#former = this.#deps.index.formerRules.map(
      (text) =>
        this.#former.find((rules) => rules.text === text) ??
        new IgnoreRules(text, [], this.#foldsCase),
    );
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
