import type { Store, StoreReader } from "../../src/core/ports.ts";
import { memoryStore } from "../../harness/memory-store.ts";

/** Counts the rows that are read, inside of transactions and outside. */
export function countingStore(): { readonly store: Store; rows: number } {
  const inner = memoryStore();
  const count = <Reader extends StoreReader>(reader: Reader): Reader => ({
    ...reader,
    get: (key) => {
      counter.rows++;
      return reader.get(key);
    },
    *range(options) {
      for (const row of reader.range(options)) {
        counter.rows++;
        yield row;
      }
    },
  });
  const transaction: Store["transaction"] = (work) => inner.transaction((tx) => work(count(tx)));
  const counter = { store: { ...count(inner), transaction }, rows: 0 };
  return counter;
}
