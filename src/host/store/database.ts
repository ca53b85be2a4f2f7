/**
 * The rows of a store as of its last checkpoint, in SQLite. Large values have a table of their own: to compare a key in a
 * `WITHOUT ROWID` table, SQLite loads the whole row.
 */
import { randomInt } from "node:crypto";
import { statSync } from "node:fs";
import { dirname } from "node:path";
import type { DatabaseSync, StatementSync } from "node:sqlite";
import { BinaryReader, BinaryWriter, bytesKey, plainBytes } from "../../core/codec.ts";
import type { StoreWriter } from "../../core/ports.ts";
import { openDatabase } from "../sqlite.ts";
import { addChecksum, checksumBytes, removeChecksum } from "./checksum.ts";
import type { Change } from "./memtable.ts";
import { damageError, storeError } from "./store-errors.ts";

export const databaseFile = "data.db";
export const pageBytes = 4_096;

const tables = [
  "CREATE TABLE rows (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID",
  "CREATE TABLE large (key BLOB PRIMARY KEY, value BLOB)",
];
/** Key and value of a row that needs no overflow page. */
const smallRowBytesMax = 960;
/** Its row has the generation of the last checkpoint. No other key is empty. */
const generationKey = Buffer.alloc(1).subarray(1); // an array without memory would be bound as NULL

/** Work in steps keeps SQLite's log at about half a MiB, plus one row. Changed pages reach the log when they leave the cache. */
const step = { cacheKiB: 128, logBytes: 384 * 1024, vacuumPages: 96 };

// secure_delete: a repair reads every page, and must not find removed rows on free ones
// temp_store: SQLite forbids changing the directory of temporary files while another thread may use it, so only a vacuum has such files
const settings = `PRAGMA busy_timeout = 600000; PRAGMA synchronous = FULL; PRAGMA fullfsync = ON; PRAGMA secure_delete = ON;
  PRAGMA wal_autocheckpoint = 0; PRAGMA cell_size_check = ON; PRAGMA temp_store = MEMORY`;

/**
 * SQLite joins the rows in the order of the subquery, although it promises an order only for `group_concat(… ORDER BY key)`. That form
 * would sort the rows again, which takes 1.6 times as long, and would hide the misplaced rows by which `rowsBeyond` finds damage.
 */
const joinedRows =
  "CAST(group_concat(concat(10000 + length(key), 10000 + length(value), key, value), '') AS BLOB)";
/**
 * Many rows in one blob, each after its lengths in decimal, since Node takes longer to allocate a blob than SQLite to find it.
 * A large value is left out, but not a small one beside a long key. If its key is not in both tables, the row gets a value that is too short for a checksum.
 * With a bare parameter as the limit, SQLite would compile the query again for each call.
 */
const rowsFromKey = (direction: "ASC" | "DESC", limit: string): string => `
  SELECT ${joinedRows}
  FROM (SELECT key, coalesce(value, (SELECT iif(length(value) BETWEEN 1 AND ${smallRowBytesMax}, value, x'') FROM large WHERE key = rows.key), x'00') AS value FROM rows
    WHERE key ${direction === "ASC" ? ">=" : "<"} ? ORDER BY key ${direction} LIMIT ${limit})`;
/** The rows on both sides of a key: those of a page and one more, and two in the other direction. The key is bound twice. */
const pageQuery = (ahead: "ASC" | "DESC", behind: "ASC" | "DESC"): string =>
  `SELECT (${rowsFromKey(ahead, "? + 1")}) AS bytes, (${rowsFromKey(behind, "2")}) AS behind`;
const lengthDigits = 5;
const noBytes = Buffer.alloc(0);

/** A statement costs as much as several rows, so small ones are written in groups. */
const groupRows = 32;
const putRows = (count: number): string =>
  `INSERT INTO rows VALUES ${Array.from({ length: count }, () => "(?, ?)").join()}
    ON CONFLICT DO UPDATE SET value = excluded.value WHERE value NOT NULL`;

