/** Later schemas have the rows of schema 4 in SQLite instead of lmdb, so they are copied as they are: cursors and councils keep working. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { encodeUtf8 } from "../core/codec.ts";
import type { DataDirPaths } from "../host/data-dir/data-dir.ts";
import { isDamaged } from "../host/store/checksum.ts";
import { lmdbDataFile } from "../host/store/schema-marker.ts";
import { checkWhole } from "../host/store/store-errors.ts";
import {
  buildDatabase,
  installDatabase,
  unfinishedDatabaseFile,
} from "../host/store/store-folder.ts";
import { storeOrigin, storePlace, surroundingsOf } from "../host/store/store-origin.ts";
import { addCopies } from "../state/storage/entry-copies.ts";
import { encodeSchema, metaKeys } from "../state/storage/metadata.ts";
import { batchNumberOf, schemaVersion, tables } from "../state/storage/tables.ts";
import { scanAnyStore } from "./any-store.ts";
import { keepStore, migrationError } from "./directory.ts";

/** Leaves a damaged store to the repair, which writes the current schema. The caller holds the lock. */
export async function migrateSchema4(
  paths: DataDirPaths,
  report: (line: string) => void,
): Promise<void> {
  const originals = join(paths.originals, "schema-4");
  try {
    if (isDamaged(scanAnyStore(paths.store)!)) return;
    report(`migrating ${paths.root} from schema 4 to ${schemaVersion}`);
    const built = buildDatabase(paths.store, (tx) => {
      const scan = scanAnyStore(paths.store, (key, value) => {
        tx.put(key, migrated(paths, key, value));
        if (key[0] === tables.batches) addCopies(tx, batchNumberOf(key), value); // its key rows came before
      });
      checkWhole(scan!, lmdbDataFile);
    });
    await keepStore(paths, originals);
    installDatabase(paths.store, built);
    report(`migrated; delete ${originals} once you no longer need to go back`);
  } catch (error) {
    await rm(join(paths.store, unfinishedDatabaseFile), { force: true });
    throw migrationError(paths, error);
  }
}

/** A store that is no copy keeps its writer, and with it its votes. */
function migrated({ root }: DataDirPaths, key: Buffer, value: Buffer): Uint8Array {
  if (key.equals(metaKeys.schema)) return encodeSchema(schemaVersion);
  if (!key.equals(metaKeys.origin)) return value;
  const [former, origin] = [value.toString(), storeOrigin(root, lmdbDataFile)];
  if (!storePlace(origin, surroundingsOf(root, origin)).isSameAs(former, undefined)) return value;
  const { made } = storeOrigin(root, unfinishedDatabaseFile);
  return encodeUtf8(JSON.stringify({ ...JSON.parse(former), made }));
}
