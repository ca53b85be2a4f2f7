/**
 * A writer that is made a reader refills, and its unsent writes stay behind in the store that is set aside (held-scope.ts). They are
 * merged once it may write again, as they are after a denial.
 */
import { peerIdOf } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { Clock, PeerId } from "../core/ports.ts";
import type { Sieve } from "../state/acceptance.ts";
import { decodeBundle } from "../state/format/bundle.ts";
import { metaKey } from "../state/storage/tables.ts";
import type { ScopeCopy } from "./scope-copy.ts";
import type { ScopeSync } from "./scope-sync.ts";

const unsentKey = metaKey("unsent/1");

type UnsentWritesDeps = {
  readonly clock: Clock;
  readonly self: PeerId;
  readonly sync: ScopeSync;
  readonly openSetAside: () => ScopeCopy[];
};

/** Records in a reader's copy that the earlier stores have yet to be merged into it. */
export function noteUnsentWrites({ store }: ScopeCopy): void {
  if (store.get(unsentKey) === undefined)
    store.transaction((tx) => tx.put(unsentKey, Uint8Array.of(1)));
}

/** Takes in this node's own entries like those of a stale peer, so that nothing returns that was deleted meanwhile. */
export async function mergeUnsentWrites({
  clock,
  self,
  sync,
  openSetAside,
}: UnsentWritesDeps): Promise<void> {
  const { state, store } = sync.copy;
  if (store.get(unsentKey) === undefined || !sync.deletions.knowsCollected) return;
  const notDeleted = sync.deletions.sieve(self);
  // A folder publishes its files anew when it rejoins its directory.
  const sieve: Sieve = (bundle) =>
    notDeleted({ ...bundle, entries: bundle.entries.filter(({ entry }) => entry.type !== "path") });
  const isOwn = (bundle: Uint8Array): boolean =>
    peerIdOf(decodeBundle(bundle).header.author) === self;
  for (const old of openSetAside()) {
    for (const batches of old.state.batchSlices(limits.backupSliceBytes)) {
      if (!sync.mayWrite(self) || !sync.deletions.knowsCollected) return;
      state.ingestSifted(
        batches.map(({ bundle }) => bundle).filter(isOwn),
        self,
        clock.wallMs(),
        sieve,
      );
      await (store.congestion?.() ?? clock.sleep(0));
    }
  }
  store.transaction((tx) => tx.remove(unsentKey));
  sync.reconcile();
}
