/**
 * Keys of the rows in the store. The first byte is the table. Names of variable length end with a zero byte, which they
 * cannot contain, so rows are sorted by their parts. docs/reference/formats/storage.md, "Storage", lists all tables with their values.
 */
import {
  BinaryReader,
  BinaryWriter,
  concatBytes,
  copyRange,
  decodeUtf8,
} from "../../core/codec.ts";
import { hashBytes, writerBytes } from "../../core/ids.ts";
import type { Bound, Row } from "../../core/ports.ts";
import { mergeClasses, type MergeClass, type TimestampRange } from "../format/entry.ts";

export const tables = {
  meta: 8,
  namespaces: 9,
  keys: 10,
  order: 11,
  sums: 12,
  batches: 13,
  live: 14,
  headersBySeq: 15,
  headersByStamp: 16,
  deletions: 17,
  versions: 18,
  usage: 19,
  history: 20,
  historyQueue: 21,
  values: 22,
} as const;

export const schemaVersion = 6;

/** 2^64 - 2. Reconciliation subtracts timestamps from it, so that the newest entry sorts first. */
const descendingBase = 2n ** 64n - 2n;
export const endBound: Bound = { ts: 2n ** 64n - 1n, id: new Uint8Array(0) };
export const startBound: Bound = { ts: 0n, id: new Uint8Array(0) };

export function descendingTimestamp(stamp: bigint): bigint {
  return descendingBase - stamp;
}

export function fromDescendingTimestamp(ts: bigint): bigint {
  return descendingBase - ts;
}

/** Identifies a key. The same key can exist with several types. */
export type KeyRef = {
  readonly namespace: string;
  readonly class: MergeClass;
  readonly type: string;
  readonly key: string;
};

export function keyRefOf(namespace: string, entry: Omit<KeyRef, "namespace">): KeyRef {
  const { class: entryClass, type, key } = entry;
  return { namespace, class: entryClass, type, key };
}

export function isSameKey(a: KeyRef, b: KeyRef): boolean {
  const isSameType = a.class === b.class && a.type === b.type;
  return isSameType && a.key === b.key && a.namespace === b.namespace;
}

/** Where the bytes of an entry are stored: the number of its batch in the store, and its index in the batch. */
export type EntryLocator = { readonly batchNumber: number; readonly index: number };

export const locatorBytes = 6 + 1;

export type EntryMetadata = {
  readonly keyRef: KeyRef;
  readonly writer: Uint8Array;
  /** Only for checkpoints. */
  readonly range?: TimestampRange | undefined;
  readonly stamp: bigint;
  readonly index: number;
  readonly hash: Uint8Array;
};

/** `name` is that of a namespace or a shard. */
function namePrefix(table: number, name: string): BinaryWriter {
  return new BinaryWriter().u8(table).text(name).u8(0);
}

export function namespaceKey(namespace: string): Uint8Array {
  return new BinaryWriter().u8(tables.namespaces).text(namespace).finish();
}

/** Without an author, the key of the sum over all of them. */
export function usageKey(author?: Uint8Array): Uint8Array {
  return concatBytes(Uint8Array.of(tables.usage), author ?? new Uint8Array(0));
}

/** Checkpoints have their own class number in the keys table, where they are sorted by the end of their range. */
const checkpointRows = mergeClasses.appendOnly | 0x80;

function writeKeyRef(out: BinaryWriter, keyRef: KeyRef, isCheckpoint: boolean): BinaryWriter {
  const rowClass = isCheckpoint ? checkpointRows : keyRef.class;
  return out.u8(rowClass).text(keyRef.type).u8(0).text(keyRef.key).u8(0);
}

/** Returns the prefix of the rows with the entries of a key. Class `appendOnly` has separate rows for checkpoints. */
export function entryKeyPrefix(keyRef: KeyRef, rows: "items" | "checkpoints"): Uint8Array {
  const out = namePrefix(tables.keys, keyRef.namespace);
  return writeKeyRef(out, keyRef, rows === "checkpoints").finish();
}

