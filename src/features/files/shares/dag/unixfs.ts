/**
 * Files and folders as DAGs: UnixFS version 1 in dag-pb and raw blocks (specs.ipfs.tech/unixfs).
 *
 * DAGs are built with the profile `unixfs-v1-2025` (IPIP-499), so other IPFS software computes the same CIDs: CID version 1,
 * raw leaves, chunks of 1 MiB, at most 1,024 links in a balanced tree, and folders with a block above 256 KiB sharded 256 ways.
 * Shares keep no modes and times, since these change the CIDs. Each folder is built from finished entries, because the
 * importer treats a backslash in a path as an escape and ignores subfolders when it decides on sharding.
 *
 * When reading, nothing in a block is trusted: sizes are compared with the content, and depth is limited. A few blocks are
 * read ahead, and no more are in memory.
 */
import { decode } from "@ipld/dag-pb";
import {
  type BufferImporter,
  type ImportCandidate,
  importer,
  type ImporterOptions,
} from "ipfs-unixfs-importer";
import type { CID } from "multiformats/cid";
import { BinaryReader } from "../../../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../../../core/errors.ts";
import type { BlockWriter } from "../blocks/block-writer.ts";
import { isPooled, releasePooled } from "../../transfer/buffer-pool.ts";
import { blockCodecs } from "../../transfer/cid.ts";
import { fileLimits } from "../limits.ts";
import { transferLimits } from "../../transfer/limits.ts";

/** `tsize`: size of all blocks in bytes, each counted once per link. */
export type BuiltNode = { readonly cid: CID; readonly tsize: number };
export type BuiltEntry = BuiltNode & { readonly name: string };

const importProfile = {
  profile: "unixfs-v1-2025",
  // chunks of one file in memory at the same time
  blockWriteConcurrency: 4,
  fileImportConcurrency: 1,
} as const satisfies ImporterOptions;

/** For a file that fits into one chunk, which is one raw block. */
export async function buildSmallFile(writer: BlockWriter, bytes: Uint8Array): Promise<BuiltNode> {
  const size = bytes.length;
  const { cid } = await writer.putRaw(bytes);
  return { cid, tsize: size };
}

/** The time is in seconds and nanoseconds since 1970. */
export type FileMetadata = {
  readonly mode?: number;
  readonly mtime?: { readonly secs: bigint; readonly nsecs: number };
};

export async function buildFile(
  writer: BlockWriter,
  content: AsyncIterable<Uint8Array>,
  metadata: FileMetadata = {},
): Promise<BuiltNode> {
  return importNode(writer, [{ path: "file", content, ...metadata }], {
    ...importProfile,
    bufferImporter: leafImporter(writer),
  });
}

/** Like the default of the importer, but `writer` computes the hashes. */
function leafImporter(writer: BlockWriter): BufferImporter {
  return async function* ({ content }) {
    for await (const chunk of content) {
      yield async () => {
        const { cid, bytes } = await writer.putRaw(chunk);
        return { cid, size: BigInt(bytes.length), block: bytes };
      };
    }
  };
}

export async function buildSymlink(writer: BlockWriter, target: string): Promise<BuiltNode> {
  return importNode(writer, [{ path: "link", link: target }], importProfile);
}

/** Names must be unique and must not contain a slash. */
export async function buildFolder(
  writer: BlockWriter,
  entries: readonly BuiltEntry[],
): Promise<BuiltNode> {
  return importNode(writer, [], {
    ...importProfile,
    wrapWithDirectory: true,
    dagBuilder: async function* () {
      for (const { name, cid, tsize } of entries) {
        yield async () => ({ cid, path: name, size: BigInt(tsize) });
      }
    },
  });
}

async function importNode(
  writer: BlockWriter,
  candidates: readonly ImportCandidate[],
  options: ImporterOptions,
): Promise<BuiltNode> {
  const store = { put: (cid: CID, bytes: Uint8Array) => writer.put(cid, bytes) };
  let last: BuiltNode | undefined;
  // the root comes last
  for await (const { cid, size } of importer(candidates, store, { ...options })) {
    last = { cid, tsize: Number(size) };
  }
  if (last === undefined) throw new Error("nothing was built");
  return last;
}

