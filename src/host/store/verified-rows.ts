/**
 * Reads the database so that a row is absent only if it was never there or was removed. `Database.page` checks the rows around a gap,
 * and `RowTree` the pages that hold them. Design: docs/internals/store.md, "Verified absence".
 */
import { bytesKey, concatBytes } from "../../core/codec.ts";
import { systemClock } from "../system.ts";
import { checkStructure, type Database, type PageRow } from "./database.ts";
import type { HeldStore } from "./held-store.ts";
import { RowTree } from "./row-tree.ts";
import { damageError } from "./store-errors.ts";

/** SQLite's check reads the whole file, so a false alarm is not followed up again for this long. */
const falseAlarmPauseMs = 600_000;

export class VerifiedRows {
  readonly #database: Database;
  readonly #held: HeldStore;
  readonly #tree: RowTree;
  #pausedUntilMs = 0;

  constructor(database: Database, held: HeldStore) {
    this.#database = database;
    this.#held = held;
    this.#tree = new RowTree(held.database.descriptor, () => database.rootPage);
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const value = this.#database.get(key);
    if (value === undefined) this.page(key, concatBytes(key, Uint8Array.of(0)), false, 1);
    return value;
  }

  /** Only removals ask, and they replace nothing that a wrong answer hides. */
  valueBytes(key: Uint8Array): number | undefined {
    return this.#database.valueBytes(key);
  }

  page(from: Uint8Array, to: Uint8Array, reverse: boolean, limit: number): PageRow[] {
    const rows = this.#database.page(from, to, reverse, limit);
    const end = rows[limit - 1]?.name ?? bytesKey(reverse ? from : to);
    if (reverse) this.#checkPages(end, bytesKey(to));
    else this.#checkPages(bytesKey(from), end);
    return rows;
  }

  uncheckedPage(from: Uint8Array, to: Uint8Array, limit: number): PageRow[] {
    return this.#database.uncheckedPage(from, to, limit);
  }

  /** The tree is read past SQLite, and a checkpoint may be rewriting it. So SQLite has the last word on what looks damaged. */
  #checkPages(first: string, last: string): void {
    const looksDamaged = (): boolean => !this.#tree.isWhole(first, last) && this.#held.isSettled;
    // The first look may have used pages from before a checkpoint.
    if (!looksDamaged() || !looksDamaged()) return;
    if (systemClock.monotonicMs() < this.#pausedUntilMs) return;
    this.#held.checkDatabase();
    if (checkStructure(this.#held.database.path) === undefined)
      throw damageError("its pages are inconsistent");
    this.#pausedUntilMs = systemClock.monotonicMs() + falseAlarmPauseMs;
  }
}
