/**
 * Erases an untrusted member's leftovers (reconciliation/directory/leftovers.ts). Deleting entries would leave them in the history, the
 * archive and free pages, so a new store takes the directory, as a peer would, and replaces the old one.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Store } from "../core/ports.ts";
import { StateWithHistory } from "../history/state-with-history.ts";
import { damagedStorePrefix } from "../host/data-dir/data-dir.ts";
import { removeStopRecord } from "../host/store/clean-stop.ts";
import { installStore } from "../host/store/store-folder.ts";
import { openStore } from "../host/store/store.ts";
import { systemRandom } from "../host/system.ts";
import { copyDirectory } from "../reconciliation/directory/copy.ts";
import { State } from "../state/state.ts";
import type { LoadedNode } from "./setup.ts";

type StoredNode = Pick<LoadedNode, "paths" | "identity" | "network">;
type Opened = { readonly store: Store; readonly state: State };

/** Closes the store. The last step is atomic, and the next start repeats the others after a crash. */
export async function eraseLeftovers(node: StoredNode, old: Opened): Promise<void> {
  const { paths } = node;
  const folder = `${paths.store}.new`;
  try {
    await rm(folder, { recursive: true, force: true });
    try {
      await fillStore(node, old, folder);
    } finally {
      await old.store.close();
    }
    const damaged = (await readdir(paths.store))
      .filter((name) => name.includes(damagedStorePrefix))
      .map((name) => join(paths.store, name));
    const { blocks, dropped, jobs, notices, receipts } = paths;
    for (const path of [blocks, dropped, jobs, notices, receipts, ...damaged])
      await rm(path, { recursive: true, force: true });
    removeStopRecord(paths.store);
    installStore(paths.store, folder);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

async function fillStore(node: StoredNode, old: Opened, folder: string): Promise<void> {
  const { identity, network } = node;
  await using store = openStore(folder);
  const deps = { store, identity, network: network.id, random: systemRandom };
  copyDirectory(
    old,
    { store, state: new StateWithHistory({ ...deps, origin: "erased" }) },
    identity.peer,
  );
  await store.flushed();
}
