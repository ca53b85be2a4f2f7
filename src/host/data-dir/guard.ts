/**
 * Keeps the data directories of all nodes out of the paths that users name: they hold private keys, and closing any descriptor of
 * a locked file releases the fcntl locks of the whole process. Ask before opening a file.
 *
 * A data directory is recognized by what it contains, so neither its owner nor the spelling of its path matters. The files of this
 * process's own nodes are also recognized by inode, which finds hard links, mounts, and a store that was moved behind a link.
 */
import fs, { type Stats } from "node:fs";
import { basename, dirname, join, relative, resolve, sep } from "node:path";
import { CoterieError, quotePath } from "../../core/errors.ts";
import { resolveLinks, unlessFailing } from "../files.ts";
import { hostLimits } from "../limits.ts";
import { damagedStorePrefix, dataDirPaths } from "./data-dir.ts";
import { OwnFiles } from "./own-files.ts";
import { hasFolderStateName, isFolderTop, isInFolderState } from "./synced-folder.ts";

export const dataDirReason = "it is part of a node's data directory, which holds private keys";

/** Where users' programs run inside a data directory: jobs, and the program of a testnet. */
const workplace = /^(?:program|jobs\/[^/]+\/[^/]+)(?:\/|$)/;
const stickyBit = 0o1000;
const names = dataDirPaths("");
/** The files in `dropped` are there for the user to import. */
const nodeNames = [
  ...Object.values(names),
  "batches",
  "control.sock",
  "daemon.log",
  "doctor.probe",
  "edits",
  "spare-scripts",
].filter((name) => name !== names.dropped);

const statOf = (path: string): Stats | undefined =>
  unlessFailing(() => fs.statSync(path, { throwIfNoEntry: false }));

/** Remembers directories, and so serves one operation. */
export class DataDirGuard {
  readonly #own: OwnFiles;
  readonly #enclosing = new Map<string, string | undefined>();

  /** Another thread passes the `ownDataDirs()` of the main one. */
  constructor(ownRoots?: readonly string[]) {
    this.#own = new OwnFiles(ownRoots);
  }

  /** True if the path leads to or into a data directory. It need not exist. */
  covers(path: string): boolean {
    return realPathsOf(path).some((real) => this.coversReal(real));
  }

  /** As `covers`, but false for what the user keeps beside a node's files, such as `backups/`. */
  belongsToNode(path: string): boolean {
    return realPathsOf(path).some((real) => {
      const root = this.#rootOf(real);
      if (root === undefined || !this.coversReal(real)) return false;
      if (root === real || !isDataDir(root)) return true;
      const [name = "", ...below] = relative(root, real).split(sep);
      // Another node may run another release, with files that are unknown here.
      const isOtherNode = !this.excludes(join(root, names.identity));
      return isNodeName(name.toLowerCase()) || (isOtherNode && below.length === 0);
    });
  }

  /** The same for an absolute path without symbolic links. */
  coversReal(path: string): boolean {
    const root = this.#rootOf(path);
    return root !== undefined && !workplace.test(relative(root, path).replaceAll(sep, "/"));
  }

  /** For walks, which have already checked what is above the path. */
  excludes(path: string, stat = statOf(path)): boolean {
    if (stat === undefined) return false;
    if (this.isOwn(path, stat)) return true;
    // anyone can put files into a directory such as /tmp
    return stat.isDirectory() && (stat.mode & stickyBit) === 0 && isDataDir(path);
  }

  /** Usually makes no system call. */
  isOwn(path: string, stat: Stats): boolean {
    return this.#own.has(path, stat);
  }

  #rootOf(path: string): string | undefined {
    if (this.#enclosing.has(path)) return this.#enclosing.get(path);
    const above = basename(path) === "" ? undefined : this.#rootOf(dirname(path));
    const root = this.excludes(path) ? path : above;
    this.#enclosing.set(path, root);
    return root;
  }
}

