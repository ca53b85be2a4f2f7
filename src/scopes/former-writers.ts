/**
 * Releases up to 0.4.0 exchanged no version vectors in scopes, so nobody vouches for the writers that had gone by the upgrade, and their
 * deleted values would pass for unsent ones. Once all holders have confirmed a copy, none of them has an entry that it lacks. It then
 * vouches for every writer that its entries name, up to the latest timestamp that they give.
 *
 * Only a copy that was ready before the upgrade does this, and only once. Any other learns its vector from a writer: it may have been
 * filled from a repaired copy, whose lost entries come back when a removed member is readmitted.
 */
import { bytesKey } from "../core/codec.ts";
import type { Store, StoreReader, StoreWriter } from "../core/ports.ts";
import { changesAfter } from "../state/change-feed.ts";
import type { Confirmation } from "../state/confirmations.ts";
import { decodeEntry } from "../state/entry.ts";
import { revisionOf } from "../state/live-entries.ts";
import { metaKey } from "../state/tables.ts";
import type { VersionVector } from "../state/version-vector.ts";
import type { WriterStamp } from "../state/write.ts";

const doneKey = metaKey("vouched/1");
const changesPerPage = 512;

export function mustVouchForFormerWriters(store: StoreReader): boolean {
  return store.get(doneKey) === undefined;
}

/** Call this when the copy has vouched, or when it becomes ready and so must never do it. */
export function endVouching(tx: StoreWriter): void {
  tx.put(doneKey, Uint8Array.of(1));
}

/** Rejects with errors of the store, and of `breathe`. */
export async function vouchForFormerWriters(
  store: Store,
  versions: VersionVector,
  confirmed: Confirmation,
  breathe: () => Promise<void>,
): Promise<void> {
  const end = revisionOf(confirmed.batchNumber + 1, 0);
  const latest = new Map<string, WriterStamp>();
  for (let after = 0n; ; await breathe()) {
    const page = changesAfter(store, after, changesPerPage).filter(
      ({ revision }) => revision < end,
    );
    for (const { writer, stamp, encoded } of page) {
      for (const named of [{ writer, stamp }, ...(decodeEntry(encoded).context ?? [])]) {
        const name = bytesKey(named.writer);
        if (named.stamp > (latest.get(name)?.stamp ?? 0n)) latest.set(name, named);
      }
    }
    if (page.length < changesPerPage) break;
    after = page.at(-1)!.revision;
  }
  versions.merge([...latest.values()], confirmed.stamp);
  store.transaction(endVouching);
}
