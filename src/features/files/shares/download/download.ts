/**
 * Fills the files of an extraction without the block store, so that each byte is written once. Each leaf comes from the first of these
 * that has it: the partial target, the block store, a file with the same content on this machine, and other members. Wherever it comes
 * from, it is checked first.
 */
import { constants, type Stats } from "node:fs";
import { open, rm, truncate } from "node:fs/promises";
import { join, relative } from "node:path";
import type { CID } from "multiformats/cid";
import PQueue from "p-queue";
import { createYielder } from "../../../../core/concurrency.ts";
import type { Clock } from "../../../../core/ports.ts";
import { errnoOf } from "../../../../host/files.ts";
import { syncFolder } from "../../../../host/platform/files/flush.ts";
import type { BlockStore } from "../blocks/block-store.ts";
import { isValidBlock } from "../../transfer/cid.ts";
import { isUnavailable } from "../dag/dag.ts";
import { Flushes, type SpaceBudget } from "../dag/disk-writes.ts";
import type { FileFiller, FileToFill } from "../dag/extract.ts";
import { fileLayout, type FileNode, type FolderEntry, type ReadBlock } from "../dag/unixfs.ts";
import { fileLimits } from "../limits.ts";
import { transferLimits } from "../../transfer/limits.ts";
import { type GrowingFile, LeafWriter, type Place } from "./leaf-writer.ts";
import { adjustMode, type PartialTarget } from "./partial-target.ts";
import type { SameFiles } from "./same-files.ts";
import { type FetchLeaves, WantedLeaves } from "./wanted-leaves.ts";

type DownloadDeps = {
  readonly blocks: Pick<BlockStore, "get" | "has">;
  readonly clock: Clock;
  readonly partial: PartialTarget;
  readonly space: SpaceBudget;
  /** Reads the blocks that are not leaves. */
  readonly read: ReadBlock;
  readonly fetch: FetchLeaves;
  readonly sameFiles: SameFiles;
  /** The path of the earlier version that the download replaces. */
  readonly replaced: string | undefined;
  readonly signal: AbortSignal;
  onWritten(bytes: number): void;
};

/** Writing to a file with a second name would change that one too. */
const isOwnFile = (found: Stats): boolean => found.isFile() && found.nlink === 1;

export class Download implements FileFiller {
  readonly #deps: DownloadDeps;
  readonly #flushes = new Flushes();
  readonly #writer: LeafWriter;
  readonly #wanted: WantedLeaves;
  readonly #smallFiles = new PQueue({ concurrency: fileLimits.filesAtOnce });
  readonly #breathe: () => Promise<void>;
  readonly #incomplete = new Set<GrowingFile>();
  #failure: { readonly error: unknown } | undefined;

  constructor(deps: DownloadDeps) {
    this.#deps = deps;
    const onWritten = (bytes: number): void => {
      deps.partial.hasContent = true;
      deps.onWritten(bytes);
    };
    this.#writer = new LeafWriter({ flushes: this.#flushes, space: deps.space, onWritten });
    this.#wanted = new WantedLeaves(deps.fetch, this.#writer);
    this.#breathe = createYielder(deps.clock);
  }

  makeFolder(path: string, mode: number, entries: () => AsyncIterable<FolderEntry>): Promise<void> {
    return this.#deps.partial.makeFolder(path, mode, entries);
  }

