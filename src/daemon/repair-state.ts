/**
 * Rebuilds a damaged store from the rows that can still be read. Only the batches of entries count. All else follows from them
 * and is computed again, as if a peer had sent them.
 *
 * Other members restore the rest: afterwards the node takes itself for one that was away for long (reconciliation/recency.ts), so it
 * fetches what it lacks, and drops what others have deleted.
 */
import { copyFile, link, readdir, rm } from "node:fs/promises";
import { extname, join } from "node:path";
import { toCoterieError } from "../core/errors.ts";
import { fromHex } from "../core/hex.ts";
import type { Log, Row } from "../core/ports.ts";
import { damagedStorePrefix } from "../host/data-dir/data-dir.ts";
import { fileError } from "../host/files.ts";
import { type FileScan, isDamaged } from "../host/store/checksum.ts";
import { scopePaths, scopeStores } from "../host/store/scope-stores.ts";
import { installStore, scanStore, storeFiles } from "../host/store/store-folder.ts";
import { openStore } from "../host/store/store.ts";
import { acquireLock } from "../host/data-dir/lock.ts";
import { systemClock, systemRandom } from "../host/system.ts";
import { openState } from "./open-state.ts";
import { type LoadedNode, loadNode } from "./setup.ts";
import { readyRow } from "../scopes/scope-copy.ts";
import { BatchRecord } from "../state/batch-log.ts";
import { LeafSet } from "../state/merkle.ts";
import { State } from "../state/state.ts";
import { batchNumberOf, metaKey, tables } from "../state/tables.ts";
import { saveRecency } from "../reconciliation/recency.ts";

type StoredNode = Pick<LoadedNode, "paths" | "identity" | "network">;

export type StateRepair = {
  /** Number of entries that were kept. */
  readonly entries: number;
  readonly damagedRows: number;
  readonly damagedPages: number;
  /** The damaged file. */
  readonly keptIn: string;
};

/** Metadata that belongs to the damaged store itself. */
const replacedMetadata = ["schema", "writer", "origin", "salt", "store", "arrival", readyRow].map(
  (name) => Buffer.from(metaKey(name)),
);
/** Damaged stores that stay until somebody deletes them: the first, and the latest. */
const keptFilesMax = 3;
const bundlesAtOnce = 64;
/** The wall clock for kept entries, later than any timestamp, so that none is quarantined. */
const wallMsMax = 2 ** 48;

/**
 * Repairs the stores of a stopped node, and returns the sums. Returns undefined if none is damaged. Throws `NOT_INITIALISED`, `ALREADY_RUNNING` and
 * `STORE_VERSION`.
 */
export async function repairNode(dataDir: string): Promise<StateRepair | undefined> {
  const node = await loadNode(dataDir);
  const lock = await acquireLock(dataDir);
  try {
    const [first, ...others] = [(await repairState(node)) ?? [], await repairScopes(node)].flat();
    return first && others.reduce(addRepairs, first);
  } finally {
    lock.release();
  }
}

function addRepairs(a: StateRepair, b: StateRepair): StateRepair {
  return {
    entries: a.entries + b.entries,
    damagedRows: a.damagedRows + b.damagedRows,
    damagedPages: a.damagedPages + b.damagedPages,
    keptIn: a.keptIn,
  };
}

/** Repairs the damaged stores of private namespaces. These are no longer ready then. The caller holds the lock. */
export async function repairScopes(node: StoredNode): Promise<StateRepair[]> {
  const repairs: StateRepair[] = [];
  for (const { scope, generation } of scopeStores(node.paths).list()) {
    const paths = scopePaths(node.paths, scope, generation);
    const network = { ...node.network, id: fromHex(scope) };
    const repair = await repairState({ ...node, paths, network });
    if (repair !== undefined) repairs.push(repair);
  }
  return repairs;
}

