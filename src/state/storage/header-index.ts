/**
 * Finds headers by writer and sequence number, and by writer and timestamp. A correct writer uses each of these once, so
 * two headers under one key prove a fork. A row has the header's hash and the number of stored batches that have it; it
 * is removed with the last live entry. Of this node's current writer, the last `stateLimits.ownHeadersKept` headers of each
 * namespace are kept longer: a node recognises by them what another copy of its store signed.
 */
import { bytesKey, BinaryReader, BinaryWriter } from "../../core/codec.ts";
import { equals } from "uint8arrays/equals";
import { hashBytes } from "../../core/ids.ts";
import type { StoreReader, StoreWriter } from "../../core/ports.ts";
import type { SignedHeader } from "../format/bundle.ts";
import { decodeHeader, type Header, headerHash, writerOf } from "../format/header.ts";
import { timestampMax } from "../hybrid-clock.ts";
import { stateLimits } from "../limits.ts";
import { tables, writerIndexKey } from "./tables.ts";

/** The hash of a header, and the number of stored batches that have it. */
type HeaderRef = { readonly hash: Uint8Array; readonly count: number };

function decodeHeaderRefs(row: Uint8Array | undefined): HeaderRef[] {
  const refs: HeaderRef[] = [];
  if (row === undefined) return refs;
  const reader = new BinaryReader(row);
  while (reader.remaining > 0) {
    refs.push({ hash: reader.bytes(hashBytes), count: reader.u32() });
  }
  return refs;
}

function encodeHeaderRefs(refs: readonly HeaderRef[]): Uint8Array {
  const out = new BinaryWriter();
  for (const { hash, count } of refs) out.bytes(hash).u32(count);
  return out.finish();
}

/** Returns the known headers of a writer with this sequence number. */
export function headersAtSeq(
  store: StoreReader,
  namespace: string,
  writer: Uint8Array,
  seq: bigint,
): HeaderRef[] {
  return decodeHeaderRefs(store.get(writerIndexKey(tables.headersBySeq, namespace, writer, seq)));
}

/** Returns true if a batch of the writer with this timestamp has live entries. */
export function hasHeaderAt(
  store: StoreReader,
  namespace: string,
  writer: Uint8Array,
  stamp: bigint,
): boolean {
  return store.get(writerIndexKey(tables.headersByStamp, namespace, writer, stamp)) !== undefined;
}

/** Returns true if entries of the batch with this header are live. */
export function hasLiveEntries(store: StoreReader, encodedHeader: Uint8Array): boolean {
  const header = decodeHeader(encodedHeader);
  const [, byStamp] = indexKeysOf(header, writerOf(header));
  const hash = headerHash(encodedHeader);
  return decodeHeaderRefs(store.get(byStamp)).some(
    (ref) => ref.count > 0 && equals(ref.hash, hash),
  );
}

/** A header that proves a fork together with another one. */
export type ConflictingHeader = { readonly hash: Uint8Array; readonly stamp: bigint };

/** Returns true if there is another header of the writer with the same sequence number or timestamp, and live entries. */
export function hasConflictingHeaders(store: StoreReader, signed: SignedHeader): boolean {
  return indexKeysOf(signed.header, signed.writer).some(
    (key) => conflictingHashes(store, key, signed).length > 0,
  );
}

/**
 * Returns these headers. One with the same sequence number can have any timestamp; it is searched only among the
 * `stateLimits.forkSearchMax` headers before and after.
 */
export function conflictingHeaders(store: StoreReader, signed: SignedHeader): ConflictingHeader[] {
  const { header, writer } = signed;
  const [bySeq, byStamp] = indexKeysOf(header, writer);
  const { stamp } = header;
  const atStamp = conflictingHashes(store, byStamp, signed).map((hash) => ({ hash, stamp }));
  const wanted = new Set(conflictingHashes(store, bySeq, signed).map(bytesKey));
  if (wanted.size === 0) return atStamp;
  return [...atStamp, ...findByHash(store, signed, wanted)];
}

function conflictingHashes(
  store: StoreReader,
  key: Uint8Array,
  { hash }: SignedHeader,
): Uint8Array[] {
  return decodeHeaderRefs(store.get(key)).flatMap((other) => {
    return other.count > 0 && !equals(other.hash, hash) ? [other.hash] : [];
  });
}

