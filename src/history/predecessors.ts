/**
 * Tells what a version of a register replaced, so that a node can see the gaps in its history. Reconciliation sends only live entries.
 * Writers name the predecessor in field 8 of the entry. It stays among the unknown fields, since earlier releases accept any content there.
 * For entries without it, a node only knows since when it has received all batches of their author.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import { nonceBytes } from "../core/ids.ts";
import type { StoreReader, StoreWriter } from "../core/ports.ts";
import type { VerifiedBundle } from "../state/format/bundle.ts";
import type { Entry } from "../state/format/entry.ts";
import { metaKey } from "../state/storage/tables.ts";

const field = 8;
const noFields = new Uint8Array(0);

/** `stamp` is 0 if the key had no entry. */
export function withPredecessor(entry: Entry, stamp: bigint): Entry {
  const out = new BinaryWriter().u8(field);
  if (stamp === 0n) out.u8(0);
  else out.u8(8).u64(stamp);
  return { ...entry, unknownFields: out.bytes(fieldsAfterPredecessor(entry)).finish() };
}

export function fieldsAfterPredecessor({ unknownFields: fields = noFields }: Entry): Uint8Array {
  if (fields[0] !== field) return fields;
  const reader = new BinaryReader(fields.subarray(1));
  reader.prefixed(fields.length);
  return reader.bytes(reader.remaining);
}

export function predecessorOf({ unknownFields: fields }: Entry): bigint | undefined {
  if (fields?.[0] !== field) return undefined;
  if (fields[1] === 8) return new BinaryReader(fields.subarray(2)).u64();
  return fields[1] === 0 ? 0n : undefined;
}

const receivedKey = (namespace: string, author: Uint8Array): Uint8Array =>
  metaKey(`received/${author.toHex()}/${namespace}`);

/** The last batch of an author, and the timestamp after which all its batches arrived whole, in order and promptly. */
type Received = { readonly nonce: Uint8Array; readonly seq: bigint; readonly since: bigint };

export function readReceived(
  store: StoreReader,
  namespace: string,
  author: Uint8Array,
): Received | undefined {
  const row = store.get(receivedKey(namespace, author));
  if (row === undefined) return undefined;
  const reader = new BinaryReader(row);
  return { nonce: reader.bytes(nonceBytes), seq: reader.u64(), since: reader.u64() };
}

/** A batch that is late may replace what a third member wrote while this node was away. */
export function noteReceived(
  tx: StoreWriter,
  { header, entries }: VerifiedBundle,
  isLate: boolean,
): void {
  const { namespace, author, nonce, seq, stamp, count } = header;
  const last = readReceived(tx, namespace, author) ?? { nonce, seq: 0n, since: 0n };
  const isSameWriter = equals(last.nonce, nonce);
  if (isSameWriter && seq <= last.seq) return;
  const follows = isSameWriter && seq === last.seq + 1n && !isLate;
  const gapEnd = entries.length < count ? stamp + 1n : follows ? 0n : stamp;
  const row = new BinaryWriter()
    .bytes(nonce)
    .u64(seq)
    .u64(gapEnd > last.since ? gapEnd : last.since);
  tx.put(receivedKey(namespace, author), row.finish());
}
