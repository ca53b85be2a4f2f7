/**
 * The retained copies whose stores are closed. Their number has no limit, so they must cost neither descriptors nor time at a start. A row
 * in the public store has what lists and expiry need. Layout: docs/reference/formats/storage.md.
 */
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import { freeingSpace } from "../core/headroom.ts";
import type { Store } from "../core/ports.ts";
import { unlessReadOnly } from "../state/storage/metadata.ts";
import { metaKey } from "../state/storage/tables.ts";
import type { ScopeId } from "./genesis.ts";

/** `position` and `sinceMs` repeat the mark in the copy's own store, which alone decides its deletion. */
export type ClosedCopy = {
  readonly position: bigint;
  readonly sinceMs: number;
  readonly generation: number;
  readonly values: number;
};

const keyOf = (id: ScopeId): Uint8Array => metaKey(`closed/1/${id}`);

/** A row that cannot be written only costs an opening at the next start. */
export class ClosedCopies {
  readonly #store: Store;
  readonly #copies = new Map<ScopeId, ClosedCopy>();

  constructor(store: Store) {
    this.#store = store;
  }

  get all(): ReadonlyMap<ScopeId, ClosedCopy> {
    return this.#copies;
  }

  /** Returns false if the copy was open when the node stopped, or if the row describes another store, as after a downgrade. */
  load(id: ScopeId, generation: number): boolean {
    const row = this.#store.get(keyOf(id));
    if (row === undefined) return false;
    const reader = new BinaryReader(row);
    const [position, sinceMs] = [reader.u64(), reader.u48()];
    if (reader.u32() !== generation) return false;
    this.#copies.set(id, { position, sinceMs, generation, values: reader.u48() });
    return true;
  }

  add(id: ScopeId, copy: ClosedCopy): void {
    const { position, sinceMs, generation, values } = copy;
    const row = new BinaryWriter().u64(position).u48(sinceMs).u32(generation).u48(values).finish();
    unlessReadOnly(() => this.#store.transaction((tx) => tx.put(keyOf(id), row)));
    this.#copies.set(id, copy);
  }

  delete(id: ScopeId): void {
    unlessReadOnly(() => this.#store.transaction((tx) => tx.remove(keyOf(id)), freeingSpace));
    this.#copies.delete(id);
  }
}
