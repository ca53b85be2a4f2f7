/** A damaged store of schema 4 is not migrated, but repaired, so the repair and the checks read it too. */
import { join } from "node:path";
import type { FileScan, RowVisitor } from "../host/store/checksum.ts";
import { lmdbDataFile } from "../host/store/schema-marker.ts";
import { checkWhole, unmigratedError } from "../host/store/store-errors.ts";
import { isLmdbStore, scanStore } from "../host/store/store-folder.ts";
import { scanLmdbFile } from "./lmdb-file.ts";

/** As `scanStore`, also for schema 4. Throws `STORE_VERSION` for schema 2, which has no checksums. */
export function scanAnyStore(folder: string, visit?: RowVisitor): FileScan | undefined {
  if (!isLmdbStore(folder)) return scanStore(folder, visit);
  const scan = scanLmdbFile(join(folder, lmdbDataFile), visit)!;
  if (scan.rows === 0 && scan.damagedRows > 0) throw unmigratedError();
  return scan;
}

/** Throws `STORE_DAMAGED` for a damaged store of schema 4, which opening it would only report as unmigrated. */
export function checkOldStore(folder: string): void {
  if (isLmdbStore(folder)) checkWhole(scanAnyStore(folder)!, lmdbDataFile);
}
