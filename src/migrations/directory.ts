/**
 * Runs a step on a data directory. The new store is built beside the old one. Then each file that changes is kept in `originals` and
 * replaced by a rename, the store's last: until then the directory has the old schema, and the next start does it all again.
 */
import { constants, existsSync } from "node:fs";
import { copyFile, mkdir, readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { CoterieError } from "../core/errors.ts";
import { invariant } from "../core/invariant.ts";
import { parseNetworkFile } from "../core/network-file.ts";
import { StateWithHistory } from "../history/state-with-history.ts";
import type { DataDirPaths } from "../host/data-dir/data-dir.ts";
import { fileError, writeFileAtomic } from "../host/files.ts";
import { type RowVisitor } from "../host/store/checksum.ts";
import { lmdbDataFile } from "../host/store/schema-marker.ts";
import { installStore, sizeOf } from "../host/store/store-folder.ts";
import { openStore } from "../host/store/store.ts";
import { requireIdentity } from "../host/data-dir/node-files.ts";
import { readSecretFile, secretFileContent } from "../host/data-dir/passphrase.ts";
import { systemClock, systemRandom } from "../host/system.ts";
import { schemaVersion, tables } from "../state/storage/tables.ts";
import { asStored, scanLmdbFile } from "./lmdb-file.ts";
import type { MigrationStep, NodeFiles, StoreMigration } from "./step.ts";
import { syncFolder } from "../host/platform/files/flush.ts";

type Report = (line: string) => void;

/** In the order in which they are replaced or removed: a key is in its new place before it leaves the old one. */
const fileNames = ["identity.key", "config.toml", "root.key", "network.json", "owner.key"];
const progressMs = 2_000;

/** The caller holds the lock. */
export async function migrateDirectory(
  paths: DataDirPaths,
  step: MigrationStep,
  report: Report,
): Promise<void> {
  const building = `${paths.store}.new`;
  const originals = join(paths.originals, `schema-${step.schema}`);
  report(`migrating ${paths.root} from schema ${step.schema} to ${schemaVersion}`);
  try {
    const before = await readFiles(paths);
    await rm(building, { recursive: true, force: true });
    const { files, notes } = await buildStore(paths, building, step, before, report);
    await keepStore(paths, originals);
    if (notes.length > 0)
      await writeFileAtomic(join(originals, "notes.txt"), `${notes.join("\n")}\n`);
    for (const name of fileNames) {
      if (files.get(name) !== before.get(name))
        await replaceFile(paths, originals, name, files.get(name));
    }
    installStore(paths.store, building);
    for (const note of notes) report(note);
    report(`migrated; delete ${originals} once you no longer need the old data and keys in it`);
  } catch (thrown) {
    throw migrationError(paths, thrown);
  } finally {
    await rm(building, { recursive: true, force: true });
  }
}

export function migrationError(paths: DataDirPaths, thrown: unknown): CoterieError {
  const error = fileError("migrate", paths.root, thrown);
  if (error.code !== "STORE_FULL") return error;
  return new CoterieError(
    error.code,
    "the disk has no room for the migrated store; nothing is lost",
    {
      hint: `free about twice the size of ${paths.store}, then run: coterie up`,
      cause: error,
    },
  );
}

async function readFiles({ root }: DataDirPaths): Promise<NodeFiles> {
  const files = new Map<string, string>();
  for (const name of fileNames) {
    const text = await readSecretFile(join(root, name), { code: "BAD_DATA_DIR" });
    if (text !== undefined) files.set(name, text);
  }
  return files;
}

async function buildStore(
  paths: DataDirPaths,
  folder: string,
  step: MigrationStep,
  before: NodeFiles,
  report: Report,
): Promise<ReturnType<StoreMigration["finish"]>> {
  const identity = await requireIdentity(paths);
  const migrated = step.migrateFiles(before);
  const network = parseNetworkFile(migrated.get("network.json")!).keys.id;
  await using store = openStore(folder);
  const state = new StateWithHistory({
    store,
    identity,
    network,
    random: systemRandom,
    origin: "migration",
  });
  const migration = step.begin({ store, state, identity, network });
  const damage = copyRows(join(paths.store, lmdbDataFile), migration, report);
  const { files, notes } = migration.finish(migrated);
  const lost = `warning: the old store is damaged (${damage}); other members restore what it lacks`;
  return { files, notes: damage === undefined ? notes : [...notes, lost] };
}

/** Returns the damage that it met. Of a damaged store only batches are taken, since they are signed. */
function copyRows(source: string, migration: StoreMigration, report: Report): string | undefined {
  let [batches, done, reportedMs] = [0, 0, systemClock.monotonicMs()];
  const count: RowVisitor = ([table]) => void (table === tables.batches && batches++);
  const { isTruncated = false, damagedPages = 0 } = scanLmdbFile(source, count, asStored) ?? {};
  if (isTruncated) {
    throw new CoterieError("STORE_DAMAGED", `the end of ${source} is missing`, {
      hint: "copy it again, restore a backup, or move it away to get the state from other members",
    });
  }
  const copy: RowVisitor = (key, value) => {
    const isBatch = key[0] === tables.batches;
    if (isBatch || damagedPages === 0) migration.addRow(key, value);
    if (isBatch) done++;
    if (systemClock.monotonicMs() - reportedMs < progressMs) return;
    reportedMs = systemClock.monotonicMs();
    report(`migrated ${done} of ${batches} batches`);
  };
  scanLmdbFile(source, copy, asStored);
  return migration.flush() ?? (damagedPages > 0 ? `unreadable pages: ${damagedPages}` : undefined);
}

/** A copy, not a link: if it is put back, its birth time must show that it is not the store that last signed and voted. */
export async function keepStore(paths: DataDirPaths, originals: string): Promise<void> {
  const [source, kept] = [join(paths.store, lmdbDataFile), join(originals, "store", lmdbDataFile)];
  for (const folder of [paths.store, dirname(kept)])
    await mkdir(folder, { recursive: true, mode: 0o700 });
  if (existsSync(source)) {
    await rm(kept, { force: true });
    await copyFile(source, kept, constants.COPYFILE_FICLONE);
    await syncFolder(kept);
  }
  for (const folder of [dirname(kept), originals, paths.originals, paths.root])
    await syncFolder(folder);
  invariant(sizeOf(kept) >= sizeOf(source), "an old store is kept before it is replaced");
}

async function replaceFile(
  paths: DataDirPaths,
  originals: string,
  name: string,
  text: string | undefined,
): Promise<void> {
  const path = join(paths.root, name);
  if (existsSync(path)) await writeFileAtomic(join(originals, name), await readFile(path));
  if (text === undefined) await rm(path);
  else
    await writeFileAtomic(path, path === paths.config ? text : await secretFileContent(path, text));
}
