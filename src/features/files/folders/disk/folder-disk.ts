/** Work on a folder's directory, in batches. Arguments and results are plain data, since they cross threads. */
import { errnoOf, fileProblem, unlessFailing } from "../../../../host/files.ts";
import { folderLimits } from "../limits.ts";
import { type Block, hashOf } from "../model/content.ts";
import { mergeLines } from "../model/merge-lines.ts";
import { type Noise, noiseOf } from "../model/noise.ts";
import { childOf, ownDirectory } from "../model/paths.ts";
import { capture } from "./capture.ts";
import { type Cause, causeOf } from "./causes.ts";
import { type Change, Changes, type Outcome } from "./changes.ts";
import { type Database, databaseAt } from "./databases.ts";
import { attempt, type FileStat, type FileSystem, isSameStat } from "./file-system.ts";
import { HardLinks, tempDirectory } from "./hard-links.ts";
import { type Found, Listings, type Sighted } from "./listings.ts";
import { type ChangeId, hasReceipt, receiptDirectory, writeReceipt } from "./completion-links.ts";
import { type KnownStats, StatReader, type Trust } from "./stat-list.ts";

export { tempDirectory };
export const historyDirectory = `${ownDirectory}/history`;
/** Or `git add` would take the history. */
const gitIgnoreFile = `${ownDirectory}/.gitignore`;
const modeProbes = 4;
const markerPrefix = "id-";

/** `FolderDisk` as the engine calls it. `flush` takes paths as the disk spells them. */
export type Disk = {
  readonly [Name in keyof FolderDisk]: (
    ...words: Parameters<FolderDisk[Name]>
  ) => Promise<ReturnType<FolderDisk[Name]>>;
} & {
  readonly isWindows: boolean;
  flush(paths: readonly string[], kind: "file" | "directory"): Promise<void>;
  /** Flushes the whole file system. Only for Linux. */
  flushAll(): Promise<void>;
};

/** A range of a file, which counts only if the file still has this stat data afterwards. */
export type HashRequest = {
  readonly at: string;
  readonly stat: FileStat;
  readonly from: number;
  readonly to: number;
  readonly wantsBytes: boolean;
};
export type Hashed =
  | {
      readonly kind: "hashed";
      readonly hashes: string[];
      readonly bytes?: Uint8Array;
      readonly noise: Noise | undefined;
    }
  | { readonly kind: "changed" }
  | { readonly kind: "unknown"; readonly reason: string; readonly cause?: Cause | undefined };

/** See `Listings.listChanged`. */
export type ScanRequest = {
  readonly path: string;
  readonly known?: (KnownStats & { readonly skips: Trust }) | undefined;
  readonly seen?: Sighted | undefined;
};

/** What is in a directory. `twins` are names that differ from another one only in their Unicode form. */
export type Scanned = {
  children: [string, Found][];
  twins: string[];
  /** The number of unchanged files that `children` leaves out, and the known paths that were not listed. */
  skipped: number;
  vanished: string[];
  problem?: string;
  cause?: Cause | undefined;
};

type BlockPlace = { readonly path: string; readonly offset: number };
export type BlockRequest = Omit<Block, "offset"> & {
  /** While a file has this `stat`, its blocks are not hashed again. */
  readonly places: readonly (BlockPlace & { readonly stat?: FileStat | undefined })[];
};
export type BlockWrite = BlockPlace & { readonly bytes: Uint8Array };

let scratch = new Uint8Array(0);

/** A buffer that the next call overwrites. */
function scratchOf(length: number): Uint8Array {
  if (scratch.length < length) scratch = new Uint8Array(length);
  return scratch.subarray(0, length);
}

export class FolderDisk {
  readonly #fs: FileSystem;
  readonly #listings: Listings;

  /** For one request. */
  constructor(fs: FileSystem) {
    this.#fs = fs;
    this.#listings = new Listings(fs);
  }

  /** The names of the marker files, without their prefix. */
  markers(): string[] {
    const names = this.#fs.stat(ownDirectory)?.kind === "directory" ? this.names(ownDirectory) : [];
    return names.flatMap((name) =>
      name.startsWith(markerPrefix) ? name.slice(markerPrefix.length) : [],
    );
  }

