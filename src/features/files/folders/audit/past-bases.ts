/**
 * The bases at one moment, without a copy of them: the present ones, and those that were replaced since.
 *
 * A rename or a lost conflict is published as a deletion, which must not pass for a replacement of the file. So a file that leaves its
 * path is followed: a later base with its inode or its bytes is its *heir*, and is audited too.
 */
import { bytesId } from "../model/content.ts";
import type { BaseChange, FolderIndex, NewBase } from "../store/folder-index.ts";

export class PastBases {
  readonly release: () => void;
  /** The inodes of the files that have left their paths, in that order. */
  readonly departures: number[] = [];
  readonly heirs = new Map<string, NewBase>();
  /** How often an heir has left its path. */
  movedHeirs = 0;
  readonly #index: FolderIndex;
  readonly #replaced = new Map<string, NewBase | undefined>();
  /** By `marksOf`: what has left, and what has come to a path since. Either can be published first. */
  readonly #departed = new Set<string>();
  readonly #arrived = new Map<string, readonly [string, NewBase]>();
  /** Paths whose file has left. What replaces it at once may be an edit of it, and is followed too; what comes after a gap is not. */
  readonly #vacated = new Map<string, "replaced" | "emptied">();
  #isFixed = false;

  /** Until `fix`, it only notes departures. */
  constructor(index: FolderIndex) {
    this.#index = index;
    this.release = index.onBase((change) => this.#onBase(change));
  }

  fix(): void {
    this.#isFixed = true;
  }

  get replacedPaths(): Iterable<string> {
    return this.#replaced.keys();
  }

  at(path: string): NewBase | undefined {
    return this.#replaced.has(path) ? this.#replaced.get(path) : this.#index.base(path);
  }

  #onBase({ path, before, next, displacedTo }: BaseChange): void {
    if (this.#isFixed && !this.#replaced.has(path)) this.#replaced.set(path, before);
    const [old, now] = [marksOf(before), marksOf(next)];
    if (old[0] === now[0]) return;
    const isFollowed = !this.#isFixed || this.heirs.has(path) || this.at(path) !== undefined;
    if (old.length > 0 && isFollowed && this.#vacated.get(path) !== "emptied") {
      // these can go on for ever, and reuse inodes
      const isSavedAgain = this.#vacated.has(path) && now.length > 0;
      if (this.#isFixed) this.#vacated.set(path, now.length > 0 ? "replaced" : "emptied");
      if (this.heirs.has(path) && !isSavedAgain) this.movedHeirs++;
      if (displacedTo === undefined) this.departures.push(before!.stat!.ino);
      for (const mark of isSavedAgain ? [bytesId(before!.content)] : old) {
        this.#departed.add(mark);
        const arrival = this.#arrived.get(mark);
        if (arrival !== undefined && arrival[0] !== path) this.#inherit(...arrival);
      }
    }
    if (!this.#isFixed) return;
    if (now.some((mark) => this.#departed.has(mark))) this.#inherit(path, next!);
    else for (const mark of now) this.#arrived.set(mark, [path, next!]);
  }

  /** Saving by rename uses the same few inodes again and again, so only equal bytes make a path an heir twice. */
  #inherit(path: string, base: NewBase): void {
    if (this.heirs.has(path) && !this.#departed.has(bytesId(base.content))) return;
    for (const mark of marksOf(base)) {
      this.#departed.delete(mark);
      this.#arrived.delete(mark);
    }
    this.heirs.set(path, base);
    this.#vacated.delete(path);
  }
}

/** The inode and the bytes of a file or link. */
function marksOf(base: NewBase | undefined): string[] {
  if (base?.stat === undefined || base.content.kind === "directory") return [];
  return [String(base.stat.ino), bytesId(base.content)];
}
