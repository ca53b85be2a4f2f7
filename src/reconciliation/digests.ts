/**
 * Digests: number and fingerprint of the entries of a shard from a bound on. The root hash covers the digests of all
 * shards, so two states are equal if their roots are.
 */
import { equals } from "uint8arrays/equals";
import { compareBytes, encodeUtf8, BinaryWriter } from "../core/codec.ts";
import { domainTag, sha256 } from "../core/identity.ts";
import type { Bound, Replica } from "../core/ports.ts";
import { fingerprintOf } from "./negentropy.ts";
import { endBound } from "../state/storage/tables.ts";

/** Number of current entries, and their Negentropy fingerprint (16 bytes). */
export type Digest = { readonly count: number; readonly fingerprint: Uint8Array };
export type ShardDigest = Digest & { readonly shard: string };

export const rootHashBytes = 16;
const rootHashTag = domainTag("coterie/sync/root");
export const emptyDigest: Digest = {
  count: 0,
  fingerprint: fingerprintOf({ count: 0, sum: new Uint8Array(32) }),
};

export function digestOf(replica: Replica, shard: string, from: Bound): Digest {
  const summary = replica.summary(shard, from, endBound);
  return { count: summary.count, fingerprint: fingerprintOf(summary) };
}

/** Digests of all shards with entries from `from` on, in bytewise order of their names. */
export function digestsOf(replica: Replica, from: Bound): ShardDigest[] {
  return replica
    .shards()
    .map((shard) => ({ shard, ...digestOf(replica, shard, from) }))
    .filter((digest) => digest.count > 0)
    .toSorted((a, b) => compareBytes(encodeUtf8(a.shard), encodeUtf8(b.shard)));
}

export function sameDigest(a: Digest, b: Digest): boolean {
  return a.count === b.count && equals(a.fingerprint, b.fingerprint);
}

export function writeDigest(out: BinaryWriter, digest: Digest): void {
  out.varint(digest.count).bytes(digest.fingerprint);
}

export function writeDigests(out: BinaryWriter, digests: readonly ShardDigest[]): void {
  out.varint(digests.length);
  for (const digest of digests) {
    out.prefixed(encodeUtf8(digest.shard));
    writeDigest(out, digest);
  }
}

/** First 16 bytes of SHA-256(tag, digests). */
export function rootHashOf(digests: readonly ShardDigest[]): Uint8Array {
  const out = new BinaryWriter();
  out.bytes(rootHashTag);
  writeDigests(out, digests);
  return sha256(out.view()).subarray(0, rootHashBytes);
}