  async addFile({ cid, node, path, mode, skip }: FileToFill): Promise<void> {
    const file: GrowingFile = {
      path,
      size: node?.size,
      lacking: 1,
      isOwn: false,
      isRefused: false,
      skip: (error) => {
        skip(error);
        file.isRefused ||= !isUnavailable(error);
        this.#incomplete.add(file);
      },
    };
    const source = this.#sourceOf(cid, path);
    if (node !== undefined) {
      await this.#addLargeFile(file, { cid, node, mode, source }).catch(file.skip);
    } else {
      this.#smallFiles
        .add(() => this.#addSmallFile(file, cid, source))
        .catch((error: unknown) => (this.#failure ??= { error }));
      await this.#smallFiles.onSizeLessThan(fileLimits.filesAtOnce);
    }
    await this.#proceed();
  }

  async endFolder(path: string): Promise<void> {
    this.#wanted.afterwards(() => this.#flushes.add(() => syncFolder(path)));
    await this.#proceed();
  }

  async clear(path: string): Promise<void> {
    await this.#deps.partial.reuse(path, () => false);
  }

  async finish(): Promise<void> {
    await this.#send();
    await this.#wanted.settled();
    await this.#writer.settled();
  }

  async removeIncomplete(): Promise<void> {
    for (const { path, isOwn } of this.#incomplete) if (isOwn) await rm(path);
    await this.#deps.partial.removeUnclaimed();
    await this.#flushes.settle();
  }

  /** Resolves when nothing is written any more. The signal must have aborted. */
  async stopped(): Promise<void> {
    await this.#smallFiles.onIdle();
    await Promise.allSettled([this.#wanted.settled()]);
    await Promise.allSettled([this.#writer.settled()]);
  }

  async #proceed(): Promise<void> {
    await this.#breathe();
    this.#deps.signal.throwIfAborted();
    if (this.#wanted.isFull || this.#failure !== undefined) await this.#send();
  }

  async #send(): Promise<void> {
    await this.#smallFiles.onIdle();
    if (this.#failure !== undefined) throw this.#failure.error;
    await this.#wanted.send();
  }

  /** A file that may have some of the same leaves at the same offsets. */
  #sourceOf(cid: CID, path: string): string | undefined {
    const { partial, replaced, sameFiles } = this.#deps;
    return sameFiles.find(cid) ?? (replaced && join(replaced, relative(partial.path, path)));
  }

  async #addSmallFile(file: GrowingFile, cid: CID, source: string | undefined): Promise<void> {
    const place = { file, at: 0 };
    const found = await this.#deps.partial.reuse(file.path, isOwnFile);
    if (found !== undefined) {
      await adjustMode(file.path, found, modeOfReused(found, 0o666));
      if (await this.#isInPlace(cid, place)) return;
      await rm(file.path);
    }
    await this.#obtain(cid, place, source);
  }

  async #addLargeFile(
    file: GrowingFile,
    facts: { cid: CID; node: FileNode; mode: number; source: string | undefined },
  ): Promise<void> {
    const { cid, node, mode, source } = facts;
    const { partial, read, sameFiles, signal, space } = this.#deps;
    const found = await partial.reuse(file.path, isOwnFile);
    if (found === undefined) {
      await (await open(file.path, "wx", mode)).close();
    } else {
      await adjustMode(file.path, found, modeOfReused(found, mode));
      if (found.size > node.size) await truncate(file.path, node.size);
    }
    file.isOwn = true;
    space.take(Math.max(0, node.size - (found?.blocks ?? 0) * 512), file.path);
    for await (const part of fileLayout(read, node, signal)) {
      if (file.isRefused) return;
      file.lacking++;
      if ("data" in part) {
        const { at, data } = part;
        await this.#writer.write([{ file, at, size: data.length, cid, bytes: data }]);
      } else {
        const place = { file, at: part.at, size: part.size };
        const isDone = part.at < (found?.size ?? 0) && (await this.#isInPlace(part.cid, place));
        if (!isDone) await this.#obtain(part.cid, place, source);
      }
      await this.#proceed();
    }
    sameFiles.add(cid, file.path);
    await this.#writer.complete(file);
  }

  async #isInPlace(cid: CID, place: Place): Promise<boolean> {
    const bytes = await readLeaf(place.file.path, cid, place);
    if (bytes === undefined) return false;
    this.#deps.onWritten(bytes.length);
    await this.#writer.complete(place.file);
    return true;
  }

  async #obtain(cid: CID, place: Place, source: string | undefined): Promise<void> {
    const { blocks, signal } = this.#deps;
    let bytes = blocks.has(cid) ? await blocks.get(cid, signal) : undefined;
    if (source !== undefined) bytes ??= await readLeaf(source, cid, place);
    if (bytes === undefined) this.#wanted.add(cid, place);
    else await this.#writer.write([{ ...place, cid, bytes }]);
  }
}

/** The permissions that creating the file with this mode would have given it. Its read bits stand for the umask. */
function modeOfReused(found: Stats, mode: number): number {
  const own = (found.mode & 0o666) | 0o600;
  return (own | ((own & 0o444) >> 2)) & mode;
}

/** Undefined unless the file can be read, and has this leaf at the place. */
async function readLeaf(path: string, cid: CID, place: Place): Promise<Uint8Array | undefined> {
  try {
    await using file = await open(
      path,
      constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK,
    );
    const size = place.size ?? (await file.stat()).size;
    if (size > transferLimits.blockBytesMax) return undefined;
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(size), 0, size, place.at);
    return bytesRead === size && isValidBlock(cid, buffer) ? buffer : undefined;
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    return undefined;
  }
}
