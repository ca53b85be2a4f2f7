/** When a store was last in sync with the network, and how that is saved and sent. */
import { BinaryReader, BinaryWriter } from "../core/codec.ts";
import type { Store, StoreReader } from "../core/ports.ts";
import { metaKeys } from "../state/storage/metadata.ts";

/**
 * A time in Unix milliseconds, or:
 *
 *  - `never`: the store is new, so it has missed no deletion.
 *  - `unknown`: it may have missed any deletion, as after a repair.
 */
export type LastSync = number | "never" | "unknown";

export type SavedRecency = {
  readonly lastSync: LastSync;
  /** Since when the node has been in sync only with outdated ones; undefined if it has not. */
  readonly aloneSinceMs?: number | undefined;
};

/** Stores, backups and hellos have one number, `equalMs`, for all three cases. */
const codes = { never: 0, unknown: 1 } as const;

export function encodeLastSync(lastSync: LastSync): number {
  return typeof lastSync === "number" ? lastSync : codes[lastSync];
}

export function decodeLastSync(equalMs: number): LastSync {
  if (equalMs === codes.never) return "never";
  return equalMs === codes.unknown ? "unknown" : equalMs;
}

/** True if the store has been in sync, but possibly not since this time. */
export function isStaleAt(lastSync: LastSync, wallMs: number): boolean {
  return lastSync === "unknown" || (lastSync !== "never" && lastSync < wallMs);
}

/** Any time is later than `unknown`, which is later than `never`. */
export function laterSync(a: LastSync, b: LastSync): LastSync {
  return encodeLastSync(a) < encodeLastSync(b) ? b : a;
}

export function readRecency(store: StoreReader): SavedRecency {
  const row = store.get(metaKeys.recency);
  if (row === undefined) return { lastSync: "never" };
  const reader = new BinaryReader(row);
  const lastSync = decodeLastSync(Number(reader.u64()));
  return { lastSync, aloneSinceMs: Number(reader.u64()) || undefined };
}

export function saveRecency(store: Store, { lastSync, aloneSinceMs = 0 }: SavedRecency): void {
  const row = new BinaryWriter().u64(BigInt(encodeLastSync(lastSync))).u64(BigInt(aloneSinceMs));
  store.transaction((tx) => tx.put(metaKeys.recency, row.finish()));
}
