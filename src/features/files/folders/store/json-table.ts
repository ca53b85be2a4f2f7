import { BinaryWriter, decodeUtf8 } from "../../../../core/codec.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import type { Store, StoreWriter } from "../../../../core/ports.ts";
import { prefixEnd } from "../../../../state/storage/tables.ts";

/** This node's rows in the store of a folder's namespace. Layout: docs/reference/formats/storage.md, "Folders". */
export const folderTables = {
  meta: 32,
  bases: 33,
  blocks: 34,
  intents: 35,
  history: 36,
  conflicts: 37,
  shelf: 38,
  stats: 39,
  gaps: 40,
} as const;

/** Writes rows that only save later work, and returns false if there is no room for them. Audits must work on a full disk. */
export function writeUnlessFull(store: Store, work: (tx: StoreWriter) => void): boolean {
  try {
    store.transaction(work);
    return true;
  } catch (error) {
    if (toCoterieError(error).code !== "STORE_FULL") throw error;
    return false;
  }
}

/** Rows with text keys and JSON values. Changes join the open transaction, if there is one. */
export class JsonTable<Value> {
  readonly #store: Store;
  readonly #table: number;

  constructor(store: Store, table: number) {
    this.#store = store;
    this.#table = table;
  }

  get(key: string): Value | undefined {
    const row = this.#store.get(this.#keyOf(key));
    return row && (JSON.parse(decodeUtf8(row)) as Value);
  }

  /** Removes the row if there is no value. */
  set(key: string, value: Value | undefined): void {
    this.#store.transaction((tx) => {
      if (value === undefined) tx.remove(this.#keyOf(key));
      else tx.put(this.#keyOf(key), new BinaryWriter().text(JSON.stringify(value)).finish());
    });
  }

  /** The first key that is not before this one. See `RangeOptions` for `mayMiss`. */
  seek(key: string, mayMiss = false): string | undefined {
    const range = { from: this.#keyOf(key), to: prefixEnd(this.#keyOf("")), limit: 1, mayMiss };
    const [row] = this.#store.range(range);
    return row && decodeUtf8(row.key.subarray(1));
  }

  /** In the order of their keys. */
  *entries(prefix = "", first = prefix): Generator<[key: string, value: Value]> {
    const [from, to] = [this.#keyOf(first), prefixEnd(this.#keyOf(prefix))];
    for (const { key, value } of this.#store.range({ from, to })) {
      yield [decodeUtf8(key.subarray(1)), JSON.parse(decodeUtf8(value)) as Value];
    }
  }

  #keyOf(key: string): Uint8Array {
    return new BinaryWriter().u8(this.#table).text(key).finish();
  }
}
