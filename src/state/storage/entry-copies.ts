/**
 * Listing keys that were written in random order would load a whole batch for each. So the key rows of such batches hold copies of
 * their small values, as a covering index does.
 */
import type { StoreWriter } from "../../core/ports.ts";
import { BatchRecord } from "./batch-log.ts";
import { decodeEntry, type Entry, mergeClasses } from "../format/entry.ts";
import { decodeKeyRow, encodeKeyRow, entryKeyPrefix, keyRefOf } from "./tables.ts";

const copiedBytesMax = 640;
/** A batch with fewer ascending runs of keys is loaded only a few times by a listing. */
const scatteredRunsMin = 12;

export function isScattered(entries: readonly { readonly entry: Entry }[]): boolean {
  const runs = entries.filter(
    ({ entry }, at) => at === 0 || entry.key < entries[at - 1]!.entry.key,
  );
  return runs.length >= scatteredRunsMin;
}

export function isWorthCopying(entry: Entry, encoded: Uint8Array): boolean {
  return entry.class === mergeClasses.lastWriterWins && encoded.length <= copiedBytesMax;
}

/** Adds the copies of a batch that was stored without any. */
export function addCopies(
  tx: Pick<StoreWriter, "get" | "put">,
  batchNumber: number,
  bundle: Uint8Array,
): void {
  const batch = new BatchRecord(bundle);
  const entries = Array.from(batch.present, (index) => {
    const encoded = batch.entry(index)!;
    return { index, encoded, entry: decodeEntry(encoded) };
  });
  if (!isScattered(entries)) return;
  const { namespace, writer } = batch;
  for (const { index, encoded, entry } of entries) {
    const keyRef = keyRefOf(namespace, entry);
    const key = entryKeyPrefix(keyRef, "items");
    const value = isWorthCopying(entry, encoded) ? tx.get(key) : undefined;
    const row = value && decodeKeyRow(keyRef, key.length, key, value);
    if (row?.batchNumber === batchNumber && row.index === index)
      tx.put(key, encodeKeyRow(row, { ...row, keyRef }, row.isDeletion, { writer, encoded }));
  }
}
