/**
 * Frames of a reconciliation session; layouts in docs/reference/formats/wire.md, "Reconciliation". The decoder throws `BAD_FORMAT` for
 * everything that the encoder cannot have written.
 */
import {
  badFormat,
  compareBytes,
  decodeUtf8,
  encodeUtf8,
  BinaryReader,
  BinaryWriter,
} from "../core/codec.ts";
import { authorBytes, hashBytes, isNamespace, writerBytes } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import type { Bound, Refusal } from "../core/ports.ts";
import type { WriterStamp } from "../state/write.ts";
import {
  type Digest,
  type ShardDigest,
  rootHashBytes,
  writeDigest,
  writeDigests,
} from "./digests.ts";
import { syncLimits } from "./limits.ts";
import { fingerprintBytes } from "./negentropy.ts";
import type { StateRecency } from "./recency.ts";

const sessionVersion = 1;
export const saltBytes = 16;
export const rangeHashBytes = 16;
/** Timestamps have 48 bits of milliseconds. */
const wallMsMax = 2 ** 48 - 1;
const ageSecondsMax = 2 ** 32 - 1;

/** A member, by its public key, and how long ago it was last heard from. */
export type HeardMember = { readonly key: Uint8Array; readonly ageSeconds: number };

export type Frame =
  | {
      readonly kind: "hello";
      readonly wallMs: number;
      /** Ascending by name. */
      readonly digests: readonly ShardDigest[];
      /** Ascending by key. */
      readonly heard: readonly HeardMember[];
      readonly recency: StateRecency;
      readonly refusals: readonly Refusal[];
    }
  /** A page of the version vector, for a peer whose hello asked for it. */
  | { readonly kind: "versions"; readonly versions: readonly WriterStamp[] }
  /** A Negentropy message. */
  | {
      readonly kind: "neg";
      readonly shard: string;
      /** From a responder: send no entries now, another session is transferring this shard. */
      readonly hold: boolean;
      readonly message: Uint8Array;
    }
  /** Ends the initiator's entries and requests those of the responder. */
  | {
      readonly kind: "want";
      readonly shard: string;
      /** Ascending indexes among all ids in the peer's last message. */
      readonly indexes: readonly number[];
    }
  /** Requests a part of a snapshot. */
  | {
      readonly kind: "stream";
      readonly shard: string;
      readonly from: Bound;
      readonly windowBytes: number;
    }
  | {
      readonly kind: "data";
      /** Bundles; with `more`, the last one continues in the next frame. */
      readonly parts: readonly Uint8Array[];
      readonly more: boolean;
    }
  /** Ends the entries for a `want` or `stream`. */
  | {
      readonly kind: "end";
      readonly shard: string;
      /** The sender's digest after the transfer. */
      readonly digest: Digest;
      /** In response to `want`: how many of its ids were looked up, in order, found or not. */
      readonly handled: number;
      /** In response to `stream`: where to continue; undefined at the end. */
      readonly next: Bound | undefined;
    }
  /** Offers a snapshot; answered with `stream` or `ack`. */
  | { readonly kind: "offer"; readonly shard: string }
  /** The offered snapshot was pulled, or is not wanted now. */
  | {
      readonly kind: "ack";
      readonly shard: string;
      readonly hold: boolean;
      readonly digest: Digest;
    }
  | {
      readonly kind: "hashCheck";
      readonly shard: string;
      readonly salt: Uint8Array;
      readonly from: Bound;
      readonly to: Bound;
      /** Entries in the range. */
      readonly count: number;
      readonly hash: Uint8Array;
    }
  | { readonly kind: "hashCheckResult"; readonly shard: string; readonly same: boolean }
  /** The only frame of its stream: the sender's root hash of entries with timestamps up to `asOfMs`. */
  | { readonly kind: "rootChanged"; readonly asOfMs: number; readonly root: Uint8Array }
  | {
      readonly kind: "close";
      readonly reason: CloseReason;
      /** With `equal`: the sender's root hash. */
      readonly root: Uint8Array | undefined;
    };

/** The sender's result of the session. */
export type CloseReason = "equal" | "different" | "busy";

const kinds = {
  hello: 1,
  neg: 2,
  want: 3,
  stream: 4,
  data: 5,
  end: 6,
  offer: 7,
  ack: 8,
  rootChanged: 9,
  close: 10,
  hashCheck: 11,
  hashCheckResult: 12,
  versions: 13,
} as const;
const closeReasons: readonly CloseReason[] = ["equal", "different", "busy"];

/** The largest Negentropy message that fits into a frame together with the longest shard. */
export const negentropyBytesMax = limits.syncFrameBytesMax - 128;