export type FilePart = { readonly cid: CID; readonly size: number };
export type FolderLink = { readonly cid: CID; readonly name: string; readonly tsize: number };

export type UnixfsNode =
  /** The content is `data`, then the parts; `size` is their total. */
  | {
      readonly kind: "file";
      data: Uint8Array;
      parts: readonly FilePart[];
      size: number;
      mode?: number;
      /** In seconds since 1970. */
      mtime?: number | undefined;
    }
  | { readonly kind: "folder"; readonly links: readonly FolderLink[] }
  /** Names begin with `prefixLength` hexadecimal digits. A link whose name has nothing else is another shard of the folder. */
  | {
      readonly kind: "shard";
      readonly links: readonly FolderLink[];
      readonly fanout: number;
      readonly prefixLength: number;
    }
  | { readonly kind: "symlink"; readonly target: Uint8Array };

const unixfsTypes = ["file", "folder", "file", "metadata", "symlink", "shard"] as const;
const noBytes = new Uint8Array(0);
const fanoutMax = 1_024;

/** Throws `BAD_DAG`. */
export function decodeUnixfs(cid: CID, bytes: Uint8Array): UnixfsNode {
  if (cid.code === blockCodecs.raw)
    return { kind: "file", data: bytes, parts: [], size: bytes.length };
  try {
    return decodeDagPb(bytes);
  } catch (error) {
    const { message } = toCoterieError(error);
    throw new CoterieError("BAD_DAG", `${cid.toString()} is not a file or folder: ${message}`, {
      cause: error,
    });
  }
}

function decodeDagPb(bytes: Uint8Array): UnixfsNode {
  const { Data, Links } = decode(bytes);
  const fields = decodeUnixfsFields(Data ?? noBytes);
  const kind = unixfsTypes[fields.type];
  const links = Links.map(({ Hash, Name, Tsize }) => ({
    cid: Hash,
    name: Name ?? "",
    tsize: Tsize ?? 0,
  }));
  if (kind === "folder") return { kind, links };
  if (kind === "symlink") return { kind, target: fields.data };
  if (kind === "shard")
    return { kind, links, fanout: fields.fanout, prefixLength: prefixLengthOf(fields.fanout) };
  if (kind !== "file") throw new Error("it has an unknown type");
  if (links.length !== fields.blockSizes.length)
    throw new Error("the sizes of its parts are missing");
  const parts = links.map(({ cid }, index) => ({ cid, size: fields.blockSizes[index] ?? 0 }));
  const size = parts.reduce((sum, part) => sum + part.size, fields.data.length);
  if (!Number.isSafeInteger(size)) throw new Error("its size is out of range");
  return { kind, data: fields.data, parts, size, mode: fields.mode, mtime: fields.mtime };
}

function prefixLengthOf(fanout: number): number {
  const isPower = fanout > 1 && fanout <= fanoutMax && (fanout & (fanout - 1)) === 0;
  if (!isPower) throw new Error("it has an invalid fanout");
  return (fanout - 1).toString(16).length;
}

type UnixfsFields = {
  type: number;
  data: Uint8Array;
  blockSizes: number[];
  fanout: number;
  mode: number;
  mtime?: number | undefined;
};

/** Reads the protobuf message `Data`. Skips unknown fields and those that are not needed. */
function decodeUnixfsFields(bytes: Uint8Array): UnixfsFields {
  const fields: UnixfsFields = { type: -1, data: noBytes, blockSizes: [], fanout: 0, mode: 0 };
  const from = new BinaryReader(bytes);
  while (from.remaining > 0) {
    const tag = from.varint();
    const [field, wire] = [tag >>> 3, tag & 7];
    if (wire === 2) {
      const value = from.prefixed(bytes.length);
      if (field === 2) fields.data = value;
      if (field === 8) fields.mtime = decodeTime(value);
      if (field === 4) addPackedVarints(value, fields.blockSizes);
    } else if (wire === 0) {
      const value = from.varint();
      if (field === 1) fields.type = value;
      if (field === 4) fields.blockSizes.push(value);
      if (field === 6) fields.fanout = value;
      if (field === 7) fields.mode = value;
    } else if (wire === 5) {
      from.bytes(4);
    } else if (wire === 1) {
      from.bytes(8);
    } else {
      throw new Error("its data is not a protobuf message");
    }
  }
  return fields;
}

