/**
 * A packed copy of the stat data in the bases, by directory, which spares scans a row for each unchanged file. The transaction that
 * changes a base also marks its name here. A directory's copy is rebuilt once it has many marks, and after the ignore rules or the
 * index's epoch have changed.
 */
import { BinaryWriter, decodeUtf8, encodeUtf8 } from "../../../../core/codec.ts";
import { Semaphore } from "../../../../core/semaphore.ts";
import { prefixEnd } from "../../../../state/storage/tables.ts";
import { encodeStatList, type KnownStats, lengthOf, type StatEntry } from "../disk/stat-list.ts";
import { folderLimits } from "../limits.ts";
import type { IgnoreRules } from "../model/ignore-rules.ts";
import { nameOf, parentOf } from "../model/paths.ts";
import type { Base, FolderIndex } from "./folder-index.ts";
import { folderTables, writeUnlessFull } from "./json-table.ts";

const format = 1;
const rowKinds = { stamp: 0, list: 1, mark: 2 } as const;

const prefixOf = (directory: string): BinaryWriter =>
  new BinaryWriter().u8(folderTables.stats).text(directory).u8(0);
const stampKey = (directory: string): Uint8Array => prefixOf(directory).u8(rowKinds.stamp).finish();

export class StatCache {
  readonly #index: FolderIndex;
  /** A second build would remove the marks that the first relies on. */
  readonly #builds = new Semaphore(1);

  constructor(index: FolderIndex) {
    this.#index = index;
  }

  /** Call it in the transaction that changes the path's base. */
  onChanged(path: string): void {
    this.#index.store.transaction((tx) => {
      if (tx.get(stampKey(parentOf(path))) === undefined) return;
      tx.put(
        prefixOf(parentOf(path)).u8(rowKinds.mark).text(nameOf(path)).finish(),
        new Uint8Array(0),
      );
    });
  }

  forget(directory: string): void {
    const from = prefixOf(directory).finish();
    this.#index.store.transaction((tx) => {
      for (const { key } of Array.from(tx.range({ from, to: prefixEnd(from) }))) tx.remove(key);
    });
  }

  /** See `RangeOptions` for `mayMiss`. */
  async read(
    directory: string,
    rules: IgnoreRules,
    breathe: () => Promise<void>,
    mayMiss = false,
  ): Promise<KnownStats> {
    const stamp = `${format} ${this.#index.epoch} ${rules.idIn(directory)}`;
    const build = (): Promise<KnownStats> => this.#build(directory, stamp, rules, breathe);
    return (
      this.#load(directory, stamp, mayMiss) ??
      this.#builds.run(async () => this.#load(directory, stamp) ?? build())
    );
  }

  #load(directory: string, stamp: string, mayMiss = false): KnownStats | undefined {
    const from = prefixOf(directory).finish();
    const lists: Uint8Array[] = [];
    const changed: string[] = [];
    let marksMax = 0;
    for (const { key, value } of this.#index.store.range({ from, to: prefixEnd(from), mayMiss })) {
      const kind = key[from.length];
      if (kind === rowKinds.stamp && decodeUtf8(value) !== stamp) return undefined;
      if (kind === rowKinds.mark) changed.push(decodeUtf8(key.subarray(from.length + 1)));
      if (kind === rowKinds.list) {
        // A view would take its whole buffer along to the disk thread.
        lists.push(new Uint8Array(value));
        marksMax += lengthOf(value) * folderLimits.staleStatsShare;
      }
      if (changed.length > marksMax) return undefined;
    }
    return lists.length > 0 ? { lists, changed } : undefined;
  }

  async #build(
    directory: string,
    stamp: string,
    rules: IgnoreRules,
    breathe: () => Promise<void>,
  ): Promise<KnownStats> {
    const index = this.#index;
    if (!index.hasChildren(directory)) return { lists: [], changed: [] };
    // With the stamp in place, the bases that change while they are read get their marks.
    const isStamped = writeUnlessFull(index.store, (tx) => {
      this.forget(directory);
      tx.put(stampKey(directory), encodeUtf8(stamp));
    });
    const lists: Uint8Array[] = [];
    const bases = [...(await index.readChildren(directory, breathe))];
    for (let from = 0; from < bases.length; from += folderLimits.batchPaths) {
      const slice = bases.slice(from, from + folderLimits.batchPaths);
      lists.push(encodeStatList(slice.map(([path, base]) => entryOf(path, base, rules))));
      await breathe();
    }
    writeUnlessFull(index.store, (tx) => {
      if (!isStamped || tx.get(stampKey(directory)) === undefined) return;
      for (const [at, list] of lists.entries())
        tx.put(prefixOf(directory).u8(rowKinds.list).u32(at).finish(), list);
    });
    return { lists, changed: [] };
  }
}

/** A scan must also see the files that are ignored now, and those whose access an earlier release did not record. */
function entryOf(path: string, { content, stat, isRacy }: Base, rules: IgnoreRules): StatEntry {
  const isPlain =
    content.kind === "file" && !isRacy && stat?.access !== undefined && !rules.ignores(path, false);
  return { name: nameOf(path), stat: isPlain ? stat : undefined };
}