export function typePrefix(namespace: string, entryClass: MergeClass, type: string): Uint8Array {
  return namePrefix(tables.keys, namespace).u8(entryClass).text(type).u8(0).finish();
}

/** In class `lastWriterWins`, a key has at most one live entry, so its row needs no further parts. */
export function entryKey({ keyRef, writer, range, stamp, index, hash }: EntryMetadata): Uint8Array {
  const out = namePrefix(tables.keys, keyRef.namespace);
  writeKeyRef(out, keyRef, range !== undefined);
  if (keyRef.class === mergeClasses.lastWriterWins) return out.finish();
  out.bytes(writer);
  if (range !== undefined) out.u64(range.to).u64(range.from);
  return out.u64(stamp).u16(index).bytes(hash).finish();
}

/** Sizes of what follows the writer in a row key of other classes than `lastWriterWins`. */
const rangeBytes = 16;
const timestampIndexHashBytes = 8 + 2 + hashBytes;

/** Returns the key in a row; `prefixLength` is the size of `typePrefix`. */
export function keyTextOf(key: Uint8Array, prefixLength: number): Uint8Array {
  return key.subarray(prefixLength, key.indexOf(0, prefixLength));
}

/** The parts of an entry that are in its batch. */
export type EntryBytes = { readonly writer: Uint8Array; readonly encoded: Uint8Array };

export function encodeKeyRow(
  { batchNumber, index }: EntryLocator,
  { keyRef, stamp, hash }: Pick<EntryMetadata, "keyRef" | "stamp" | "hash">,
  isDeletion: boolean,
  copy?: EntryBytes,
): Uint8Array {
  const out = new BinaryWriter().u48(batchNumber).u8(index);
  if (keyRef.class === mergeClasses.lastWriterWins) out.u64(stamp).bytes(hash);
  if (isDeletion) out.u8(1);
  else if (copy !== undefined) out.u8(0).bytes(copy.writer).bytes(copy.encoded);
  return out.finish();
}

/** A decoded row of the keys table. */
export type KeyRow = EntryLocator & {
  readonly stamp: bigint;
  readonly hash: Uint8Array;
  /** Undefined in class `lastWriterWins`. */
  readonly writer: Uint8Array | undefined;
  readonly range: TimestampRange | undefined;
  readonly isDeletion: boolean;
  /** See entry-copies.ts. */
  readonly copy?: EntryBytes | undefined;
};

/** `prefixLength` is the size of `entryKeyPrefix`. */
export function decodeKeyRow(
  keyRef: KeyRef,
  prefixLength: number,
  key: Uint8Array,
  value: Uint8Array,
): KeyRow {
  const row = new BinaryReader(value);
  const locator = { batchNumber: row.u48(), index: row.u8() };
  if (keyRef.class === mergeClasses.lastWriterWins) {
    const [stamp, hash] = [row.u64(), row.bytes(hashBytes)];
    const isDeletion = row.remaining > 0 && row.u8() === 1;
    const copy =
      row.remaining > 0
        ? { writer: row.bytes(writerBytes), encoded: row.bytes(row.remaining) }
        : undefined;
    const { batchNumber, index } = locator;
    return {
      batchNumber,
      index,
      stamp,
      hash,
      isDeletion,
      writer: undefined,
      range: undefined,
      copy,
    };
  }
  const isDeletion = row.remaining > 0;
  const rest = new BinaryReader(key.subarray(prefixLength));
  const writer = rest.bytes(writerBytes);
  const isCheckpoint = rest.remaining === rangeBytes + timestampIndexHashBytes;
  const to = isCheckpoint ? rest.u64() : 0n;
  const range = isCheckpoint ? { from: rest.u64(), to } : undefined;
  const stamp = rest.u64();
  rest.u16();
  return { ...locator, stamp, hash: rest.bytes(hashBytes), isDeletion, writer, range };
}

