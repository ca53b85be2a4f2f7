/**
 * What the user should know about a path, although it is in sync. A dismissed notice keeps its row for as long as the path exists, so
 * that nobody is asked twice.
 */
import { hasSameBytes } from "../model/content.ts";
import type { Base, BaseChange, FolderIndex, NewBase } from "./folder-index.ts";
import { folderTables, JsonTable } from "./json-table.ts";

/**
 * `suspect`: a file's bytes changed, but not its size or time. `leftBehind`: a directory that another member has removed or renamed
 * stays for its `.git`. `evicted`: the last version of a deleted file has left the history early, since the disk was nearly full.
 */
export type NoticeKind = "suspect" | "leftBehind" | "evicted";

export type PathNotice = {
  readonly kind: NoticeKind;
  readonly path: string;
  /** For `suspect`: the version from before, which history keeps. */
  readonly kept?: Pick<Base, "id" | "content">;
  readonly isDismissed?: true;
};

const prefix = "notice";
/** Releases up to 0.8.0 read all rows of `notice1`, and fail at a kind that they do not know. */
const keyOf = (kind: NoticeKind, path: string): string =>
  `${prefix}${kind === "evicted" ? 2 : 1}\0${kind}\0${path}`;
/** Earlier releases also wrote notices of the kind `database`. */
const kinds: readonly NoticeKind[] = ["suspect", "leftBehind", "evicted"];

export class PathNotices {
  readonly #index: FolderIndex;
  readonly #rows: JsonTable<PathNotice>;
  /** Spares most folders several queries for each change of a base. */
  #hasRows: boolean;

  constructor(index: FolderIndex) {
    this.#index = index;
    this.#rows = new JsonTable(index.store, folderTables.meta);
    this.#hasRows = this.#rows.seek(prefix)?.startsWith(prefix) === true;
  }

  /** Those that are not dismissed. */
  list(): PathNotice[] {
    const all = this.#hasRows ? Array.from(this.#rows.entries(prefix), ([, each]) => each) : [];
    return all.filter(({ kind, isDismissed }) => !isDismissed && kinds.includes(kind));
  }

  get(kind: NoticeKind, path: string): PathNotice | undefined {
    return this.#hasRows ? this.#rows.get(keyOf(kind, path)) : undefined;
  }

  /** True if history must keep this past version. */
  keeps(path: string, id: number): boolean {
    return this.get("suspect", path)?.kept?.id === id;
  }

  /** An earlier notice stays, even a dismissed one. */
  add(notice: PathNotice): void {
    if (this.get(notice.kind, notice.path) !== undefined) return;
    this.#hasRows = true;
    this.#rows.set(keyOf(notice.kind, notice.path), notice);
  }

  dismiss(notices: readonly PathNotice[]): void {
    this.#index.store.transaction(() => {
      for (const { kind, path } of notices) {
        const isGone = this.#index.base(path) === undefined;
        this.#rows.set(keyOf(kind, path), isGone ? undefined : { kind, path, isDismissed: true });
      }
    });
  }

  /** Call it in the transaction that changes a base, before the change. */
  onBase(change: BaseChange): void {
    const { path, before, next } = change;
    for (const kind of kinds) {
      const notice = this.get(kind, path);
      if (notice && this.#isOver(notice, change)) this.#rows.set(keyOf(kind, path), undefined);
    }
    if (next?.isSuspect) this.#keepEarlier(path, before, next);
  }

  #isOver({ kind, kept }: PathNotice, { before, next }: BaseChange): boolean {
    const isKept = (base: NewBase | undefined): boolean =>
      base !== undefined && hasSameBytes(base.content, kept!.content);
    if (kept !== undefined) return isKept(next) && !isKept(before);
    if (kind === "evicted") return true;
    // A folder that joins again forgets all bases for a moment.
    if (next === undefined) return this.#index.meta !== undefined;
    return kind === "leftBehind" && next.atMs !== before?.atMs;
  }

  /** The version from before a rename is at a former path. */
  #keepEarlier(path: string, before: Base | undefined, next: NewBase): void {
    const at = before ? path : next.formerPaths?.find((each) => this.#index.lastAt(each));
    const earlier = at === undefined ? undefined : this.#index.lastAt(at);
    if (earlier?.stat === undefined || earlier.content.kind !== "file") return;
    const { id, content } = earlier;
    if (!hasSameBytes(content, next.content))
      this.add({ kind: "suspect", path: at!, kept: { id, content } });
  }
}
