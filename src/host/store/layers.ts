/** The rows of a store: memtables, the newest first, hide the rows of the database. */
import { bytesKey, copyRange, keyBytes } from "../../core/codec.ts";
import type { RangeOptions, Row, StoreWriter } from "../../core/ports.ts";
import type { Database, PageRow } from "./database.ts";
import type { KeyFilter } from "./key-filter.ts";
import type { Memtable } from "./memtable.ts";
import { PageCursor, type PageReader, UnreadRange } from "./range-cursor.ts";
import { ReadAhead } from "./read-ahead.ts";
import { largeRowBytes, RecentRows } from "./recent-rows.ts";
import { damageError } from "./store-errors.ts";

type StoredRows = Pick<Database, "get" | "page" | "uncheckedPage" | "valueBytes">;
/** A name, and the newest memtable that has it. */
type ChangedName = { readonly name: string; readonly memtable: Memtable };

export class Layers implements StoreWriter {
  readonly #database: StoredRows;
  readonly #keys: KeyFilter;
  #memtables: readonly Memtable[];
  readonly #recent = new RecentRows();
  readonly #stored: ReadAhead;
  /** Tombstones that range reads have stepped over. */
  skipped = 0;

  constructor(database: StoredRows, memtables: readonly Memtable[], keys: KeyFilter) {
    this.#keys = keys;
    this.#database = database;
    this.#stored = new ReadAhead(database);
    this.#memtables = memtables;
  }

  /** The newest first. Replace the list to change it. */
  get memtables(): readonly Memtable[] {
    return this.#memtables;
  }

  set memtables(memtables: readonly Memtable[]) {
    this.#memtables = memtables;
    // a checkpoint may have changed the database
    this.#recent.clear();
    this.#stored.clear();
  }

  get keys(): KeyFilter {
    return this.#keys;
  }

  /** Takes the encoded filter of the database's keys. Without this, removed keys would fill the filter over the years. */
  renewKeys(encoded: Uint8Array): void {
    this.#keys.load(encoded);
    for (const memtable of this.memtables)
      for (const { key } of memtable.changes()) this.#keys.add(key);
  }

  get(key: Uint8Array): Uint8Array | undefined {
    if (!this.#keys.mayHave(key)) return undefined;
    const name = bytesKey(key);
    const recent = this.#recent.get(name);
    if (recent !== undefined) return recent;
    const changed = this.#changed(name, 0);
    const value = changed === undefined ? this.#stored.get(name, key) : (changed ?? undefined);
    if (value !== undefined && value.length >= largeRowBytes) this.#recent.add(name, value);
    return value;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    const name = bytesKey(key);
    this.#keys.add(key);
    this.#recent.delete(name);
    this.memtables[0]!.put(key, value, name);
  }

  remove(key: Uint8Array): void {
    if (!this.#keys.mayHave(key)) return;
    const name = bytesKey(key);
    const older = this.#changed(name, 1);
    const hiddenBytes = older === undefined ? this.#stored.valueBytes(name, key) : older?.length;
    const active = this.memtables[0]!;
    this.#recent.delete(name);
    active.remove(key, hiddenBytes !== undefined, name);
    if (hiddenBytes !== undefined) active.removedBytes += key.length + hiddenBytes;
  }

  /** Undoes the changes since the last commit of the active memtable. */
  rollBack(): void {
    this.#recent.clear();
    this.memtables[0]!.rollBack();
  }

  /**
   * Merges the layers: the next row has the first unread name of any layer, and its value from the newest layer with that name.
   *
   * The store may change between two rows, so the memtables are searched anew for each. The database can be read ahead: a checkpoint
   * changes only rows that memtables hide, until it replaces their list.
   */
  *range(options: RangeOptions): Generator<Row> {
    const unread = new UnreadRange(options);
    const isUnchecked = options.mayMiss === true && !unread.reverse;
    const pages = new PageCursor(
      isUnchecked ? this.#uncheckedPage : this.#stored.page,
      options.limit,
      options.expectedRows,
    );
    let left = options.limit ?? Infinity;
    while (left > 0 && !unread.isEmpty) {
      const stored = pages.peek(unread, this.memtables);
      const changed = this.#firstChanged(unread);
      const name = unread.precedes(stored?.name, changed?.name) ? stored!.name : changed?.name;
      if (name === undefined) return;
      unread.advancePast(name);
      if (name === stored?.name) pages.take();
      const value = name === changed?.name ? changed.memtable.get(name) : this.#valueOf(stored!);
      if (value === undefined) throw damageError("a row cannot be found by its key");
      if (value === null) this.skipped++;
      else {
        left--;
        yield { key: keyBytes(name), value };
      }
    }
  }

  /** The first unread name in any memtable, which may be that of a tombstone. */
  #firstChanged(unread: UnreadRange): ChangedName | undefined {
    let first: ChangedName | undefined;
    for (const memtable of this.memtables) {
      const name = memtable.seek(unread.from, unread.to, unread.reverse);
      if (unread.precedes(name, first?.name)) first = { name: name!, memtable };
    }
    return first;
  }

  /** A page leaves out large values, and may be read again. */
  #valueOf({ key, value }: PageRow): Uint8Array | undefined {
    return value ? copyRange(value, 0, value.length) : this.#database.get(key);
  }

  readonly #uncheckedPage: PageReader = ({ from, to }, limit) =>
    this.#database.uncheckedPage(keyBytes(from), keyBytes(to), limit);

  #changed(name: string, first: number): Uint8Array | null | undefined {
    for (let index = first; index < this.memtables.length; index++) {
      const value = this.memtables[index]!.get(name);
      if (value !== undefined) return value;
    }
    return undefined;
  }
}
