/** The rows in which the history stores its versions. Layout: docs/reference/formats/storage.md, "Storage". */
import { BinaryReader, BinaryWriter, concatBytes, decodeUtf8 } from "../core/codec.ts";
import { authorBytes } from "../core/ids.ts";
import type { StoreReader, StoreWriter } from "../core/ports.ts";
import { decodeEntry } from "../state/format/entry.ts";
import { lifetimeOf, predecessorOf } from "../state/format/extensions.ts";
import type { LiveEntry } from "../state/storage/live-entries.ts";
import { keyTextOf, metaKey, tables } from "../state/storage/tables.ts";

/** Without a body, it is a deletion. */
export type PastEntry = {
  readonly author: Uint8Array;
  readonly stamp: bigint;
  /** The start of its hash, which orders equal timestamps. */
  readonly rank: number;
  /** See `predecessorOf`. */
  readonly predecessor: bigint | undefined;
  readonly body: Uint8Array | undefined;
  /** @internal */
  readonly lifetimeMs?: number | undefined;
};

/** @internal An expiry has the timestamp and the lifetime of the value that it ends. */
export function isExpiry({ body, lifetimeMs }: PastEntry): boolean {
  return body === undefined && lifetimeMs !== undefined;
}

/** A version's lifetime has a row of its own, so that earlier releases still read the history. */
export function lifetimeKey(versionKey: Uint8Array): Uint8Array {
  return concatBytes(metaKey("lifetimes/1/history/"), versionKey);
}

export type RegisterName = { readonly namespace: string; readonly key: string };

/** A deletion that was written again keeps its first timestamp, as in merge.ts. */
export function versionOf({
  writer,
  stamp,
  hash,
  encoded,
}: Pick<LiveEntry, "writer" | "stamp" | "hash" | "encoded">): PastEntry {
  const entry = decodeEntry(encoded);
  return {
    author: writer.subarray(0, authorBytes),
    stamp: entry.epoch ?? stamp,
    rank: new BinaryReader(hash).u32(),
    predecessor: predecessorOf(entry),
    body: entry.body,
    lifetimeMs: lifetimeOf(entry),
  };
}

/** Rows of release 0.2.0 have an offset in its place, and so sort first. */
export const byStamp = 0xff;

export const versionsPrefix = ({ namespace, key }: RegisterName): BinaryWriter =>
  new BinaryWriter().u8(tables.history).text(namespace).u8(0).text(key).u8(0);

export const stampPrefix = (name: RegisterName, stamp: bigint): BinaryWriter =>
  versionsPrefix(name).u8(byStamp).u64(stamp);

type Row = { readonly key: Uint8Array; readonly value: Uint8Array };

export function encodeRow(name: RegisterName, version: PastEntry): Row {
  const { author, stamp, rank, predecessor, body } = version;
  const key = stampPrefix(name, stamp).u32(rank);
  if (predecessor !== undefined) key.u64(predecessor);
  const value = new BinaryWriter()
    .bytes(author)
    .u64(stamp)
    .u8(Number(body === undefined));
  return { key: key.finish(), value: (body ? value.bytes(body) : value).finish() };
}

export function nameOfRow(key: Uint8Array): RegisterName {
  const namespace = keyTextOf(key, 1);
  return {
    namespace: decodeUtf8(namespace),
    key: decodeUtf8(keyTextOf(key, namespace.length + 2)),
  };
}

/** Throws `BAD_FORMAT`. */
export function decodeRow({ key, value }: Row): { name: RegisterName; version: PastEntry } {
  const namespace = keyTextOf(key, 1);
  const text = keyTextOf(key, namespace.length + 2);
  const rest = new BinaryReader(key.subarray(namespace.length + text.length + 3));
  const isByStamp = rest.u8() === byStamp;
  if (isByStamp) rest.skip(8);
  const rank = isByStamp ? rest.u32() : 0;
  const predecessor = isByStamp && rest.remaining > 0 ? rest.u64() : undefined;
  const row = new BinaryReader(value);
  const [author, stamp, isDeletion] = [row.bytes(authorBytes), row.u64(), row.u8() === 1];
  const body = isDeletion ? undefined : row.bytes(row.remaining);
  const name = { namespace: decodeUtf8(namespace), key: decodeUtf8(text) };
  return { name, version: { author, stamp, rank, predecessor, body } };
}

/** What the store needs for two rows, besides their keys and values. */
const overheadBytes = 64;

/** Returns what a version is charged, with its row in a queue. */
export function sizeOf(key: Uint8Array, { body }: PastEntry): number {
  return 2 * key.length + authorBytes + (body?.length ?? 0) + overheadBytes;
}

export function readVersion(store: StoreReader, row: Row): PastEntry {
  const { version } = decodeRow(row);
  const lifetime = store.get(lifetimeKey(row.key));
  return lifetime ? { ...version, lifetimeMs: new BinaryReader(lifetime).u48() } : version;
}

export function removeVersion(tx: StoreWriter, key: Uint8Array): void {
  if (tx.get(lifetimeKey(key)) !== undefined) tx.remove(lifetimeKey(key));
  tx.remove(key);
}
