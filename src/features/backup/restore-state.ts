/** Writes the public state of a backup into a new store, as if a peer had sent it. */
import { badFormat } from "../../core/codec.ts";
import type { PeerId, Store } from "../../core/ports.ts";
import { saveRecency } from "../../reconciliation/recency.ts";
import { oldestDeletions } from "../../state/deletions.ts";
import { stateHash, type StateHash } from "../../state/fingerprints.ts";
import type { State } from "../../state/state.ts";
import type { BackupInfo } from "./format.ts";

/**
 * The wall clock for restored entries, later than any timestamp. By this machine's clock, entries from the future would be
 * quarantined in memory, and lost when this process ends.
 */
const timestampMsMax = 2 ** 48;
const removedAtOnce = 1_000;

/** Throws `BAD_FORMAT`. */
export function restoreBundles(state: State, bundles: readonly Uint8Array[], from: PeerId): void {
  const results = state.ingestAll(bundles, from, timestampMsMax);
  const refusal = results.find(({ refused }) => refused > 0);
  if (refusal !== undefined) badFormat(refusal.reason ?? "an entry was refused");
}

/** Call this after the last bundle. Returns why the state is not the one that was backed up, if so. */
export function finishBundles(state: State, sum: StateHash): string | undefined {
  removeCollected(state, sum.entries);
  const { digest, entries } = stateHash(state);
  if (digest === sum.digest) return undefined;
  return `its entries (${entries}) do not match its digest (of ${sum.entries} entries)`;
}

/** Removes deletions that the node collected after they were written to the backup. It collects the oldest first. */
function removeCollected(state: State, entries: number): void {
  for (let left = stateHash(state).entries - entries; left > 0; left -= removedAtOnce) {
    const oldest = oldestDeletions(state.signed, Math.min(left, removedAtOnce));
    if (state.remove(oldest) === 0) return;
  }
}

/** Tells the restored node how old its state is, so that nothing comes back that was deleted long ago. */
export function restoreRecency(store: Store, info: Pick<BackupInfo, "createdAt">): void {
  saveRecency(store, info.createdAt);
}
