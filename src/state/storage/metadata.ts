/** Metadata of the store: its schema version and secrets, the writer of this node, and the highest timestamp. */
import { BinaryReader, BinaryWriter } from "../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import type { Random, Store, StoreReader, StoreWriter } from "../../core/ports.ts";
import { numbersToSkip, type SkippedNumbers } from "./batch-log.ts";
import { itemsWithin } from "./range-index.ts";
import { shardsOf } from "./shards.ts";
import { endBound, fromDescendingTimestamp, metaKey, schemaVersion, startBound } from "./tables.ts";

export const metaKeys = {
  schema: metaKey("schema"),
  /** Nonce of this node's writer. */
  writer: metaKey("writer"),
  /** The location of the store when that nonce was created. */
  origin: metaKey("origin"),
  /** The inode of the data file then. It is not in the origin, which earlier releases compare as a whole. */
  inode: metaKey("inode"),
  /** See `StorePlace`. */
  place: metaKey("place/1"),
  /** The nonces that the store has had in its place, the latest first. */
  noncesInPlace: metaKey("nonces/1"),
  /** Secret key that determines the page boundaries, see range-index.ts. */
  salt: metaKey("salt"),
  /** Random id of the store, used in cursors. */
  store: metaKey("store"),
  /** The largest timestamp that this node has used or reserved, see author/reservation.ts. */
  stamp: metaKey("stamp"),
  /** Number of detected forks. */
  forks: metaKey("forks"),
  /** Deletions with smaller timestamps were collected, see deletions.ts. */
  horizon: metaKey("horizon"),
  /** When the store was migrated from a schema that never collected deletions, see deletion-collector.ts. */
  migrated: metaKey("migrated"),
  /** When this state was last equal to that of the network, see reconciliation/recency.ts. */
  recency: metaKey("recency"),
} as const;

export const storeIdBytes = 8;

export type StoreMetadata = {
  readonly salt: Uint8Array;
  readonly skipped: SkippedNumbers;
  readonly forks: number;
  readonly highestStamp: bigint;
};

/** Reads the metadata, or creates it in a new store. */
export function openStoreMetadata(store: Store, random: Random): StoreMetadata {
  const salt = randomBytesOnce(store, random, metaKeys.salt, 16);
  const isNew = store.get(metaKeys.store) === undefined;
  randomBytesOnce(store, random, metaKeys.store, storeIdBytes);
  return {
    salt,
    skipped: isNew ? { from: 0, to: 0 } : numbersToSkip(store),
    forks: Number(readNumber(store, metaKeys.forks)),
    highestStamp: highestTimestamp(store),
  };
}

/** Runs writes that can wait, so that a node on a full or read-only disk still starts and serves reads. */
export function unlessReadOnly(write: () => void): void {
  try {
    write();
  } catch (error) {
    if (!["STORE_FULL", "STORE_READ_ONLY"].includes(toCoterieError(error).code)) throw error;
  }
}

/** Its rows are all valid in the current schema, so its migration changes only the number. */
export const previousSchema = 5;

export const encodeSchema = (schema: number): Uint8Array => new BinaryWriter().u16(schema).finish();

/** Undefined for a new store. Throws `STORE_VERSION` unless it is the current or the previous one. */
export function readSchema(store: StoreReader): number | undefined {
  const row = store.get(metaKeys.schema);
  if (row === undefined) return undefined;
  const found = new BinaryReader(row).u16();
  if (found !== schemaVersion && found !== previousSchema) throw schemaError(found);
  return found;
}

/** A store on a full disk still opens, and no row of the current schema reaches it before the number does. Throws `STORE_VERSION`. */
export function migrateSchema(store: Store, keepsSchema = false): void {
  const found = readSchema(store);
  if (found === schemaVersion || (found === previousSchema && keepsSchema)) return;
  putWithNext(store, metaKeys.schema, encodeSchema(schemaVersion));
}

export function putWithNext(store: Store, key: Uint8Array, row: Uint8Array): void {
  if (store.putWithNext) store.putWithNext(key, row);
  else store.transaction((tx) => tx.put(key, row));
}

export function schemaError(found: number): CoterieError {
  return new CoterieError(
    "STORE_VERSION",
    `the store has schema version ${found}, this program reads only ${schemaVersion}`,
    { hint: "run the version of Coterie that wrote it, or use another --data-dir" },
  );
}

function randomBytesOnce(
  store: Store,
  random: Random,
  key: Uint8Array,
  length: number,
): Uint8Array {
  const row = store.get(key);
  if (row !== undefined) return row.slice();
  const bytes = random.bytes(length);
  store.transaction((tx) => tx.put(key, bytes));
  return bytes;
}

export function readStoreId(store: StoreReader): Uint8Array {
  return store.get(metaKeys.store)!.slice();
}

/** Makes all cursors invalid. */
export function renewStoreId(tx: StoreWriter, random: Random): void {
  tx.put(metaKeys.store, random.bytes(storeIdBytes));
}

export function readNumber(store: StoreReader, key: Uint8Array): bigint {
  const row = store.get(key);
  return row === undefined ? 0n : new BinaryReader(row).u64();
}

export function putLastStamp(tx: StoreWriter, stamp: bigint): void {
  tx.put(metaKeys.stamp, new BinaryWriter().u64(stamp).finish());
}

function highestTimestamp(store: StoreReader): bigint {
  let highest = readNumber(store, metaKeys.stamp);
  for (const shard of shardsOf(store)) {
    for (const { ts } of itemsWithin(store, shard, startBound, endBound)) {
      if (fromDescendingTimestamp(ts) > highest) highest = fromDescendingTimestamp(ts);
      break;
    }
  }
  return highest;
}
