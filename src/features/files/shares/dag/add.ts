/**
 * Adds a file or folder to the block store. Names and content are kept exactly. Anything that cannot be kept (a device, a
 * name that is not UTF-8, a symbolic link out of the folder, a file that changes while it is read) fails the whole operation
 * with an error that names the path, so a share is never silently incomplete. What `UserTree` withholds is left out, and reported.
 */
import { constants } from "node:fs";
import { type FileHandle, lstat, open, opendir, readlink, realpath, stat } from "node:fs/promises";
import { basename, dirname, join, resolve, sep } from "node:path";
import type { CID } from "multiformats/cid";
import PQueue from "p-queue";
import { decodeUtf8 } from "../../../../core/codec.ts";
import { CoterieError, quotePath } from "../../../../core/errors.ts";
import type { Hasher } from "../../../../core/ports.ts";
import { refuseDataDir } from "../../../../host/data-dir/guard.ts";
import { errnoOf, pathError } from "../../../../host/files.ts";
import { type TreeOptions, UserTree, type Withheld } from "../../user-tree.ts";
import { BlockWriter } from "../blocks/block-writer.ts";
import { discardingBlocks } from "../../transfer/cid.ts";
import { fileLimits } from "../limits.ts";
import {
  buildFile,
  buildFolder,
  buildSmallFile,
  buildSymlink,
  type BuiltEntry,
  type BuiltNode,
  type FileMetadata,
} from "./unixfs.ts";
import type { BigIntStats } from "node:fs";
import { isWindows } from "../../../../host/platform/os.ts";
import { fileNameProblem, portableLinkTarget } from "../../../../host/platform/files/file-names.ts";

/** Following links leaves out those without a target. */
export type AddPathOptions = TreeOptions & {
  readonly keepsExecutableBits?: boolean;
  /** Keeps the modes and modification times of files. */
  readonly keepsMetadata?: boolean;
  /** Leaves out sockets, pipes and devices instead of refusing the folder. */
  readonly skipsSpecialFiles?: true;
  /** Called for each path that is left out. Without it, such a path is refused. */
  readonly onLeftOut?: (path: string, why: Withheld) => void;
  /** Called for each file or folder that only its owner may use. */
  readonly onPrivate?: () => void;
  /** Called for each file once it is read. */
  readonly onFile?: (cid: CID, path: string) => void;
  readonly signal: AbortSignal;
  /** Called with the number of bytes read since the last call. */
  onRead(bytes: number): void;
};

export type PathObserver = Pick<AddPathOptions, "onFile" | "onPrivate">;

export type AddedPath = BuiltNode & { readonly name: string; readonly kind: "file" | "folder" };

/** Follows a symbolic link at the path itself. Rejects with `BAD_FILE`, `FILE_CHANGED`, or an error of the writer. */
export async function addPath(
  writer: BlockWriter,
  path: string,
  options: AddPathOptions,
): Promise<AddedPath> {
  const facts = await stat(path).catch((error: unknown) => {
    throw pathError("add", path, error, "BAD_FILE");
  });
  const tree = new UserTree(path, options);
  const name = basename(resolve(path));
  const importer = new PathImporter(writer, tree, options);
  if (facts.isDirectory())
    return { ...(await importer.folder({ path, real: tree.top }, 0)), name, kind: "folder" };
  return { ...(await importer.file(path, constants.O_RDONLY)), name, kind: "file" };
}

/** Returns the root that a file or folder would have as a share, without storing anything. It leaves nothing out. */
export async function rootOfPath(
  path: string,
  hasher: Hasher,
  signal: AbortSignal,
  observer: PathObserver,
): Promise<string> {
  const options = {
    links: "keep",
    includeIgnored: true,
    signal,
    ...observer,
    onRead: () => undefined,
  } as const;
  return (await addPath(new BlockWriter(discardingBlocks, hasher), path, options)).cid.toString();
}

/** Total size of the files at a path in bytes, to show progress. */
export async function fileBytesUnder(
  path: string,
  options: TreeOptions,
  signal: AbortSignal,
): Promise<number> {
  const facts = await stat(path);
  if (!facts.isDirectory()) return facts.size;
  let bytes = 0;
  const tree = new UserTree(path, options);
  const folders = [tree.top];
  for (const folder of folders) {
    for await (const entry of await opendir(folder)) {
      signal.throwIfAborted();
      const inner = join(folder, entry.name);
      if (entry.isDirectory() && !tree.withholds(inner, "folder")) folders.push(inner);
      else if (entry.isFile() && !tree.ignores(inner, false)) bytes += (await lstat(inner)).size;
    }
  }
  return bytes;
}

/** `path` is how the user knows it, and `real` has no symbolic links. */
type Place = { readonly path: string; readonly real: string };

