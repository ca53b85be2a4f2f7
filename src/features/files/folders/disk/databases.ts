/** Recognizes SQLite's databases by their bytes, so that other files may have names such as `sea-wal`. See sqlite.org/fileformat.html. */
import { unlessFailing } from "../../../../host/files.ts";
import { databaseOf, hasSideName, hasWholePages, sideSuffixes } from "../model/databases.ts";
import { isConflictCopy } from "../model/paths.ts";
import { type FileStat, type FileSystem, statOf } from "./file-system.ts";

export type Database = {
  /**
   * `busy`: the file is incomplete without its write-ahead log or rollback journal. `idle`: the log is empty, so the file is complete,
   * but a program may have it open.
   */
  readonly state: "closed" | "idle" | "busy";
  /** By suffix. The database itself has the empty one. */
  readonly files: Readonly<Record<string, FileStat>>;
};

/** The first bytes, by suffix. An encrypted database has none of its own, but its side files do. */
const signatures: Readonly<Record<string, RegExp>> = {
  "": /^53514c69746520666f726d6174203300/,
  "-wal": /^377f068[23]/,
  "-shm": /^(?:18e22d00|002de218)/,
  "-journal": /^d9d505f920a163d7/,
};

function hasSignature(fs: FileSystem, file: string, suffix: string): boolean {
  const start = Buffer.alloc(16);
  unlessFailing(() => fs.read(file, 0, start));
  return signatures[suffix]!.test(start.toString("hex"));
}

/** Undefined if neither the file nor its side files are SQLite's. */
export function databaseAt(fs: FileSystem, at: string): Database | undefined {
  const files: Record<string, FileStat> = {};
  for (const suffix of ["", ...sideSuffixes]) {
    const inode = unlessFailing(() => fs.stat(at + suffix));
    if (inode?.kind === "file") files[suffix] = statOf(inode);
  }
  if (!Object.keys(files).some((suffix) => hasSignature(fs, at + suffix, suffix))) return undefined;
  const log = files["-wal"];
  // A journal gets its signature before the database is changed, and loses it at the commit.
  if (log?.size || (files["-journal"] && hasSignature(fs, `${at}-journal`, "-journal")))
    return { state: "busy", files };
  return { state: log === undefined ? "closed" : "idle", files };
}

/** True if a change of this path could part a database from its log. `sizes` are those of the files that leave and arrive. */
export function isInUse(fs: FileSystem, at: string, sizes: (number | undefined)[]): boolean {
  if (hasSideName(at) || !sizes.some((size) => hasWholePages(size))) return false;
  const { state, files } = databaseAt(fs, at) ?? {};
  return state === "busy" || (state === "idle" && files?.[""] !== undefined);
}

/** True if the download is a side file. It can arrive before its database, which would then look open. */
export function isSideFile(fs: FileSystem, path: string, temp: string): boolean {
  const suffix = path.slice(databaseOf(path).length);
  return suffix !== "" && !isConflictCopy(path) && hasSignature(fs, temp, suffix);
}
