import { bytesKey } from "../../core/codec.ts";
import { authorBytes } from "../../core/ids.ts";
import type { StoreReader } from "../../core/ports.ts";
import { BatchLogReader } from "./batch-log.ts";
import { decodeEntry, type Entry } from "../format/entry.ts";
import type { LiveEntry } from "./live-entries.ts";
import { itemsWithin } from "./range-index.ts";
import { shardOf, shardsOf } from "./shards.ts";
import { descendingTimestamp, endBound, type KeyRef, keyRefOf, startBound } from "./tables.ts";

/** Entries that are read for one answer. */
const scannedMax = 20_000;

/**
 * Returns the keys whose live entries an author (32 bytes) wrote since a timestamp, the latest first in each shard. Stops after
 * `limit` keys or some ten thousand entries of anybody.
 */
export function keysWrittenSince(
  store: StoreReader,
  author: Uint8Array,
  since: bigint,
  limit: number,
): KeyRef[] {
  const name = bytesKey(author);
  const end = { ts: descendingTimestamp(since), id: new Uint8Array(0) };
  const keys: KeyRef[] = [];
  const batches = new BatchLogReader(store);
  let scanned = 0;
  for (const shard of shardsOf(store)) {
    for (const { batchNumber, index } of itemsWithin(store, shard, startBound, end)) {
      if (keys.length >= limit || scanned++ >= scannedMax) return keys;
      const batch = batches.get(batchNumber);
      if (batch === undefined || bytesKey(batch.writer.subarray(0, authorBytes)) !== name) continue;
      const encoded = batch.entry(index);
      if (encoded !== undefined) keys.push(keyRefOf(batch.namespace, decodeEntry(encoded)));
    }
  }
  return keys;
}

export type WrittenEntry = Pick<LiveEntry, "keyRef" | "writer" | "stamp" | "encoded"> & {
  readonly entry: Entry;
};

/** Yields the live entries of a namespace, the latest first. It has to pass over those of other namespaces in the same shard. */
export function* latestEntries(store: StoreReader, namespace: string): Generator<WrittenEntry> {
  const batches = new BatchLogReader(store);
  for (const item of itemsWithin(store, shardOf(namespace), startBound, endBound)) {
    const batch = batches.get(item.batchNumber);
    const encoded = batch?.entry(item.index);
    if (batch?.namespace !== namespace || encoded === undefined) continue;
    const entry = decodeEntry(encoded);
    const { writer, stamp } = batch;
    yield { keyRef: keyRefOf(namespace, entry), writer, stamp, encoded, entry };
  }
}