const queries = {
  get: "SELECT coalesce(value, (SELECT value FROM large WHERE key = rows.key), x'') AS bytes FROM rows WHERE key = ?",
  valueBytes:
    "SELECT coalesce(length(value), (SELECT length(value) FROM large WHERE key = rows.key), 0) AS bytes FROM rows WHERE key = ?",
  space: "SELECT * FROM pragma_page_count, pragma_freelist_count, pragma_auto_vacuum",
  rootPage: "SELECT rootpage FROM sqlite_schema WHERE name = 'rows'",
  ascending: pageQuery("ASC", "DESC"),
  descending: pageQuery("DESC", "ASC"),
  unchecked: `SELECT ${joinedRows} AS bytes
    FROM (SELECT key, ifnull(value, x'') AS value FROM rows WHERE key >= ? AND key < ? ORDER BY key LIMIT ? + 0)`,
  // These three leave a row alone if it has a large value, so that the others need no second statement.
  putUnlessLarge: putRows(1),
  putGroup: putRows(groupRows),
  removeSmall: "DELETE FROM rows WHERE key = ? AND value NOT NULL",
  update: "UPDATE rows SET value = ? WHERE key = ?",
  remove: "DELETE FROM rows WHERE key = ?",
  insertLarge: "INSERT INTO large VALUES (?, ?)",
  removeLarge: "DELETE FROM large WHERE key = ?",
};

/** `name` is the key as a string. A large value is left out. */
export type PageRow = {
  readonly name: string;
  readonly key: Uint8Array;
  readonly value: Uint8Array | undefined;
};

export type DatabaseSpace = {
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** False for a file of 0.5.0 or earlier, until it is rewritten. */
  readonly shrinksInSteps: boolean;
};

/** All methods throw errors of SQLite, and `STORE_DAMAGED`. */
export class Database {
  readonly #db: DatabaseSync;
  readonly #statements: Partial<Record<keyof typeof queries, StatementSync>> = {};

  constructor(path: string, cacheKiB = 4_096) {
    this.#db = openDatabase(path);
    try {
      this.#db.exec(`${settings}; PRAGMA cache_size = -${cacheKiB}`);
    } catch (error) {
      this.#db.close();
      throw error;
    }
  }

  /** Writes a new file with the rows that `fill` adds. It is not flushed, and useless if this is interrupted. */
  static create(path: string, fill?: (tx: Pick<StoreWriter, "get" | "put">) => void): void {
    using database = new Database(path);
    const db = database.#db;
    db.exec(
      `PRAGMA page_size = ${pageBytes}; PRAGMA journal_mode = MEMORY; PRAGMA synchronous = OFF; PRAGMA cache_size = -65536;
      PRAGMA auto_vacuum = INCREMENTAL; BEGIN; ${tables.join(";")}`,
    );
    database.#setGeneration(randomInt(2 ** 32)); // so that the journals of another store never fit
    fill?.({
      get: (key) => database.get(key),
      put: (key, value) => database.#write({ key, value }),
    });
    db.exec("COMMIT; PRAGMA journal_mode = WAL");
  }

  /**
   * Rewrites a database in place without its free pages, in one transaction that blocks no reader. The temporary copy stays beside
   * it, since the system's directory may be small or unencrypted. That setting is process-wide, so run one vacuum at a time.
   */
  static vacuum(path: string): void {
    using database = new Database(path);
    const db = database.#db;
    // The rewrite would erase the traces of lost rows.
    if (!database.isConsistent()) throw damageError("its pages are inconsistent");
    try {
      db.exec("PRAGMA auto_vacuum = INCREMENTAL; PRAGMA temp_store = FILE");
      db.exec(`PRAGMA temp_store_directory = '${dirname(path).replaceAll("'", "''")}'; VACUUM`);
    } finally {
      db.exec("PRAGMA temp_store_directory = ''; PRAGMA wal_checkpoint(TRUNCATE)");
    }
  }

  /** Moves the last pages into free ones and truncates the file, which needs almost no free disk space. */
  static vacuumInSteps(path: string): void {
    using database = new Database(path);
    for (let left = database.space().freeBytes / pageBytes; left > 0; left -= step.vacuumPages)
      database.#transact(() => database.#db.exec(`PRAGMA incremental_vacuum(${step.vacuumPages})`));
  }

