/**
 * Remembers the deletions that this node collected last, in about a quarter of their space. The archive is local: it counts in no
 * digest and no quota. It proves that a value is deleted when that turns up again, as from a restored backup. Layout:
 * docs/reference/formats/storage.md, "Storage".
 */
import {
  BinaryReader,
  BinaryWriter,
  bytesKey,
  compareBytes,
  concatBytes,
} from "../../core/codec.ts";
import { sha256 } from "../../core/identity.ts";
import { writerBytes } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import type { Row, Store, StoreReader, StoreWriter } from "../../core/ports.ts";
import { type CausalContext, mergeClasses } from "../format/entry.ts";
import { supersedesEntry, type VersionedEntry } from "../merge.ts";
import { entryKeyPrefix, type KeyRef, metaKey, prefixEnd } from "../storage/tables.ts";

const keysPrefix = metaKey("deleted/1/k");
/** These rows list the keys in the order in which they were archived. */
const queuePrefix = metaKey("deleted/1/q");
/** A node that may not sign a deletion again keeps the signed one, by its key and its place in the queue. */
const proofsPrefix = metaKey("deleted/1/p");
const queue = { from: queuePrefix, to: prefixEnd(queuePrefix) };
const keyHashBytes = 12;
/** The hash of a deletion only breaks ties between equal timestamps. */
const tieBreakBytes = 4;

type KeyedEntry = VersionedEntry & { readonly keyRef: KeyRef; readonly bundle: () => Uint8Array };

/** Call this in the transaction that collects the deletions. */
export function archiveDeletions(
  tx: StoreWriter,
  deletions: readonly KeyedEntry[],
  withProofs = false,
): void {
  let serial = serialOf(lastQueued(tx));
  for (const deletion of deletions) {
    const { keyRef } = deletion;
    const keyHash = hashOf(keyRef);
    const merged = merge(archivedDeletion(tx, keyRef), deletion);
    tx.put(concatBytes(keysPrefix, keyHash), encodeDeletion(++serial, merged));
    const queued = new BinaryWriter().bytes(keyHash).u64(deletion.stamp).finish();
    tx.put(queueKey(serial), queued);
    if (withProofs) tx.put(proofKey(keyHash, serial), deletion.bundle());
  }
}

/**
 * Call this in the transaction that drops values on a peer's word. That they were deleted is only presumed, but what they had replaced
 * is gone for certain, and could come back without them.
 */
export function archiveReplaced(tx: StoreWriter, values: readonly KeyedEntry[]): void {
  const deletions = values.flatMap((value): KeyedEntry[] => {
    const { entry, stamp } = value;
    if (entry.class !== mergeClasses.lastWriterWins) return entry.context ? [value] : [];
    return [{ ...value, entry: { ...entry, epoch: stamp - 1n } }];
  });
  archiveDeletions(tx, deletions);
}

/** Returns an entry that supersedes what the archived deletions of the key did. It has no writer, and only the start of its hash. */
export function archivedDeletion(store: StoreReader, keyRef: KeyRef): VersionedEntry | undefined {
  const row = store.get(concatBytes(keysPrefix, hashOf(keyRef)));
  if (row === undefined) return undefined;
  const reader = new BinaryReader(row.slice(6));
  const version = { writer: noWriter, stamp: reader.u64(), hash: reader.bytes(tieBreakBytes) };
  if (keyRef.class === mergeClasses.lastWriterWins)
    return { ...version, entry: { ...keyRef, epoch: reader.u64() } };
  const context: CausalContext[number][] = [];
  while (reader.remaining > 0)
    context.push({ writer: reader.bytes(writerBytes), stamp: reader.u64() });
  return { ...version, entry: { ...keyRef, context } };
}

/** Yields the signed bundles of the key's archived deletions, the latest first, as far as they were kept. */
export function* archivedProofs(store: StoreReader, keyRef: KeyRef): Generator<Uint8Array> {
  const from = concatBytes(proofsPrefix, hashOf(keyRef));
  for (const { value } of store.range({ from, to: prefixEnd(from), reverse: true })) yield value;
}

/** Returns the timestamp of the deletion that was archived last; undefined if the archive is empty. */
export function lastArchivedStamp(store: StoreReader): bigint | undefined {
  const row = lastQueued(store);
  return row && new BinaryReader(row.value.subarray(keyHashBytes)).u64();
}

/** Forgets at most `limit` deletions that are not among the last `kept`, and returns how many. */
export function trimArchive(store: Store, kept: number, limit: number): number {
  const firstKept = serialOf(lastQueued(store)) - kept + 1;
  if (firstKept <= 1) return 0;
  const rows = [...store.range({ from: queue.from, to: queueKey(firstKept), limit })];
  if (rows.length === 0) return 0;
  store.transaction((tx) => {
    for (const row of rows) {
      const keyHash = row.value.subarray(0, keyHashBytes);
      const key = concatBytes(keysPrefix, keyHash);
      const archived = tx.get(key);
      // A key that was archived again has a later place in the queue.
      if (archived && new BinaryReader(archived).u48() <= serialOf(row)) tx.remove(key);
      tx.remove(proofKey(keyHash, serialOf(row)));
      tx.remove(row.key);
    }
  });
  return rows.length;
}

const noWriter = new Uint8Array(0);

function hashOf(keyRef: KeyRef): Uint8Array {
  return sha256(entryKeyPrefix(keyRef, "items")).subarray(0, keyHashBytes);
}

function queueKey(serial: number): Uint8Array {
  return new BinaryWriter().bytes(queuePrefix).u48(serial).finish();
}

function proofKey(keyHash: Uint8Array, serial: number): Uint8Array {
  return new BinaryWriter().bytes(proofsPrefix).bytes(keyHash).u48(serial).finish();
}

function lastQueued(store: StoreReader): Row | undefined {
  const [last] = store.range({ ...queue, reverse: true, limit: 1 });
  return last;
}

function serialOf(row: Row | undefined): number {
  return row === undefined ? 0 : new BinaryReader(row.key.subarray(queuePrefix.length)).u48();
}

function merge(known: VersionedEntry | undefined, added: VersionedEntry): VersionedEntry {
  if (known === undefined) return added;
  if (added.entry.class === mergeClasses.lastWriterWins)
    return supersedesEntry(known, added) ? known : added;
  const context = joinContexts(known.entry.context ?? [], added.entry.context ?? []);
  if (context.length > limits.contextWritersMax) return added;
  return { ...added, entry: { ...added.entry, context } };
}

/** Returns the later timestamp of each writer. */
export function joinContexts(a: CausalContext, b: CausalContext): CausalContext {
  const byStamp = [...a, ...b].toSorted((x, y) => Number(x.stamp - y.stamp));
  const latest = new Map(byStamp.map((seen) => [bytesKey(seen.writer), seen]));
  return [...latest.values()].toSorted((x, y) => compareBytes(x.writer, y.writer));
}

function encodeDeletion(serial: number, { entry, stamp, hash }: VersionedEntry): Uint8Array {
  const out = new BinaryWriter().u48(serial).u64(stamp).bytes(hash.subarray(0, tieBreakBytes));
  if (entry.class === mergeClasses.lastWriterWins) out.u64(entry.epoch ?? stamp);
  for (const seen of entry.context ?? []) out.bytes(seen.writer).u64(seen.stamp);
  return out.finish();
}
