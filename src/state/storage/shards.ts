/**
 * Shards: the parts of the state that reconciliation compares. Entries are divided by namespace: each system namespace has a
 * shard, and 16 shards have all others. So the cost of a comparison does not depend on how many namespaces members create.
 */
import { decodeUtf8, encodeUtf8 } from "../../core/codec.ts";
import { sha256 } from "../../core/identity.ts";
import { systemNamespaces } from "../../core/ids.ts";
import type { StoreReader } from "../../core/ports.ts";
import { prefixEnd, tables } from "./tables.ts";

/** Returns the shard that has the entries of a namespace: its own name, or the first hexadecimal digit of its SHA-256. */
export function shardOf(namespace: string): string {
  return systemNamespaces.includes(namespace)
    ? namespace
    : sha256(encodeUtf8(namespace)).toHex().slice(0, 1);
}

/** Yields the shards with entries, in order, with one seek for each. */
export function* shardsOf(store: StoreReader): Generator<string> {
  let from: Uint8Array = Uint8Array.of(tables.order);
  const to = Uint8Array.of(tables.order + 1);
  for (;;) {
    let key: Uint8Array | undefined;
    for (const row of store.range({ from, to, limit: 1 })) key = row.key;
    if (key === undefined) return;
    const end = key.indexOf(0, 1);
    yield decodeUtf8(key.subarray(1, end));
    from = prefixEnd(key.subarray(0, end + 1));
  }
}