/** Throws `BAD_FILE` if the path leads to or into a data directory, or a folder's `.coterie`. */
export function refuseDataDir(verb: string, path: string): void {
  if (new DataDirGuard().covers(path)) throw dataDirError(verb, path);
  refuseFolderState(verb, path);
}

/** Guards one file that the user names. Throws `BAD_FILE` if it is, or would be, a node's or a folder's own. */
export function refuseNodeFile(verb: string, path: string): void {
  if (new DataDirGuard().belongsToNode(path)) throw dataDirError(verb, path);
  refuseFolderState(verb, path);
}

function refuseFolderState(verb: string, path: string): void {
  if (!realPathsOf(path).some(isInFolderState)) return;
  const reason = "it is part of a synchronized folder's .coterie, which holds its deleted files";
  throw new CoterieError("BAD_FILE", `cannot ${verb} ${quotePath(path)}: ${reason}`, {
    hint: "choose a path outside it; to get an earlier version of a file, run: coterie folder restore PATH",
  });
}

/** `link/..` means one thing to the system, and another once it is joined to a name. */
function realPathsOf(path: string): string[] {
  return [...new Set([path, resolve(path)])].map((each) => resolveLinks(each));
}

/** Includes temporary and rotated copies of the node's files, such as `daemon.log.1`. */
function isNodeName(name: string): boolean {
  if (name.startsWith(damagedStorePrefix) || name.startsWith(`${names.lock}-`)) return true;
  return nodeNames.some((own) =>
    own.includes(".") ? `.${name}.`.includes(`.${own}.`) : name === own,
  );
}

export function dataDirError(verb: string, path: string): CoterieError {
  return new CoterieError("BAD_FILE", `cannot ${verb} ${quotePath(path)}: ${dataDirReason}`, {
    hint: "choose a path outside the data directory",
  });
}

/** Searches the upper levels of a tree for a data directory, or a folder's `.coterie`. */
export async function findDataDir(top: string): Promise<string | undefined> {
  const guard = new DataDirGuard();
  const queue = [top];
  for (const path of queue) {
    if (guard.excludes(path) || (hasFolderStateName(path) && isFolderTop(dirname(path))))
      return path;
    // what this user cannot list, the user's jobs cannot either
    for (const entry of await fs.promises.readdir(path, { withFileTypes: true }).catch(() => [])) {
      const hasRoom = queue.length < hostLimits.searchedDirectoriesMax;
      if (hasRoom && entry.isDirectory()) queue.push(join(path, entry.name));
    }
  }
  return undefined;
}

const keyNames = [names.identity, names.rootKey, names.ownerKey, names.passphrase];
const telltaleName = new RegExp(
  [names.lock, names.network, ...keyNames].map((name) => `^${name}$`).join("|"),
  "i",
);

/** False if a directory with these entries is not itself a data directory. This spares a walk three system calls for each directory. */
export function mayBeDataDir(entries: readonly string[]): boolean {
  return entries.some((name) => telltaleName.test(name));
}

/** Covers all releases, and nodes that are being created or restored, have left their network, or have lost their key. */
function isDataDir(path: string): boolean {
  const has = (name: string): boolean => fs.existsSync(join(path, name));
  const hasLock = has(names.lock) && statOf(join(path, names.lock))?.size === 0;
  if (!hasLock && !has(names.network)) return false;
  if (hasLock && [names.lockPid, names.restoring, names.leaving, names.left].some(has)) return true;
  if ([names.network, names.bootstrap, names.store].every(has)) return true;
  return keyNames.some((name) => isKeyFile(join(path, name)));
}

/** Other software has files of these names too. Locked files are empty or larger, and so are never opened. */
function isKeyFile(path: string): boolean {
  const stat = statOf(path);
  if (!stat?.isFile() || stat.size === 0 || stat.size > hostLimits.keyFileBytesMax) return false;
  return unlessFailing(() => fs.readFileSync(path, "latin1").startsWith("coterie-")) ?? true;
}