  /**
   * As `checkpoint`, for a disk without room for its log, which includes every freed page. The journals must be flushed: the generation
   * is set last, so after a crash they complete what was written.
   */
  static checkpointInSteps(path: string, generation: number, changes: readonly Change[]): number {
    using database = new Database(path, step.cacheKiB);
    const before = database.generation;
    if (before >= generation) return before;
    // Removals go first, so that new rows reuse their pages.
    const left = changes
      .toSorted((a, b) => Number(a.value !== null) - Number(b.value !== null))
      .toReversed();
    const writeSome = (): boolean => {
      if (database.generation !== before) return false;
      for (let change = left.pop(); change !== undefined; change = left.pop()) {
        database.#write(change);
        if (statSync(`${path}-wal`).size >= step.logBytes) return true;
      }
      database.#setGeneration(generation);
      return false;
    };
    while (database.#transact(writeSome));
    // This writes only if another connection has put an older journal over the steps.
    return database.checkpoint(generation, changes);
  }

  get generation(): number {
    const row = this.get(generationKey);
    if (row === undefined) throw damageError("the number of its last checkpoint is missing");
    return new BinaryReader(row).u48();
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const stored = bytesOf(this.#statement("get").get(key)?.["bytes"]);
    return stored && checked(key, stored);
  }

  /** The stored size of a value, which is not loaded; undefined if there is no such row. */
  valueBytes(key: Uint8Array): number | undefined {
    return this.#statement("valueBytes").get(key)?.["bytes"] as number | undefined;
  }

  space(): DatabaseSpace {
    const pages = this.#statement("space").get()!;
    return {
      totalBytes: pageBytes * Number(pages["page_count"]),
      freeBytes: pageBytes * Number(pages["freelist_count"]),
      shrinksInSteps: pages["auto_vacuum"] !== 0,
    };
  }

  /** The number of the first page of the table `rows`. */
  get rootPage(): number {
    return this.#statement("rootPage").get()!["rootpage"] as number;
  }

  /**
   * Up to `limit` rows with `from <= key < to`. A search that a damaged key misleads ends next to it, so the rows before and after the
   * result are checked too. A key that has turned into that of another large value shows only by its order, which takes a second row.
   */
  page(from: Uint8Array, to: Uint8Array, reverse: boolean, limit: number): PageRow[] {
    const [start, end] = reverse ? [to, from] : [from, to];
    const found = this.#statement(reverse ? "descending" : "ascending").get(start, limit, start)!;
    const [startName, endName] = [bytesKey(start), bytesKey(end)];
    const ahead = rowsBeyond(startName, found["bytes"], reverse, endName);
    rowsBeyond(startName, found["behind"], !reverse, startName);
    if (ahead.length > limit) ahead.pop();
    return ahead;
  }

  /** As an ascending `page`, without a look at the rows around the result. */
  uncheckedPage(from: Uint8Array, to: Uint8Array, limit: number): PageRow[] {
    const { bytes } = this.#statement("unchecked").get(from, to, limit)!;
    return rowsBeyond(bytesKey(from), bytes, false, bytesKey(to));
  }

  /** A held snapshot saves each read two system calls for locks, but no checkpoint can finish meanwhile. */
  holdSnapshot(isHeld: boolean): void {
    if (isHeld !== this.#db.isTransaction) this.#db.exec(isHeld ? "BEGIN" : "ROLLBACK");
  }

  /** Writes the changes of a journal, unless another connection has done so, and flushes them. Returns the generation that it then reads. */
  checkpoint(generation: number, changes: Iterable<Change>): number {
    this.#transact(() => {
      if (this.generation >= generation) return;
      this.#writeAll(changes);
      this.#setGeneration(generation);
    });
    return this.generation;
  }

  #transact<T>(work: () => T): T {
    try {
      this.#db.exec("BEGIN IMMEDIATE");
      const result = work();
      this.#db.exec("COMMIT");
      return result;
    } finally {
      this.holdSnapshot(false);
      this.#db.exec("PRAGMA wal_checkpoint(TRUNCATE)"); // after a failure too, which may have filled the disk
    }
  }

  /** Checks the trees and the list of free pages, but no checksums. */
  isConsistent(): boolean {
    return this.hasTables() && this.#column("PRAGMA integrity_check(1)") === "ok";
  }

  hasTables(): boolean {
    return this.#column("SELECT sql FROM sqlite_schema WHERE sql NOT NULL") === tables.join();
  }

