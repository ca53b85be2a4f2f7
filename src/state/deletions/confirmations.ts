/**
 * How much of this store each member is known to have had: all of it, as of the last time that their states were equal. Deletions
 * wait for that before they are collected.
 */
import { equals } from "uint8arrays/equals";
import { BinaryReader, BinaryWriter } from "../../core/codec.ts";
import type { PeerId, Store, StoreReader } from "../../core/ports.ts";
import { collectIntervalMs } from "../storage/deletions.ts";
import { timestampMs } from "../hybrid-clock.ts";
import { readStoreId, storeIdBytes } from "../storage/metadata.ts";
import { metaKey } from "../storage/tables.ts";

/** It covers the entries up to both this batch number and this timestamp, since a session leaves out those ahead of the slower clock. */
export type Confirmation = { readonly batchNumber: number; readonly stamp: bigint };

const nothing: Confirmation = { batchNumber: 0, stamp: 0n };

const confirmationKey = (member: PeerId): Uint8Array => metaKey(`confirmed/1/${member}`);

export function readConfirmation(store: StoreReader, member: PeerId): Confirmation {
  const row = store.get(confirmationKey(member));
  if (row === undefined) return nothing;
  const reader = new BinaryReader(row);
  // A repair gives the store a new id, and its batches new numbers.
  if (!equals(reader.bytes(storeIdBytes), readStoreId(store))) return nothing;
  return { batchNumber: reader.u48(), stamp: reader.u64() };
}

/** Saves a confirmation unless it is hardly news, so that an idle node seldom writes. Returns true if it did. */
export function noteConfirmation(
  store: Store,
  member: PeerId,
  { batchNumber, stamp }: Confirmation,
  gracePeriodMs: number,
): boolean {
  const before = readConfirmation(store, member);
  const isNews =
    batchNumber > before.batchNumber ||
    timestampMs(stamp - before.stamp) > collectIntervalMs(gracePeriodMs);
  if (!isNews) return false;
  const row = new BinaryWriter().bytes(readStoreId(store)).u48(batchNumber).u64(stamp);
  store.transaction((tx) => tx.put(confirmationKey(member), row.finish()));
  return true;
}

/** Returns what all of these members have confirmed. */
export function confirmedByAll(store: StoreReader, members: readonly PeerId[]): Confirmation {
  let [batchNumber, stamp] = [Number.MAX_SAFE_INTEGER, 2n ** 64n];
  for (const member of members) {
    const one = readConfirmation(store, member);
    if (one === nothing) return nothing;
    batchNumber = Math.min(batchNumber, one.batchNumber);
    if (one.stamp < stamp) stamp = one.stamp;
  }
  return { batchNumber, stamp };
}
