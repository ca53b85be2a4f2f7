/**
 * At each start, the store notes its latest timestamp as a *restart*. Any start may have been from a snapshot, so the writer may have
 * forgotten entries right after a restart, and no checkpoint of a log may reach across one.
 *
 *     a snapshot has the items 1 to 20, and the node then appends 21
 *     the snapshot starts, notes the timestamp of 20, and appends 22 to 40
 *     checkpoints cover 1 to 20, and 22 to 40; one from 1 to 40 would replace 21 on every member
 */
import { BinaryReader, BinaryWriter } from "../../core/codec.ts";
import type { Store, StoreReader } from "../../core/ports.ts";
import { stateLimits } from "../limits.ts";
import { putWithNext } from "../storage/metadata.ts";
import { metaKey } from "../storage/tables.ts";

const restartsKey = metaKey("restarts/1");

/** Call this at a start, before the first write. */
export function noteRestart(store: Store, lastStamp: bigint): void {
  const known = readRestarts(store);
  if (lastStamp === (known.at(-1) ?? 0n)) return;
  const out = new BinaryWriter();
  for (const stamp of [...known, lastStamp].slice(-stateLimits.restartsKept)) out.u64(stamp);
  putWithNext(store, restartsKey, out.finish());
}

export function readRestarts(store: StoreReader): bigint[] {
  const reader = new BinaryReader(store.get(restartsKey) ?? new Uint8Array(0));
  const stamps: bigint[] = [];
  while (reader.remaining > 0) stamps.push(reader.u64());
  return stamps;
}