/** Reads the message `UnixTime`. A time that is malformed or before 1970 is left out, since the content is usable without it. */
function decodeTime(bytes: Uint8Array): number | undefined {
  try {
    const from = new BinaryReader(bytes);
    if (from.u8() !== 0x08) return undefined;
    const seconds = from.varint();
    const hasFraction = from.remaining === 5 && from.u8() === 0x15;
    return seconds + (hasFraction ? Buffer.from(from.bytes(4)).readUInt32LE() / 1e9 : 0);
  } catch {
    return undefined;
  }
}

function addPackedVarints(bytes: Uint8Array, to: number[]): void {
  const from = new BinaryReader(bytes);
  while (from.remaining > 0) to.push(from.varint());
}

/** Reads a block; rejects if there is none. */
export type ReadBlock = (cid: CID, signal: AbortSignal) => Promise<Uint8Array>;

export type FileNode = UnixfsNode & { readonly kind: "file" };
export type FolderEntry = { readonly cid: CID; readonly name: string };

export async function readNode(
  read: ReadBlock,
  cid: CID,
  signal: AbortSignal,
): Promise<UnixfsNode> {
  return decodeUnixfs(cid, await read(cid, signal));
}

export type FileRange = {
  readonly offset?: number;
  readonly length?: number;
  /** Frees the memory of each piece when the next one is requested, without waiting for the garbage collector. */
  readonly frees?: boolean;
};

/** Yields the content of a file, or `length` bytes of it from `offset`. Throws `BAD_DAG` if sizes in the DAG are wrong. */
export async function* readFile(
  read: ReadBlock,
  file: FileNode,
  signal: AbortSignal,
  range: FileRange = {},
): AsyncGenerator<Uint8Array> {
  const oneByOne = { ...range, aheadMax: fileLimits.readAheadBlocks, batchMax: 1 };
  for await (const batch of readFileBatches(read, file, signal, oneByOne)) yield* batch;
}

/** As `readFile`, but yields up to `batchMax` pieces together if they have arrived already. */
export async function* readFileBatches(
  read: ReadBlock,
  file: FileNode,
  signal: AbortSignal,
  range: FileRange & { readonly aheadMax: number; readonly batchMax: number },
): AsyncGenerator<Uint8Array[]> {
  const from = Math.min(range.offset ?? 0, file.size);
  const to = Math.min(file.size, from + (range.length ?? file.size));
  const waiting: FilePiece[] = [];
  const parts = fileLayout(read, file, signal, from, to);
  try {
    for (let isDone = false; ;) {
      while (!isDone && waiting.length < range.aheadMax) {
        const next = await parts.next();
        if (next.done) isDone = true;
        else waiting.push(readPiece(read, next.value, signal));
      }
      if (waiting.length === 0) return;
      const batch = await takeArrived(waiting, range.batchMax);
      yield batch.map(({ bytes, at }) => bytes.subarray(Math.max(0, from - at), to - at));
      if (range.frees !== true) continue;
      for (const { bytes, isLeaf } of batch) if (isLeaf) releaseLeaf(bytes);
    }
  } finally {
    await Promise.allSettled(waiting.map(({ piece }) => piece));
  }
}

/** The first raw blocks that a range needs, without reading them. */
export async function leavesIn(
  read: ReadBlock,
  file: FileNode,
  signal: AbortSignal,
  { offset = 0, length = file.size }: FileRange,
): Promise<CID[]> {
  const leaves: CID[] = [];
  for await (const part of fileLayout(read, file, signal, offset, offset + length)) {
    if ("cid" in part && leaves.push(part.cid) >= transferLimits.blockWantsQueuedMax) break;
  }
  return leaves;
}

type FilePiece = {
  readonly piece: Promise<Uint8Array>;
  readonly at: number;
  readonly isLeaf: boolean;
};

type ArrivedPiece = FilePiece & { readonly bytes: Uint8Array };

/** Waits for the first piece, and removes it and those that follow it without a wait. */
async function takeArrived(waiting: FilePiece[], max: number): Promise<ArrivedPiece[]> {
  await waiting[0]?.piece;
  const arrived: ArrivedPiece[] = [];
  for (const next of waiting.slice(0, max)) {
    // Of two settled promises, the first wins.
    const bytes = await Promise.race([next.piece, Promise.resolve(undefined)]);
    if (bytes === undefined) break;
    arrived.push({ ...next, bytes });
  }
  waiting.splice(0, arrived.length);
  return arrived;
}