export function encodeFrame(frame: Frame): Uint8Array {
  const out = new BinaryWriter().u8(kinds[frame.kind]);
  if ("shard" in frame) out.prefixed(encodeUtf8(frame.shard));
  switch (frame.kind) {
    case "hello":
      out.varint(sessionVersion).varint(frame.wallMs);
      writeDigests(out, frame.digests);
      out.varint(frame.heard.length);
      for (const { key, ageSeconds } of frame.heard) out.bytes(key).varint(ageSeconds);
      writeRecency(out, frame.recency);
      out.varint(frame.refusals.length);
      for (const { author, deletions } of frame.refusals) out.bytes(author).u8(Number(deletions));
      break;
    case "versions":
      writeVersions(out, frame.versions);
      break;
    case "neg":
      out.u8(Number(frame.hold)).bytes(frame.message);
      break;
    case "want":
      writeIndexes(out, frame.indexes);
      break;
    case "stream":
      writeBound(out, frame.from);
      out.varint(frame.windowBytes);
      break;
    case "data":
      out.u8(Number(frame.more));
      for (const part of frame.parts) out.prefixed(part);
      break;
    case "end":
      writeDigest(out, frame.digest);
      out.varint(frame.handled).u8(Number(frame.next !== undefined));
      if (frame.next !== undefined) writeBound(out, frame.next);
      break;
    case "offer":
      break;
    case "ack":
      out.u8(Number(frame.hold));
      writeDigest(out, frame.digest);
      break;
    case "hashCheck":
      out.bytes(frame.salt);
      writeBound(out, frame.from);
      writeBound(out, frame.to);
      out.varint(frame.count).bytes(frame.hash);
      break;
    case "hashCheckResult":
      out.u8(Number(frame.same));
      break;
    case "rootChanged":
      out.varint(frame.asOfMs).bytes(frame.root);
      break;
    case "close":
      out.u8(closeReasons.indexOf(frame.reason));
      if (frame.root !== undefined) out.bytes(frame.root);
      break;
  }
  return out.finish();
}

/** Throws `BAD_FORMAT`. Byte fields are views into `bytes`. */
export function decodeFrame(bytes: Uint8Array): Frame {
  if (bytes.length > limits.syncFrameBytesMax) badFormat("frame too large");
  const reader = new BinaryReader(bytes);
  const frame = readFrame(reader, reader.u8());
  reader.end();
  return frame;
}

function readFrame(reader: BinaryReader, kind: number): Frame {
  switch (kind) {
    case kinds.hello:
      return readHello(reader);
    case kinds.versions:
      return {
        kind: "versions",
        versions: readVersions(reader, syncLimits.syncVersionsPerPageMax),
      };
    case kinds.neg: {
      const shard = readShard(reader);
      const hold = readFlag(reader);
      return { kind: "neg", shard, hold, message: reader.bytes(reader.remaining) };
    }
    case kinds.want: {
      const shard = readShard(reader);
      return { kind: "want", shard, indexes: readIndexes(reader) };
    }
    case kinds.stream: {
      const shard = readShard(reader);
      const from = readBound(reader);
      const windowBytes = readNumber(reader, syncLimits.syncWindowBytes);
      if (windowBytes === 0) badFormat("an empty window");
      return { kind: "stream", shard, from, windowBytes };
    }
    case kinds.data:
      return readData(reader);
    case kinds.end: {
      const shard = readShard(reader);
      const digest = readDigest(reader);
      const handled = readNumber(reader, syncLimits.syncIdsPerFrameMax);
      const next = readFlag(reader) ? readBound(reader) : undefined;
      return { kind: "end", shard, digest, handled, next };
    }
    case kinds.offer:
      return { kind: "offer", shard: readShard(reader) };
    case kinds.ack: {
      const shard = readShard(reader);
      const hold = readFlag(reader);
      return { kind: "ack", shard, hold, digest: readDigest(reader) };
    }
    case kinds.hashCheck:
      return readHashCheck(reader);
    case kinds.hashCheckResult: {
      const shard = readShard(reader);
      return { kind: "hashCheckResult", shard, same: readFlag(reader) };
    }
    case kinds.rootChanged: {
      const asOfMs = readNumber(reader, wallMsMax);
      return { kind: "rootChanged", asOfMs, root: reader.bytes(rootHashBytes) };
    }
    case kinds.close: {
      const reason = closeReasons[reader.u8()] ?? badFormat("unknown close reason");
      const root = reason === "equal" ? reader.bytes(rootHashBytes) : undefined;
      return { kind: "close", reason, root };
    }
    default:
      return badFormat("unknown frame kind");
  }
}

