/** The files of a store that is not open: creating, checking and replacing them. */
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { bytesKey } from "../../core/codec.ts";
import { invariant } from "../../core/invariant.ts";
import { reportProgress } from "../data-dir/start-progress.ts";
import { systemClock } from "../system.ts";
import type { FileScan, RowVisitor } from "./checksum.ts";
import { scanDatabaseFile } from "./database-file.ts";
import { checkStructure, Database, databaseFile, readUnlessDamaged } from "./database.ts";
import { listJournals, readJournals, removeJournals, wasFlushed } from "./journal.ts";
import { KeyFilter } from "./key-filter.ts";
import type { Memtable } from "./memtable.ts";
import { lmdbDataFile, schemaMarker } from "./schema-marker.ts";
import {
  hasStopRecord,
  readStopRecord,
  removeStopRecord,
  stopRecordBytesMin,
  type Verification,
} from "./clean-stop.ts";
import { checkWhole, damageError, storeError, unmigratedError } from "./store-errors.ts";
import { renameSync } from "../platform/files/rename.ts";
import { syncFileNow, syncFolderNow } from "../platform/files/flush.ts";

export type CheckedStore = Verification & {
  /** What the journals have, the oldest first. */
  readonly memtables: readonly Memtable[];
  /** The last one in use. */
  readonly generation: number;
  readonly scan: FileScan;
};

/** SQLite's check reports no progress. It gets the time for one seek of a hard disk per page. */
const structureCheckMsPerMiB = 4_000;

export const unfinishedDatabaseFile = `${databaseFile}.new`;

/** While this empty file exists, the store counts as damaged, even if all its checksums match. */
export const inconsistencyMark = (folder: string): string => join(folder, "inconsistent");

export const sizeOf = (path: string): number =>
  statSync(path, { throwIfNoEntry: false })?.size ?? 0;

/** True if the rows are in the file of an earlier release. Beside a database, one that is no larger than a marker is a damaged marker. */
export function isLmdbStore(folder: string): boolean {
  const [path, marker] = [join(folder, lmdbDataFile), schemaMarker()];
  const size = sizeOf(path);
  if (size > marker.length) return true;
  return size > 0 && !existsSync(join(folder, databaseFile)) && !marker.equals(readFileSync(path));
}

/** The files with rows; the main one first. */
export function storeFiles(folder: string): string[] {
  if (isLmdbStore(folder)) return [join(folder, lmdbDataFile)];
  const file = join(folder, databaseFile);
  return [file, `${file}-wal`, ...listJournals(folder).map(({ path }) => path)].filter(existsSync);
}

export function storeBytes(folder: string): number {
  return storeFiles(folder).reduce((sum, path) => sum + sizeOf(path), 0);
}

/** Creates the store if there is none, and checks it unless the caller has just done so. Throws `STORE_DAMAGED` and `STORE_VERSION`. */
export function prepareStore(folder: string, checked?: CheckedStore): CheckedStore {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  accessSync(folder, constants.W_OK);
  if (isLmdbStore(folder)) throw unmigratedError();
  const file = join(folder, databaseFile);
  if (!existsSync(file)) installDatabase(folder, buildDatabase(folder));
  const found = checked ?? checkStore(folder)!;
  const { scan, memtables } = found;
  removeStopRecord(folder);
  checkWhole(scan, databaseFile);
  if (listJournals(folder).length > 0) {
    discardJournals(folder, (number) => !memtables.some((each) => each.generation === number));
    // a killed process leaves writes that were never flushed
    for (const path of storeFiles(folder)) syncFileNow(path);
    syncFolderNow(folder);
  }
  return found;
}

/** Removes the journals that a start does not replay. */
function discardJournals(folder: string, isUnwanted: (generation: number) => boolean): void {
  for (const { path, generation } of listJournals(folder)) {
    if (!isUnwanted(generation) || !wasFlushed(path)) continue;
    using database = new Database(join(folder, databaseFile));
    invariant(database.generation >= generation, "a start discards no acknowledged write");
  }
  removeJournals(folder, isUnwanted);
}

/** Reads the journals, and verifies the database unless it has a valid stop record. Undefined if the rows are in no database. */
export function checkStore(folder: string): CheckedStore | undefined {
  if (isLmdbStore(folder) || !existsSync(join(folder, databaseFile))) return undefined;
  return readStopped(folder) ?? inspect(folder);
}

