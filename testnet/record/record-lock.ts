import { join } from "node:path";
import { openDatabase } from "../../src/host/sqlite.ts";

/** A change takes milliseconds. */
const waitMs = 10_000;

/**
 * Runs the work while no other process does, for the same testnet. The lock is one of the kernel, by SQLite as in `host/data-dir/lock.ts`, so it ends
 * with the process. The file stays when the lock is released.
 */
export function withRecordLock<T>(dir: string, work: () => T): T {
  const database = openDatabase(join(dir, "testnet.lock"), { timeout: waitMs });
  try {
    database.exec("BEGIN IMMEDIATE");
    return work();
  } finally {
    database.close();
  }
}
