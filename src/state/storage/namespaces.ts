/**
 * The namespaces of the state. A namespace exists while one of its keys has a value. Entries of peers may create any number
 * of them, so each costs only a small row in the store, which counts its values.
 */
import { decodeUtf8, BinaryReader, BinaryWriter } from "../../core/codec.ts";
import type { StoreReader, StoreWriter } from "../../core/ports.ts";
import { namespaceKey, tables } from "./tables.ts";

/** Returns the number of live entries of a namespace that are not deletions. */
export function countValues(store: StoreReader, namespace: string): number {
  const row = store.get(namespaceKey(namespace));
  return row === undefined ? 0 : new BinaryReader(row).u48();
}

/** Returns the first `limit` namespaces, in order. */
export function listNamespaces(store: StoreReader, limit: number): string[] {
  const range = {
    from: Uint8Array.of(tables.namespaces),
    to: Uint8Array.of(tables.namespaces + 1),
  };
  return Array.from(store.range({ ...range, limit }), ({ key }) => decodeUtf8(key.subarray(1)));
}

/** Updates the counts in one transaction. Call `finish` before it ends. */
export class ValueCounter {
  readonly #tx: StoreWriter;
  readonly #added = new Map<string, number>();

  constructor(tx: StoreWriter) {
    this.#tx = tx;
  }

  add(namespace: string, values: number): void {
    this.#added.set(namespace, (this.#added.get(namespace) ?? 0) + values);
  }

  finish(): void {
    for (const [namespace, added] of this.#added) {
      if (added === 0) continue;
      const count = countValues(this.#tx, namespace) + added;
      const key = namespaceKey(namespace);
      if (count === 0) this.#tx.remove(key);
      else this.#tx.put(key, new BinaryWriter().u48(count).finish());
    }
  }
}
