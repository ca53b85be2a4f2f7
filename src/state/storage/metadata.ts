/** Metadata of the store: its schema version and secrets, the writer of this node, and the highest timestamp. */
import {
  concatBytes,
  decodeUtf8,
  encodeUtf8,
  BinaryReader,
  BinaryWriter,
} from "../../core/codec.ts";
import { equals } from "uint8arrays/equals";
import { CoterieError, toCoterieError } from "../../core/errors.ts";
import { nonceBytes } from "../../core/ids.ts";
import type { Random, Store, StorePlace, StoreReader, StoreWriter } from "../../core/ports.ts";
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
  /** The largest timestamp that this node has used or reserved, see writes/reservation.ts. */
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
/** So many of the first and of the latest nonces are kept. A voter is tied to one of each, see features/data/council/voting/local-voters.ts. */
const noncesPerEnd = 16;

type StoreMetadata = {
  readonly salt: Uint8Array;
  readonly skipped: SkippedNumbers;
  readonly nonce: Uint8Array;
  /** The nonce that the store had until now; undefined if it is new or was repaired. */
  readonly nonceBefore: Uint8Array | undefined;
  readonly forks: number;
  readonly highestStamp: bigint;
};

type Location = {
  readonly origin: string;
  readonly inode?: string | undefined;
  readonly place?: StorePlace;
  readonly keepsSchema?: boolean;
};

/** Reads the metadata, or creates it in a new store. */
export function openStoreMetadata(store: Store, random: Random, location: Location): StoreMetadata {
  const salt = randomBytesOnce(store, random, metaKeys.salt, 16);
  const isNew = store.get(metaKeys.store) === undefined;
  randomBytesOnce(store, random, metaKeys.store, storeIdBytes);
  const nonceBefore = store.get(metaKeys.writer)?.slice();
  const nonce = openWriterNonce(store, random, location);
  const { place, keepsSchema } = location;
  if (place !== undefined && !keepsSchema && place.text !== readText(store, metaKeys.place))
    putWithNext(store, metaKeys.place, encodeUtf8(place.text));
  return {
    salt,
    skipped: isNew ? { from: 0, to: 0 } : numbersToSkip(store),
    nonce,
    nonceBefore,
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

/** Returns the nonce of this node's writer. A store that is new or was moved gets a new one, since it may be a copy. */
function openWriterNonce(store: Store, random: Random, location: Location): Uint8Array {
  const origin = encodeUtf8(location.origin);
  // a check writes no row of the current schema, and leaves the comparison to the next start
  const inode =
    location.inode === undefined || location.keepsSchema ? undefined : encodeUtf8(location.inode);
  const before = store.get(metaKeys.origin);
  const inodeBefore = store.get(metaKeys.inode);
  const nonce = store.get(metaKeys.writer);
  const isReplaced =
    inode !== undefined && inodeBefore !== undefined && !equals(inodeBefore, inode);
  if (before !== undefined && nonce !== undefined && equals(before, origin) && !isReplaced) {
    if (inode !== undefined && inodeBefore === undefined) putWithNext(store, metaKeys.inode, inode);
    return nonce.slice();
  }
  const newNonce = random.bytes(nonceBytes);
  const isInPlace =
    before !== undefined &&
    !isReplaced &&
    location.place?.isSameAs(decodeUtf8(before), readText(store, metaKeys.place));
  store.transaction((tx) => {
    if (isInPlace) putNonceInPlace(tx, newNonce);
    else tx.put(metaKeys.writer, newNonce);
    tx.put(metaKeys.origin, origin);
    if (inode !== undefined) tx.put(metaKeys.inode, inode);
    else if (inodeBefore !== undefined) tx.remove(metaKeys.inode);
  });
  return newNonce;
}

/** Replaces the writer's nonce and keeps the store's votes in councils. Any other change of the nonce ends them. */
export function putNonceInPlace(tx: StoreWriter, nonce: Uint8Array): void {
  const nonces = [nonce, ...noncesInPlace(tx)];
  if (nonces.length > 2 * noncesPerEnd) nonces.splice(noncesPerEnd, 1);
  tx.put(metaKeys.noncesInPlace, concatBytes(...nonces));
  tx.put(metaKeys.writer, nonce);
}

/** Returns the nonce of this node's writer, and then those that it has replaced while the store stayed in its place. */
export function noncesInPlace(store: StoreReader): Uint8Array[] {
  const current = store.get(metaKeys.writer)?.slice();
  const reader = new BinaryReader(store.get(metaKeys.noncesInPlace)?.slice() ?? new Uint8Array());
  const nonces: Uint8Array[] = [];
  while (reader.remaining > 0) nonces.push(reader.bytes(nonceBytes));
  if (current === undefined) return [];
  // Any other change of the nonce, also by an earlier release, outdates the list.
  return nonces.length > 0 && equals(nonces[0]!, current) ? nonces : [current];
}

function readText(store: StoreReader, key: Uint8Array): string | undefined {
  const row = store.get(key);
  return row && decodeUtf8(row);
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
