/**
 * Remembers under which names this node has held each complete root. The replicated state knows only
 * the current versions, so nothing else tells a replaced share from a removed one.
 */
import { decodeUtf8 } from "../../../../core/codec.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import { freeingSpace } from "../../../../core/headroom.ts";
import type { Clock, Log, Store } from "../../../../core/ports.ts";
import { metaKey, prefixEnd } from "../../../../state/storage/tables.ts";
import { decodeU48, encodeU48, type RootRow } from "../blocks/index-rows.ts";

export type HeldVersionsDeps = {
  readonly store: Store;
  readonly clock: Pick<Clock, "wallMs">;
  readonly log: Log;
};

/** The names of a root, each with the time since which this node has had it complete, in Unix ms. */
type Names = Map<string, number>;

const rowPrefix = "share-held/1/";

/** True if a root cannot be evicted. */
export const isRetained = (row: RootRow | undefined): row is RootRow =>
  row?.reasons.some((reason) => reason !== "cached") === true;

/** True if a root counts as a copy of its share. */
export const isHeld = (row: RootRow | undefined): boolean => isRetained(row) && row.complete;

export class HeldVersions {
  readonly #deps: HeldVersionsDeps;
  readonly #byRoot = new Map<string, Names>();

  constructor(deps: HeldVersionsDeps) {
    this.#deps = deps;
    const from = metaKey(rowPrefix);
    for (const { key, value } of deps.store.range({ from, to: prefixEnd(from) })) {
      const [root = "", ...name] = decodeUtf8(key.subarray(from.length)).split("/");
      this.#remember(root, name.join("/"), decodeU48(value));
    }
  }

  all(): [root: string, names: ReadonlyMap<string, number>][] {
    return [...this.#byRoot];
  }

  has(root: string): boolean {
    return this.#byRoot.has(root);
  }

  namesOf(root: string): readonly string[] {
    return [...(this.#byRoot.get(root)?.keys() ?? [])];
  }

  /** Records that this node has all of a root, as a version of this name. */
  add(root: string, name: string): void {
    if (this.#byRoot.get(root)?.has(name)) return;
    const storedAt = Math.floor(this.#deps.clock.wallMs());
    this.#remember(root, name, storedAt);
    this.#save(root, name, encodeU48(storedAt));
  }

  /** Records that a name no longer needs the root. */
  remove(root: string, name: string): void {
    const names = this.#byRoot.get(root);
    if (!names?.delete(name)) return;
    if (names.size === 0) this.#byRoot.delete(root);
    this.#save(root, name, undefined);
  }

  #remember(root: string, name: string, storedAt: number): void {
    this.#byRoot.getOrInsert(root, new Map()).set(name, storedAt);
  }

  #save(root: string, name: string, row: Uint8Array | undefined): void {
    const { log, store } = this.#deps;
    const key = metaKey(`${rowPrefix}${root}/${name}`);
    try {
      store.transaction(
        (tx) => (row === undefined ? tx.remove(key) : tx.put(key, row)),
        freeingSpace,
      );
    } catch (error) {
      // The row then reaches the disk no later than an update of the share does.
      if (row !== undefined) store.putWithNext?.(key, row);
      const { code, message: reason } = toCoterieError(error);
      log.warn("could not save the names of a share's copy", { root, code, reason });
    }
  }
}
