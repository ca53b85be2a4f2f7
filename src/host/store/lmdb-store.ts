/**
 * The port `Store` over lmdb, a memory-mapped copy-on-write B+tree in one file. lmdb flushes the pages of a transaction before
 * it writes the new root page, so a crash leaves a committed tree. The root page is flushed by `flushed`, in another thread,
 * before a write is acknowledged; a power failure may undo the last transaction until then. Disk errors abort the transaction
 * with a coded error; the next one tries again, so writes resume automatically once there is space.
 *
 * A full disk must not reach lmdb (3.5.6), because it would end the process: it reports a partial write as an I/O error, and
 * formats a refused one into a buffer of 100 bytes that may be too short (mdb.c, mdb_page_flush), which corrupts the heap. So
 * free space is checked before each transaction (4 us). Nor does it survive a failed open, after which it uses what it has freed,
 * or a damaged file. So both are checked first.
 *
 * Each row has a checksum. If one does not match, or lmdb has failed to write its root page, after which it refuses everything and
 * ranges are empty without an error, the store has failed: `onFailure` is called once, and from then on all reads and writes throw.
 */
import {
  accessSync,
  closeSync,
  fdatasync,
  constants,
  fsyncSync,
  mkdirSync,
  openSync,
  rmSync,
  statfsSync,
  statSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { open, type RootDatabase } from "lmdb";
import { CoterieError, type ErrorCode, toCoterieError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import type { RangeOptions, Row, Store, StoreWriter } from "../../core/ports.ts";
import { errnoOf } from "../files.ts";
import { systemClock } from "../system.ts";
import {
  addChecksum,
  type FileScan,
  lmdbDataFile,
  removeChecksum,
  scanLmdbFile,
} from "./lmdb-file.ts";

const MiB = 1024 * 1024;
const lmdbLockFile = "lock.mdb";
/** More than lmdb writes into a new folder. */
const newStoreBytes = 64 * 1024;

/** 64 GiB of address space; uses neither disk nor memory. */
const mapBytes = 2 ** 36;

/** What nobody waits for is flushed after this time. */
const writeBackMs = 1_000;

type Database = RootDatabase<Buffer, Buffer>;

/**
 * Opens or creates the store in the folder `path`. Throws `STORE_DAMAGED`, `STORE_FAILED`, `STORE_FULL` or `STORE_READ_ONLY`.
 * `onFailure` is called when the store cannot be used until it is opened again.
 */
export function openLmdbStore(path: string, onFailure?: (error: CoterieError) => void): Store {
  let db: Database;
  try {
    prepareFolder(path);
    db = open<Buffer, Buffer>({
      path,
      noSubdir: false,
      keyEncoding: "binary",
      encoding: "binary",
      mapSize: mapBytes,
      maxReaders: 32,
      overlappingSync: false,
      noMetaSync: true,
    });
  } catch (error) {
    throw storeError(error, "cannot open the store");
  }
  return new LmdbStore(db, `${path}/${lmdbDataFile}`, onFailure);
}

class LmdbStore implements Store {
  readonly #db: Database;
  readonly #file: string;
  readonly #writer: StoreWriter;
  readonly #onFailure: ((error: CoterieError) => void) | undefined;
  readonly #descriptor: number;
  #failure: CoterieError | undefined;
  #inTransaction = false;
  /** The last flush. */
  #flush: Promise<void> = Promise.resolve();
  /** True from a commit to the next flush. An earlier process may have been killed in between. */
  #isUnflushed = true;
  /** For those who wait for the next flush without causing it. */
  #nextFlush: PromiseWithResolvers<void> | undefined;
  #cancelWriteBack: (() => void) | undefined;

  constructor(db: Database, file: string, onFailure?: (error: CoterieError) => void) {
    this.#db = db;
    this.#file = file;
    this.#descriptor = openSync(file, "r+");
    this.#onFailure = onFailure;
    this.#writer = {
      get: (key) => this.get(key),
      range: (options) => this.range(options),
      put: (key, value) => {
        db.putSync(asBuffer(key), addChecksum(key, value));
      },
      remove: (key) => {
        db.removeSync(asBuffer(key));
      },
    };
  }

  get(key: Uint8Array): Uint8Array | undefined {
    const stored = this.#reading(() => this.#db.get(asBuffer(key)));
    return stored === undefined ? undefined : this.#check(key, stored);
  }

  *range(options: RangeOptions): Iterable<Row> {
    const { from, to, reverse = false, limit } = options;
    const bounds = reverse
      ? { start: asBuffer(to), end: asBuffer(from), exclusiveStart: true, inclusiveEnd: true }
      : { start: asBuffer(from), end: asBuffer(to) };
    const bounded = { ...bounds, reverse, ...(limit === undefined ? {} : { limit }) };
    const iterator = this.#reading(() => this.#db.getRange(bounded)[Symbol.iterator]());
    try {
      for (;;) {
        const next = this.#reading(() => iterator.next());
        if (next.done === true) return;
        const { key, value } = next.value;
        yield { key, value: this.#check(key, value) };
      }
    } finally {
      iterator.return?.();
    }
  }

  transaction<T>(work: (tx: StoreWriter) => T): T {
    this.#throwFailure();
    if (this.#inTransaction) return work(this.#writer);
    this.#inTransaction = true;
    try {
      checkDiskWritable(this.#file);
      const result = this.#db.transactionSync(() => work(this.#writer));
      this.#isUnflushed = true;
      this.#cancelWriteBack ??= systemClock.after(writeBackMs, () => void this.#writeBack());
      return result;
    } catch (error) {
      if (error instanceof CoterieError) throw error;
      this.#checkUsable(error);
      throw storeError(error, "cannot write to the store");
    } finally {
      this.#inTransaction = false;
    }
  }

  flushed(isUrgent = true): Promise<void> {
    if (this.#isUnflushed) {
      if (!isUrgent) return (this.#nextFlush ??= Promise.withResolvers<void>()).promise;
      this.#isUnflushed = false;
      this.#flush = flushFile(this.#descriptor).catch((error: unknown) => {
        // the system may have dropped what it could not write, and would report the next flush as successful
        this.#fail(failedError(error));
      });
      this.#nextFlush?.resolve(this.#flush);
      this.#nextFlush = undefined;
    }
    return this.#flush;
  }

  async #writeBack(): Promise<void> {
    this.#cancelWriteBack = undefined;
    await this.flushed().catch(() => undefined); // reported by `onFailure`
  }

  sizeBytes(): number {
    return statSync(this.#file).size;
  }

  async close(): Promise<void> {
    this.#cancelWriteBack?.();
    try {
      if (this.#failure === undefined) await this.flushed();
    } finally {
      closeSync(this.#descriptor);
      await this.#db.close();
    }
  }

  #throwFailure(): void {
    const failure = this.#failure;
    if (failure === undefined) return;
    const { code, message, hint } = failure;
    // its stack says who went on with a failed store
    throw new CoterieError(code, message, {
      ...(hint === undefined ? {} : { hint }),
      cause: failure,
    });
  }

  #check(key: Uint8Array, stored: Buffer): Buffer {
    return (
      removeChecksum(key, stored) ?? this.#fail(damageError("a row does not match its checksum"))
    );
  }

  /** lmdb finds some damage by itself. Nothing works after that. */
  #reading<T>(read: () => T): T {
    this.#throwFailure();
    try {
      return read();
    } catch (error) {
      const { message } = toCoterieError(error);
      if (lmdbDamage.test(message)) this.#fail(damageError(message));
      throw error;
    }
  }

  #fail(error: CoterieError): never {
    this.#failure = error;
    this.#onFailure?.(error);
    throw error;
  }

  /** Finds out after a failed transaction whether lmdb still accepts others, by a read in a new one. */
  #checkUsable(cause: unknown): void {
    const { message } = toCoterieError(cause);
    if (lmdbDamage.test(message)) this.#fail(damageError(message));
    try {
      this.#db.resetReadTxn();
      this.#db.get(asBuffer(Uint8Array.of(0)));
    } catch (error) {
      if (!toCoterieError(error).message.includes("MDB_PANIC")) return;
      this.#fail(failedError(cause));
    }
  }
}

