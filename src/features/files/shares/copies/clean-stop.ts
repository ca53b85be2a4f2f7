/**
 * A *stop record* of the packs spares a start the search for lost blocks (copy-repair.ts). A clean stop writes it if no copy is damaged. Any change to
 * the packs or their rows voids it, as does a repair of the store. Audits and proofs never rely on it.
 */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { BinaryReader, BinaryWriter } from "../../../../core/codec.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import { unlessFailing } from "../../../../host/files.ts";
import { fileStamp, isRecent } from "../../../../host/store/clean-stop.ts";
import { sizeOf } from "../../../../host/store/store-folder.ts";
import { unlessReadOnly } from "../../../../state/storage/metadata.ts";
import { metaKey } from "../../../../state/storage/tables.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { decodePackRow, keySuffix, rowKinds, rowRange } from "../blocks/index-rows.ts";
import { fileLimits } from "../limits.ts";

type StopRecordDeps = Pick<FeatureContext, "store" | "state" | "paths" | "log">;

const recordKey = metaKey("pack-seal/1");

/**
 * Returns when all copies were found whole, unless the stop record is void or too old. Call it before the block store opens. It removes the stop record,
 * which would otherwise fit again if a later pack were lost and collected.
 */
export function takePackStopRecord(deps: StopRecordDeps): number | undefined {
  const row = deps.store.get(recordKey);
  if (row === undefined) return undefined;
  const record = new BinaryReader(new Uint8Array(row));
  unlessReadOnly(() => deps.store.transaction((tx) => tx.remove(recordKey)));
  const wholeAt = record.u48();
  const isUnchanged = digestOf(deps)?.equals(record.bytes(record.remaining));
  return isUnchanged && isRecent(wholeAt, fileLimits.stopRecordValidMs) ? wholeAt : undefined;
}

/** Call it after the block store has closed. A failure only costs a search. */
export function writePackStopRecord(deps: StopRecordDeps, wholeAt: number): void {
  try {
    const digest = digestOf(deps);
    if (digest === undefined) return;
    const row = new BinaryWriter().u48(Math.floor(wholeAt)).bytes(digest).finish();
    deps.store.transaction((tx) => tx.put(recordKey, row));
  } catch (error) {
    const { code, message: reason } = toCoterieError(error);
    deps.log.info("the next start will look for damaged shares", { code, reason });
  }
}

/** Undefined if there are no packs, or one with needed blocks is missing or too short. */
function digestOf({ store, state, paths }: StopRecordDeps): Buffer | undefined {
  const packs: unknown[] = [];
  for (const { key, value } of store.range(rowRange(rowKinds.packs))) {
    const file = join(paths.blocks, `${keySuffix(key).toHex()}.pack`);
    const { indexedTo, live } = decodePackRow(value);
    if (live > 0 && (unlessFailing(() => sizeOf(file)) ?? 0) < indexedTo) return undefined;
    packs.push([indexedTo, live, fileStamp(file)]);
  }
  if (packs.length === 0) return undefined;
  return createHash("sha256").update(state.storeId).update(JSON.stringify(packs)).digest();
}
