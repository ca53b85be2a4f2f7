/**
 * Writes a DAG to a path as a file or folder. It is written to a temporary path beside the target, flushed, and renamed.
 *
 * A DAG can come from anyone. No name in it can lead out of the folder: everything is created new under a folder created here,
 * and symbolic links come last and, by default, only if they stay inside. Sizes are limited by the free disk space and the
 * number of entries by a constant, so that a huge DAG is refused before the disk is full.
 */
import { constants } from "node:fs";
import {
  type FileHandle,
  link,
  lstat,
  mkdir,
  open,
  rm,
  stat,
  statfs,
  symlink,
} from "node:fs/promises";
import { basename, dirname, join, resolve, sep } from "node:path";
import type { CID } from "multiformats/cid";
import PQueue from "p-queue";
import { decodeUtf8 } from "../../../../core/codec.ts";
import { CoterieError, quotePath } from "../../../../core/errors.ts";
import type { Random } from "../../../../core/ports.ts";
import { errnoOf, freeBytesOn, pathError } from "../../../../host/files.ts";
import { linkStaysInside } from "./add.ts";
import { isLeaf } from "../../transfer/cid.ts";
import { isUnsupported, whyDiskRefuses } from "../../../../host/disk/disk-refusals.ts";
import type { MissingEntry } from "../missing-files.ts";
import { isUnavailable } from "./dag.ts";
import { Flushes, SpaceBudget } from "./disk-writes.ts";
import { fileLimits } from "../limits.ts";
import type { OutsideLinks } from "../schemas.ts";
import {
  badDag,
  type FileNode,
  type FolderEntry,
  type ReadBlock,
  readFileBatches,
  readFolder,
  readNode,
  tooDeep,
  type UnixfsNode,
} from "./unixfs.ts";
import { writeAll } from "../write-all.ts";
import { rename } from "../../../../host/platform/files/rename.ts";
import { fileNameProblem } from "../../../../host/platform/files/file-names.ts";
import { syncFile, syncFolder } from "../../../../host/platform/files/flush.ts";

export type ExtractOptions = {
  readonly signal: AbortSignal;
  readonly random: Random;
  /** What to do with symbolic links that lead out of the folder; `refuse` by default. */
  readonly outsideLinks?: OutsideLinks;
  /** Files that were added with their mode and time get both back. All others become executable, since shares keep no modes. */
  readonly restoresMetadata?: true;
  /** The user and group that get the files with restored modes. */
  readonly owner?: number | undefined;
  /** Closes the file, or the top folder, to other users. */
  readonly isPrivate?: boolean;
  /** The path is created once this has resolved. */
  readonly whole?: Promise<unknown>;
  /** Called just before what is at the path is replaced; throws to keep it. Without it, the path must not exist. */
  readonly checkReplaced?: (() => Promise<void>) | undefined;
  /**
   * Called before a folder appears that lacks entries, because their blocks are unavailable or the disk cannot hold them; throws to
   * give it up. Without it, the first such entry is an error.
   * @internal
   */
  readonly checkMissing?: (entries: MissingEntry[]) => void;
  /** Called with the number of bytes written since the last call. */
  onWritten(bytes: number): void;
};

export type FileToFill = {
  readonly cid: CID;
  /** Undefined for a file that is a single leaf, which has the mode 0o666. */
  readonly node: FileNode | undefined;
  readonly path: string;
  readonly mode: number;
  /** Gets the error that keeps the file from being written. Unless it throws, the file is left out. */
  readonly skip: (error: unknown) => void;
};

/** Creates the folders and files of an extraction in its place, and reads their leaves itself. */
export interface FileFiller {
  makeFolder(path: string, mode: number, entries: () => AsyncIterable<FolderEntry>): Promise<void>;
  /** Resolves when another may be added. */
  addFile(file: FileToFill): Promise<void>;
  endFolder(path: string): Promise<void>;
  /** Removes what an earlier attempt has left where a symbolic link belongs. */
  clear(path: string): Promise<void>;
  /** Resolves when each file is written or skipped. */
  finish(): Promise<void>;
  /** Leaves only the complete files, and flushes them. */
  removeIncomplete(): Promise<void>;
}

