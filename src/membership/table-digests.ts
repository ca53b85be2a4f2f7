/**
 * Digests of the member table, by which two nodes find the updates that they disagree on. Updates are grouped into a tree of buckets by
 * the first three hexadecimal digits of the member's key. The nodes take turns to descend into the buckets that differ, and neither
 * keeps any state for that. See docs/reference/formats/wire.md, "Comparing member tables".
 */
import { BinaryReader } from "../core/codec.ts";
import { sha256 } from "../core/identity.ts";
import type { PeerId } from "../core/ports.ts";
import { membershipLimits } from "./limits.ts";
import {
  type BucketDigest,
  bucketCount,
  encodeMemberUpdate,
  type MemberUpdate,
} from "./messages.ts";

const fanout = 16;
const firstLeaf = bucketCount - fanout ** 3;

type Bucket = { digest: bigint; readonly peers: Set<PeerId> };

type Difference = {
  /** For the other node to compare next. A digest of 0 asks for all updates in the bucket. */
  readonly digests: readonly BucketDigest[];
  /** Members whose updates the other node may lack. */
  readonly peers: readonly PeerId[];
};

export class TableDigests {
  readonly #buckets = new Map<number, Bucket>();
  readonly #hashes = new Map<PeerId, bigint>();

  /** Replaces or removes the update of a member. */
  set(
    { peer, publicKey }: { readonly peer: PeerId; readonly publicKey: Uint8Array },
    update: MemberUpdate | undefined,
  ): void {
    const hash =
      update === undefined ? 0n : new BinaryReader(sha256(encodeMemberUpdate(update))).u64();
    const change = hash - (this.#hashes.get(peer) ?? 0n);
    if (change === 0n) return;
    if (update === undefined) this.#hashes.delete(peer);
    else this.#hashes.set(peer, hash);
    const leaf = firstLeaf + (publicKey[0]! << 4) + (publicKey[1]! >> 4);
    for (let index = leaf; index >= 0; index = Math.floor((index - 1) / fanout)) {
      const bucket = this.#buckets.getOrInsert(index, { digest: 0n, peers: new Set() });
      bucket.digest = BigInt.asUintN(64, bucket.digest + change);
      if (update === undefined) bucket.peers.delete(peer);
      else bucket.peers.add(peer);
    }
  }

  /** Bucket 0 is the whole table. */
  digestOf(bucket: number): bigint {
    return this.#buckets.get(bucket)?.digest ?? 0n;
  }

  compare(theirs: readonly BucketDigest[]): Difference {
    const next = new Map<number, bigint>();
    const peers = new Set<PeerId>();
    for (const [bucket, digest] of theirs) {
      if (digest === this.digestOf(bucket)) continue;
      const own = this.#buckets.get(bucket)?.peers ?? new Set();
      if (digest !== 0n && bucket < firstLeaf && own.size > membershipLimits.unsplitUpdatesMax) {
        for (let child = fanout * bucket + 1; child <= fanout * (bucket + 1); child++) {
          next.set(child, this.digestOf(child));
        }
        continue;
      }
      for (const peer of own) peers.add(peer);
      if (digest !== 0n) next.set(bucket, 0n);
    }
    return { digests: [...next].toSorted(([a], [b]) => a - b), peers: [...peers] };
  }
}
