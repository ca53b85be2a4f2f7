/**
 * Lists the keys that have a value, so that a listing need not step over deleted ones. A store gets this index only once it has many
 * deletions, since it costs a row for each new key. It is then built a slice at a time, by the transactions that follow.
 *
 * The index counts only while its mark has the store's last batch number. Earlier releases move that number at each start and leave
 * the mark alone, so the index is built again after a downgrade.
 */
import { BinaryReader, BinaryWriter, concatBytes } from "../../core/codec.ts";
import type { Store, StoreReader, StoreWriter } from "../../core/ports.ts";
import { lastBatchNumber } from "./batch-log.ts";
import { mergeClasses } from "../format/entry.ts";
import { stateLimits } from "../limits.ts";
import {
  entryKeyPrefix,
  isValueRow,
  keyAfter,
  type KeyRef,
  keyRefOfRow,
  metaKey,
  prefixEnd,
  tables,
} from "./tables.ts";
import { readUsage } from "./usage.ts";

/** Has the last batch number, and while the index is incomplete, the key in the keys table from which it continues. */
const markKey = metaKey("values/1");
const keysTable = { from: Uint8Array.of(tables.keys), to: Uint8Array.of(tables.keys + 1) };
const indexRow = Uint8Array.of(1);
/**
 * Building outpaces the deletions that make it necessary, and a slice takes some milliseconds. Bulk deletions index few values, since
 * they are about to remove those.
 */
const buildRows = { perEntry: 32, max: 2_048 };

/** Returns where building continues, which is empty once the index is complete. Undefined if the store has no valid index. */
function readMark(store: StoreReader): Uint8Array | undefined {
  const row = store.get(markKey);
  if (row === undefined) return undefined;
  const reader = new BinaryReader(new Uint8Array(row));
  return reader.u48() === lastBatchNumber(store) ? reader.bytes(reader.remaining) : undefined;
}

export function hasValueIndex(store: StoreReader): boolean {
  return readMark(store)?.length === 0;
}

/** Converts the prefix of a key's items in the keys table, or a part of it, to that of its row in the index. */
export function inValueIndex(prefix: Uint8Array): Uint8Array {
  return concatBytes(Uint8Array.of(tables.values), prefix.subarray(1));
}

const indexKeyOf = (keyRef: KeyRef): Uint8Array => inValueIndex(entryKeyPrefix(keyRef, "items"));

/** Updates the index in one transaction. Create it before the last batch number moves, and call `finish` afterwards. */
export class ValueIndexWriter {
  readonly #tx: StoreWriter;
  readonly #mark: Uint8Array | undefined;
  #entries = 0;
  #removals = 0;

  constructor(tx: StoreWriter) {
    this.#tx = tx;
    this.#mark = readMark(tx);
  }

  /** Call this after an entry was applied to the keys table or removed from it, with the number of values that the key has gained. */
  onChanged(keyRef: KeyRef, addedValues: number): void {
    this.#entries++;
    if (addedValues < 0) this.#removals++;
    if (this.#mark === undefined || addedValues === 0) return;
    if (addedValues > 0) this.#tx.put(indexKeyOf(keyRef), indexRow);
    else if (keyRef.class === mergeClasses.lastWriterWins || !hasValue(this.#tx, keyRef))
      this.#tx.remove(indexKeyOf(keyRef));
  }

  /** Builds a slice if the store needs more of the index. */
  finish(entries = this.#entries): void {
    const rows = Math.min(buildRows.max, entries * buildRows.perEntry);
    const tx = this.#tx;
    const from = this.#mark ?? (needsIndex(tx) ? keysTable.from : undefined);
    if (from === undefined) return;
    const values = Math.max(1, entries - this.#removals) * buildRows.perEntry;
    const next = from.length > 0 && rows > 0 ? buildSlice(tx, from, { rows, values }) : from;
    tx.put(markKey, new BinaryWriter().u48(lastBatchNumber(tx)).bytes(next).finish());
  }
}

function needsIndex(store: StoreReader): boolean {
  return readUsage(store).deletions >= stateLimits.indexedDeletionBytes;
}

function hasValue(store: StoreReader, keyRef: KeyRef): boolean {
  for (const rows of ["items", "checkpoints"] as const) {
    if (rows === "checkpoints" && keyRef.class !== mergeClasses.appendOnly) break;
    const from = entryKeyPrefix(keyRef, rows);
    for (const row of store.range({ from, to: prefixEnd(from) })) if (isValueRow(row)) return true;
  }
  return false;
}

/** Returns where to continue. */
function buildSlice(
  tx: StoreWriter,
  from: Uint8Array,
  left: { rows: number; values: number },
): Uint8Array {
  for (const row of tx.range({ ...keysTable, from })) {
    if (isValueRow(row)) {
      tx.put(indexKeyOf(keyRefOfRow(row.key)), indexRow);
      left.values--;
    }
    if (--left.rows === 0 || left.values === 0) return keyAfter(row.key);
  }
  return new Uint8Array(0);
}

/** Call this at a start. It removes an invalid index, and builds the whole index if the store needs one. Throws errors of the store. */
export function completeValueIndex(store: Store): void {
  if (readMark(store) === undefined) {
    removeIndex(store);
    if (!needsIndex(store)) return;
  }
  while (!hasValueIndex(store))
    store.transaction((tx) => new ValueIndexWriter(tx).finish(buildRows.max));
}

function removeIndex(store: Store): void {
  if (store.get(markKey) === undefined) return;
  const to = Uint8Array.of(tables.values + 1);
  for (let from: Uint8Array = Uint8Array.of(tables.values); ;) {
    const rows = store.range({ from, to, limit: buildRows.max });
    const keys = Array.from(rows, ({ key }) => new Uint8Array(key));
    if (keys.length === 0) break;
    store.transaction((tx) => keys.forEach((key) => tx.remove(key)));
    from = keyAfter(keys.at(-1)!);
  }
  store.transaction((tx) => tx.remove(markKey));
}
