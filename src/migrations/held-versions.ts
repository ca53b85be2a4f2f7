import { equals } from "uint8arrays/equals";
import { toCoterieError } from "../core/errors.ts";
import { BlockIndex } from "../features/files/shares/blocks/block-index.ts";
import { keyFromCid, parseRootCid } from "../features/files/transfer/cid.ts";
import {
  HeldVersions,
  type HeldVersionsDeps,
  isHeld,
} from "../features/files/shares/copies/held-versions.ts";
import { sharePages } from "../features/files/shares/share-state.ts";
import type { State } from "../state/state.ts";
import { putWithNext } from "../state/storage/metadata.ts";
import { metaKey } from "../state/storage/tables.ts";

/** It has the id of the store, so that a repair, which may lose records, makes this run again. */
const doneKey = metaKey("share-held/recorded");

/**
 * Records the copies that releases before 0.6.0 have made. It must run before the node receives
 * anything, since the first message may replace a share.
 */
export function recordHeldVersions(deps: HeldVersionsDeps, state: State): void {
  const { store, log } = deps;
  try {
    const done = store.get(doneKey);
    if (done !== undefined && equals(done, state.storeId)) return;
    const held = new HeldVersions(deps);
    const index = new BlockIndex(store);
    for (const page of sharePages(state)) {
      for (const { root, name } of page)
        if (isHeld(index.root(keyFromCid(parseRootCid(root))))) held.add(root, name);
    }
    putWithNext(store, doneKey, state.storeId);
  } catch (error) {
    // The daemon also runs without files, and repairs a damaged store once it has started.
    const { code, message: reason } = toCoterieError(error);
    log.warn("could not read which shares this node holds", { code, reason });
  }
}
