/** Measures what a job uses on Linux, where the kernel does not limit it. */
import {
  type Dirent,
  lstatSync,
  opendirSync,
  readFileSync,
  readdirSync,
  statSync,
  statfsSync,
} from "node:fs";
import { opendir } from "node:fs/promises";
import { join } from "node:path";
import { humanBytes, humanDuration } from "../../../../cli/format.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { errnoOf, ifPresent, reportedFreeBytesOn, unlessFailing } from "../../../../host/files.ts";
import { isLinux } from "../../../../host/platform/os.ts";

/** Processes of a job, as `/proc` of the machine or of a sandbox names them. */
export type ProcessList = {
  /** `/`, or a path to the root folder of a sandbox. */
  readonly root: string;
  readonly pids: readonly string[];
};

export function processesIn(root: string): string[] {
  return ifPresent(() => readdirSync(join(root, "proc")), []).filter((name) => /^\d+$/.test(name));
}

/** True if none of these processes can run before it gets a signal. */
export function areStopped({ root, pids }: ProcessList): boolean {
  return pids.every((pid) => {
    const stat = ifPresent(() => readFileSync(join(root, "proc", pid, "stat"), "latin1"), "");
    return stat === "" || pid === "1" || /\) [TtZX] /.test(stat);
  });
}

/**
 * Memory that these processes use, without files on disk that they map. The quick sum counts shared pages once for each process, so pages
 * are only counted exactly if that sum is over `enough`.
 */
export function memoryOf({ root, pids }: ProcessList, enough: number): number {
  const sum = (file: string, fields: RegExp): number => {
    let kib = 0;
    for (const pid of pids) {
      const text = ifPresent(() => readFileSync(join(root, "proc", pid, file), "latin1"), "");
      for (const [, value] of text.matchAll(fields)) kib += Number(value);
    }
    return kib * 1_024;
  };
  const inFiles = root === "/" ? 0 : memoryFileBytes(root);
  const atMost = sum("status", /^(?:RssAnon|RssShmem|VmSwap):\s+(\d+)/gm) + inFiles;
  if (atMost <= enough) return atMost;
  const shared = sum("smaps_rollup", /^Pss_Shmem:\s+(\d+)/gm);
  return sum("smaps_rollup", /^(?:Pss_Anon|SwapPss):\s+(\d+)/gm) + Math.max(shared, inFiles);
}

export const memoryReason = (limitBytes: number): string =>
  `it used more than ${humanBytes(limitBytes)} of memory`;
export const diskReason = (limitBytes: number): string =>
  `it wrote more than ${humanBytes(limitBytes)} to disk`;
export const timeReason = (limitMs: number): string =>
  `it ran for more than ${humanDuration(limitMs)}`;

function memoryFileBytes(root: string): number {
  const stat = ifPresent(() => statfsSync(join(root, "dev/shm")), undefined);
  return stat === undefined ? 0 : (stat.blocks - stat.bfree) * stat.frsize;
}

export type DiskUse = {
  readonly bytes: number;
  /** False if there is more that cannot be measured. */
  readonly isComplete: boolean;
};

/** Size of files that were deleted while these processes have them open, on Linux. It cannot be measured for those that are only mapped. */
export function deletedFilesSize({ root, pids }: ProcessList): DiskUse {
  if (!isLinux) return { bytes: 0, isComplete: true };
  const bytes = new Map<number, number>();
  for (const pid of pids) {
    const folder = join(root, "proc", pid, "fd");
    for (const fd of ifPresent(() => readdirSync(folder), [])) {
      const stat = ifPresent(() => statSync(join(folder, fd)), undefined);
      if (stat?.isFile() && stat.nlink === 0) bytes.set(stat.ino, stat.blocks * 512);
    }
  }
  const isComplete = pids.every((pid) => {
    const maps = ifPresent(() => readFileSync(join(root, "proc", pid, "maps"), "latin1"), "");
    const deleted = [...maps.matchAll(/ (\d+) +\/(?:tmp|work)\/.* \(deleted\)$/gm)];
    return deleted.every(([, inode]) => bytes.has(Number(inode)));
  });
  return { bytes: [...bytes.values()].reduce((sum, size) => sum + size, 0), isComplete };
}

/** This much is left for the owner of the machine. */
const reservedShare = 0.05;
const reservedDiskBytesMax = 2 ** 30;

/** Free bytes, and how many files can still be created. Throws `OVERLOADED` if little is left. */
export function roomOnDisk(folder: string): { readonly bytes: number; readonly files: number } {
  const disk = statfsSync(folder);
  const bytes = reportedFreeBytesOn(disk);
  if (bytes < Math.min(disk.blocks * disk.frsize * reservedShare, reservedDiskBytesMax)) {
    throw new CoterieError("OVERLOADED", "the machine is short of disk space");
  }
  return { bytes, files: disk.ffree };
}

/** Even an empty file takes space for its name and metadata. */
export const fileBytesMin = 4_096;
/** Files whose sizes are read without a pause, which takes less than a millisecond. */
const filesAtOnce = 64;
const namesAtOnce = 1_024;

/** Adds up the sizes of all files in a folder, without following links, until they are over `enough`. */
export function folderSize(top: string, enough: number): Promise<DiskUse> {
  return addUp(top, enough, filesAtOnce, (folder, { name }) => fileSize(join(folder, name)));
}

/** As `folderSize`, without a pause, for a job that has ended. Undefined unless it has left only a few files, and all can be read. */
export function smallFolderSize(top: string): number | undefined {
  let [bytes, files] = [0, 0];
  const add = (latin1Path: string): boolean => {
    using folder = opendirSync(pathBytes(latin1Path), { encoding: "latin1" });
    for (let entry = folder.readSync(); entry !== null; entry = folder.readSync()) {
      const path = join(latin1Path, entry.name);
      bytes += fileSize(path);
      if (++files > filesAtOnce || (entry.isDirectory() && !add(path))) return false;
    }
    return true;
  };
  return unlessFailing(() => add(Buffer.from(top).toString("latin1"))) ? bytes : undefined;
}

/** The bytes that the files would take if they were all empty. This takes a quarter of the time of `folderSize`. */
export async function leastFolderSize(top: string, enough: number): Promise<number> {
  return (await addUp(top, enough, namesAtOnce, () => fileBytesMin)).bytes;
}

async function addUp(
  top: string,
  enough: number,
  bufferSize: number,
  sizeOf: (folder: string, entry: Dirent) => number,
): Promise<DiskUse> {
  let bytes = 0;
  let isComplete = true;
  // Names may be any bytes, also such that are not UTF-8. As Latin-1, each byte is a character.
  const folders = [Buffer.from(top).toString("latin1")];
  for (let folder = folders.pop(); folder !== undefined; folder = folders.pop()) {
    try {
      const options = { bufferSize, encoding: "latin1" } as const;
      for await (const entry of await opendir(pathBytes(folder), options)) {
        bytes += sizeOf(folder, entry);
        if (bytes > enough) return { bytes, isComplete };
        if (entry.isDirectory()) folders.push(join(folder, entry.name));
      }
    } catch (error) {
      isComplete &&= errnoOf(error) === "ENOENT"; // it was removed meanwhile
    }
  }
  return { bytes, isComplete };
}

function pathBytes(latin1: string): Buffer {
  return Buffer.from(latin1, "latin1");
}

function fileSize(latin1Path: string): number {
  const stat = lstatSync(pathBytes(latin1Path), { throwIfNoEntry: false });
  return stat === undefined ? 0 : Math.max(stat.size, stat.blocks * 512, fileBytesMin);
}
