import { openDatabase } from "../../../src/host/sqlite.ts";

/** Rewrites a closed database as 0.5.0 created it, so that it cannot shrink in steps. */
export function removePointerMaps(file: string): void {
  const db = openDatabase(file);
  db.exec("PRAGMA auto_vacuum = NONE; VACUUM");
  db.close();
}
