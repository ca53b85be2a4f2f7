/** Coded errors for what goes wrong with the disk of a store. */
import { accessSync, constants, statfsSync } from "node:fs";
import { CoterieError, type ErrorCode, toCoterieError } from "../../core/errors.ts";
import { limits } from "../../core/limits.ts";
import { errnoOf, freeBytesOn } from "../files.ts";
import { type FileScan, isDamaged } from "./checksum.ts";

const MiB = 1024 * 1024;

export function failedError(cause: unknown): CoterieError {
  if (cause instanceof CoterieError) return cause;
  const reason = toCoterieError(cause).message;
  return new CoterieError("STORE_FAILED", `the store has failed: ${reason}`, {
    hint: "check the disk, and start the daemon again",
    cause,
  });
}

export function damageError(problem: string): CoterieError {
  return new CoterieError("STORE_DAMAGED", `the store is damaged: ${problem}`, {
    hint: "run: coterie repair",
  });
}

/** Throws `STORE_DAMAGED`. */
export function checkWhole(scan: FileScan, fileName: string): void {
  if (scan.isTruncated) throw damageError(`the end of ${fileName} is missing`);
  if (isDamaged(scan))
    throw damageError(`damaged rows: ${scan.damagedRows}, damaged pages: ${scan.damagedPages}`);
}

export function unmigratedError(): CoterieError {
  return new CoterieError("STORE_VERSION", "another version of Coterie wrote the store", {
    hint: "to migrate the store of an earlier release, run: coterie up",
  });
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
    pattern: /no space left|disk is full|quota exceeded/i,
    code: "STORE_FULL",
    why: "no space left on the disk",
    hint: `free disk space; ${resumesHint}`,
  },
  {
    pattern: /read-only file system|readonly database|permission denied|operation not permitted/i,
    code: "STORE_READ_ONLY",
    why: "the disk or the store is read-only",
    hint: `make it writable; ${resumesHint}`,
  },
];

/** `SQLITE_CORRUPT` and `SQLITE_NOTADB`. */
const sqliteDamage = [11, 26];
/** `SQLITE_IOERR_READ` and `SQLITE_IOERR_CORRUPTFS`, which are how a bad sector shows. */
const sqliteFailedReads = [266, 8_458];
/** `SQLITE_IOERR_SHMSIZE`. */
const sqliteIndexCannotGrow = 4_874;

export function storeError(error: unknown, what: string): CoterieError {
  if (error instanceof CoterieError) return error;
  const message = error instanceof Error ? error.message : String(error);
  const { errcode = 0 } = error as { errcode?: number };
  if (sqliteDamage.includes(errcode & 0xff) || sqliteFailedReads.includes(errcode))
    return damageError(message);
  const reason = errcode === sqliteIndexCannotGrow ? "no space left" : message;
  const known = diskProblems.find(({ pattern }) => pattern.test(reason));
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

/** Throws `STORE_FULL` if less than `leavesBytes` are free, and `STORE_READ_ONLY` if `file` is not writable. */
export function checkDiskWritable(
  file: string,
  leavesBytes: number = limits.storeHeadroomBytes,
): void {
  if (freeBytesOn(statfsSync(file)) < leavesBytes) {
    throw new CoterieError(
      "STORE_FULL",
      `the store is read-only: less than ${leavesBytes / MiB} MiB free on its disk`,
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
