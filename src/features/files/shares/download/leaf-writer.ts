/** Writes verified leaves to their places in files, in any order, and flushes each file once it is complete. */
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import type { CID } from "multiformats/cid";
import PQueue from "p-queue";
import { syncFile } from "../../../../host/platform/files/flush.ts";
import type { Flushes, SpaceBudget } from "../dag/disk-writes.ts";
import { badDag } from "../dag/unixfs.ts";
import { fileLimits } from "../limits.ts";
import { writeAll } from "../write-all.ts";
import { UncachedWriter } from "./uncached-writer.ts";

export type GrowingFile = {
  readonly path: string;
  /** In bytes; undefined for a single leaf. */
  readonly size: number | undefined;
  /** Gets the error of a leaf that is unavailable or cannot be written. Unless it throws, the file is left out. */
  readonly skip: (error: unknown) => void;
  /** The pieces that it lacks, and one more until all of them are known. */
  lacking: number;
  /** Whether the download has created or claimed it. Until then, its path may lead to a file with a similar name. */
  isOwn: boolean;
  /** The disk cannot hold it, so its other leaves need not be fetched. */
  isRefused: boolean;
};

/** A file that is a single leaf has no size, and is created when that leaf is written. */
export type Place = { readonly file: GrowingFile; readonly at: number; readonly size?: number };
export type Piece = Place & { readonly cid: CID; readonly bytes: Uint8Array };

type Run = { readonly at: number; readonly buffers: Uint8Array[] };

type LeafWriterDeps = {
  readonly flushes: Flushes;
  readonly space: SpaceBudget;
  onWritten(bytes: number): void;
};

const { O_WRONLY, O_CREAT, O_EXCL, O_NOFOLLOW } = constants;

export class LeafWriter {
  readonly #deps: LeafWriterDeps;
  readonly #files = new PQueue({ concurrency: fileLimits.filesAtOnce });
  readonly #uncached = new UncachedWriter();
  #unflushedBytes = 0;
  /** The flush of a large file that runs beside its download. It stays here if it fails. */
  #flushing: Promise<void> | undefined;

  constructor(deps: LeafWriterDeps) {
    this.#deps = deps;
  }

  /** No write is under way once this has settled. */
  async write(pieces: readonly Piece[]): Promise<void> {
    const writes = Array.from(
      Map.groupBy(pieces, ({ file }) => file),
      ([file, own]) => this.#files.add(() => this.#writeFile(file, own).catch(file.skip)),
    );
    await Promise.allSettled(writes);
    await Promise.all(writes);
  }

  /** Counts pieces that the file no longer lacks. */
  async complete(file: GrowingFile, pieces = 1): Promise<void> {
    file.lacking -= pieces;
    if (file.lacking === 0) await this.#deps.flushes.add(() => syncFile(file.path));
  }

  /** Rejects if a flush in the background has failed. */
  async settled(): Promise<void> {
    await this.#flushing;
  }

  async #writeFile(file: GrowingFile, pieces: readonly Piece[]): Promise<void> {
    let total = 0;
    for (const { bytes, cid, size = bytes.length } of pieces) {
      if (bytes.length !== size)
        throw badDag(cid, `it has ${bytes.length} bytes instead of ${size}`);
      total += size;
    }
    if (file.size === undefined) this.#deps.space.take(total, file.path);
    const isLarge = (file.size ?? 0) >= fileLimits.uncachedFileBytesMin;
    for (const run of runsOf(pieces)) {
      const isWritten = isLarge && (await this.#uncached.write(file.path, run.buffers, run.at));
      if (!isWritten) await this.#writeCached(file, run);
    }
    this.#deps.onWritten(total);
    await this.complete(file, pieces.length);
  }

  async #writeCached(file: GrowingFile, { at, buffers }: Run): Promise<void> {
    const { path, size } = file;
    const creating = size === undefined ? O_CREAT | O_EXCL : 0;
    const handle = await open(path, O_WRONLY | O_NOFOLLOW | creating);
    file.isOwn = true;
    try {
      await writeAll(handle, buffers, at);
    } catch (error) {
      await handle.close();
      throw error;
    }
    if (size !== undefined) for (const { length } of buffers) this.#unflushedBytes += length;
    await this.#close(handle);
  }

  async #close(handle: FileHandle): Promise<void> {
    if (this.#unflushedBytes < fileLimits.writeBehindBytes || this.#flushing !== undefined)
      return handle.close();
    this.#unflushedBytes = 0;
    this.#flushing = flushAndClose(handle).then(() => (this.#flushing = undefined));
    this.#flushing.catch(() => undefined); // `settled` reports it
  }
}

async function flushAndClose(handle: FileHandle): Promise<void> {
  await using _ = handle;
  await handle.datasync();
}

/** Joins the pieces that follow one another, so that one system call writes them. */
function runsOf(pieces: readonly Piece[]): Run[] {
  const runs: Run[] = [];
  let end = -1;
  for (const { at, bytes } of pieces) {
    if (at === end) runs.at(-1)!.buffers.push(bytes);
    else runs.push({ at, buffers: [bytes] });
    end = at + bytes.length;
  }
  return runs;
}
