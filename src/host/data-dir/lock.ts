/**
 * Locks a data directory, so that only one daemon uses it. Node has no `flock`, but its SQLite takes a kernel lock (fcntl) on
 * the file for `BEGIN IMMEDIATE` and keeps it as long as the transaction is open. The kernel releases the lock when the process
 * ends for any reason, so there are no stale locks, and no process ids to compare, which are reused and differ between
 * containers. `EXCLUSIVE` would not do: of several processes that try at once, possibly none would get the lock
 * (sqlite.org/lockingv3.html, RESERVED).
 *
 * The database file stays empty. This process must not open and close it in any other way, which would release the lock
 * (fcntl(2)). The process id is stored beside it for error messages only.
 */
import { closeSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";
import { CoterieError, type ErrorCode, toCoterieError } from "../../core/errors.ts";
import { dataDirPaths, type DataDirPaths } from "./data-dir.ts";
import { addOwnDataDir } from "./own-files.ts";
import { errnoOf, fileError } from "../files.ts";
import { openDatabase } from "../sqlite.ts";
import { systemClock } from "../system.ts";
import { waitUntil } from "../wait.ts";
import { checkHeld, type HeldFile, holdFile } from "../disk/held-file.ts";
import { Claim, claimOn } from "./claim.ts";

export type DataDirLock = Disposable & {
  readonly claim: Claim;
  hasPidFile(): boolean;
  writePidFile(): void;
};

/** SQLite's primary result codes (sqlite.org/rescode.html). */
const sqliteBusy = 5;
const sqliteReadOnly = 8;
const sqliteFull = 13;
const sqliteNotADatabase = 26;

/** Time for the holder to write its process id, or to release the lock. */
const lockWaitMs = 2_000;
const predecessorWaitMs = 10_000;
const pollMs = 10;

/**
 * Locks an existing data directory. Throws `ALREADY_RUNNING` with the process that holds the lock, and `STORE_READ_ONLY`,
 * `STORE_FULL` or `BAD_DATA_DIR` if it cannot be locked.
 */
export async function acquireLock(root: string): Promise<DataDirLock> {
  const paths = dataDirPaths(root);
  // A node of this process that has lost the directory is stopping, and must not write under the new claim.
  const isFree = (): boolean => claimOn(paths.lock)?.loss() === undefined;
  if (!(await waitUntil(isFree, { timeoutMs: predecessorWaitMs })))
    throw alreadyRunning(root, process.pid);
  const database = await waitForLock(paths.lock, (isLate) => {
    const pid = runningHolder(paths.lockPid);
    return pid !== undefined || isLate ? alreadyRunning(root, pid) : undefined;
  });
  return heldLock(paths, database);
}

/** Returns the process that uses a data directory, if there is one and its id is known. Not for the process that holds the lock. */
export function lockHolder(root: string): number | undefined {
  return isLocked(root) ? runningHolder(dataDirPaths(root).lockPid) : undefined;
}

/** True if a process uses the data directory, even if its id is unknown. */
export function isLocked(root: string): boolean {
  const { lock } = dataDirPaths(root);
  if (!existsSync(lock)) return false;
  const database = tryLock(lock);
  database?.close();
  return database === undefined;
}

/** Runs the work while nobody else does so under the lock file at `path`, which stays. Throws `TIMEOUT`. */
export async function withLockFile<T>(path: string, work: () => Promise<T>): Promise<T> {
  using _ = await waitForLock(path, (isLate) =>
    isLate ? new CoterieError("TIMEOUT", `another process keeps ${path} locked`) : undefined,
  );
  return await work();
}

/** Tries until another process releases the lock, or `refusal` returns an error. `isLate`: it has taken too long. */
async function waitForLock(
  path: string,
  refusal: (isLate: boolean) => CoterieError | undefined,
): Promise<DatabaseSync> {
  const giveUpMs = systemClock.monotonicMs() + lockWaitMs;
  for (;;) {
    const database = tryLock(path);
    if (database !== undefined) return database;
    const error = refusal(systemClock.monotonicMs() > giveUpMs);
    if (error !== undefined) throw error;
    // the timers of `systemClock` do not keep the process alive
    await sleep(pollMs);
  }
}

function heldLock(paths: DataDirPaths, database: DatabaseSync): DataDirLock {
  const writePidFile = (): void =>
    writeFileSync(paths.lockPid, `${process.pid}\n`, { mode: 0o600 });
  let file: HeldFile;
  try {
    writePidFile();
    file = holdFile(paths.lock);
  } catch (error) {
    database.close();
    throw fileError("write", paths.lockPid, error);
  }
  const disown = addOwnDataDir(() => paths.root);
  const claim = new Claim(paths.root, () => checkHeld(file));
  let held = true;
  return {
    claim,
    writePidFile,
    hasPidFile: () => runningHolder(paths.lockPid) === process.pid,
    [Symbol.dispose]: () => {
      if (!held) return;
      held = false;
      disown();
      claim.release();
      if (claim.loss() === undefined) rmSync(paths.lockPid, { force: true });
      database.close();
      closeSync(file.descriptor);
    },
  };
}

/** Returns the open database that holds the lock, or undefined if another process does. */
function tryLock(path: string): DatabaseSync | undefined {
  let database: DatabaseSync | undefined;
  try {
    database = openDatabase(path);
    // SQLite would delete a journal file by its path, which may be a successor's by then.
    database.exec("PRAGMA journal_mode = MEMORY; BEGIN IMMEDIATE");
    return database;
  } catch (error) {
    database?.close();
    const code = sqliteCode(error);
    if (code === sqliteBusy) return undefined;
    if (code === sqliteReadOnly) {
      throw new CoterieError("STORE_READ_ONLY", `cannot lock ${path}: it is read-only`, {
        cause: error,
      });
    }
    if (code === sqliteFull) {
      throw new CoterieError("STORE_FULL", `cannot lock ${path}: the disk is full`, {
        hint: "free some space and try again",
        cause: error,
      });
    }
    const hint =
      code === sqliteNotADatabase ? { hint: `remove ${path}: it is not a lock file` } : {};
    const reason = toCoterieError(error).message;
    throw new CoterieError("BAD_DATA_DIR", `cannot lock ${path}: ${reason}`, {
      ...hint,
      cause: error,
    });
  }
}

function sqliteCode(error: unknown): number | undefined {
  if (!(error instanceof Error) || !("errcode" in error)) return undefined;
  return typeof error.errcode === "number" ? error.errcode & 0xff : undefined;
}

function runningHolder(path: string): number | undefined {
  let pid: number;
  try {
    pid = Number.parseInt(readFileSync(path, "utf8"), 10);
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return undefined;
    throw fileError("read", path, error);
  }
  return isRunning(pid) ? pid : undefined;
}

function isRunning(pid: number): boolean {
  if (!(pid > 0)) return false;
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return errnoOf(error) === "EPERM";
  }
}

/** For a locked directory without `lock.pid`, which a suspended daemon or an earlier release does not restore. */
export function unknownHolderError(root: string, code: ErrorCode): CoterieError {
  return new CoterieError(code, `an unknown process uses ${root}, but does not answer`, {
    hint: `try again in a moment; or end the process that has ${dataDirPaths(root).lock} open`,
  });
}

function alreadyRunning(root: string, pid: number | undefined): CoterieError {
  const who = pid === undefined ? "another process" : `process ${pid}`;
  return new CoterieError("ALREADY_RUNNING", `${who} is already using ${root}`, {
    hint: "to see it, run: coterie status; to stop it: coterie down; or choose another --data-dir",
  });
}