/** See `repairNode`. The caller holds the lock. */
export async function repairState(node: StoredNode): Promise<StateRepair | undefined> {
  const { store: folder } = node.paths;
  const newFolder = `${folder}.new`;
  const time = new Date(systemClock.wallMs()).toISOString().replaceAll(":", "-");
  try {
    // as when it is opened: row by row, the file of a checkpoint that a full disk has interrupted looks damaged
    const check = scanStore(folder);
    if (check === undefined || !isDamaged(check)) return undefined;
    const { scan, live, rows } = readSmallRows(folder);
    await rm(newFolder, { recursive: true, force: true });
    const entries = await rebuild(node, newFolder, { source: folder, live, rows });
    const keptIn = await keepFiles(folder, `${damagedStorePrefix}${time}`);
    installStore(folder, newFolder);
    await limitKeptFiles(folder);
    return { entries, damagedRows: scan.damagedRows, damagedPages: scan.damagedPages, keptIn };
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
    await link(path, kept).catch(() => copyFile(path, kept)); // some file systems have no links
  }
  return join(folder, name);
}

/** A disk that damages the store again and again would soon be full. */
async function limitKeptFiles(folder: string): Promise<void> {
  const names = (await readdir(folder)).filter((name) => name.includes(damagedStorePrefix));
  const stores = names.filter((name) => name.startsWith(damagedStorePrefix)).toSorted();
  const staying = stores.toSpliced(1, Math.max(0, stores.length - keptFilesMax));
  for (const name of names)
    if (!staying.some((store) => name.endsWith(store)))
      await rm(join(folder, name), { force: true });
}

/** True if the store is truncated. The whole file may still be where it was copied from. */
function isTruncated({ paths }: Pick<StoredNode, "paths">): boolean {
  return scanStore(paths.store)?.isTruncated === true;
}

type ReadRows = {
  /** The live entries of batches that also have others, by batch number. */
  readonly live: ReadonlyMap<number, Uint8Array>;
  /** Metadata, and the rows of features if all of them can be read. */
  readonly rows: readonly Row[];
};

function readSmallRows(source: string): ReadRows & { readonly scan: FileScan } {
  const live = new Map<number, Uint8Array>();
  const metadata: Row[] = [];
  const features: Row[] = [];
  const scan = scanStore(source, (key, value, isStray) => {
    if (isStray) return; // batches are signed, all else could be forged
    const [table = 0] = key;
    if (table === tables.live) live.set(batchNumberOf(key), new Uint8Array(value));
    if (table !== tables.meta && isStateTable(table)) return;
    if (replacedMetadata.some((replaced) => replaced.equals(key))) return;
    const row = { key: new Uint8Array(key), value: new Uint8Array(value) };
    (table === tables.meta ? metadata : features).push(row);
  })!;
  const areFeaturesWhole = scan.damagedPages === 0 && [...scan.damagedTables].every(isStateTable);
  return { scan, live, rows: areFeaturesWhole ? [...metadata, ...features] : metadata };
}

function isStateTable(table: number): boolean {
  return Object.values<number>(tables).includes(table);
}

/** Writes a new store, and returns the number of its entries. */
async function rebuild(
  { identity, network }: StoredNode,
  folder: string,
  { source, live, rows }: ReadRows & { readonly source: string },
): Promise<number> {
  const store = openStore(folder);
  try {
    store.transaction((tx) => {
      for (const { key, value } of rows) tx.put(key, value);
    });
    const options = { store, identity, network: network.id, random: systemRandom };
    const state = new State({ ...options, origin: "repair" });
    let bundles: Uint8Array[] = [];
    let entries = 0;
    const ingest = (): void => {
      for (const { applied } of state.ingestAll(bundles, identity.peer, wallMsMax))
        entries += applied;
      bundles = [];
    };
    scanStore(source, (key, value) => {
      if (key[0] !== tables.batches) return;
      bundles.push(liveBundle(new Uint8Array(value), live.get(batchNumberOf(key))));
      if (bundles.length === bundlesAtOnce) ingest();
    });
    ingest();
    saveRecency(store, 1);
    await store.flushed();
    return entries;
  } finally {
    await store.close();
  }
}

function liveBundle(bundle: Uint8Array, live: Uint8Array | undefined): Uint8Array {
  if (live === undefined) return bundle;
  const record = new BatchRecord(bundle);
  return record.prune(LeafSet.decode(record.present.count, live));
}

/** As `openState`, after repairing a damaged store. Throws `STORE_DAMAGED` for a truncated one. */
export async function openRepairedState(
  node: StoredNode,
  options: Parameters<typeof openState>[1],
  log: Log,
): Promise<ReturnType<typeof openState>> {
  try {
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