  #column(query: string): string {
    return this.#db.prepare(query).all().flatMap(Object.values).join();
  }

  close(): void {
    this.#db.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #setGeneration(generation: number): void {
    this.#write({ key: generationKey, value: new BinaryWriter().u48(generation).finish() });
  }

  #writeAll(changes: Iterable<Change>): void {
    const group: Change[] = [];
    for (const change of changes) {
      const { key, value } = change;
      const isSmall =
        value !== null && key.length + value.length + checksumBytes <= smallRowBytesMax;
      group.push(change);
      if (!isSmall) for (const each of group.splice(0)) this.#write(each);
      else if (group.length === groupRows) this.#writeGroup(group.splice(0));
    }
    for (const change of group) this.#write(change);
  }

  #writeGroup(group: readonly Change[]): void {
    const bound: Uint8Array[] = [];
    for (const { key, value } of group) bound.push(key, addChecksum(key, value!));
    const replacesLarge = this.#statement("putGroup").run(...bound).changes < groupRows;
    if (replacesLarge) for (const change of group) this.#write(change);
  }

  #write({ key, value }: Change): void {
    if (value === null) {
      if (this.#statement("removeSmall").run(key).changes > 0) return;
      if (this.#statement("remove").run(key).changes > 0) this.#statement("removeLarge").run(key);
      return;
    }
    const stored = addChecksum(key, value);
    const small = key.length + stored.length <= smallRowBytesMax ? stored : null;
    if (this.#statement("putUnlessLarge").run(key, small).changes === 0) {
      this.#statement("update").run(small, key);
      this.#statement("removeLarge").run(key);
    }
    if (small === null) this.#statement("insertLarge").run(key, stored);
  }

  #statement(name: keyof typeof queries): StatementSync {
    return (this.#statements[name] ??= this.#db.prepare(queries[name]));
  }
}

/** Returns undefined if `read` meets damage. Closing the database moves SQLite's log into the file. */
export function readUnlessDamaged<T>(file: string, read: (database: Database) => T): T | undefined {
  try {
    using database = new Database(file);
    return read(database);
  } catch (thrown) {
    const error = storeError(thrown, "cannot open the store");
    const isUnknownFormat = (thrown as { errcode?: number }).errcode === 1; // SQLITE_ERROR
    if (error.code === "STORE_DAMAGED" || isUnknownFormat) return undefined;
    throw error;
  }
}

/** Returns the generation of the database, or undefined if it is damaged. */
export function checkStructure(file: string): number | undefined {
  return readUnlessDamaged(file, (database) =>
    database.isConsistent() ? database.generation : undefined,
  );
}

/**
 * Decodes the result of `rowsFromKey`, and returns the rows before `end`. Those and the next must match their checksums. Each row must
 * lie beyond the previous one, up to the second after `end`.
 */
function rowsBeyond(start: string, found: unknown, reverse: boolean, end: string): PageRow[] {
  const bytes = bytesOf(found) ?? noBytes;
  const rows: PageRow[] = [];
  let previous: string | undefined;
  for (let at = 0, hasEnded = false; at < bytes.length;) {
    const keyAt = at + 2 * lengthDigits;
    const valueAt = keyAt + readLength(bytes, at);
    at = valueAt + readLength(bytes, at + lengthDigits);
    const name = bytes.toString("latin1", keyAt, valueAt);
    if (at > bytes.length || name === previous || name < (previous ?? start) !== reverse)
      throw damageError("a row is out of place");
    if (hasEnded) break;
    const key = new Uint8Array(bytes.buffer, bytes.byteOffset + keyAt, valueAt - keyAt);
    const value = at === valueAt ? undefined : checked(key, bytes.subarray(valueAt, at));
    hasEnded = name < end === reverse;
    if (!hasEnded) rows.push({ name, key, value });
    previous = name;
  }
  return rows;
}

function bytesOf(bytes: unknown): Buffer | undefined {
  if (bytes instanceof Uint8Array) return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes !== undefined && bytes !== null) throw damageError("a row has the wrong type");
  return undefined;
}

function checked(key: Uint8Array, stored: Buffer): Uint8Array {
  const value = removeChecksum(key, stored);
  if (value === undefined) throw damageError("a row does not match its checksum");
  return plainBytes(value);
}

/** Skips the leading 1. */
function readLength(bytes: Buffer, at: number): number {
  let length = 0;
  for (let digit = 1; digit < lengthDigits; digit++)
    length = 10 * length + (bytes[at + digit]! & 15);
  return length;
}