/** Returns the key that a row of the keys table belongs to. */
export function keyRefOfRow(key: Uint8Array): KeyRef {
  const classAt = key.indexOf(0) + 1;
  const keyAt = key.indexOf(0, classAt) + 1;
  const rowClass = key[classAt]!;
  return {
    namespace: decodeUtf8(key.subarray(1, classAt - 1)),
    class: rowClass === checkpointRows ? mergeClasses.appendOnly : (rowClass as MergeClass),
    type: decodeUtf8(key.subarray(classAt + 1, keyAt - 1)),
    key: decodeUtf8(keyTextOf(key, keyAt)),
  };
}

/** True if the entry in a row of the keys table has a body. */
export function isValueRow({ key, value }: Row): boolean {
  const isRegister = key[key.indexOf(0) + 1] === mergeClasses.lastWriterWins;
  return value[locatorBytes + (isRegister ? 8 + hashBytes : 0)] !== 1;
}

/** Returns the prefix of all rows of a namespace in the keys table. */
export function namespacePrefix(namespace: string): Uint8Array {
  return namePrefix(tables.keys, namespace).finish();
}

/** `prefixLength` is the size of `namespacePrefix`. */
export function hashInKeyRow(prefixLength: number, key: Uint8Array, value: Uint8Array): Uint8Array {
  if (key[prefixLength] !== mergeClasses.lastWriterWins) return key.subarray(-hashBytes);
  return value.subarray(locatorBytes + 8, locatorBytes + 8 + hashBytes);
}

/** Encodes a position so that the bytes sort like (ts, id). */
export function positionBytesOf({ ts, id }: Bound): Uint8Array {
  return new BinaryWriter().u64(ts).bytes(id).finish();
}

/** Returns the key of the page that begins at a position, or of the first page. */
export function pageKey(shard: string, position?: Uint8Array): Uint8Array {
  const out = namePrefix(tables.order, shard);
  return (position === undefined ? out : out.bytes(position)).finish();
}

/** Returns the end (exclusive) of the pages of a shard. */
export function pagesEnd(shard: string): Uint8Array {
  return new BinaryWriter().u8(tables.order).text(shard).u8(1).finish();
}

/** Returns the key of the sum that begins at a position, or of the first one of the level. */
export function sumKey(shard: string, level: number, position?: Uint8Array): Uint8Array {
  const out = namePrefix(tables.sums, shard).u8(level);
  return (position === undefined ? out : out.bytes(position)).finish();
}

export function sumLevelEnd(shard: string, level: number): Uint8Array {
  return sumKey(shard, level + 1);
}

export function batchRecordKey(batchNumber: number): Uint8Array {
  return new BinaryWriter().u8(tables.batches).u48(batchNumber).finish();
}

export function batchNumberOf(key: Uint8Array): number {
  return new BinaryReader(key.subarray(1)).u48();
}

export function liveIndexesKey(batchNumber: number): Uint8Array {
  return new BinaryWriter().u8(tables.live).u48(batchNumber).finish();
}

export function writerIndexKey(
  table: typeof tables.headersBySeq | typeof tables.headersByStamp,
  namespace: string,
  writer: Uint8Array,
  number: bigint,
): Uint8Array {
  return namePrefix(table, namespace).bytes(writer).u64(number).finish();
}

export function metaKey(name: string): Uint8Array {
  return new BinaryWriter().u8(tables.meta).text(name).finish();
}

/** Returns the next possible key. */
export function keyAfter(key: Uint8Array): Uint8Array {
  return concatBytes(key, Uint8Array.of(0));
}

/** Returns the first key after all keys with this prefix. */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  const last = prefix.findLastIndex((byte) => byte !== 0xff);
  if (last < 0) return Uint8Array.of(0xff);
  const end = copyRange(prefix, 0, last + 1);
  end[last]!++;
  return end;
}