class PathImporter {
  readonly #writer: BlockWriter;
  readonly #options: AddPathOptions;
  readonly #tree: UserTree;
  readonly #files = new PQueue({ concurrency: fileLimits.filesAtOnce });

  constructor(writer: BlockWriter, tree: UserTree, options: AddPathOptions) {
    this.#writer = writer;
    this.#tree = tree;
    this.#options = options;
  }

  /** `base` is the depth of the last link that was followed. */
  async folder({ path, real }: Place, depth: number, base = 0): Promise<BuiltNode> {
    if (depth >= fileLimits.dagDepthMax / 2) throw badFile(path, "folders are nested too deep");
    const facts = await stat(path, { bigint: true }).catch(() => undefined); // listFolder reports the problem
    if (facts !== undefined) this.#notePrivacy(facts);
    const files: Promise<BuiltEntry>[] = [];
    const entries: BuiltEntry[] = [];
    try {
      for (const { name, kind } of await listFolder(path)) {
        this.#options.signal.throwIfAborted();
        const inner = join(path, name);
        const place = { path: inner, real: join(real, name) };
        const why = this.#tree.withholds(place.real, kind);
        if (why !== undefined) {
          this.#leaveOut(inner, why);
        } else if (kind === "folder") {
          entries.push({ name, ...(await this.folder(place, depth + 1, base)) });
        } else if (kind === "link") {
          const built = await this.#link(inner, depth, base);
          if (built !== undefined) entries.push({ name, ...built });
        } else if (kind === "file") {
          const file = this.#files.add(async () => ({ name, ...(await this.file(inner)) }));
          file.catch(() => undefined); // awaited below
          files.push(file);
          await this.#files.onSizeLessThan(1);
        } else if (this.#options.skipsSpecialFiles !== true) {
          throw badFile(inner, "it is neither a file, a folder nor a symbolic link");
        }
      }
    } finally {
      // no file is read after this function has returned
      await Promise.allSettled(files);
    }
    return buildFolder(this.#writer, [...entries, ...(await Promise.all(files))]);
  }

  async file(path: string, flags = constants.O_RDONLY | constants.O_NOFOLLOW): Promise<BuiltNode> {
    const { signal } = this.#options;
    signal.throwIfAborted();
    try {
      // without O_NONBLOCK, opening a named pipe would wait forever
      await using file = await open(path, flags | constants.O_NONBLOCK);
      const built = await this.#content(path, file);
      this.#options.onFile?.(built.cid, path);
      return built;
    } catch (error) {
      throw pathError("add", path, error, "BAD_FILE");
    }
  }

  async #content(path: string, file: FileHandle): Promise<BuiltNode> {
    const before = await file.stat({ bigint: true });
    if (!before.isFile()) throw badFile(path, "it is not a regular file");
    this.#notePrivacy(before);
    const size = Number(before.size);
    let read = 0;
    const onRead = (bytes: number): void => {
      read += bytes;
      this.#options.onRead(bytes);
    };
    const metadata = this.#metadataOf(before);
    const built =
      size <= fileLimits.fileChunkBytes && metadata === undefined
        ? await buildSmallFile(this.#writer, await readSmallFile(file, size, onRead))
        : await buildFile(this.#writer, this.#pieces(file, onRead), metadata);
    const after = await file.stat({ bigint: true });
    if (read === size && after.size === before.size && after.mtimeNs === before.mtimeNs) {
      return built;
    }
    throw new CoterieError("FILE_CHANGED", `${quotePath(path)} changed while it was read`, {
      hint: "add it again when nothing is writing to it",
    });
  }

  #notePrivacy({ mode }: BigIntStats): void {
    if ((mode & 0o077n) === 0n) this.#options.onPrivate?.();
  }

  #metadataOf({ mode, mtimeNs }: BigIntStats): FileMetadata | undefined {
    const { keepsExecutableBits, keepsMetadata } = this.#options;
    if (!keepsMetadata) return keepsExecutableBits && mode & 0o100n ? { mode: 0o755 } : undefined;
    const ns = mtimeNs > 0n ? mtimeNs : 0n;
    const mtime = { secs: ns / 10n ** 9n, nsecs: Number(ns % 10n ** 9n) };
    // Windows has no executable bit, and any file may be a script.
    return { mode: isWindows ? 0o755 : Number(mode & 0o777n), mtime };
  }

