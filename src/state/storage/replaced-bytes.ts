/** A write loads the values that it replaces and copies them to the history, so they count towards the size of its transaction. */
import type { StoreReader } from "../../core/ports.ts";
import { recordType } from "../format/entry.ts";
import { liveEntries } from "./live-entries.ts";
import { type KeyRef, keyRefOf } from "./tables.ts";

/** The entries of counters and sets are small, and logs and documents are deleted in slices. */
const largeTypes = new Set(["register", "multi", recordType]);

/** Returns the most that writes of these keys can replace. Throws errors of the store. */
export function replacedBytes(
  store: StoreReader,
  namespace: string,
  keys: Iterable<Omit<KeyRef, "namespace">>,
): number {
  let bytes = 0;
  for (const key of keys) {
    if (!largeTypes.has(key.type)) continue;
    for (const { encoded } of liveEntries(store, keyRefOf(namespace, key))) bytes += encoded.length;
  }
  return bytes;
}