const flushFile = promisify(fdatasync);

function failedError(cause: unknown): CoterieError {
  const reason = toCoterieError(cause).message;
  return new CoterieError("STORE_FAILED", `the store has failed: ${reason}`, {
    hint: "check the disk, and start the daemon again",
    cause,
  });
}

const lmdbDamage = /MDB_(?:CORRUPTED|PAGE_NOTFOUND)/;

function damageError(problem: string): CoterieError {
  return new CoterieError("STORE_DAMAGED", `the store is damaged: ${problem}`, {
    hint: "run: coterie repair",
  });
}

/** Creates the folder if needed. Throws if lmdb would not survive to open it. */
function prepareFolder(folder: string): void {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const scan = scanLmdbFile(join(folder, lmdbDataFile));
  const lock = statSync(join(folder, lmdbLockFile), { throwIfNoEntry: false });
  if (scan === undefined || !lock?.size) checkDiskSpace(join(folder, "space.tmp"));
  if (scan === undefined) return;
  const { isTruncated, damagedRows, damagedPages } = scan;
  checkVersion(scan);
  if (isTruncated) throw damageError(`the end of ${lmdbDataFile} is missing`);
  if (damagedRows + damagedPages > 0) {
    throw damageError(`damaged rows: ${damagedRows}, damaged pages: ${damagedPages}`);
  }
}

