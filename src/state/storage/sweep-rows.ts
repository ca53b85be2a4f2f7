/**
 * A new epoch of a long log or document only hides the old entries, which a *sweep* then removes in slices (deletions/sweeper.ts).
 * Meanwhile the store lists the writers of the new epoch, so that no read has to step over hidden entries. Layout:
 * docs/reference/formats/storage.md, "Storage".
 */
import { BinaryReader, BinaryWriter, concatBytes } from "../../core/codec.ts";
import { writerBytes } from "../../core/ids.ts";
import type { StoreReader, StoreWriter } from "../../core/ports.ts";
import { decodeEntry, encodeEntry, type Entry } from "../format/entry.ts";
import { entryKeyPrefix, type KeyRef, keyRefOfRow, metaKey, prefixEnd } from "./tables.ts";

/** `entry` is the first of the new epoch that arrived, without its body. */
export type Sweep = {
  readonly keyRef: KeyRef;
  readonly entry: Entry;
  readonly writer: Uint8Array;
  readonly stamp: bigint;
  readonly keepsHistory: boolean;
};

const sweepPrefix = metaKey("sweeps/1/key/");
const writerPrefix = metaKey("sweeps/1/writer/");

const rowKey = (prefix: Uint8Array, keyRef: KeyRef): Uint8Array =>
  concatBytes(prefix, entryKeyPrefix(keyRef, "items"));

/** The row in which the history notes how far it has kept the hidden entries. */
export const progressKey = (keyRef: KeyRef): Uint8Array =>
  rowKey(metaKey("sweeps/1/kept/"), keyRef);

export function beginSweep(
  tx: StoreWriter,
  { keyRef, entry, writer, stamp, keepsHistory }: Sweep,
): void {
  const row = new BinaryWriter()
    .u64(entry.epoch!)
    .u8(Number(keepsHistory))
    .bytes(writer)
    .u64(stamp);
  tx.put(
    rowKey(sweepPrefix, keyRef),
    row.bytes(encodeEntry({ ...entry, body: undefined })).finish(),
  );
}

export function endSweep(tx: StoreWriter, keyRef: KeyRef): void {
  const from = rowKey(writerPrefix, keyRef);
  for (const { key } of Array.from(tx.range({ from, to: prefixEnd(from) }))) tx.remove(key);
  tx.remove(progressKey(keyRef));
  tx.remove(rowKey(sweepPrefix, keyRef));
}

export function firstSweep(store: StoreReader): Sweep | undefined {
  const [row] = store.range({ from: sweepPrefix, to: prefixEnd(sweepPrefix), limit: 1 });
  if (row === undefined) return undefined;
  const reader = new BinaryReader(row.value.subarray(8));
  return {
    keyRef: keyRefOfRow(row.key.subarray(sweepPrefix.length)),
    keepsHistory: reader.u8() === 1,
    writer: reader.bytes(writerBytes),
    stamp: reader.u64(),
    entry: decodeEntry(reader.bytes(reader.remaining)),
  };
}

/** Returns the epoch before which the entries of a key are hidden, if any are. */
export function hidingEpoch(store: StoreReader, keyRef: KeyRef): bigint | undefined {
  const row = store.get(rowKey(sweepPrefix, keyRef));
  return row && new BinaryReader(row).u64();
}

const writerKey = (keyRef: KeyRef, writer: Uint8Array): Uint8Array =>
  concatBytes(rowKey(writerPrefix, keyRef), writer);

/** Returns where the rows of a writer that are not hidden begin: a timestamp, or the end of a checkpoint's range. */
export function firstVisible(
  store: StoreReader,
  keyRef: KeyRef,
  writer: Uint8Array,
): bigint | undefined {
  const row = store.get(writerKey(keyRef, writer));
  return row && new BinaryReader(row).u64();
}

export function noteVisible(tx: StoreWriter, keyRef: KeyRef, writer: Uint8Array, at: bigint): void {
  if (at < (firstVisible(tx, keyRef, writer) ?? Infinity))
    tx.put(writerKey(keyRef, writer), new BinaryWriter().u64(at).finish());
}

/**
 * Yields the writers that may have live entries of a key, which is not of class `lastWriterWins`. Each takes one seek, and a sweep may begin
 * or end in between.
 */
export function* writersOf(
  store: StoreReader,
  keyRef: KeyRef,
  rows: "items" | "checkpoints",
): Generator<Uint8Array> {
  for (let last: Uint8Array | undefined; ;) {
    const isSwept = hidingEpoch(store, keyRef) !== undefined;
    const prefix = isSwept ? rowKey(writerPrefix, keyRef) : entryKeyPrefix(keyRef, rows);
    const from: Uint8Array = last === undefined ? prefix : prefixEnd(concatBytes(prefix, last));
    const [row] = store.range({ from, to: prefixEnd(prefix), limit: 1 });
    if (row === undefined) return;
    last = row.key.slice(prefix.length, prefix.length + writerBytes);
    yield last;
  }
}
