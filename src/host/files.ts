/**
 * Reads and writes small files. Writes are atomic: the content goes to a temporary file in the same folder, which is flushed
 * and renamed, and then the folder is flushed. After a crash the file has either the old content or the new one.
 */
import fs, { constants } from "node:fs"; // every command loads this file, and `fs.promises` loads on use
import { basename, dirname, join } from "node:path";
import { CoterieError, type ErrorCode, toCoterieError, quotePath } from "../core/errors.ts";
import { decodeTextFile } from "../core/text-file.ts";
import { whyDiskRefuses } from "./disk/disk-refusals.ts";
import { syncFolder } from "./platform/files/flush.ts";
import { othersMayRead } from "./platform/files/private-files.ts";
import { rename } from "./platform/files/rename.ts";
import { quote } from "./platform/shell.ts";
import { checkClaim } from "./data-dir/claim.ts";

const privateMode = 0o600;
const temporaryNamePattern = /^\..+\.[0-9a-f-]+\.tmp$/;
/** More than any such file needs. */
export const fileBytesMax = 8 * 1024 * 1024;

/** Creates or replaces a file (0600). Throws `STORE_FULL`, `STORE_READ_ONLY` or `BAD_DATA_DIR`. */
export async function writeFileAtomic(path: string, content: string | Uint8Array): Promise<void> {
  await writeThroughTemporary(path, content, (temporary) => rename(temporary, path));
}

/** Creates a file (0600). If it exists, leaves it unchanged and returns false. */
export async function createFileAtomic(
  path: string,
  content: string | Uint8Array,
): Promise<boolean> {
  let created = true;
  await writeThroughTemporary(path, content, async (temporary) => {
    await fs.promises.link(temporary, path).catch((error: unknown) => {
      if (errnoOf(error) !== "EEXIST") throw error;
      created = false;
    });
    await fs.promises.rm(temporary);
  });
  return created;
}

async function writeThroughTemporary(
  path: string,
  content: string | Uint8Array,
  publish: (temporary: string) => Promise<void>,
): Promise<void> {
  checkClaim(path);
  const folder = dirname(path);
  const temporary = join(folder, `.${basename(path)}.${crypto.randomUUID()}.tmp`);
  try {
    const file = await fs.promises.open(temporary, "wx", privateMode);
    try {
      await file.writeFile(content);
      await file.sync();
    } finally {
      await file.close();
    }
    checkClaim(path);
    await publish(temporary);
    await syncFolder(folder);
  } catch (error) {
    await fs.promises.rm(temporary, { force: true });
    throw fileError("write", path, error);
  }
}

/** Removes temporary files of interrupted writes. The caller must hold the lock of the data directory. */
export async function removeTemporaryFiles(folder: string): Promise<void> {
  for (const name of await fs.promises.readdir(folder)) {
    if (temporaryNamePattern.test(name)) await fs.promises.rm(join(folder, name), { force: true });
  }
}

/**
 * Returns the text of a file, or undefined if it does not exist. With `secret`, files that others may read are refused, as ssh
 * does. All errors have this `code` and name the path.
 */
export async function readTextFile(
  path: string,
  options: { readonly code: ErrorCode; readonly secret?: boolean; readonly keepsMark?: boolean },
): Promise<string | undefined> {
  const refuse = (reason: string, hint?: string): never => {
    throw new CoterieError(options.code, `${path}: ${reason}`, hint === undefined ? {} : { hint });
  };
  // without O_NONBLOCK, opening a named pipe would block
  const flags = constants.O_RDONLY | constants.O_NONBLOCK;
  await using file = await fs.promises.open(path, flags).catch((error: unknown) => {
    if (errnoOf(error) === "ENOENT") return undefined;
    return refuse(`cannot be read (${fileErrorReason(error)})`);
  });
  if (file === undefined) return undefined;
  try {
    const stat = await file.stat();
    if (!stat.isFile()) refuse("is not a file");
    if (options.secret && othersMayRead(stat.mode)) {
      refuse("holds a secret, and other users can read it", `run: chmod 600 ${quote(path)}`);
    }
    if (stat.size > fileBytesMax) refuse("is too large");
    return decodeTextFile(await file.readFile(), { ...options, fatal: true });
  } catch (error) {
    if (error instanceof CoterieError && error.code === options.code) throw error;
    const isUndecodable = errnoOf(error) === "ERR_ENCODING_INVALID_ENCODED_DATA";
    return refuse(
      isUndecodable ? "is not UTF-8 text; save it as UTF-8" : toCoterieError(error).message,
    );
  }
}

