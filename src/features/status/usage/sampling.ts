/** Chooses the few rows of a store that a report reads, and divides known totals by what they show. */
import { BinaryReader, decodeUtf8 } from "../../../core/codec.ts";
import type { StoreReader } from "../../../core/ports.ts";
import { findNthItem, rangeFingerprint } from "../../../state/storage/fingerprints.ts";
import { locate } from "../../../state/storage/range-index.ts";
import {
  endBound,
  type EntryLocator,
  keyTextOf,
  namespacePrefix,
  prefixEnd,
  startBound,
} from "../../../state/storage/tables.ts";
import { usageLimits } from "./limits.ts";

/** Lets other work run, and rejects if the report was aborted. */
export type Pause = () => Promise<void>;

const goldenRatio = (1 + Math.sqrt(5)) / 2;

/** Yields the namespaces of a table whose keys begin with one, with one seek for each. */
export function* namespacesIn(store: StoreReader, table: number): Generator<string> {
  let from: Uint8Array = Uint8Array.of(table, 0);
  for (;;) {
    const [row] = store.range({ from, to: Uint8Array.of(table + 1), limit: 1 });
    if (row === undefined) return;
    const name = keyTextOf(row.key, 1);
    from = prefixEnd(row.key.subarray(0, name.length + 2));
    yield decodeUtf8(name);
  }
}

export function firstEntries(store: StoreReader, namespace: string, limit: number): EntryLocator[] {
  const from = namespacePrefix(namespace);
  return Array.from(store.range({ from, to: prefixEnd(from), limit }), ({ value }) => {
    const row = new BinaryReader(value);
    return { batchNumber: row.u48(), index: row.u8() };
  });
}

/** Returns positions spread below `length`. Equal steps could keep hitting one of several writers that take turns. */
export function samplePositions(length: number): number[] {
  const { sampleRows } = usageLimits;
  return Array.from({ length: sampleRows }, (_, at) =>
    Math.floor(((at + ((at * at * goldenRatio) % 1)) * length) / sampleRows),
  );
}

/** Each of the returned entries stands for `weight` entries of the shard. */
export async function sampleShard(
  store: StoreReader,
  shard: string,
  pause: Pause,
): Promise<{ entries: EntryLocator[]; weight: number }> {
  const { count } = rangeFingerprint(store, shard, startBound, endBound);
  const entries: EntryLocator[] = [];
  for (const position of samplePositions(count)) {
    const item = findNthItem(store, shard, position);
    const entry = item && locate(store, shard, item);
    if (entry !== undefined) entries.push(entry);
    await pause();
  }
  return { entries, weight: count / usageLimits.sampleRows };
}

/** Divides `bytes` into whole numbers in proportion to the weights. Concurrent deletions can make it negative, which counts as 0. */
export function apportion(bytes: number, weights: readonly number[]): number[] {
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  let weightSoFar = 0;
  let given = 0;
  return weights.map((weight) => {
    weightSoFar += weight;
    const share = Math.round((Math.max(0, bytes) * weightSoFar) / total) - given;
    given += share;
    return share;
  });
}
