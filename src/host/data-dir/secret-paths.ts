/** The one rule for where keys and private values may be written in clear text. */
import fs from "node:fs";
import { dirname, resolve } from "node:path";
import { CoterieError, quotePath } from "../../core/errors.ts";
import { isTrusted, nearestDirectory, probeDisk } from "../disk/disk-probe.ts";
import { resolveLinks, unlessFailing } from "../files.ts";
import { mountAccess } from "../platform/files/mount-access.ts";
import { hasModes } from "../platform/files/private-files.ts";
import { folderAround } from "./synced-folder.ts";

export type Secret = {
  /** Such as "the root key". */
  readonly what: string;
  /** What to do besides choosing another path. */
  readonly otherWay?: string;
};

/** Throws `BAD_FILE` if other members or other users could read the path, which need not exist. */
export function refuseSecretAt(path: string, secret: Secret): void {
  const folder = folderAround(path);
  if (folder === undefined) return refuseOpenDisk(path, secret);
  throw refusal(
    path,
    secret,
    `other members would get it from the synchronized folder ${quotePath(folder)}`,
    "choose a path outside the folder; if you have left that folder for good, move its .coterie elsewhere",
  );
}

/** As `refuseSecretAt`, for what other members may have. */
export function refuseOpenDisk(path: string, secret: Secret): void {
  if (!isOnOpenDisk(path)) return;
  throw refusal(
    path,
    secret,
    "this disk cannot keep other users from reading it",
    "choose a path on another disk, or mount this one for your user alone",
  );
}

/** As `refuseSecretAt`, for the directories of new nodes. A node also checks the modes of its keys, and creates them with hard links. */
export function refuseNodeAt(path: string): void {
  const secret = { what: "a node's data directory" };
  refuseSecretAt(path, secret);
  const facts = probeDisk(nearestDirectory(resolve(path)));
  if (facts === undefined || (facts.keepsPrivate && facts.hasHardLinks)) return;
  const why = "a node needs a disk with hard links and file permissions";
  throw refusal(path, secret, why, "choose a path on another disk");
}

/** True if other users could read a new file at the path, although its mode was to keep them out. */
export function isOnOpenDisk(path: string): boolean {
  const real = resolve(resolveLinks(path));
  const found = unlessFailing(() => fs.statSync(real));
  if (found && !found.isFile() && !found.isDirectory()) return false; // Devices and pipes keep nothing.
  const directory = nearestDirectory(real);
  const access = mountAccess(directory);
  if (access === "user" || isShielded(directory)) return false;
  // If the probe cannot write, neither can the caller, who then reports why.
  return access === "everyone" || probeDisk(directory)?.keepsPrivate === false;
}

/** True if other users cannot pass this directory, or one above it. */
function isShielded(directory: string): boolean {
  if (isClosed(directory) && mountAccess(directory) !== "everyone") return true;
  return dirname(directory) !== directory && isShielded(dirname(directory));
}

/** Desktops mount disks below `/media/USER`, which belongs to root and root's group, and admits the user by an ACL. */
function isClosed(directory: string): boolean {
  const found = unlessFailing(() => fs.statSync(directory));
  if (!hasModes || found === undefined) return false;
  return isTrusted(found.uid) && (found.mode & (found.gid === 0 ? 0o001 : 0o011)) === 0;
}

function refusal(path: string, { what, otherWay }: Secret, why: string, way: string): CoterieError {
  return new CoterieError("BAD_FILE", `cannot write ${what} to ${quotePath(path)}: ${why}`, {
    hint: otherWay === undefined ? way : `${otherWay}, or ${way}`,
  });
}
