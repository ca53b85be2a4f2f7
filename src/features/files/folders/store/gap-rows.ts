/**
 * Lets the search for gaps (audit/gaps.ts) continue after a restart. A path is no gap if it has no mark, and no entry after the saved
 * revision. The transaction that changes a base also marks its path.
 */
import { folderLimits } from "../limits.ts";
import type { FolderIndex } from "./folder-index.ts";
import { folderTables, JsonTable, writeUnlessFull } from "./json-table.ts";

type Position = { readonly format: number; readonly epoch: number; readonly revision: string };

const format = 1;
const positionKey = "gaps";

export class GapRows {
  readonly #index: FolderIndex;
  readonly #marks: JsonTable<true>;
  readonly #meta: JsonTable<Position>;
  /** The paths that may have a mark. Undefined before `load`. */
  #marked: Set<string> | undefined;

  constructor(index: FolderIndex) {
    this.#index = index;
    this.#marks = new JsonTable(index.store, folderTables.gaps);
    this.#meta = new JsonTable(index.store, folderTables.meta);
  }

  mark(path: string): void {
    this.#marks.set(path, true);
    this.#marked?.add(path);
  }

  /** Returns the marked paths. */
  async load(breathe: () => Promise<void>): Promise<Iterable<string>> {
    const paths = (this.#marked = new Set<string>());
    for (const [path] of this.#marks.entries()) {
      paths.add(path);
      await breathe();
    }
    return paths;
  }

  /** `found` are the gaps that may lack a mark. Returns false if the disk is full. */
  async save(
    revision: bigint,
    found: Iterable<string>,
    isOpen: (path: string) => boolean,
    breathe: () => Promise<void>,
  ): Promise<boolean> {
    const { epoch, store } = this.#index;
    const marked = this.#marked!;
    const paths = [...found, ...marked.values().filter((path) => !isOpen(path))];
    for (let from = 0; from < paths.length; from += folderLimits.batchPaths) {
      const slice = paths.slice(from, from + folderLimits.batchPaths);
      const isWritten = writeUnlessFull(store, () => {
        for (const path of slice) this.#marks.set(path, isOpen(path) || undefined);
      });
      if (!isWritten) return false;
      for (const path of slice) {
        if (isOpen(path)) marked.add(path);
        else marked.delete(path);
      }
      await breathe();
    }
    if (revision === this.revision) return true;
    return writeUnlessFull(store, () =>
      this.#meta.set(positionKey, { format, epoch, revision: String(revision) }),
    );
  }

  get revision(): bigint {
    const saved = this.#meta.get(positionKey);
    return saved?.format === format && saved.epoch === this.#index.epoch
      ? BigInt(saved.revision)
      : 0n;
  }
}
