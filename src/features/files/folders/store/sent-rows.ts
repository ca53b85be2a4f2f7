/** The ignored files that have travelled nevertheless. Layout: docs/reference/formats/storage.md, "Folders". */
import type { Store } from "../../../../core/ports.ts";
import { folderTables, JsonTable } from "./json-table.ts";

/**
 * `sent`: the folder has a live version that this node wrote or contributed to. `received`: it has another member's, and the copy here is
 * no longer updated. `kept`: another member has withdrawn the file, but this node had a share in it.
 */
export type SentRole = "sent" | "received" | "kept";

export type SentRow = {
  readonly role: SentRole;
  /** The highest ignored path at or above the file. */
  readonly top: string;
  readonly isDismissed?: true;
};

/** The files of one role that are not dismissed. */
export type SentGroup = { readonly files: number; readonly tops: readonly string[] };

const prefix = "sent1\0";
const revisionKey = "sentRevision";

/** A folder that moves has two indexes on one store for a moment. */
const instances = new WeakMap<Store, SentRows>();

export const sentRowsOf = (store: Store): SentRows =>
  instances.getOrInsertComputed(store, () => new SentRows(store));

export class SentRows {
  readonly #store: Store;
  readonly #rows: JsonTable<SentRow>;
  readonly #revisions: JsonTable<string>;
  /** Spares most folders a query for each path. */
  #hasRows: boolean;
  readonly #groups = new Map<SentRole, SentGroup>();

  constructor(store: Store) {
    this.#store = store;
    this.#rows = new JsonTable(store, folderTables.meta);
    this.#revisions = new JsonTable(store, folderTables.meta);
    this.#hasRows = this.#rows.seek(prefix)?.startsWith(prefix) === true;
  }

  /** The feed's revision, as last saved by a release that maintains these rows. */
  get revision(): string | undefined {
    return this.#revisions.get(revisionKey);
  }

  set revision(revision: string | undefined) {
    this.#revisions.set(revisionKey, revision);
  }

  get(path: string): SentRow | undefined {
    return this.#hasRows ? this.#rows.get(prefix + path) : undefined;
  }

  /** A dismissal lasts as long as the role. */
  set(path: string, row: SentRow | undefined): void {
    const before = this.get(path);
    if (before?.role === row?.role && before?.top === row?.top) return;
    this.#write(path, row && before?.role === row.role ? { ...before, ...row } : row);
  }

  group(role: SentRole): SentGroup {
    return this.#groups.getOrInsertComputed(role, () => {
      const tops = Array.from(this.#open(role), ([, { top }]) => top);
      return { files: tops.length, tops: [...new Set(tops)] };
    });
  }

  dismiss(role: SentRole): void {
    const open = [...this.#open(role)];
    this.#store.transaction(() => {
      for (const [path, row] of open) this.#write(path, { ...row, isDismissed: true });
    });
  }

  *#open(role: SentRole): Generator<[path: string, row: SentRow]> {
    for (const [key, row] of this.#hasRows ? this.#rows.entries(prefix) : [])
      if (row.role === role && !row.isDismissed) yield [key.slice(prefix.length), row];
  }

  #write(path: string, row: SentRow | undefined): void {
    this.#hasRows = true;
    this.#groups.clear();
    this.#rows.set(prefix + path, row);
  }
}