export function errnoOf(error: unknown): string | undefined {
  if (!(error instanceof Error) || !("code" in error)) return undefined;
  return typeof error.code === "string" ? error.code : undefined;
}

const errnoReasons: Readonly<Record<string, string>> = {
  EACCES: "permission denied",
  EPERM: "not permitted",
  EROFS: "the file system is read-only",
  ENOSPC: "the disk is full",
  EDQUOT: "the disk quota is used up",
  EISDIR: "it is a folder",
  ENOTDIR: "a part of its path is not a folder",
  ENOENT: "its folder does not exist",
};

function fileErrorReason(error: unknown): string {
  return errnoReasons[errnoOf(error) ?? ""] ?? toCoterieError(error).message;
}

/** Converts an error of the file system; the message names the path. */
export function fileError(verb: string, path: string, cause: unknown): CoterieError {
  if (cause instanceof CoterieError) return cause;
  const message = `cannot ${verb} ${path}: ${fileErrorReason(cause)}`;
  return new CoterieError(fileErrorCode(errnoOf(cause)), message, { cause });
}

function fileErrorCode(errno: string | undefined): ErrorCode {
  if (errno === "ENOSPC" || errno === "EDQUOT") return "STORE_FULL";
  return errno === "EROFS" ? "STORE_READ_ONLY" : "BAD_DATA_DIR";
}

const knownFileErrors: Readonly<
  Record<string, { readonly code?: ErrorCode; readonly why: string }>
> = {
  EACCES: { why: "permission denied" },
  EPERM: { why: "not permitted" },
  EROFS: { code: "STORE_READ_ONLY", why: "the file system is read-only" },
  ENOSPC: { code: "STORE_FULL", why: "the disk is full" },
  EDQUOT: { code: "STORE_FULL", why: "the disk quota is used up" },
  EFBIG: { code: "STORE_FULL", why: "the file is too large for the file system" },
  ENOENT: { why: "there is no such file or folder" },
  ENOTDIR: { why: "a part of its path is not a folder" },
  EISDIR: { why: "it is a folder" },
  EEXIST: { why: "it already exists" },
  ELOOP: { why: "a part of its path is a symbolic link" },
  ENAMETOOLONG: { why: "its name is too long for the file system" },
  EBUSY: { why: "another program is using it" },
  EMFILE: { why: "too many files are open" },
};

/** Why a call of the file system failed, such as `permission denied`. */
export function fileProblem(cause: unknown): string {
  const known = knownFileErrors[errnoOf(cause) ?? ""];
  return known?.why ?? (cause instanceof Error ? cause.message : String(cause));
}

/** Returns an error such as `cannot read "a/b": permission denied`. `code` applies unless the disk is full or read-only. */
export function pathError(verb: string, path: string, cause: unknown, code: ErrorCode) {
  if (cause instanceof CoterieError) return cause;
  const known = knownFileErrors[errnoOf(cause) ?? ""];
  const refusal = verb === "write" ? whyDiskRefuses(cause) : undefined;
  const message = `cannot ${verb} ${quotePath(path)}: ${refusal ?? fileProblem(cause)}`;
  return new CoterieError(known?.code ?? code, message, { cause });
}

/** Calls `read`; returns the alternative if the process or file is gone, or belongs to another user. */
export function ifPresent<T>(read: () => T, alternative: T): T {
  try {
    return read();
  } catch (error) {
    if (["ENOENT", "ESRCH", "EACCES", "EPERM"].includes(errnoOf(error) ?? "")) return alternative;
    throw error;
  }
}

/** Undefined if a system call fails. */
export function unlessFailing<T>(call: () => T): T | undefined {
  try {
    return call();
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    return undefined;
  }
}

/** The real path. Its end need not exist. */
export function resolveLinks(path: string): string {
  try {
    return fs.realpathSync.native(path);
  } catch {
    return dirname(path) === path ? path : join(resolveLinks(dirname(path)), basename(path));
  }
}

type DiskStats = Pick<fs.StatsFs, "bavail" | "blocks" | "frsize">;

/** Returns the free space as the file system reports it. Blocks are counted in `frsize`; `bsize` is 256 times as large on virtiofs. */
export function reportedFreeBytesOn(disk: DiskStats): number {
  return disk.bavail * disk.frsize;
}

/** Returns the room for writes, which is unlimited on FUSE systems that report no sizes at all. */
export function freeBytesOn(disk: DiskStats): number {
  return disk.blocks === 0 ? Number.POSITIVE_INFINITY : reportedFreeBytesOn(disk);
}
