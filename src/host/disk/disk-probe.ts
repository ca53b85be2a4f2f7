/** Finds out what a disk does with a private file, by creating an empty one. A file system's name would not tell, since mounts differ. */
import fs from "node:fs";
import { dirname, join } from "node:path";
import { unlessFailing } from "../files.ts";
import { hasModes, isOwnedByUser, othersMayRead } from "../platform/files/private-files.ts";
import { isUnsupported } from "./disk-refusals.ts";

export type DiskFacts = {
  /** The owner that new files get. */
  readonly owner: number;
  /** Whether a file can be closed to other users. */
  readonly keepsPrivate: boolean;
  readonly hasHardLinks: boolean;
};

/** The path itself if it is a directory, or else the nearest one above it. */
export function nearestDirectory(path: string): string {
  const isDirectory = unlessFailing(() => fs.statSync(path).isDirectory());
  return isDirectory || dirname(path) === path ? path : nearestDirectory(dirname(path));
}

/** Undefined if no file can be created in the directory. */
export function probeDisk(directory: string): DiskFacts | undefined {
  // Synchronized folders ignore names that end with a tilde.
  const path = join(directory, `.coterie-${crypto.randomUUID()}~`);
  const file = unlessFailing(() => fs.openSync(path, "wx", 0o600));
  if (file === undefined) return undefined;
  try {
    // An inherited ACL may have overruled the mode.
    unlessFailing(() => fs.fchmodSync(file, 0o600));
    const { uid, mode } = fs.fstatSync(file);
    const hasHardLinks = canLink(path, `${path}~`);
    // Node cannot read an ACL on Windows. The disks that lack ACLs there also lack hard links.
    const keepsPrivate = hasModes ? isTrusted(uid) && !othersMayRead(mode) : hasHardLinks;
    return { owner: uid, keepsPrivate, hasHardLinks };
  } finally {
    fs.closeSync(file);
    for (const each of [path, `${path}~`]) fs.rmSync(each, { force: true });
  }
}

/** Root can read every file anyway. */
export function isTrusted(uid: number): boolean {
  return uid === 0 || isOwnedByUser(uid);
}

/** Other errors, such as a full disk, say nothing about links. */
function canLink(from: string, to: string): boolean {
  try {
    fs.linkSync(from, to);
    return true;
  } catch (error) {
    return !isUnsupported(error);
  }
}