  /** Makes this marker the only one, and removes unfinished downloads. */
  createMarker(marker: string): void {
    const fs = this.#fs;
    if (fs.stat(ownDirectory) === undefined) fs.mkdir(ownDirectory, 0o700);
    this.prepare();
    fs.write(gitIgnoreFile, 0, Buffer.from("*\n"));
    this.unlink(this.names(tempDirectory).map((name) => childOf(tempDirectory, name)));
    this.unlink(this.markers().map(markerPath));
    fs.write(markerPath(marker), 0, new Uint8Array(0));
  }

  renameMarker(from: string, to: string): void {
    this.#fs.rename(markerPath(from), markerPath(to));
  }

  /** Creates the directories for downloads, history and receipts, which users may delete. */
  prepare(): void {
    for (const path of [ownDirectory, tempDirectory, historyDirectory, receiptDirectory]) {
      const found = this.#fs.stat(path);
      if (found === undefined && path !== ownDirectory) this.#fs.mkdir(path);
      else if (found?.kind !== "directory") throw new Error(`${path} is not a directory`);
      // what is in it has left the directories that protected it
      const isOpen = path === ownDirectory && !this.#fs.isWindows && (found!.mode & 0o077) !== 0;
      if (isOpen) attempt(() => this.#fs.chmod(path, 0o700));
    }
  }

  /** False if the file system does not keep the executable bit, as FAT and Windows do not. */
  hasModes(marker: string): boolean {
    const path = markerPath(marker);
    const vanished = (): never => {
      throw new Error(`${path} has vanished`);
    };
    const keeps = (mode: number): boolean => {
      this.#fs.chmod(path, mode);
      return ((this.#fs.stat(path) ?? vanished()).mode & 0o100) === (mode & 0o100);
    };
    // after a passing error, files would arrive without the bit, and look edited at the next start
    for (let left = modeProbes; left > 0; left--) {
      const hasModes = unlessFailing(() => keeps(0o700) && keeps(0o600));
      if (hasModes !== undefined) return hasModes;
    }
    return this.#fs.stat(path) === undefined ? vanished() : false;
  }

  names(path: string): string[] {
    return this.#fs.list(path);
  }

  showsWritesAfterFlush(): boolean {
    return this.#fs.showsWritesAfterFlush();
  }

  /** A merge needs no disk, but a large one would block the event loop. */
  mergeTexts(base: string, one: string, other: string): string | undefined {
    return mergeLines(base, one, other);
  }

  freeBytes(): number {
    return this.#fs.freeBytes();
  }

  /** `markers` are those that were there both before and after, so that an unmounted disk does not look empty. */
  inspect(paths: readonly string[]): {
    found: Found[];
    hidden: [string, number][];
    markers: string[];
  } {
    const before = this.markers();
    const found = paths.map((path) => this.#listings.find(path));
    const hidden = this.#listings.hidden();
    return { found, hidden, markers: this.markers().filter((marker) => before.includes(marker)) };
  }

  /** Takes paths as the disk spells them. */
  databases(paths: readonly string[]): (Database | undefined)[] {
    return paths.map((at) => databaseAt(this.#fs, at));
  }

  /** See `Listings.findAgain`. */
  findAgain(
    files: readonly { readonly path: string; readonly stat: FileStat | undefined }[],
  ): Found[] {
    return files.map(({ path, stat }) => this.#listings.findAgain(path, stat));
  }

  /** After many names, it leaves the other directories to the next request. */
  scan(requests: readonly ScanRequest[]): Scanned[] {
    const results: Scanned[] = [];
    let names = 0;
    for (const request of requests) {
      const scanned = this.#scan(request);
      results.push(scanned);
      names += scanned.children.length + scanned.skipped;
      if (names >= folderLimits.scannedNames) break;
    }
    return results;
  }

  #scan({ path, known, seen }: ScanRequest): Scanned {
    const stats = known && new StatReader(known, known.skips);
    const listing = this.#listings.listChanged(path, stats, seen);
    const scanned: Scanned = { children: [], twins: [], skipped: 0, vanished: [] };
    if (listing.kind === "absent") return scanned;
    if (listing.kind === "unknown")
      return { ...scanned, problem: listing.reason, cause: listing.cause };
    scanned.skipped = listing.skipped;
    for (const [name, spellings] of listing.names) {
      const child = childOf(path, name);
      scanned.children.push([child, this.#listings.find(child)]);
      for (const twin of spellings.slice(1)) scanned.twins.push(twin);
    }
    for (const name of stats?.rest() ?? [])
      if (!listing.names.has(name)) scanned.vanished.push(childOf(path, name));
    return scanned;
  }

  hash(requests: readonly HashRequest[], chunkBytes: number): Hashed[] {
    return requests.map((request) => {
      try {
        return this.#hash(request, chunkBytes);
      } catch (error) {
        const isChanged = (): boolean => !isSameStat(this.#fs.stat(request.at), request.stat);
        if (unlessFailing(isChanged) === true) return { kind: "changed" };
        return {
          kind: "unknown",
          reason: `cannot read it: ${fileProblem(error)}`,
          cause: causeOf(error),
        };
      }
    });
  }

  #hash({ at, stat, from, to, wantsBytes }: HashRequest, chunkBytes: number): Hashed {
    const hashes: string[] = [];
    let chunk: Uint8Array;
    let noise: Noise | undefined;
    do {
      const offset = from + hashes.length * chunkBytes;
      chunk = scratchOf(Math.min(chunkBytes, to - offset));
      if (this.#fs.read(at, offset, chunk) < chunk.length) return { kind: "changed" };
      if (offset === 0) noise = noiseOf(chunk);
      hashes.push(hashOf(chunk));
    } while (from + hashes.length * chunkBytes < to);
    if (!isSameStat(this.#fs.stat(at), stat)) return { kind: "changed" };
    return { kind: "hashed", hashes, noise, ...(wantsBytes && { bytes: chunk.slice() }) };
  }

  /** Hashes a small file as it is now, which may be later than `stat`. See `capture`. */
  hashLatest(
    { at, stat, wantsBytes }: HashRequest,
    chunkBytes: number,
  ): { stat: FileStat; hashed: Hashed } | undefined {
    const bytesMax = chunkBytes * (wantsBytes ? 1 : folderLimits.smallFileChunks);
    const copy = unlessFailing(() => capture(this.#fs, { at, ino: stat.ino }, bytesMax));
    if (copy === undefined) return undefined;
    const first = copy.bytes.subarray(0, chunkBytes);
    const hashes = [hashOf(first)];
    for (let from = chunkBytes; from < copy.bytes.length; from += chunkBytes)
      hashes.push(hashOf(copy.bytes.subarray(from, from + chunkBytes)));
    const kept = wantsBytes && { bytes: new Uint8Array(first) };
    return { stat: copy.stat, hashed: { kind: "hashed", hashes, noise: noiseOf(first), ...kept } };
  }

  /** Undefined for a block that none of its places has any more. */
  readBlocks(requests: readonly BlockRequest[]): (Uint8Array | undefined)[] {
    return requests.map((request) => {
      const into = new Uint8Array(Buffer.allocUnsafeSlow(request.length).buffer);
      return this.#readBlock(request, into) === undefined ? undefined : into;
    });
  }

  /** Copies blocks into downloads. For each, whether it was found, or why it could not be written. */
  copyBlocks(
    copies: readonly (BlockRequest & { readonly to: BlockPlace })[],
  ): (boolean | string)[] {
    return copies.map(({ to, ...request }) => {
      const bytes = scratchOf(request.length);
      const from = this.#readBlock(request, bytes);
      if (from === undefined) return false;
      if (from.path === to.path && from.offset === to.offset) return true;
      return this.writeBlocks([{ ...to, bytes }])[0] ?? true;
    });
  }

  #readBlock({ hash, places }: BlockRequest, into: Uint8Array): BlockPlace | undefined {
    const isAt = (at: string, { offset, stat }: BlockRequest["places"][number]): boolean => {
      try {
        if (this.#fs.read(at, offset, into) < into.length) return false;
        return (stat !== undefined && isSameStat(this.#fs.stat(at), stat)) || hashOf(into) === hash;
      } catch {
        return false; // the caller has the engine check the file
      }
    };
    return places.find((place) => {
      const { path } = place;
      if (isAt(path, place)) return true;
      const found = path.normalize("NFD") === path ? undefined : this.#listings.find(path);
      return found?.kind === "file" && found.at !== path && isAt(found.at, place);
    });
  }

  /** For each, why it failed. */
  writeBlocks(writes: readonly BlockWrite[]): (string | undefined)[] {
    return writes.map(({ path, offset, bytes }) => {
      try {
        this.#fs.write(path, offset, bytes);
        return undefined;
      } catch (error) {
        return `cannot write it: ${fileProblem(error)}`;
      }
    });
  }

  /** For each download, whether an earlier attempt has left blocks, or why it must not be written. A file that became one of the user's is never written again. */
  resumable(
    downloads: readonly { readonly temp: string; readonly size: number }[],
  ): (boolean | string)[] {
    const isResumable = (temp: string, size: number): boolean => {
      const found = this.#fs.stat(temp);
      if (found === undefined) return false;
      if (found.kind === "file" && found.nlink === 1 && found.size <= size) return true;
      this.#fs.unlink(temp);
      return false;
    };
    return downloads.map(({ temp, size }) => {
      try {
        return isResumable(temp, size);
      } catch (error) {
        return `cannot write it: ${fileProblem(error)}`;
      }
    });
  }

  /** True if the file system takes this for an invalid name. */
  refusesName(name: string): boolean {
    this.prepare();
    const probe = childOf(tempDirectory, name);
    try {
      this.#fs.write(probe, 0, new Uint8Array(0));
    } catch (error) {
      return ["ENOENT", "EINVAL", "EILSEQ"].includes(errnoOf(error) ?? "");
    }
    this.discard([probe]);
    return false;
  }

  /** As `unlink`, but a file that cannot be removed stops no other. Returns those files. */
  discard(paths: readonly string[]): string[] {
    return paths.filter((path) => !attempt(() => this.unlink([path])));
  }

  /** Only for files in the folder's own directory. */
  unlink(paths: readonly string[]): void {
    for (const path of paths) if (this.#fs.stat(path) !== undefined) this.#fs.unlink(path);
  }

  /** A part of a file in the folder's own directory. A negative `from` counts from the end, and a missing file is empty. */
  readOwn(path: string, from: number, length: number): { bytes: Uint8Array; size: number } {
    const found = this.#fs.stat(path);
    if (found?.kind !== "file") return { bytes: new Uint8Array(0), size: 0 };
    const offset = from < 0 ? Math.max(0, found.size + from) : Math.min(from, found.size);
    const bytes = new Uint8Array(Math.min(length, found.size - offset));
    return { bytes: bytes.subarray(0, this.#fs.read(path, offset, bytes)), size: found.size };
  }

  /** Returns the new size. Throws unless the directory still has this marker, and the file this size and no link in a snapshot. */
  appendOwn(marker: string, path: string, size: number, bytes: Uint8Array): number {
    const found = this.#fs.stat(path) ?? { size: 0, nlink: 1 };
    if (this.#fs.stat(markerPath(marker)) === undefined || found.size !== size || found.nlink > 1)
      throw new Error(`another program has changed ${path}`);
    this.#fs.write(path, size, bytes);
    return size + bytes.length;
  }

  renameOwn(from: string, to: string): void {
    this.#fs.rename(from, to);
  }

  /** With a `batch`, it leaves a receipt. */
  change(list: readonly Change[], batch?: string): { outcomes: Outcome[]; touched: string[] } {
    const changes = new Changes(this.#fs, list);
    const outcomes = list.map((change) => changes.apply(change));
    const areDone = outcomes.map(({ kind }) => kind === "done");
    if (batch !== undefined && areDone.includes(true)) {
      writeReceipt(this.#fs, gitIgnoreFile, batch, areDone);
    }
    return { outcomes, touched: [...changes.touched] };
  }

  hasOtherName(path: string): boolean {
    return new HardLinks(this.#fs).hasOtherName(path);
  }

  hasReceipt(id: ChangeId): boolean {
    return hasReceipt(this.#fs, id);
  }
}

const markerPath = (marker: string): string => `${ownDirectory}/${markerPrefix}${marker}`;

const diskMethods = Object.getOwnPropertyNames(FolderDisk.prototype).filter(
  (name) => name !== "constructor",
) as (keyof FolderDisk)[];

export function callDisk(fs: FileSystem, method: keyof FolderDisk, words: unknown[]): unknown {
  return Reflect.apply(FolderDisk.prototype[method], new FolderDisk(fs), words);
}

export function remoteDisk(
  call: (method: keyof FolderDisk, words: unknown[]) => Promise<unknown>,
  rest: Pick<Disk, "isWindows" | "flush" | "flushAll">,
): Disk {
  const methods = diskMethods.map((name) => [name, (...words: unknown[]) => call(name, words)]);
  return { ...Object.fromEntries(methods), ...rest } as Disk;
}
