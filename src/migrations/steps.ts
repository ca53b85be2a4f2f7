import type { DataDirPaths } from "../host/data-dir/data-dir.ts";
import { schemaError } from "../state/storage/metadata.ts";
import { migrateDirectory } from "./directory.ts";
import { fromSchema2 } from "./schema-2/step.ts";
import { migrateSchema4 } from "./schema-4.ts";

/** The caller holds the lock. */
type Migration = (paths: DataDirPaths, report: (line: string) => void) => Promise<void>;

/** One for each schema in lmdb. Schema 5 is migrated as a store opens (state/storage/metadata.ts); 1 and 3 were never released. */
const migrations: Readonly<Record<number, Migration>> = {
  2: (paths, report) => migrateDirectory(paths, fromSchema2, report),
  4: migrateSchema4,
};

/** Throws `STORE_VERSION`. */
export function migrationFrom(schema: number): Migration {
  const migration = migrations[schema];
  if (migration === undefined) throw schemaError(schema);
  return migration;
}
