import type { DatabaseSync, DatabaseSyncOptions } from "node:sqlite";

/**
 * Opens an SQLite database. Node 22 prints an ExperimentalWarning when the module is loaded, which users can do nothing about. It is
 * dropped here, not by a flag or a listener, so that programs that embed a node keep all their own warnings.
 */
export function openDatabase(path: string, options: DatabaseSyncOptions = {}): DatabaseSync {
  const { emitWarning } = process;
  process.emitWarning = () => undefined;
  try {
    return new (process.getBuiltinModule("node:sqlite").DatabaseSync)(path, options);
  } finally {
    process.emitWarning = emitWarning;
  }
}