function readStopped(folder: string): CheckedStore | undefined {
  if (!hasStopRecord(folder)) return undefined;
  const file = join(folder, databaseFile);
  accessSync(file, constants.R_OK | constants.W_OK);
  const checkpointed = readUnlessDamaged(file, (database) =>
    database.hasTables() ? database.generation : undefined,
  );
  if (checkpointed === undefined) return undefined;
  const { memtables, damagedJournals } = readJournals(folder, checkpointed);
  const record = damagedJournals === 0 ? readStopRecord(folder, checkpointed) : undefined;
  const generation = memtables.at(-1)?.generation ?? checkpointed;
  return record && { ...record, scan: noDamage, memtables, generation };
}

/** Writes a database beside the store, and returns its path. */
export function buildDatabase(
  folder: string,
  fill?: Parameters<typeof Database.create>[1],
): string {
  const path = join(folder, unfinishedDatabaseFile);
  try {
    rmSync(path, { force: true });
    writeFileSync(path, "", { mode: 0o600 });
    Database.create(path, fill);
    return path;
  } catch (error) {
    rmSync(path, { force: true });
    throw storeError(error, "cannot write the store");
  }
}

/** Makes a closed database the store of the folder. The marker comes last: until then, an lmdb store stays in force. */
export function installDatabase(folder: string, built: string): void {
  const [file, marker] = [join(folder, databaseFile), join(folder, lmdbDataFile)];
  writeFileSync(`${marker}.new`, schemaMarker(), { mode: 0o600, flush: true });
  syncFileNow(built);
  for (const suffix of ["-wal", "-shm"]) rmSync(file + suffix, { force: true });
  if (!existsSync(file) || isLmdbStore(folder)) removeJournals(folder, () => true);
  syncFolderNow(folder);
  renameSync(built, file);
  syncFolderNow(folder);
  renameSync(`${marker}.new`, marker);
  rmSync(inconsistencyMark(folder), { force: true });
  syncFolderNow(folder);
}

/** As `installDatabase`, for a whole store that was built and closed in another folder. */
export function installStore(folder: string, builtFolder: string): void {
  const built = join(builtFolder, databaseFile);
  {
    using database = new Database(built);
    // left if the disk was nearly full
    const { memtables, damagedJournals } = readJournals(builtFolder, database.generation);
    if (damagedJournals > 0) throw damageError("a journal of its replacement cannot be read back");
    for (const memtable of memtables) database.checkpoint(memtable.generation, memtable.changes());
    // the rename then outdates the old journals in the same step
    database.checkpoint(listJournals(folder).at(-1)?.generation ?? 0, []);
  }
  installDatabase(folder, built);
}

/** Calls `visit` with each row of the database that can be read. Returns undefined if there is none. */
export function scanStore(folder: string, visit?: RowVisitor): FileScan | undefined {
  return existsSync(join(folder, databaseFile)) ? inspect(folder, visit).scan : undefined;
}

function inspect(folder: string, visit?: RowVisitor): CheckedStore {
  const file = join(folder, databaseFile);
  accessSync(file, constants.R_OK | constants.W_OK);
  if (sizeOf(file) >= stopRecordBytesMin) {
    const sizeMiB = Math.round(sizeOf(file) / 2 ** 20);
    reportProgress("verifying", file, `${sizeMiB} MiB`, sizeMiB * structureCheckMsPerMiB);
  }
  const checkpointed = checkStructure(file);
  const after = checkpointed ?? (listJournals(folder)[0]?.generation ?? 1) - 1;
  const { memtables, damagedJournals } = readJournals(folder, after);
  const changes = memtables.flatMap((each) => [...each.changes()]);
  const latest = new Map(changes.map((change) => [bytesKey(change.key), change]));
  const keys = new KeyFilter();
  for (const { key } of changes) keys.add(key);
  const visitUnchanged: RowVisitor = (key, value) => {
    keys.add(key);
    if (visit !== undefined && !latest.has(bytesKey(key))) visit(key, value, false);
  };
  // on a full disk SQLite's log cannot be moved into the file, whose rows are then checked only as they are read
  const isPartial = checkpointed !== undefined && visit === undefined && sizeOf(`${file}-wal`) > 0;
  const scan = isPartial ? noDamage : scanDatabaseFile(file, visitUnchanged);
  if (isPartial) keys.addAll();
  for (const { key, value } of latest.values())
    if (value !== null) visit?.(Buffer.from(key), Buffer.from(value), false);
  const isInconsistent = checkpointed === undefined || existsSync(inconsistencyMark(folder));
  const damagedPages = Math.max(scan.damagedPages, Number(isInconsistent)) + damagedJournals;
  return {
    scan: { ...scan, damagedPages },
    keys,
    verifiedAt: isPartial ? 0 : systemClock.wallMs(),
    memtables,
    generation: memtables.at(-1)?.generation ?? after,
  };
}

const noDamage: FileScan = {
  isTruncated: false,
  rows: 0,
  damagedRows: 0,
  damagedTables: new Set(),
  damagedPages: 0,
};
