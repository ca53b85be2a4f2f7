import type { DatabaseSync, DatabaseSyncOptions } from "node:sqlite";

/** Opens an SQLite database. The module is loaded only now, since most commands need none. */
export function openDatabase(path: string, options: DatabaseSyncOptions = {}): DatabaseSync {
  return new (process.getBuiltinModule("node:sqlite").DatabaseSync)(path, options);
}