function readHello(reader: BinaryReader): Frame {
  if (reader.varint() !== sessionVersion) badFormat("unsupported session version");
  const wallMs = readNumber(reader, wallMsMax);
  const digests = readList(reader, syncLimits.syncShardsMax, () => {
    const shard = readShard(reader);
    return { shard, ...readDigest(reader) };
  });
  checkAscending(digests.map(({ shard }) => encodeUtf8(shard)));
  const heard = readList(reader, limits.heardMembersMax, () => ({
    key: reader.bytes(authorBytes),
    ageSeconds: readNumber(reader, ageSecondsMax),
  }));
  checkAscending(heard.map(({ key }) => key));
  const recency = readRecency(reader);
  const refusals = readList(reader, syncLimits.syncRefusalsMax, () => ({
    author: reader.bytes(authorBytes),
    deletions: readFlag(reader),
  }));
  return { kind: "hello", wallMs, digests, heard, recency, refusals };
}

function writeRecency(
  out: BinaryWriter,
  { equalMs, outdated, horizon, versions }: StateRecency,
): void {
  out.varint(equalMs).u8(Number(outdated)).u64(horizon);
  writeVersions(out, versions);
}

function writeVersions(out: BinaryWriter, versions: readonly WriterStamp[]): void {
  out.varint(versions.length);
  for (const { writer, stamp } of versions) out.bytes(writer).u64(stamp);
}

function readVersions(reader: BinaryReader, max: number): WriterStamp[] {
  return readList(reader, max, () => ({ writer: reader.bytes(writerBytes), stamp: reader.u64() }));
}

function readRecency(reader: BinaryReader): StateRecency {
  const equalMs = readNumber(reader, wallMsMax);
  const outdated = readFlag(reader);
  const horizon = reader.u64();
  const versions = readVersions(reader, syncLimits.syncVersionsMax);
  checkAscending(versions.map(({ writer }) => writer));
  return { equalMs, outdated, horizon, versions };
}

function readData(reader: BinaryReader): Frame {
  const more = readFlag(reader);
  const parts: Uint8Array[] = [];
  while (reader.remaining > 0) {
    const part = reader.prefixed(limits.syncFrameBytesMax);
    if (part.length === 0) badFormat("an empty part of a bundle");
    parts.push(part);
  }
  if (parts.length === 0 || parts.length > syncLimits.syncBundlesPerFrameMax) {
    badFormat("number of bundles out of range");
  }
  return { kind: "data", parts, more };
}

function readHashCheck(reader: BinaryReader): Frame {
  const shard = readShard(reader);
  const salt = reader.bytes(saltBytes);
  const [from, to] = [readBound(reader), readBound(reader)];
  const count = readNumber(reader, syncLimits.syncHashCheckEntries);
  return {
    kind: "hashCheck",
    shard,
    salt,
    from,
    to,
    count,
    hash: reader.bytes(rangeHashBytes),
  };
}

function readDigest(reader: BinaryReader): Digest {
  const count = reader.varint();
  return { count, fingerprint: reader.bytes(fingerprintBytes) };
}

function readShard(reader: BinaryReader): string {
  const name = decodeUtf8(reader.prefixed(limits.namespaceBytesMax));
  return isNamespace(name) ? name : badFormat("not a shard");
}

function readNumber(reader: BinaryReader, max: number): number {
  const value = reader.varint();
  return value <= max ? value : badFormat("number out of range");
}

function readFlag(reader: BinaryReader): boolean {
  const byte = reader.u8();
  return byte <= 1 ? byte === 1 : badFormat("unknown flags");
}

/** Writes each index as the gap to the previous one. */
function writeIndexes(out: BinaryWriter, indexes: readonly number[]): void {
  out.varint(indexes.length);
  let next = 0;
  for (const index of indexes) {
    out.varint(index - next);
    next = index + 1;
  }
}

function readIndexes(reader: BinaryReader): number[] {
  let next = 0;
  return readList(reader, syncLimits.syncIdsPerFrameMax, () => {
    const index = next + readNumber(reader, limits.syncFrameBytesMax);
    next = index + 1;
    return index;
  });
}

function readList<T>(reader: BinaryReader, max: number, read: () => T): T[] {
  const count = readNumber(reader, max);
  const list: T[] = [];
  while (list.length < count) list.push(read());
  return list;
}

function readBound(reader: BinaryReader): Bound {
  return { ts: reader.u64(), id: reader.prefixed(hashBytes) };
}

function writeBound(out: BinaryWriter, bound: Bound): void {
  out.u64(bound.ts).prefixed(bound.id);
}

function checkAscending(names: readonly Uint8Array[]): void {
  for (let index = 1; index < names.length; index++) {
    if (compareBytes(names[index - 1]!, names[index]!) >= 0)
      badFormat("list not in ascending order");
  }
}

/** The bundles of a data frame. Any other bytes have none, and are left to the session. */
export function bundlesIn(bytes: Uint8Array): readonly Uint8Array[] {
  try {
    const frame = bytes[0] === kinds.data ? decodeFrame(bytes) : undefined;
    return frame?.kind === "data" ? frame.parts : [];
  } catch {
    return [];
  }
}
