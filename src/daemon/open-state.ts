import type { Store } from "../core/ports.ts";
import { StateWithHistory } from "../history/state-with-history.ts";
import { openStore, type StoreOptions } from "../host/store/store.ts";
import {
  dataFileInode,
  storeOrigin,
  storePlace,
  surroundingsOf,
} from "../host/store/store-origin.ts";
import { systemRandom } from "../host/system.ts";
import type { StateDeps } from "../state/state-deps.ts";
import type { LoadedNode } from "./setup.ts";
import { Roster } from "../trust/roster.ts";

/**
 * Opens the replicated state; the caller closes the store. Adds the stored statements about members to `roster`. Throws
 * `STORE_VERSION` and errors of the store.
 */
export function openState(
  { paths, identity, network }: Pick<LoadedNode, "paths" | "identity" | "network">,
  {
    roster = new Roster(network.id),
    quotaBytes,
    nowMs,
    keepsSchema = false,
    ...storeOptions
  }: Pick<StateDeps, "roster" | "quotaBytes" | "nowMs" | "keepsSchema"> & StoreOptions = {},
): {
  store: Store & AsyncDisposable;
  state: StateWithHistory;
} {
  const store = openStore(paths.store, storeOptions);
  try {
    const origin = storeOrigin(paths.root);
    const deps = {
      store,
      identity,
      network: network.id,
      random: systemRandom,
      origin: JSON.stringify(origin),
      place: storePlace(origin, surroundingsOf(paths.root, origin)),
      inode: dataFileInode(paths.root),
      roster,
      keepsSchema,
      ...(quotaBytes && { quotaBytes }),
      ...(nowMs && { nowMs }),
    };
    return { store, state: new StateWithHistory(deps) };
  } catch (error) {
    void store.close();
    throw error;
  }
}
