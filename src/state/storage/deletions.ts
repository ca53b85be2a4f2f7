/**
 * Collects deletions, so that the store does not grow with everything that was ever deleted.
 *
 * A deletion must live until all nodes have received it: after that, nothing that it deleted can come back. deletion-collector.ts
 * decides when that is, and moves the *horizon*. Deletions before the horizon are removed, and accepted again only to remove a value.
 * Neighbours take the later of their horizons, so equal states stay equal.
 * reconciliation/verdict.ts takes care of values that turn up afterwards.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter } from "../../core/codec.ts";
import type { Store, StoreReader, StoreWriter } from "../../core/ports.ts";
import { readBatchRecord, readLiveIndexes } from "./batch-log.ts";
import { decodeBundle, encodeBundle } from "../format/bundle.ts";
import { decodeEntry, type Entry, mergeClasses } from "../format/entry.ts";
import { writerOf } from "../format/header.ts";
import { timestampAt } from "../hybrid-clock.ts";
import { revisionOf } from "./live-entries.ts";
import type { LiveEntriesWriter } from "./live-entries-writer.ts";
import type { VersionedEntry } from "../merge.ts";
import { LeafSet } from "../format/merkle.ts";
import { metaKeys, readNumber, readStoreId, storeIdBytes } from "./metadata.ts";
import { type EntryLocator, type KeyRef, keyRefOf, metaKey, tables } from "./tables.ts";

/** Deletions become old enough to be collected at this many times in a grace period. */
const intervalsPerGracePeriod = 30;
const stampMax = 2n ** 64n - 1n;

/**
 * Returns true if an entry only deletes. One that opens an epoch is kept: without it, the next write to the key would have
 * epoch 0, and any older entry that turns up would overwrite it.
 */
export function isCollectable({ class: entryClass, body, epoch }: Entry): boolean {
  const opensEpoch = epoch !== undefined && entryClass !== mergeClasses.lastWriterWins;
  return body === undefined && !opensEpoch;
}

export function deletionKey(stamp: bigint, { batchNumber, index }: EntryLocator): Uint8Array {
  return new BinaryWriter().u8(tables.deletions).u64(stamp).u48(batchNumber).u8(index).finish();
}

/** The value of a row says nothing. */
export const deletionRow = Uint8Array.of(1);

/** Returns the timestamp before which deletions are old enough to be collected. */
export function horizonAt(wallMs: number, graceMs: number): bigint {
  const intervalMs = collectIntervalMs(graceMs);
  return timestampAt(Math.floor(wallMs / intervalMs) * intervalMs - graceMs);
}

export function collectIntervalMs(graceMs: number): number {
  return Math.max(1, Math.floor(graceMs / intervalsPerGracePeriod));
}

export function readHorizon(store: StoreReader): bigint {
  return readNumber(store, metaKeys.horizon);
}

/** The latest horizon that any grace period gives. */
export function latestHorizon(wallMs: number, graceMs: number): bigint {
  return timestampAt(wallMs - collectIntervalMs(graceMs));
}

/**
 * Deletions before this timestamp will be collected, and not accepted any more. The horizon only moves back from beyond
 * `latest`, where it was moved while the clock was ahead: the node would refuse new deletions.
 */
export function moveHorizon(store: Store, horizon: bigint, latest: bigint): void {
  const before = readHorizon(store);
  if (horizon <= before && before <= latest) return;
  store.transaction((tx) => tx.put(metaKeys.horizon, new BinaryWriter().u64(horizon).finish()));
}

/** Returns some of the stored deletions before the horizon, the oldest first. */
export function expiredDeletions(store: StoreReader, limit: number): EntryLocator[] {
  return oldestDeletions(store, limit, readHorizon(store));
}

export function oldestDeletions(
  store: StoreReader,
  limit: number,
  before = stampMax,
): (EntryLocator & { readonly stamp: bigint })[] {
  const from = Uint8Array.of(tables.deletions);
  const to = new BinaryWriter().u8(tables.deletions).u64(before).finish();
  return [...store.range({ from, to, limit })].map(({ key }) => {
    const reader = new BinaryReader(key.subarray(1));
    return { stamp: reader.u64(), batchNumber: reader.u48(), index: reader.u8() };
  });
}

/** The last revision of a namespace at which a deletion was collected: the change feed before it may lack some. */
export function collectedRevision(store: StoreReader, namespace: string): bigint {
  const row = store.get(collectedKey(namespace));
  if (row === undefined) return 0n;
  const reader = new BinaryReader(row);
  return equals(reader.bytes(storeIdBytes), readStoreId(store)) ? reader.u64() : 0n;
}

export function saveCollected(
  tx: StoreWriter & StoreReader,
  removed: readonly RemovedEntry[],
): void {
  for (const [namespace, entries] of Map.groupBy(removed, ({ keyRef }) => keyRef.namespace)) {
    const last = entries.reduce(
      (most, { revision }) => (revision > most ? revision : most),
      collectedRevision(tx, namespace),
    );
    const row = new BinaryWriter().bytes(readStoreId(tx)).u64(last).finish();
    tx.put(collectedKey(namespace), row);
  }
}

function collectedKey(namespace: string): Uint8Array {
  return metaKey(`collected/${namespace}`);
}

type RemovedEntry = VersionedEntry & {
  readonly keyRef: KeyRef;
  readonly revision: bigint;
  /** Returns a signed bundle with only this entry. */
  readonly bundle: () => Uint8Array;
};

/** Removes entries that nothing overwrites. Returns those that still lived. */
export function removeEntries(
  tx: StoreReader,
  live: LiveEntriesWriter,
  entries: readonly EntryLocator[],
): RemovedEntry[] {
  const removed: RemovedEntry[] = [];
  for (const [batchNumber, locators] of Map.groupBy(entries, (entry) => entry.batchNumber)) {
    const record = readBatchRecord(tx, batchNumber);
    if (record === undefined) continue;
    const alive = readLiveIndexes(tx, batchNumber, record.present);
    const decoded = decodeBundle(record.bundle);
    const { header, entries: encoded, tree } = decoded;
    const { namespace, stamp } = header;
    for (const { index } of locators.filter((entry) => alive.has(entry.index))) {
      const entry = decodeEntry(encoded.get(index)!);
      const keyRef = keyRefOf(namespace, entry);
      const [writer, hash] = [writerOf(header), tree.leaf(index)!];
      const metadata = { keyRef, writer, range: entry.range, stamp, index, hash };
      live.withdraw(metadata, batchNumber, entry.body === undefined);
      removed.push({
        keyRef,
        entry,
        writer,
        stamp,
        hash,
        revision: revisionOf(batchNumber, index),
        bundle: () => {
          const only = new LeafSet(header.count);
          only.add(index);
          return encodeBundle(decoded, only, [encoded.get(index)!], tree.prune(only));
        },
      });
    }
  }
  return removed;
}