/** Small leaves are not freed, since they may be in the cache of the block store. */
function releaseLeaf(bytes: Uint8Array): void {
  const { buffer, length } = bytes;
  if (isPooled(bytes)) releasePooled(bytes);
  else if (buffer instanceof ArrayBuffer && length > fileLimits.cachedBlockBytesMax)
    buffer.transfer(0);
}

function readPiece(read: ReadBlock, part: PlacedPart, signal: AbortSignal): FilePiece {
  const { at } = part;
  if ("data" in part) return { piece: Promise.resolve(part.data), at, isLeaf: false };
  const piece = read(part.cid, signal).then((bytes) => checkedSize(part, bytes.length, bytes));
  piece.catch(() => undefined); // awaited in order by readFile
  return { piece, at, isLeaf: true };
}

/** A leaf, or the content of an inner block, with its offset in the file. */
type PlacedPart = (FilePart | { readonly data: Uint8Array }) & { readonly at: number };

/** Yields the parts of a file that overlap `[from, to)`, without reading its leaves. */
export async function* fileLayout(
  read: ReadBlock,
  file: FileNode,
  signal: AbortSignal,
  from = 0,
  to = file.size,
): AsyncGenerator<PlacedPart> {
  const stack: { readonly parts: readonly FilePart[]; next: number; at: number }[] = [];
  const open = function* (node: FileNode, at: number): Generator<PlacedPart> {
    if (node.data.length > 0 && at < to && at + node.data.length > from) {
      yield { data: node.data, at };
    }
    stack.push({ parts: node.parts, next: 0, at: at + node.data.length });
    if (stack.length > fileLimits.fileDepthMax) throw tooDeep(fileLimits.fileDepthMax);
  };
  yield* open(file, 0);
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    const part = top.parts[top.next++];
    if (part === undefined) {
      stack.pop();
      continue;
    }
    const at = top.at;
    top.at += part.size;
    if (at + part.size <= from || at >= to || part.size === 0) continue;
    if (part.cid.code === blockCodecs.raw) {
      yield { ...part, at };
    } else {
      const node = await readNode(read, part.cid, signal);
      if (node.kind !== "file")
        throw badDag(part.cid, "it is part of a file but not a file itself");
      yield* open(checkedSize(part, node.size, node), at);
    }
  }
}

function checkedSize<T>({ cid, size }: FilePart, found: number, value: T): T {
  if (found === size) return value;
  throw badDag(cid, `it has ${found} bytes instead of ${size}`);
}

/** Yields the entries of a folder, sharded or not, in the order of its blocks. Names are not checked. */
export async function* readFolder(
  read: ReadBlock,
  node: UnixfsNode,
  signal: AbortSignal,
  /** Gets the error of a shard that cannot be read. Unless it throws, the entries of the other shards follow. */
  onShardError = (error: unknown): undefined => {
    throw error;
  },
): AsyncGenerator<FolderEntry> {
  if (node.kind === "folder") {
    yield* node.links;
    return;
  }
  if (node.kind !== "shard") throw new CoterieError("BAD_DAG", "it is not a folder");
  const stack = [{ node, next: 0 }];
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    const link = top.node.links[top.next++];
    if (link === undefined) {
      stack.pop();
    } else if (link.name.length > top.node.prefixLength) {
      yield { cid: link.cid, name: link.name.slice(top.node.prefixLength) };
    } else {
      const shard = await readNode(read, link.cid, signal).catch(onShardError);
      if (shard === undefined) continue;
      if (shard.kind !== "shard") throw badDag(link.cid, "it is not a shard of a folder");
      stack.push({ node: shard, next: 0 });
      if (stack.length > fileLimits.shardDepthMax) throw tooDeep(fileLimits.shardDepthMax);
    }
  }
}

export function badDag(cid: CID, why: string): CoterieError {
  return new CoterieError("BAD_DAG", `${cid.toString()}: ${why}`);
}

export function tooDeep(max: number): CoterieError {
  return new CoterieError("BAD_DAG", `the DAG is more than ${max} levels deep`);
}
