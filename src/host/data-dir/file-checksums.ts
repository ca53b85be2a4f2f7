/**
 * Tells rot from an edit in the small files of a data directory. A flipped bit often leaves a valid file, with another path, key or
 * retention time. Users edit some of these files, so a checksum counts only while the file has the inode, size and modification time that
 * it had with it: an editor changes these, and a failing disk does not.
 *
 * The checksums are a cache in `checksums/`, which each start completes. A file without a usable one is trusted.
 */
import { hash } from "node:crypto";
import fs, { constants } from "node:fs";
import { basename, dirname, join } from "node:path";
import { CoterieError, type ErrorCode } from "../../core/errors.ts";
import { fileBytesMax, fileProblem, unlessFailing, writeFileAtomic } from "../files.ts";
import { checkClaim } from "./claim.ts";
import type { DataDirPaths } from "./data-dir.ts";

export const damagedFileFix =
  "check the disk; then replace the file from a backup, or correct it in an editor and save it";

/** `stamp` has the stat data. */
type Reading = { readonly stamp: string; readonly checksum: string };

const checksumFolder = (root: string): string => join(root, "checksums");
const checksumPath = (path: string): string => join(checksumFolder(dirname(path)), basename(path));

export function checksumOf(content: string | Uint8Array): string {
  return hash("sha256", content).slice(0, 16);
}

/** The files that the node cannot rebuild. */
export function lastingFiles(paths: DataDirPaths): string[] {
  const { config, identity, network, rootKey, passphrase, bootstrap, joined } = paths;
  const { folders, pins, services, lan, hooks, schedules, lending, tokens } = paths;
  const ofFeatures = [folders, pins, services, lan, hooks, schedules, lending, tokens];
  return [config, identity, network, rootKey, passphrase, bootstrap, joined, ...ofFeatures];
}

/** As `writeFileAtomic`, and records the checksum. */
export async function writeCheckedFile(path: string, text: string): Promise<void> {
  await writeFileAtomic(path, text);
  const found = unlessFailing(() => read(path));
  if (found !== undefined) record(path, found);
}

/** Records the checksums of new and edited files. The caller holds the lock. */
export function completeChecksums(paths: DataDirPaths): void {
  checkClaim(paths.lock);
  unlessFailing(() => fs.mkdirSync(checksumFolder(paths.root), { mode: 0o700 }));
  for (const path of lastingFiles(paths)) {
    const found = unlessFailing(() => read(path));
    if (found !== undefined && recordedFor(path, found) === undefined) record(path, found);
  }
}

/** Says how the disk has damaged a file, if it has. A file that cannot even be opened is left to its reader. */
export function damageOf(path: string): string | undefined {
  let found: Reading | undefined;
  try {
    found = read(path);
  } catch (error) {
    return `cannot be read (${fileProblem(error)})`;
  }
  const recorded = found && recordedFor(path, found);
  if (recorded === undefined || recorded === found?.checksum) return undefined;
  return "is damaged: its content has changed, but no program has written to it";
}

/** Throws an error with this code if the disk has damaged the file. */
export function checkIntact(path: string, code: ErrorCode, hint = damagedFileFix): void {
  const damage = damageOf(path);
  if (damage !== undefined) throw new CoterieError(code, `${path}: ${damage}`, { hint });
}

/** It needs no flush, since a torn line is ignored. Before the first start there is no folder for it. */
function record(path: string, found: Reading): void {
  unlessFailing(() => fs.writeFileSync(checksumPath(path), lineOf(found), { mode: 0o600 }));
}

/** Returns the checksum that was recorded with this stat data. */
function recordedFor(path: string, { stamp }: Reading): string | undefined {
  const line = unlessFailing(() => fs.readFileSync(checksumPath(path), "latin1"));
  const checksum = line?.split(" ").at(-2) ?? "";
  return line === lineOf({ stamp, checksum }) ? checksum : undefined;
}

/** The line ends with a checksum of its own, so that its damage is not blamed on the file. */
function lineOf({ stamp, checksum }: Reading): string {
  const text = `${stamp} ${checksum}`;
  return `${text} ${checksumOf(text)}\n`;
}

/** Undefined unless it is a small file that nobody writes meanwhile. Throws if the read fails. */
function read(path: string): Reading | undefined {
  // Without O_NONBLOCK, opening a named pipe would block.
  const file = unlessFailing(() => fs.openSync(path, constants.O_RDONLY | constants.O_NONBLOCK));
  if (file === undefined) return undefined;
  try {
    const stats = fs.fstatSync(file);
    if (!stats.isFile() || stats.size > fileBytesMax) return undefined;
    const checksum = checksumOf(fs.readFileSync(file));
    const stamp = stampOf(stats);
    return stamp === stampOf(fs.fstatSync(file)) ? { stamp, checksum } : undefined;
  } finally {
    fs.closeSync(file);
  }
}

/** Programs that put a time back may round it to milliseconds. */
function stampOf({ ino, size, mtimeMs }: fs.Stats): string {
  return `${ino} ${size} ${Math.round(mtimeMs)}`;
}