  /** Reads to the end of the file. Each chunk has a new buffer, since it is kept until it is stored. */
  async *#pieces(file: FileHandle, onRead: (bytes: number) => void): AsyncGenerator<Uint8Array> {
    for (let at = 0; ;) {
      this.#options.signal.throwIfAborted();
      const buffer = Buffer.allocUnsafeSlow(fileLimits.fileChunkBytes);
      const { bytesRead } = await file.read(buffer, 0, buffer.length, at);
      if (bytesRead === 0) return;
      at += bytesRead;
      onRead(bytesRead);
      yield buffer.subarray(0, bytesRead);
    }
  }

  async #link(path: string, depth: number, base: number): Promise<BuiltNode | undefined> {
    const target = await readlink(path, { encoding: "buffer" }).then(
      (bytes) => portableLinkTarget(decodeFileName(path, bytes)),
      (error: unknown) => {
        throw pathError("add", path, error, "BAD_FILE");
      },
    );
    if (linkStaysInside(target, depth - base)) return buildSymlink(this.#writer, target);
    const action = this.#tree.actionFor(path, target);
    if (action === "follow") return this.#follow(path, depth + 1);
    return action === "keep" ? buildSymlink(this.#writer, target) : undefined;
  }

  #leaveOut(path: string, why: Withheld): undefined {
    const { onLeftOut } = this.#options;
    if (onLeftOut === undefined) {
      refuseDataDir("read", path);
      throw badFile(path, "it may be the .coterie of a synchronized folder");
    }
    onLeftOut(path, why);
  }

  async #follow(link: string, depth: number): Promise<BuiltNode | undefined> {
    const target = await realpath(link).catch((error: unknown) => {
      if (errnoOf(error) !== "ENOENT") throw pathError("add", link, error, "BAD_FILE");
    });
    if (target === undefined) return undefined;
    const facts = await stat(target);
    const why = this.#tree.withholdsTarget(target, facts.isDirectory());
    if (why !== undefined) return this.#leaveOut(link, why);
    if (!facts.isDirectory()) return facts.isFile() ? this.file(target) : undefined;
    if (join(await realpath(dirname(link)), sep).startsWith(join(target, sep))) {
      throw badFile(link, "it is a symbolic link to a folder that contains it", {
        hint: "remove it",
      });
    }
    return this.folder({ path: link, real: target }, depth, depth);
  }
}

/**
 * True if the target of a symbolic link is inside the shared folder, whatever other links the folder has: it is relative,
 * goes up first and never again after it went down, and no further up than `depth`, the number of folders between the root
 * and the link.
 */
export function linkStaysInside(target: string, depth: number): boolean {
  if (target === "" || target.startsWith("/")) return false;
  const steps = target.split("/").filter((step) => step !== "" && step !== ".");
  const up = steps.findIndex((step) => step !== "..");
  const ups = up < 0 ? steps.length : up;
  return ups <= depth && steps.slice(ups).every((step) => fileNameProblem(step) === undefined);
}

type FolderItem = { readonly name: string; readonly kind: "file" | "folder" | "link" | "other" };

/** Sorted by the bytes of the names, so that the order does not depend on the file system. */
async function listFolder(path: string): Promise<FolderItem[]> {
  const listed: { name: Buffer; kind: FolderItem["kind"] }[] = [];
  try {
    const folder = await opendir(path, { encoding: "buffer" as BufferEncoding, bufferSize: 256 });
    for await (const entry of folder) {
      const name = entry.name as unknown as Buffer;
      const kind = entry.isFile()
        ? "file"
        : entry.isDirectory()
          ? "folder"
          : entry.isSymbolicLink()
            ? "link"
            : "other";
      listed.push({ name, kind });
    }
  } catch (error) {
    throw pathError("read", path, error, "BAD_FILE");
  }
  listed.sort((a, b) => Buffer.compare(a.name, b.name));
  return listed.map(({ name, kind }) => ({ name: decodeFileName(path, name), kind }));
}

function decodeFileName(path: string, bytes: Buffer): string {
  try {
    return decodeUtf8(bytes);
  } catch {
    const shown = JSON.stringify(bytes.toString("latin1"));
    throw badFile(path, `it contains a name that is not UTF-8: ${shown}`, { hint: "rename it" });
  }
}

/** Usually with one call. Asks for one byte more than the size, to notice a file that has grown or reports no size. */
async function readSmallFile(
  file: FileHandle,
  size: number,
  onRead: (bytes: number) => void,
): Promise<Uint8Array> {
  const buffer = new Uint8Array(size + 1);
  let at = 0;
  do {
    const { bytesRead } = await file.read(buffer, at, buffer.length - at, at);
    onRead(bytesRead);
    if (bytesRead === 0) break;
    at += bytesRead;
  } while (at < size);
  return buffer.subarray(0, Math.min(at, size));
}

function badFile(path: string, why: string, options: { hint?: string } = {}): CoterieError {
  return new CoterieError("BAD_FILE", `cannot add ${quotePath(path)}: ${why}`, options);
}
