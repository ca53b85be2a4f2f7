/** Replaces the damaged stores of a node by rebuilt ones (rebuild-store.ts), and keeps the damaged files. */
import { link, readdir, rm, writeFile } from "node:fs/promises";
import { basename, extname, join } from "node:path";
import { toCoterieError } from "../core/errors.ts";
import { fromHex } from "../core/hex.ts";
import { invariant } from "../core/invariant.ts";
import type { Log } from "../core/ports.ts";
import { checkClaim } from "../host/data-dir/claim.ts";
import { damagedStorePrefix } from "../host/data-dir/data-dir.ts";
import { fileError } from "../host/files.ts";
import { isDamaged } from "../host/store/checksum.ts";
import { scopePaths, scopeStores, unreadableScopes } from "../host/store/scope-stores.ts";
import {
  type CheckedStore,
  checkStore,
  installStore,
  sizeOf,
  storeBytes,
  storeFiles,
} from "../host/store/store-folder.ts";
import { removeStopRecord } from "../host/store/clean-stop.ts";
import { openStore } from "../host/store/store.ts";
import { readableChunks } from "../host/store/unreadable-pages.ts";
import { acquireLock } from "../host/data-dir/lock.ts";
import { systemClock, systemRandom } from "../host/system.ts";
import { checkOldStore, scanAnyStore } from "../migrations/any-store.ts";
import { openState } from "./open-state.ts";
import { rebuildStore } from "./rebuild-store.ts";
import { type LoadedNode, loadNode } from "./setup.ts";

type StoredNode = Pick<LoadedNode, "paths" | "identity" | "network">;

export type StateRepair = {
  /** Number of entries that were kept. */
  readonly entries: number;
  /** Number of keys that are known to have lost a value. A lost page or journal may have held more. */
  readonly lostKeys: number;
  readonly damagedRows: number;
  readonly damagedPages: number;
  /** The damaged file. */
  readonly keptIn: string;
};

/** `endsVotes`: the public store was among them, which holds the promises of a voter. */
type NodeRepair = StateRepair & { readonly endsVotes: boolean };

/** Damaged stores that stay until somebody deletes them: the first, and the latest. */
const keptFilesMax = 3;

/**
 * Repairs the stores of a stopped node, and returns the sums. Returns undefined if none is damaged. Throws `NOT_INITIALISED`, `ALREADY_RUNNING` and
 * `STORE_VERSION`.
 */
export async function repairNode(dataDir: string): Promise<NodeRepair | undefined> {
  const node = await loadNode(dataDir);
  using _ = await acquireLock(dataDir);
  const main = await repairState(node);
  const [first, ...others] = [main ?? [], await repairScopes(node)].flat();
  return first && { ...others.reduce(addRepairs, first), endsVotes: main !== undefined };
}

function addRepairs(a: StateRepair, b: StateRepair): StateRepair {
  return {
    entries: a.entries + b.entries,
    lostKeys: a.lostKeys + b.lostKeys,
    damagedRows: a.damagedRows + b.damagedRows,
    damagedPages: a.damagedPages + b.damagedPages,
    keptIn: a.keptIn,
  };
}

/**
 * Repairs the damaged stores of private namespaces. These are no longer ready then. The caller holds the lock. A start passes `checked`:
 * stop records are then trusted, unreadable stores are left for later, and the map gets the results for the stores that are whole.
 */
export async function repairScopes(
  node: StoredNode,
  checked?: Map<string, CheckedStore>,
): Promise<StateRepair[]> {
  const repairs: StateRepair[] = [];
  const except = checked && unreadableScopes(node.paths);
  for (const { scope, generation } of scopeStores(node.paths).list(except)) {
    const paths = scopePaths(node.paths, scope, generation);
    const network = { ...node.network, id: fromHex(scope) };
    const repair = await repairState({ ...node, paths, network }, checked);
    if (repair !== undefined) repairs.push(repair);
  }
  return repairs;
}

/** Makes the next start verify all stores. The caller holds the lock. */
export function removeStopRecords({ paths }: StoredNode): void {
  checkClaim(paths.store);
  removeStopRecord(paths.store);
  for (const { scope, generation } of scopeStores(paths).list(unreadableScopes(paths)))
    removeStopRecord(scopePaths(paths, scope, generation).store);
}