function* findByHash(
  store: StoreReader,
  { header: { namespace, stamp }, writer }: SignedHeader,
  wanted: ReadonlySet<string>,
): Generator<ConflictingHeader> {
  const keyOf = (number: bigint): Uint8Array =>
    writerIndexKey(tables.headersByStamp, namespace, writer, number);
  const limit = stateLimits.forkSearchMax;
  const earlier = { from: keyOf(0n), to: keyOf(stamp), reverse: true, limit };
  const later = { from: keyOf(stamp), to: keyOf(timestampMax), limit };
  for (const range of [earlier, later]) {
    for (const { key, value } of store.range(range)) {
      const found = decodeHeaderRefs(value).find(({ hash }) => wanted.has(bytesKey(hash)));
      if (found === undefined) continue;
      yield { hash: found.hash, stamp: new BinaryReader(key.subarray(key.length - 8)).u64() };
    }
  }
}

/** Keeps a new header of this node's writer even if none of its entries lives, instead of an old one. */
export function keepHeader(tx: StoreWriter, { header, hash, writer }: SignedHeader): void {
  const [bySeq] = indexKeysOf(header, writer);
  const known = decodeHeaderRefs(tx.get(bySeq));
  if (!known.some((other) => equals(other.hash, hash))) {
    tx.put(bySeq, encodeHeaderRefs([...known, { hash, count: 0 }]));
  }
  const { namespace, seq } = header;
  const oldest = seq - BigInt(stateLimits.ownHeadersKept);
  if (oldest > 0n) removeKept(tx, writerIndexKey(tables.headersBySeq, namespace, writer, oldest));
}

/** Removes the headers that were kept for a writer which this node does not use any more. `last` is its last header. */
export function removeKeptHeaders(
  tx: StoreWriter,
  namespace: string,
  writer: Uint8Array,
  last: bigint,
): void {
  for (let kept = 0; kept < stateLimits.ownHeadersKept && BigInt(kept) < last; kept++) {
    const seq = last - BigInt(kept);
    removeKept(tx, writerIndexKey(tables.headersBySeq, namespace, writer, seq));
  }
}

/** Removes headers without live entries from a row. */
function removeKept(tx: StoreWriter, key: Uint8Array): void {
  const known = decodeHeaderRefs(tx.get(key));
  const left = known.filter(({ count }) => count > 0);
  if (left.length < known.length) putHeaderRefs(tx, key, left);
}

function putHeaderRefs(tx: StoreWriter, key: Uint8Array, refs: readonly HeaderRef[]): void {
  if (refs.length === 0) tx.remove(key);
  else tx.put(key, encodeHeaderRefs(refs));
}

/** Two are enough for a proof. The limit stops a writer that forks thousands of times from filling the index. */
const headersPerKeyMax = 8;

/** Returns true if the header is new and there is another one under one of its keys. */
export function addHeader(tx: StoreWriter, { header, hash, writer }: SignedHeader): boolean {
  let forked = false;
  for (const key of indexKeysOf(header, writer)) {
    const known = decodeHeaderRefs(tx.get(key));
    const mine = known.find((other) => equals(other.hash, hash));
    if (mine === undefined && known.length >= headersPerKeyMax) continue;
    if (mine === undefined && known.length > 0) forked = true;
    const others = known.filter((other) => other !== mine);
    tx.put(key, encodeHeaderRefs([...others, { hash, count: (mine?.count ?? 0) + 1 }]));
  }
  return forked;
}

/** Call this when a stored batch with the header is removed. `isKept`: see `keepHeader`. */
export function dropHeader(
  tx: StoreWriter,
  { header, encoded }: { readonly header: Header; readonly encoded: Uint8Array },
  isKept: boolean,
): void {
  const writer = writerOf(header);
  const hash = headerHash(encoded);
  const [bySeq, byStamp] = indexKeysOf(header, writer);
  releaseHeaderRef(tx, bySeq, hash, isKept);
  releaseHeaderRef(tx, byStamp, hash, false);
}

function indexKeysOf(header: Header, writer: Uint8Array): [bySeq: Uint8Array, byStamp: Uint8Array] {
  const { namespace, seq, stamp } = header;
  return [
    writerIndexKey(tables.headersBySeq, namespace, writer, seq),
    writerIndexKey(tables.headersByStamp, namespace, writer, stamp),
  ];
}

function releaseHeaderRef(
  tx: StoreWriter,
  key: Uint8Array,
  hash: Uint8Array,
  isKept: boolean,
): void {
  const left = decodeHeaderRefs(tx.get(key)).flatMap((ref) => {
    if (!equals(ref.hash, hash)) return [ref];
    const count = ref.count - 1;
    return count > 0 || isKept ? [{ ...ref, count: Math.max(0, count) }] : [];
  });
  putHeaderRefs(tx, key, left);
}
