/** The system calls that a folder needs. They block, so the daemon makes them in a thread; the simulator has its own. */
import fs, { constants } from "node:fs";
import { basename, join } from "node:path";
import { copyFileNow } from "../../../../host/disk/copy-file.ts";
import { unlessUnsupported } from "../../../../host/disk/disk-refusals.ts";
import { freeBytesOn, unlessFailing } from "../../../../host/files.ts";
import {
  copyAcl,
  defaultAcls,
  inheritAcl,
  inodesWithAcl,
} from "../../../../host/platform/files/acls.ts";
import { syncFileNow } from "../../../../host/platform/files/flush.ts";
import { showsWritesAfterFlush } from "../../../../host/platform/files/mapped-writes.ts";
import { isWindows } from "../../../../host/platform/os.ts";
import { overflowGid } from "../../../../host/platform/files/user-namespace.ts";
import { DataDirGuard, dataDirReason } from "../../../../host/data-dir/guard.ts";

/** Who may use a file. The mode includes the setgid and sticky bits. */
export type Access = { readonly mode: number; readonly uid: number; readonly gid: number };

/** What changes when a file does. */
export type FileStat = {
  readonly ino: number;
  readonly size: number;
  readonly mtimeMs: number;
  readonly ctimeMs: number;
  /** Missing in the rows of earlier releases. */
  readonly access?: Access | undefined;
  /** Set in the index if no mapping could write unnoticed when the content was last verified. */
  readonly isSettled?: true;
  /** Set in the index if the file was found with other bytes under this stat data. */
  readonly hasHiddenEdit?: true;
};

export type Inode = FileStat & {
  readonly kind: "file" | "directory" | "link" | "other";
  readonly dev: number;
  readonly mode: number;
  readonly access: Access;
  readonly nlink: number;
  /** When it was created, if the file system records that. */
  readonly birthMs?: number | undefined;
  /** It belongs to this node's data directory, as a hard link can. */
  readonly isNodeFile?: boolean;
};

/** Paths are relative to the folder. Errors have the `code` of the system. No call follows a link at the end of its path. */
export interface FileSystem {
  readonly isWindows: boolean;
  /** The id that stands for any group that the daemon cannot see. */
  readonly unknownGid?: number | undefined;
  list(path: string): string[];
  /** True if the directory is, or is inside, the data directory of any node. */
  isInDataDir?(path: string): boolean;
  stat(path: string): Inode | undefined;
  /** Returns a test of whether a name in the directory is an ordinary file with this stat data. It is cheaper than `stat`. */
  comparer(directory: string): (name: string, known: FileStat) => boolean;
  /** The name as its directory spells it. Linux only repeats the given name. Undefined for a link. */
  realName(path: string): string | undefined;
  /** Returns how many bytes the file had for `into`. */
  read(path: string, offset: number, into: Uint8Array): number;
  /** Creates the file if there is none. */
  write(path: string, offset: number, bytes: Uint8Array): void;
  readLink(path: string): string;
  symlink(target: string, path: string): void;
  /** Overwrites nothing. */
  link(from: string, to: string): void;
  /** Flushes the copy. */
  copy(from: string, to: string): void;
  rename(from: string, to: string): void;
  unlink(path: string): void;
  mkdir(path: string, mode?: number): void;
  rmdir(path: string): void;
  chmod(path: string, mode: number): void;
  chown(path: string, uid: number, gid: number): void;
  /** Slow, but hardly slower for many paths than for one. */
  inodesWithAcl(paths: readonly string[]): number[];
  /** Between files. Also copies the mode. False if it fails. */
  copyAcl(from: string, to: string): boolean;
  /** Equal for directories in which new files seem to inherit the same. Undefined if unknown. */
  defaultAcls?(directories: readonly string[]): (string | undefined)[];
  /** Also sets the mode, with the execute bits. False if it fails. */
  inheritAcl?(directory: string, to: string): boolean;
  /** Files that are known to have no ACL. It outlives the request. */
  readonly withoutAcl?: Set<string>;
  setMtime(path: string, mtimeMs: number): void;
  freeBytes(): number;
  /** True if any write that follows a flush changes the file's times, even through a mapping. */
  showsWritesAfterFlush(): boolean;
}

/** A second write within one tick of the file system's clock leaves the time as it is. FAT counts in steps of 2 s. */
export const tickMs = ({ mtimeMs }: FileStat): number => (mtimeMs % 1_000 === 0 ? 2_000 : 20);

/** The same file with the same content, even if it was linked or renamed since. */
export const isSameFile = (a: FileStat | undefined, b: FileStat): boolean =>
  a?.ino === b.ino && a.size === b.size && a.mtimeMs === b.mtimeMs;

export const isSameStat = (a: FileStat | undefined, b: FileStat): boolean =>
  isSameFile(a, b) && a?.ctimeMs === b.ctimeMs;

export const isSameAccess = (a: Access | undefined, b: Access | undefined): boolean =>
  a?.mode === b?.mode && a?.uid === b?.uid && a?.gid === b?.gid;

export function statOf({ ino, size, mtimeMs, ctimeMs, access }: FileStat): FileStat {
  return { ino, size, mtimeMs, ctimeMs, access };
}

