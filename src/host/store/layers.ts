/** The rows of a store: memtables, the newest first, hide the rows of the database. */
import { bytesKey, keyBytes } from "../../core/codec.ts";
import type { RangeOptions, Row, StoreWriter } from "../../core/ports.ts";
import type { Database, PageRow } from "./database.ts";
import type { KeyFilter } from "./key-filter.ts";
import type { Memtable } from "./memtable.ts";
import { damageError } from "./store-errors.ts";

/** Many readers want only the first row, so pages start small. */
const pageRows = { first: 4, growth: 4, max: 128 };
const largeRowBytes = 4_096;
const shortPagesMax = 4_096;

type StoredRows = Pick<Database, "get" | "page" | "valueBytes">;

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

  /** Seeks each row anew, since the store may change between two of them. */
  *range(options: RangeOptions): Generator<Row> {
    const { reverse = false } = options;
    let [from, to] = [bytesKey(options.from) || "\0", bytesKey(options.to)];
    let left = options.limit ?? Infinity;
    let wanted = Math.min(options.limit ?? pageRows.first, pageRows.max);
    let page: PageRow[] = [];
    let isLastPage = false;
    let readUnder: readonly Memtable[] | undefined;
    while (left > 0 && from < to) {
      if (readUnder !== this.memtables || (page.length === 0 && !isLastPage)) {
        readUnder = this.memtables;
        page = this.#page(from, to, reverse, wanted).toReversed();
        isLastPage = page.length < wanted;
        wanted = Math.min(wanted * pageRows.growth, pageRows.max);
      }
      const stored = page.at(-1);
      let name = stored?.name;
      let newest: Memtable | undefined;
      for (const memtable of this.memtables) {
        const changed = memtable.seek(from, to, reverse);
        if (changed === undefined || (changed === name && newest !== undefined)) continue;
        if (name !== undefined && (reverse ? changed < name : changed > name)) continue;
        name = changed;
        newest = memtable;
      }
      if (name === undefined) return;
      const key = name === stored?.name ? page.pop()!.key : keyBytes(name);
      if (reverse) to = name;
      else from = `${name}\0`;
      const value = newest ? newest.get(name) : (stored!.value ?? this.#database.get(key));
      if (value === undefined) throw damageError("a row cannot be found by its key");
      if (value === null) this.skipped++;
      else {
        left--;
        yield { key, value };
      }
    }
  }

  /** Neighbouring keys have their entries in one batch, whose row would be read and checked again for each of them. */
  #stored(name: string, key: Uint8Array): Uint8Array | undefined {
    if (this.#lastLarge?.name === name) return this.#lastLarge.value;
    const value = this.#database.get(key);
    if (value !== undefined && value.length >= largeRowBytes) this.#lastLarge = { name, value };
    return value;
  }

  #page(from: string, to: string, reverse: boolean, limit: number): readonly PageRow[] {
    const known = this.#shortPages.get(from);
    if (known?.to === to) return known.rows;
    const rows = this.#database.page(keyBytes(from), keyBytes(to), reverse, limit);
    if (this.#shortPages.size >= shortPagesMax) this.#shortPages.clear();
    if (rows.length <= 1 && rows.length < limit) this.#shortPages.set(from, { to, rows });
    return rows;
  }

  #changed(name: string, first: number): Uint8Array | null | undefined {
    for (let index = first; index < this.memtables.length; index++) {
      const value = this.memtables[index]!.get(name);
      if (value !== undefined) return value;
    }
    return undefined;
  }
}
