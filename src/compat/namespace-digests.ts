/** The digest of each namespace, as 4c7cefb reported it. The store now keeps sums by shard, which namespaces share. */
import { toHex } from "../core/hex.ts";
import { sha256 } from "../core/identity.ts";
import { limits } from "../core/limits.ts";
import {
  type Accumulator,
  namespaceFingerprint,
  rangeFingerprint,
} from "../state/storage/fingerprints.ts";
import { shardOf } from "../state/storage/shards.ts";
import type { State } from "../state/state.ts";
import { endBound, startBound } from "../state/storage/tables.ts";

export type NamespaceDigest = { name: string; entries: number; digest: string };

/** `status` must stay quick with millions of entries. */
const scannedPerShardMax = 256;

export function digestOf(name: string, sum: Accumulator): NamespaceDigest {
  return { name, entries: sum.count, digest: toHex(sha256(sum.encode())) };
}

/**
 * Namespaces that share a large shard get its digest, and their deletions are not counted. Equal digests still mean equal content, and
 * equal states have equal digests.
 */
export function namespaceDigests(state: State): NamespaceDigest[] {
  state.trySeal();
  const names = state.namespaces(limits.namespacesMax);
  const digests = [...Map.groupBy(names, shardOf)].flatMap(([shard, sharing]) => {
    const sum = rangeFingerprint(state.signed, shard, startBound, endBound);
    return sharing.map((name) => {
      if (sum.count <= scannedPerShardMax)
        return digestOf(name, namespaceFingerprint(state.signed, name));
      return {
        ...digestOf(name, sum),
        entries: sharing.length === 1 ? sum.count : state.valueCount(name),
      };
    });
  });
  return digests.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}
