/** The rows of a store: memtables, the newest first, hide the rows of the database. */
import { bytesKey, keyBytes } from "../../core/codec.ts";
import type { RangeOptions, Row, StoreWriter } from "../../core/ports.ts";
import type { Database, PageRow } from "./database.ts";
import type { KeyFilter } from "./key-filter.ts";
import type { Memtable } from "./memtable.ts";
import { PageCursor, type PageReader, UnreadRange } from "./range-cursor.ts";
import { damageError } from "./store-errors.ts";

const largeRowBytes = 4_096;
const shortPagesMax = 4_096;

type StoredRows = Pick<Database, "get" | "page" | "uncheckedPage" | "valueBytes">;
/** A name, and the newest memtable that has it. */
type ChangedName = { readonly name: string; readonly memtable: Memtable };

export class Layers implements StoreWriter {
  readonly #database: StoredRows;
  readonly #keys: KeyFilter;
  #memtables: readonly Memtable[];
  /** The last large row that was read from the database. */
  #lastLarge: { readonly name: string; readonly value: Uint8Array } | undefined;
  /** Ranges with at most one row in the database, by their start. Writing a key of most merge classes reads its range several times. */
  readonly #shortPages = new Map<string, { readonly to: string; readonly rows: PageRow[] }>();
  /** Tombstones that range reads have stepped over. */
  skipped = 0;

  constructor(database: StoredRows, memtables: readonly Memtable[], keys: KeyFilter) {
    this.#keys = keys;
    this.#database = database;
    this.#memtables = memtables;
  }

  /** The newest first. Replace the list to change it. */
  get memtables(): readonly Memtable[] {
    return this.#memtables;
  }

  set memtables(memtables: readonly Memtable[]) {
    this.#memtables = memtables;
    // a checkpoint may have changed the database
    this.#lastLarge = undefined;
    this.#shortPages.clear();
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
    const value = this.#changed(name, 0);
    return value === undefined ? this.#stored(name, key) : (value ?? undefined);
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#keys.add(key);
    this.memtables[0]!.put(key, value);
  }

  remove(key: Uint8Array): void {
    if (!this.#keys.mayHave(key)) return;
    const older = this.#changed(bytesKey(key), 1);
    const hiddenBytes = older === undefined ? this.#database.valueBytes(key) : older?.length;
    const active = this.memtables[0]!;
    active.remove(key, hiddenBytes !== undefined);
    if (hiddenBytes !== undefined) active.removedBytes += key.length + hiddenBytes;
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
    const pages = new PageCursor(isUnchecked ? this.#uncheckedPage : this.#page, options.limit);
    let left = options.limit ?? Infinity;
    while (left > 0 && !unread.isEmpty) {
      const stored = pages.peek(unread, this.memtables);
      const changed = this.#firstChanged(unread);
      const name = unread.precedes(stored?.name, changed?.name) ? stored!.name : changed?.name;
      if (name === undefined) return;
      unread.advancePast(name);
      const key = name === stored?.name ? pages.take().key : keyBytes(name);
      const value = name === changed?.name ? changed.memtable.get(name) : this.#valueOf(stored!);
      if (value === undefined) throw damageError("a row cannot be found by its key");
      if (value === null) this.skipped++;
      else {
        left--;
        yield { key, value };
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

  /** A page leaves out large values. */
  #valueOf({ key, value }: PageRow): Uint8Array | undefined {
    return value ?? this.#database.get(key);
  }

  /** Neighbouring keys have their entries in one batch, whose row would be read and checked again for each of them. */
  #stored(name: string, key: Uint8Array): Uint8Array | undefined {
    if (this.#lastLarge?.name === name) return this.#lastLarge.value;
    const value = this.#database.get(key);
    if (value !== undefined && value.length >= largeRowBytes) this.#lastLarge = { name, value };
    return value;
  }

  readonly #page: PageReader = ({ from, to, reverse }, limit) => {
    const known = this.#shortPages.get(from);
    if (known?.to === to) return known.rows;
    const rows = this.#database.page(keyBytes(from), keyBytes(to), reverse, limit);
    if (this.#shortPages.size >= shortPagesMax) this.#shortPages.clear();
    if (rows.length <= 1 && rows.length < limit) this.#shortPages.set(from, { to, rows });
    return rows;
  };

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