/** Throws `STORE_VERSION` if no row has a checksum. */
export function checkVersion({ rows, damagedRows }: FileScan): void {
  if (rows > 0 || damagedRows === 0) return;
  throw new CoterieError("STORE_VERSION", "another version of Coterie wrote the store", {
    hint: "to migrate the store of an earlier release, run: coterie up",
  });
}

function checkDiskSpace(path: string): void {
  const file = openSync(path, "w");
  try {
    writeSync(file, new Uint8Array(newStoreBytes));
    fsyncSync(file);
  } finally {
    closeSync(file);
    rmSync(path, { force: true });
  }
}

/** lmdb accepts any Uint8Array; only its types require a Buffer. */
function asBuffer(bytes: Uint8Array): Buffer {
  return bytes as Buffer;
}

type DiskProblem = {
  readonly pattern: RegExp;
  readonly code: ErrorCode;
  readonly why: string;
  readonly hint: string;
};

const resumesHint = "writes resume automatically";
const diskProblems: readonly DiskProblem[] = [
  {
    pattern: /no space left|MDB_MAP_FULL|mapsize|quota exceeded/i,
    code: "STORE_FULL",
    why: "no space left on the disk",
    hint: `free disk space; ${resumesHint}`,
  },
  {
    pattern: /read-only file system|permission denied|operation not permitted/i,
    code: "STORE_READ_ONLY",
    why: "the disk or the store is read-only",
    hint: `make it writable; ${resumesHint}`,
  },
];

function storeError(error: unknown, what: string): CoterieError {
  if (error instanceof CoterieError) return error;
  const message = error instanceof Error ? error.message : String(error);
  const known = diskProblems.find(({ pattern }) => pattern.test(message));
  if (known !== undefined) {
    const { code, why, hint } = known;
    return new CoterieError(code, `${what}: ${why}`, { hint, cause: error });
  }
  if (error instanceof TypeError || error instanceof RangeError) return toCoterieError(error);
  return new CoterieError("STORE_FAILED", `${what}: ${message}`, {
    hint: "run: coterie doctor",
    cause: error,
  });
}

/** Throws `STORE_FULL` if less than `limits.storeHeadroomBytes` are free, and `STORE_READ_ONLY` if `file` is not writable. */
function checkDiskWritable(file: string): void {
  const { bavail, bsize } = statfsSync(file);
  if (bavail * bsize < limits.storeHeadroomBytes) {
    throw new CoterieError(
      "STORE_FULL",
      `the store is read-only: less than ${limits.storeHeadroomBytes / MiB} MiB free on its disk`,
      { hint: "free disk space; writes resume automatically" },
    );
  }
  try {
    accessSync(file, constants.W_OK);
  } catch (error) {
    const why =
      errnoOf(error) === "EROFS"
        ? "its file system is mounted read-only"
        : "no permission to write its file";
    throw new CoterieError("STORE_READ_ONLY", `the store is read-only: ${why}`, {
      hint: "make it writable; writes resume automatically",
      cause: error,
    });
  }
}
