/** Fills a new store with all that an untrusted member may keep of its old one. */
import type { PeerId, Store } from "../../core/ports.ts";
import type { State } from "../../state/state.ts";
import { endBound, metaKey, prefixEnd, startBound } from "../../state/storage/tables.ts";
import { LocalReplica } from "../local-replica.ts";
import { noteErased } from "./leftovers.ts";
import { DirectoryReplica } from "./replica.ts";

type Opened = { readonly store: Store; readonly state: State };

/** These are prefixes. Other rows can name keys, shares or jobs. */
const keptRows = [
  "first-sync/",
  "forgotten",
  "horizon",
  "incarnation",
  "join-request",
  "learned/",
  "recency",
  "stamp",
];
/** No entry is ahead of this clock. */
const endOfTimeMs = 2 ** 47;

export function copyDirectory(from: Opened, to: Opened, self: PeerId): void {
  const whole = new LocalReplica(from.state, (error) => {
    throw error;
  });
  const directory = new DirectoryReplica(whole, from.state.signed, () => 0n);
  for (const shard of directory.shards()) {
    const { bundles } = directory.stream(shard, startBound, endBound, Infinity);
    to.state.ingestAll(bundles, self, endOfTimeMs);
  }
  to.store.transaction((tx) => {
    for (const prefix of keptRows.map(metaKey))
      for (const { key, value } of from.store.range({ from: prefix, to: prefixEnd(prefix) }))
        tx.put(key, value);
    noteErased(tx);
  });
}