type ExtractorOptions = ExtractOptions & { readonly filler?: FileFiller };

/** The folder of the path must exist. Rejects with `BAD_FILE` for the path, `BAD_DAG`, or `STORE_FULL`, and then leaves nothing behind. */
export async function extract(read: ReadBlock, root: CID, path: string, options: ExtractOptions) {
  const target = resolve(path);
  if (options.checkReplaced === undefined) await checkPathFree(target);
  const suffix = options.random.bytes(6).toHex();
  const temporary = join(dirname(target), `.${basename(target).slice(0, 64)}.${suffix}.tmp`);
  try {
    await extractThrough(read, root, { temporary, target }, options);
  } catch (error) {
    await rm(temporary, { recursive: true, force: true });
    throw pathError("write", target, error, "BAD_FILE");
  }
}

/** As `extract`, with a temporary path on the target's disk, which the caller chooses and cleans up. */
export async function extractThrough(
  read: ReadBlock,
  root: CID,
  { temporary, target }: { readonly temporary: string; readonly target: string },
  options: ExtractorOptions,
): Promise<void> {
  const { checkReplaced, filler } = options;
  const parent = dirname(target);
  const writer = new Extractor(read, options, freeBytesOn(await statfs(parent)));
  const node = await readNode(read, root, options.signal);
  if (node.kind === "symlink") throw badDag(root, "it is only a symbolic link");
  const modeMax = options.isPrivate ? 0o700 : 0o777;
  if (node.kind !== "file") {
    await writer.folder(node, temporary, 0, modeMax);
  } else if (filler === undefined) {
    await writer.file(node, temporary, modeMax);
  } else {
    const mode = modeOf(node) & modeMax;
    await filler.addFile({ cid: root, node, path: temporary, mode, skip: rethrow });
  }
  await filler?.finish();
  await writer.links();
  writer.checkMissing(temporary);
  await filler?.removeIncomplete();
  await writer.flushes.settle();
  await options.whole;
  if (checkReplaced !== undefined) {
    await checkReplaced();
    await replacePath(temporary, target);
  } else if (node.kind === "file") {
    await renameIntoPlace(temporary, target);
  } else {
    await rename(temporary, target);
  }
  await syncFolder(parent);
}

const twinReason =
  "this disk takes its name for another one, such as one that differs only in case";

function rethrow(error: unknown): never {
  throw error;
}

function modeOf(node: FileNode | undefined): number {
  return (node?.mode ?? 0) & constants.S_IXUSR ? 0o777 : 0o666;
}

class Extractor {
  readonly flushes = new Flushes();
  readonly #read: ReadBlock;
  readonly #options: ExtractorOptions;
  readonly #files = new PQueue({ concurrency: fileLimits.filesAtOnce });
  readonly #links: { readonly path: string; readonly target: string }[] = [];
  /** What was left out, by absolute path. */
  readonly #missing = new Map<string, MissingEntry>();
  readonly #space: SpaceBudget;
  #entriesLeft: number = fileLimits.extractEntriesMax;

  constructor(read: ReadBlock, options: ExtractorOptions, bytesMax: number) {
    this.#read = read;
    this.#options = options;
    this.#space = new SpaceBudget(bytesMax);
  }

