/**
 * Counts how many bytes the live entries of each author have. There are few authors and many entries, so each author has one
 * row, which is written once per transaction. Deletions are counted separately, since quota.ts has other limits for them.
 */
import { bytesKey, BinaryReader, BinaryWriter } from "../../core/codec.ts";
import { authorBytes } from "../../core/ids.ts";
import type { StoreReader, StoreWriter } from "../../core/ports.ts";
import { tables, usageKey } from "./tables.ts";

/** In bytes. */
export type Usage = { values: number; deletions: number };

/** Counted for each entry in addition to its encoded bytes: its rows in the indexes, and its part of the batch. */
export const bytesPerEntry = 256;

export function addToUsage(usage: Usage, encodedBytes: number, isDeletion: boolean): void {
  usage[isDeletion ? "deletions" : "values"] += encodedBytes + bytesPerEntry;
}

export function footprintOf({ values, deletions }: Usage): number {
  return values + deletions;
}

/** Returns the usage of an author, or of all. */
export function readUsage(store: StoreReader, author?: Uint8Array): Usage {
  const row = store.get(usageKey(author));
  return row === undefined ? { values: 0, deletions: 0 } : decodeUsage(row);
}

/** Yields the authors that have live entries. */
export function* authorUsages(store: StoreReader): Generator<Usage & { author: Uint8Array }> {
  const range = { from: Uint8Array.of(tables.usage, 0), to: Uint8Array.of(tables.usage + 1) };
  for (const { key, value } of store.range(range)) {
    yield { author: key.slice(1), ...decodeUsage(value) };
  }
}

function decodeUsage(row: Uint8Array): Usage {
  const reader = new BinaryReader(row);
  return { values: reader.u48(), deletions: reader.u48() };
}

/** Updates the rows in one transaction. Call `finish` before it ends. */
export class UsageCounter {
  readonly #tx: StoreWriter;
  readonly #changes = new Map<string, { readonly author: Uint8Array; readonly change: Usage }>();

  constructor(tx: StoreWriter) {
    this.#tx = tx;
  }

  /** `sign` is -1 for entries that were removed. `writer` starts with the author. */
  add(writer: Uint8Array, { values, deletions }: Usage, sign: 1 | -1 = 1): void {
    const author = writer.subarray(0, authorBytes);
    const name = bytesKey(author);
    const change = this.#changes.get(name)?.change ?? { values: 0, deletions: 0 };
    change.values += sign * values;
    change.deletions += sign * deletions;
    this.#changes.set(name, { author, change });
  }

  finish(): void {
    const sum = { values: 0, deletions: 0 };
    for (const { author, change } of this.#changes.values()) {
      this.#write(author, change);
      sum.values += change.values;
      sum.deletions += change.deletions;
    }
    this.#write(undefined, sum);
  }

  #write(author: Uint8Array | undefined, change: Usage): void {
    if (change.values === 0 && change.deletions === 0) return;
    const before = readUsage(this.#tx, author);
    const [values, deletions] = [
      before.values + change.values,
      before.deletions + change.deletions,
    ];
    const key = usageKey(author);
    if (values + deletions === 0) this.#tx.remove(key);
    else this.#tx.put(key, new BinaryWriter().u48(values).u48(deletions).finish());
  }
}
