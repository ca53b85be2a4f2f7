/** The system calls that a folder needs. They block, so the daemon makes them in a thread; the simulator has its own. */
import fs, { constants } from "node:fs";
import { join } from "node:path";
import { freeBytesOn, unlessFailing } from "../../../host/files.ts";
import { syncFileNow } from "../../../host/platform/flush.ts";
import { isWindows } from "../../../host/platform/os.ts";
import { DataDirGuard, dataDirReason } from "../../../host/data-dir/guard.ts";

/** What changes when a file does. */
export type FileStat = {
  readonly ino: number;
  readonly size: number;
  readonly mtimeMs: number;
  readonly ctimeMs: number;
};

export type Inode = FileStat & {
  readonly kind: "file" | "directory" | "link" | "other";
  readonly dev: number;
  readonly mode: number;
  readonly nlink: number;
  /** It belongs to this node's data directory, as a hard link can. */
  readonly isNodeFile?: boolean;
};

/** Paths are relative to the folder. Errors have the `code` of the system. No call follows a link at the end of its path. */
export interface FileSystem {
  readonly isWindows: boolean;
  list(path: string): string[];
  /** True if the directory is, or is inside, the data directory of any node. */
  isInDataDir?(path: string): boolean;
  stat(path: string): Inode | undefined;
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
  setMtime(path: string, mtimeMs: number): void;
  freeBytes(): number;
}

/** The same file with the same content, even if it was linked or renamed since. */
export const isSameFile = (a: FileStat | undefined, b: FileStat): boolean =>
  a?.ino === b.ino && a.size === b.size && a.mtimeMs === b.mtimeMs;

export const isSameStat = (a: FileStat | undefined, b: FileStat): boolean =>
  isSameFile(a, b) && a?.ctimeMs === b.ctimeMs;

export function statOf({ ino, size, mtimeMs, ctimeMs }: FileStat): FileStat {
  return { ino, size, mtimeMs, ctimeMs };
}

/** False if a system call fails. */
export function attempt(call: () => unknown): boolean {
  return unlessFailing(() => [call()]) !== undefined;
}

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
    list: (path) => fs.readdirSync(at(path)),
    isInDataDir: (path) => guard.coversReal(at(path)),
    stat: (path) => {
      const full = at(path);
      const stat = fs.lstatSync(full, { throwIfNoEntry: false });
      if (stat === undefined) return undefined;
      const { dev, mode, nlink } = stat;
      const isNodeFile = guard.isOwn(full, stat);
      return { ...statOf(stat), kind: kindOf(stat), dev, mode: mode & 0o777, nlink, isNodeFile };
    },
    read: (path, offset, into) =>
      withFile(path, constants.O_RDONLY, (file) => {
        let done = 0;
        for (let count = 1; count > 0 && done < into.length; done += count) {
          count = fs.readSync(file, into, done, into.length - done, offset + done);
        }
        return done;
      }),
    write: (path, offset, bytes) =>
      withFile(path, constants.O_WRONLY | constants.O_CREAT, (file) => {
        for (let done = 0; done < bytes.length;) {
          done += fs.writeSync(file, bytes, done, bytes.length - done, offset + done);
        }
      }),
    readLink: (path) => fs.readlinkSync(at(path)),
    symlink: (target, path) => fs.symlinkSync(target, at(path)),
    link: (from, to) => fs.linkSync(at(from), at(to)),
    copy: (from, to) => {
      fs.copyFileSync(at(from), at(to));
      fs.chmodSync(at(to), 0o600); // Windows flushes only what it may write
      syncFileNow(at(to));
    },
    rename: (from, to) => fs.renameSync(at(from), at(to)),
    unlink: (path) => fs.unlinkSync(at(path)),
    mkdir: (path, mode) => fs.mkdirSync(at(path), mode),
    rmdir: (path) => fs.rmdirSync(at(path)),
    chmod: (path, mode) => fs.chmodSync(at(path), mode),
    setMtime: (path, mtimeMs) => fs.lutimesSync(at(path), new Date(mtimeMs), new Date(mtimeMs)),
    freeBytes: () => freeBytesOn(fs.statfsSync(root)),
  };
}

function kindOf(stat: fs.Stats): Inode["kind"] {
  if (stat.isFile()) return "file";
  if (stat.isDirectory()) return "directory";
  return stat.isSymbolicLink() ? "link" : "other";
}
