/**
 * *Leftovers* are the user data that an untrusted member got from members on 0.8.0. They may be the last copy, so it keeps them until a
 * trusted member has taken them (handover.ts), or its operator gives them up. Its next start then erases them (daemon/erase-leftovers.ts).
 */
import { equals } from "uint8arrays/equals";
import { concatBytes } from "../../core/codec.ts";
import { sha256 } from "../../core/identity.ts";
import type { Store, StoreReader, StoreWriter } from "../../core/ports.ts";
import { rangeFingerprint } from "../../state/storage/fingerprints.ts";
import { shardsOf } from "../../state/storage/shards.ts";
import { endBound, metaKey, startBound } from "../../state/storage/tables.ts";
import { directoryNamespaces } from "./keys.ts";

export type Leftovers = {
  /** `released`: they may be erased. That includes the history of a store that has no other leftovers. */
  readonly stage: "none" | "held" | "released";
  readonly shards: readonly string[];
  /** Values and deletions. */
  readonly entries: number;
  readonly digest: Uint8Array;
};

/** The row has the digest of what was released, so that a downgrade cannot add to that. It is empty once the store has been rebuilt. */
const rowKey = metaKey("leftovers/1");

export function leftoversOf(store: StoreReader): Leftovers {
  const shards = [...shardsOf(store)].filter((shard) => !directoryNamespaces.includes(shard));
  const sums = shards.map((shard) => rangeFingerprint(store, shard, startBound, endBound));
  const entries = sums.reduce((sum, { count }) => sum + count, 0);
  const digest = sha256(concatBytes(...sums.map((sum) => sum.bytes())));
  const row = store.get(rowKey);
  const facts = { shards, entries, digest };
  if (entries === 0) return { ...facts, stage: row?.length === 0 ? "none" : "released" };
  return { ...facts, stage: row !== undefined && equals(row, digest) ? "released" : "held" };
}

export async function releaseLeftovers(store: Store, digest: Uint8Array): Promise<void> {
  store.transaction((tx) => tx.put(rowKey, digest));
  await store.flushed();
}

export function noteErased(tx: StoreWriter): void {
  tx.put(rowKey, new Uint8Array(0));
}
