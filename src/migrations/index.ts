/** Migrates the data directory of an earlier release. Finding that there is nothing to do loads little and reads a few pages. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { dataDirPaths, type DataDirPaths, prepareDataDir } from "../host/data-dir/data-dir.ts";
import { fileError } from "../host/files.ts";
import { removeChecksum } from "../host/store/checksum.ts";
import { acquireLock } from "../host/data-dir/lock.ts";
import { lmdbDataFile, markerSchema } from "../host/store/schema-marker.ts";
import { metaKey } from "../state/storage/tables.ts";
import { findLmdbRow } from "./lmdb-file.ts";

/** The schema of a node whose store is not in SQLite. Damage and later schemas are left for the start to find. */
export function otherSchemaOf(paths: DataDirPaths): number | undefined {
  if (!existsSync(paths.network)) return undefined;
  const key = metaKey("schema");
  let row: Buffer | undefined;
  try {
    row = findLmdbRow(join(paths.store, lmdbDataFile), key);
  } catch (error) {
    throw fileError("open", paths.store, error);
  }
  if (row === undefined) return existsSync(paths.ownerKey) ? 2 : undefined; // never started
  const value = row.length === 2 ? row : removeChecksum(key, row); // schema 2 has no checksums
  const schema = value?.length === 2 ? value.readUInt16BE() : undefined;
  return schema === markerSchema ? undefined : schema;
}

/**
 * Does nothing unless the directory is a node in another schema. `report` gets progress and advice, line by line. Throws
 * `STORE_VERSION` for a schema without a step, `ALREADY_RUNNING`, and errors of the disk; calling it again then starts over.
 */
export async function migrateNode(dataDir: string, report: (line: string) => void): Promise<void> {
  const paths = dataDirPaths(dataDir);
  if (otherSchemaOf(paths) === undefined) return;
  const { migrationFrom } = await import("./steps.ts");
  prepareDataDir(dataDir);
  using _ = await acquireLock(dataDir);
  const schema = otherSchemaOf(paths); // another process may have been quicker
  if (schema !== undefined) await migrationFrom(schema)(paths, report);
}
