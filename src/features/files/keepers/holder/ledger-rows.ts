/** The rows of one keeper's ledger in the namespace's store. Layout: docs/reference/formats/keepers.md. */
import { concatBytes } from "../../../../core/codec.ts";
import { publicKeyOf } from "../../../../core/ids.ts";
import type { PeerId, Row, Store } from "../../../../core/ports.ts";
import { keyAfter, prefixEnd } from "../../../../state/storage/tables.ts";

const table = 48;
const parts = {
  position: 0,
  entries: 1,
  blocks: 2,
  lost: 3,
  lostObjects: 4,
  spans: 5,
  paths: 6,
  past: 7,
  history: 8,
  unlocked: 9,
} as const;
const rowsPerSlice = 512;

export type Part = keyof typeof parts;

export class LedgerRows {
  readonly store: Store;
  readonly #prefix: Uint8Array;

  constructor(store: Store, keeper: PeerId) {
    this.store = store;
    this.#prefix = concatBytes(Uint8Array.of(table), publicKeyOf(keeper).subarray(0, 8));
  }

  key(part: Part, name: Uint8Array = new Uint8Array(0)): Uint8Array {
    return concatBytes(this.#prefix, Uint8Array.of(parts[part]), name);
  }

  get(part: Part, name?: Uint8Array): Uint8Array | undefined {
    return this.store.get(this.key(part, name));
  }

  first(part: Part): Row | undefined {
    const from = this.key(part);
    const [row] = [...this.store.range({ from, to: prefixEnd(from), limit: 1 })];
    return row;
  }

  /** Yields the rows of the parts from `first` to `last`. */
  *slices(first: Part, last = first): Generator<Row[]> {
    const to = prefixEnd(this.key(last));
    for (let from = this.key(first); ;) {
      const rows = [...this.store.range({ from, to, limit: rowsPerSlice })];
      if (rows.length === 0) return;
      yield rows;
      from = keyAfter(rows.at(-1)!.key);
    }
  }
}
