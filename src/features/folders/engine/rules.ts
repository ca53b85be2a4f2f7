/** The ignore rules in force. They come from the base of the ignore file, so a save in progress never lifts them. */
import { decodeTextFile } from "../../../core/text-file.ts";
import { absent, bytesId, type Content, type HeldBlock } from "../model/content.ts";
import { IgnoreRules } from "../model/ignore-rules.ts";
import { ignoreFile } from "../model/paths.ts";
import type { EngineDeps, Seen, Task } from "./parts.ts";

/** Stands for an ignore file whose bytes are not kept. It is refused, whereas an empty text would let everything be sent. */
const unreadable = "\0";

type RulesDeps = Pick<EngineDeps, "index" | "only" | "chunkBytes">;

export class Rules {
  current = new IgnoreRules("");
  readonly #deps: RulesDeps;
  #former: readonly IgnoreRules[];
  #loaded: string | undefined;

  constructor(deps: RulesDeps) {
    this.#deps = deps;
    this.#former = deps.index.formerRules.map((text) => new IgnoreRules(text));
    this.reload();
  }

  /** Returns true if they have changed. */
  reload(): boolean {
    const { index, only } = this.#deps;
    const base = index.base(ignoreFile);
    const id = base === undefined ? "" : bytesId(base.content);
    const isInProgress = base !== undefined && base.stat === undefined;
    if (id === this.#loaded || (isInProgress && this.#loaded !== undefined)) return false;
    const blocks = base && index.blocks.of({ path: ignoreFile, id: base.id }, base.content);
    this.current = new IgnoreRules(this.#textOf(base?.content ?? absent, blocks), only);
    this.#loaded = isInProgress ? "in progress" : id;
    return true;
  }

  /** Why the ignore file cannot be trusted to mean what its author wrote, if so. */
  problemOf({ content }: Seen): string | undefined {
    return (
      this.#whyUnreadable(content) ?? (content.kind === "file" ? this.current.problem : undefined)
    );
  }

  /** True if another member's change has stopped ignoring the path, and the user has not agreed yet. Refused rules may have named any path. */
  wasIgnored(path: string, isDirectory: boolean): boolean {
    if (path === ignoreFile) return false;
    return this.#former.some(
      (rules) => rules.problem !== undefined || rules.ignores(path, isDirectory),
    );
  }

  /** Call it before the ignore file is changed for another member. */
  remember({ seen }: Task): void {
    const texts = [this.current.text, this.#textOf(seen.content, seen.blocks)];
    this.#setFormer([...this.#deps.index.formerRules, ...texts]);
  }

  forgetFormer(): void {
    if (this.#former.length > 0) this.#setFormer([]);
  }

  #setFormer(texts: readonly string[]): void {
    const { index } = this.#deps;
    index.formerRules = texts;
    this.#former = index.formerRules.map(
      (text) => this.#former.find((rules) => rules.text === text) ?? new IgnoreRules(text),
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