/** False if a system call fails. */
export function attempt(call: () => unknown): boolean {
  return unlessFailing(() => [call()]) !== undefined;
}

const withoutAcl = new Set<string>();
const unknownGid = overflowGid();

/** For one request. `dataDirs` are those of this process. */
export function nodeFileSystem(root: string, dataDirs?: readonly string[]): FileSystem {
  const guard = new DataDirGuard(dataDirs);
  const at = (path: string): string => join(root, path);
  const withFile = <T>(path: string, flags: number, use: (file: number) => T): T => {
    // the index may name files that an earlier release synchronized
    if (guard.coversReal(at(path))) throw new Error(dataDirReason);
    // without O_NONBLOCK, opening a named pipe would block
    const file = fs.openSync(at(path), flags | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    try {
      return use(file);
    } finally {
      fs.closeSync(file);
    }
  };
  return {
    isWindows,
    unknownGid,
    list: (path) => fs.readdirSync(at(path)),
    isInDataDir: (path) => guard.coversReal(at(path)),
    stat: (path) => {
      const full = at(path);
      const stat = fs.lstatSync(full, { throwIfNoEntry: false });
      if (stat === undefined) return undefined;
      const { ino, size, mtimeMs, ctimeMs, dev, mode, nlink, uid, gid } = stat;
      const access = { mode: mode & 0o7777, uid, gid };
      const isNodeFile = guard.isOwn(full, stat);
      return {
        ino,
        size,
        mtimeMs,
        ctimeMs,
        kind: kindOf(stat),
        dev,
        mode: mode & 0o777,
        access,
        nlink,
        birthMs: stat.birthtimeMs || undefined,
        isNodeFile,
      };
    },
    comparer: (directory) => {
      const prefix = at(`${directory}/`);
      return (name, known) => {
        const stat = unlessFailing(() => fs.lstatSync(prefix + name));
        return (
          stat?.isFile() === true && isSameStat(known, stat) && !guard.isOwn(prefix + name, stat)
        );
      };
    },
    realName: (path) =>
      fs.lstatSync(at(path)).isSymbolicLink()
        ? undefined
        : basename(fs.realpathSync.native(at(path))),
    read: (path, offset, into) =>
      withFile(path, constants.O_RDONLY, (file) => {
        let done = 0;
        for (let count = 1; count > 0 && done < into.length; done += count) {
          count = fs.readSync(file, into, done, into.length - done, offset + done);
        }
        return done;
      }),
    write: (path, offset, bytes) =>
      withFile(path, constants.O_RDWR | constants.O_CREAT, (file) => {
        if (isZero(bytes) && leaveHole(file, offset, bytes.length)) return;
        for (let done = 0; done < bytes.length;) {
          done += fs.writeSync(file, bytes, done, bytes.length - done, offset + done);
        }
      }),
    readLink: (path) => fs.readlinkSync(at(path)),
    symlink: (target, path) => fs.symlinkSync(target, at(path)),
    link: (from, to) => fs.linkSync(at(from), at(to)),
    copy: (from, to) => {
      copyFileNow(at(from), at(to));
      try {
        fs.chmodSync(at(to), 0o600); // Windows flushes only what it may write
      } catch (error) {
        unlessUnsupported(error);
      }
      syncFileNow(at(to));
    },
    rename: (from, to) => fs.renameSync(at(from), at(to)),
    unlink: (path) => fs.unlinkSync(at(path)),
    mkdir: (path, mode) => fs.mkdirSync(at(path), mode),
    rmdir: (path) => fs.rmdirSync(at(path)),
    chmod: (path, mode) => fs.chmodSync(at(path), mode),
    chown: (path, uid, gid) => fs.lchownSync(at(path), uid, gid),
    inodesWithAcl: (paths) => inodesWithAcl(paths.map(at)),
    copyAcl: (from, to) => copyAcl(at(from), at(to)),
    defaultAcls: (directories) => defaultAcls(directories.map(at)),
    inheritAcl: (directory, to) => inheritAcl(at(directory), at(to)),
    withoutAcl,
    setMtime: (path, mtimeMs) => fs.lutimesSync(at(path), new Date(mtimeMs), new Date(mtimeMs)),
    showsWritesAfterFlush: () => showsWritesAfterFlush(root),
    freeBytes: () => freeBytesOn(fs.statfsSync(root)),
  };
}

const isZero = (bytes: Uint8Array): boolean =>
  bytes[0] === 0 && Buffer.compare(bytes.subarray(1), bytes.subarray(0, -1)) === 0;

/** Makes a range read as zeros without writing it, so that a sparse file stays sparse. False if it has other bytes. */
function leaveHole(file: number, offset: number, length: number): boolean {
  const { size } = fs.fstatSync(file);
  if (size > offset) {
    const present = new Uint8Array(Math.min(length, size - offset));
    const count = fs.readSync(file, present, 0, present.length, offset);
    if (count < present.length || !isZero(present)) return false;
  }
  if (size < offset + length) fs.ftruncateSync(file, offset + length);
  return true;
}

function kindOf(stat: fs.Stats): Inode["kind"] {
  if (stat.isFile()) return "file";
  if (stat.isDirectory()) return "directory";
  return stat.isSymbolicLink() ? "link" : "other";
}
