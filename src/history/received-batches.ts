/**
 * Records since when this node has received every batch of an author, so that it can see the gaps in its history. Reconciliation sends
 * only live entries, so a node that was away misses the versions in between. Most entries name their predecessor (state/format/entry.ts),
 * and this record serves those that do not.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import { nonceBytes } from "../core/ids.ts";
import type { StoreReader, StoreWriter } from "../core/ports.ts";
import type { VerifiedBundle } from "../state/format/bundle.ts";
import { isRedaction } from "../state/format/header.ts";
import { metaKey } from "../state/storage/tables.ts";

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
  if (isRedaction(header)) return;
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