  async folder(node: UnixfsNode, path: string, depth: number, mode = 0o777): Promise<void> {
    if (depth >= fileLimits.dagDepthMax / 2) throw tooDeep(fileLimits.dagDepthMax / 2);
    const { filler, signal } = this.#options;
    const entries = (): AsyncIterable<FolderEntry> =>
      readFolder(this.#read, node, signal, this.#skipping(path));
    try {
      await (filler?.makeFolder(path, mode, entries) ?? mkdir(path, mode));
    } catch (error) {
      return (depth === 0 ? rethrow : this.#skipping(path))(error);
    }
    const files: Promise<void>[] = [];
    try {
      for await (const entry of entries()) {
        const { cid } = entry;
        const inner = this.#pathOf(path, entry);
        if (--this.#entriesLeft < 0) {
          throw badDag(cid, `it has more than ${fileLimits.extractEntriesMax} entries`);
        }
        if (inner === undefined) continue;
        const skip = this.#skipping(inner);
        const fill = (file?: FileNode): Promise<void> | undefined =>
          filler?.addFile({ cid, node: file, path: inner, mode: modeOf(file), skip });
        if (filler !== undefined && isLeaf(cid)) {
          await fill();
          continue;
        }
        const child = await readNode(this.#read, cid, signal).catch(skip);
        if (child === undefined) continue;
        if (child.kind === "symlink") {
          this.#link(cid, child.target, inner, depth);
        } else if (child.kind === "file" && filler !== undefined) {
          await fill(child);
        } else if (child.kind === "file") {
          const file = this.#files.add(() => this.file(child, inner).catch(skip));
          file.catch(() => undefined); // awaited below
          files.push(file);
          await this.#files.onSizeLessThan(1);
          if (files.length >= fileLimits.filesAtOnce * 4) {
            await Promise.all(files);
            files.length = 0;
          }
        } else {
          await this.folder(child, inner, depth + 1);
        }
      }
    } finally {
      // no file is written after this function has returned, when the caller cleans up
      await Promise.allSettled(files);
    }
    await Promise.all(files);
    await (filler?.endFolder(path) ?? this.flushes.add(() => syncFolder(path)));
  }

  /** Removes the file again if it fails, but only if it has created it: the path may also lead to a file with a similar name. */
  async file(node: FileNode, path: string, modeMax = 0o777): Promise<void> {
    const { owner, restoresMetadata } = this.#options;
    const { O_WRONLY, O_CREAT, O_EXCL, O_NOFOLLOW } = constants;
    const file = await open(
      path,
      O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW,
      (restoresMetadata ? 0o777 : modeOf(node)) & modeMax,
    );
    try {
      this.#space.take(node.size, path);
      await this.#writeContent(node, file);
      if (restoresMetadata && node.mtime !== undefined) {
        if (owner !== undefined) await file.chown(owner, owner);
        // UnixFS leaves out the mode 0644.
        await file.chmod(((node.mode || 0o644) & 0o777) | constants.S_IRUSR);
        await file.utimes(node.mtime, node.mtime);
      }
    } catch (error) {
      await file.close();
      await rm(path);
      throw error;
    }
    await file.close();
    await this.flushes.add(() => syncFile(path));
  }

  checkMissing(top: string): void {
    const entries = this.#missing
      .values()
      .map((entry) => ({ ...entry, path: entry.path.slice(top.length + 1) || "." }))
      .toArray();
    if (entries.length > 0)
      this.#options.checkMissing?.(entries.toSorted((a, b) => (a.path < b.path ? -1 : 1)));
  }

  /** Creates the symbolic links after all files, so that no file is written through one. */
  async links(): Promise<void> {
    for (const { path, target } of this.#links) {
      await this.#options.filler?.clear(path);
      await symlink(target, path).catch(this.#skipping(path, true));
      await this.flushes.add(() => syncFolder(dirname(path)));
    }
  }

  /**
   * Writes several blocks at a time, as the block store does. A writer that falls behind the
   * download has to read and check each block again.
   */
  async #writeContent(node: FileNode, file: FileHandle): Promise<void> {
    const { onWritten, signal } = this.#options;
    const { extractAheadBlocks, readAheadBlocks, writeBehindBytes } = fileLimits;
    const aheadMax = this.#files.pending > 1 ? readAheadBlocks : extractAheadBlocks;
    const range = { frees: true, aheadMax, batchMax: aheadMax / 2 };
    let at = 0;
    let flushed = { to: 0, done: Promise.resolve() };
    for await (const pieces of readFileBatches(this.#read, node, signal, range)) {
      await writeAll(file, pieces, at);
      const bytes = pieces.reduce((sum, { length }) => sum + length, 0);
      at += bytes;
      onWritten(bytes);
      if (at - flushed.to < writeBehindBytes) continue;
      flushed = { to: at, done: flushed.done.then(() => file.datasync()) };
      flushed.done.catch(() => undefined); // awaited below
    }
    await flushed.done;
  }

  /** Returns a handler that leaves the path out if a block is unavailable or the disk cannot hold it, and throws any other error. */
  #skipping(path: string, isLink = false): (error: unknown) => undefined {
    return (error) => {
      if (this.#options.checkMissing === undefined) throw error;
      if (isUnavailable(error)) return void this.#missing.set(path, { path, unavailable: error });
      // Everything is created new, so only another entry of this folder can have taken the name.
      const reason = errnoOf(error) === "EEXIST" ? twinReason : whyDiskRefuses(error);
      if (reason === undefined) throw error;
      this.#missing.set(path, { path, reason, isLink });
    };
  }

  /** Undefined if the entry is left out, since this system does not allow its name. */
  #pathOf(folder: string, { cid, name }: FolderEntry): string | undefined {
    const path = folder + sep + name;
    const problem = fileNameProblem(name);
    if (problem === undefined) return path;
    const isPath = fileNameProblem(name, false) !== undefined;
    if (isPath || this.#options.checkMissing === undefined)
      throw badDag(cid, `it contains an invalid file name: ${JSON.stringify(name)} (${problem})`);
    this.#missing.set(path, { path, reason: `invalid file name (${problem})`, isLink: false });
    return undefined;
  }

  #link(cid: CID, bytes: Uint8Array, path: string, depth: number): void {
    const target = decodeUtf8(bytes);
    const { outsideLinks = "refuse" } = this.#options;
    if (!linkStaysInside(target, depth) && outsideLinks !== "keep") {
      if (outsideLinks === "skip") return;
      const [name, where] = [basename(path), target].map((text) => JSON.stringify(text));
      throw new CoterieError(
        "BAD_DAG",
        `${name} is a symbolic link out of the folder, to ${where}`,
        {
          hint: "skip such links with --links skip, or create them unchanged with --links keep",
        },
      );
    }
    if (this.#links.push({ path, target }) > fileLimits.extractLinksMax) {
      throw badDag(cid, `it has more than ${fileLimits.extractLinksMax} symbolic links`);
    }
  }
}

/** Rejects with `BAD_FILE` if the path exists or its folder does not. */
export async function checkPathFree(path: string): Promise<void> {
  const facts = await lstat(path).catch((error: unknown) => {
    if (errnoOf(error) === "ENOENT") return undefined;
    throw pathError("write", path, error, "BAD_FILE");
  });
  if (facts === undefined) {
    await stat(dirname(path)).catch((error: unknown) => {
      throw pathError("write", path, error, "BAD_FILE");
    });
    return;
  }
  throw new CoterieError("BAD_FILE", `${quotePath(path)} already exists`, {
    hint: "update an earlier version with --replace, or choose another path with -o",
  });
}

/** Fails if the path exists by now. Only with hard links is that check atomic. */
async function renameIntoPlace(temporary: string, target: string): Promise<void> {
  try {
    await link(temporary, target);
    await rm(temporary);
  } catch (error) {
    if (!isUnsupported(error)) throw error;
    await checkPathFree(target);
    await rename(temporary, target);
  }
}

/** A file is replaced atomically. A folder cannot be: for a moment, there is none at the path. */
async function replacePath(temporary: string, target: string): Promise<void> {
  try {
    return await rename(temporary, target);
  } catch (error) {
    const isFolder = ["ENOTEMPTY", "EEXIST", "EISDIR", "ENOTDIR", "EPERM"].includes(
      errnoOf(error) ?? "",
    );
    if (!isFolder) throw error;
  }
  const former = `${temporary}.old`;
  await rename(target, former);
  try {
    await rename(temporary, target);
  } catch (error) {
    await rename(former, target);
    throw error;
  }
  await rm(former, { recursive: true, force: true });
}