/** See `repairNode` and `repairScopes`. The caller holds the lock. */
export async function repairState(
  node: StoredNode,
  checked?: Map<string, CheckedStore>,
): Promise<StateRepair | undefined> {
  const { store: folder } = node.paths;
  const newFolder = `${folder}.new`;
  const time = new Date(systemClock.wallMs()).toISOString().replaceAll(":", "-");
  try {
    // as when it is opened: row by row, the file of a checkpoint that a full disk has interrupted looks damaged
    const found = checked && checkStore(folder);
    const check = found?.scan ?? scanAnyStore(folder);
    if (check === undefined || !isDamaged(check)) {
      if (found !== undefined) checked?.set(folder, found);
      return undefined;
    }
    removeStopRecord(folder);
    await rm(newFolder, { recursive: true, force: true });
    const { scan, ...counts } = await rebuild(node, newFolder);
    const keptIn = await keepFiles(folder, `${damagedStorePrefix}${time}`);
    const bytes = await keptBytes(folder, basename(keptIn));
    invariant(bytes >= storeBytes(folder), "a damaged store is kept before it is replaced");
    installStore(folder, newFolder);
    await limitKeptFiles(folder, basename(keptIn));
    return { ...counts, damagedRows: scan.damagedRows, damagedPages: scan.damagedPages, keptIn };
  } catch (error) {
    throw fileError("repair", folder, error);
  } finally {
    await rm(newFolder, { recursive: true, force: true });
  }
}

/** Returns where the main file is kept. The names of its journals end with that name. */
async function keepFiles(folder: string, stem: string): Promise<string> {
  const files = storeFiles(folder);
  const name = stem + extname(files[0]!);
  for (const [index, path] of files.entries()) {
    const kept = index === 0 ? join(folder, name) : `${path}.${name}`;
    // Some file systems have no links, and a plain copy would fail at a bad sector.
    await link(path, kept).catch(() => writeFile(kept, readableChunks(path), { mode: 0o600 }));
  }
  return join(folder, name);
}

/** The size of a kept store, with its journals. */
async function keptBytes(folder: string, store: string): Promise<number> {
  const names = (await readdir(folder)).filter((name) => name.endsWith(store));
  return names.reduce((sum, name) => sum + sizeOf(join(folder, name)), 0);
}

/** A disk that damages the store again and again would soon be full. */
async function limitKeptFiles(folder: string, latest: string): Promise<void> {
  const names = (await readdir(folder)).filter((name) => name.includes(damagedStorePrefix));
  // After the clock was set back, the name of the latest does not sort last.
  const earlier = names.filter((name) => name.startsWith(damagedStorePrefix) && name !== latest);
  const stores = [...earlier.toSorted(), latest];
  const staying = stores.toSpliced(1, Math.max(0, stores.length - keptFilesMax));
  for (const name of names)
    if (!staying.some((store) => name.endsWith(store)))
      await rm(join(folder, name), { force: true });
}

/** True if the store is truncated. The whole file may still be where it was copied from. */
function isTruncated({ paths }: Pick<StoredNode, "paths">): boolean {
  return scanAnyStore(paths.store)?.isTruncated === true;
}

async function rebuild(
  { paths, identity, network }: StoredNode,
  folder: string,
): Promise<ReturnType<typeof rebuildStore>> {
  await using store = openStore(folder);
  const target = { store, identity, network: network.id, random: systemRandom };
  const rebuilt = rebuildStore((visit) => scanAnyStore(paths.store, visit)!, target);
  await store.flushed();
  return rebuilt;
}

/** As `openState`, after repairing a damaged store. Throws `STORE_DAMAGED` for a truncated one. */
export async function openRepairedState(
  node: StoredNode,
  options: Parameters<typeof openState>[1],
  log: Log,
): Promise<ReturnType<typeof openState>> {
  try {
    checkOldStore(node.paths.store);
    return openState(node, options);
  } catch (thrown) {
    const { code, message: reason } = toCoterieError(thrown);
    if (code !== "STORE_DAMAGED" || isTruncated(node)) throw thrown;
    log.error("repairing the store", { reason });
  }
  const repair = await repairState(node);
  log.warn("the store was repaired; other members restore what it lacks", { ...repair });
  return openState(node, options);
}
