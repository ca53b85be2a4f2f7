/**
 * The rows of an erasure (erasures.ts) in a key of any type but register. The history keeps that erasure as versions of a register with a
 * reserved key, so it expires, counts and moves with the other versions, also under earlier releases. Layout:
 * docs/reference/formats/storage.md, "Storage".
 */
import { BinaryReader, BinaryWriter, concatBytes } from "../core/codec.ts";
import { CoterieError } from "../core/errors.ts";
import { authorBytes, hashBytes, writerBytes } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { moveEntry } from "../state/author/unshared-writes.ts";
import { decodeEntry, encodeEntry, type MergeClass, mergeClasses } from "../state/format/entry.ts";
import { stateLimits } from "../state/limits.ts";
import type { ReadEntry } from "../state/storage/live-entries.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import type { PastEntry, RegisterName } from "./history-rows.ts";

/** `isByUndo` is set if an undo has erased it. */
export type ErasedEntry = ReadEntry & { readonly isByUndo?: boolean };

export type Erasure = {
  readonly stamp: bigint;
  /** Undefined if this node does not know who erased it. */
  readonly author: Uint8Array | undefined;
  /** Reads a part at a time. Throws `NOT_FOUND` if a part has gone since the first entry. */
  entries(): Generator<ErasedEntry>;
};

export const erasableClasses: ReadonlyMap<string, MergeClass> = new Map([
  ["register", mergeClasses.lastWriterWins],
  ["multi", mergeClasses.multiValue],
  ["set", mergeClasses.multiValue],
  ["record", mergeClasses.perWriter],
  ["counter", mergeClasses.perWriter],
  ["log", mergeClasses.appendOnly],
  ["doc", mergeClasses.appendOnly],
]);

export type TypedKey = Omit<KeyRef, "class">;

/** Returns at least the size of the entries in an erasure. */
export function erasedBytes(entries: readonly ReadEntry[]): number {
  const overheadBytes = writerBytes + 8 + 2 + hashBytes + 3;
  return entries.reduce((sum, { encoded }) => sum + encoded.length + overheadBytes, 0);
}

const reserved = "\u0001";
const nobody = new Uint8Array(authorBytes);

export function historyName({ namespace, type, key }: TypedKey): RegisterName {
  return { namespace, key: type === "register" ? key : `${reserved}${type}${reserved}${key}` };
}

export const isErasureName = ({ key }: RegisterName): boolean => key.startsWith(reserved);

export function typedKeyOf(name: RegisterName): TypedKey {
  const end = isErasureName(name) ? name.key.indexOf(reserved, 1) : -1;
  const type = end < 0 ? "register" : name.key.slice(1, end);
  return { namespace: name.namespace, type, key: name.key.slice(end + 1) };
}

type Eraser = Omit<Erasure, "entries">;

/** An index in a batch is below 128, so its highest bit is free. */
const byUndoBit = 0x8000;
const partsMax = 2 ** 16;

/** The high half of a part's rank tells erasures of one timestamp apart. */
export const erasureIdOf = ({ rank }: PastEntry): number => Math.floor(rank / partsMax);

/** Each node cuts a log elsewhere, so these ids derive from its key. Beside unseen items, those that the eraser had `seen` are apart. */
export function erasureIdsOf(author: Uint8Array): { main: number; seen: number } {
  const main = new BinaryReader(author).u16();
  return { main, seen: main ^ 1 };
}

export const bodyBytesOf = (versions: readonly PastEntry[]): number =>
  versions.reduce((sum, { body }) => sum + (body?.length ?? 0), 0);

/** Returns the versions that hold an erasure. */
export function encodeErasure(eraser: Eraser, entries: readonly ErasedEntry[]): PastEntry[] {
  if (entries.length === 0) return [];
  const bytes = encodeErasedEntries(entries, new BinaryWriter().u32(entries.length));
  return erasureParts(eraser, bytes, new BinaryReader(entries[0]!.hash).u16(), 0);
}

export function encodeErasedEntries(
  entries: readonly ErasedEntry[],
  out = new BinaryWriter(),
): Uint8Array {
  for (const { writer, stamp, index, hash, encoded, isByUndo } of entries)
    out
      .bytes(writer)
      .u64(stamp)
      .u16(isByUndo ? index | byUndoBit : index)
      .bytes(hash)
      .prefixed(encoded);
  return out.finish();
}

/** Cuts bytes of an erasure into versions. */
export function erasureParts(
  { stamp, author = nobody }: Eraser,
  bytes: Uint8Array,
  id: number,
  firstPart: number,
): PastEntry[] {
  return Array.from({ length: Math.ceil(bytes.length / limits.valueBytesMax) }, (_, part) => {
    const body = bytes.subarray(part * limits.valueBytesMax, (part + 1) * limits.valueBytesMax);
    return { author, stamp, rank: id * partsMax + firstPart + part, predecessor: undefined, body };
  });
}

export const eraserOf = ({ stamp, author }: PastEntry): Eraser => ({
  stamp,
  author: author.some(Boolean) ? author : undefined,
});

/** Takes the versions of one timestamp by their ranks. Parts expire in order, so it skips an erasure whose beginning is missing. */
export function* decodeErasedEntries(versions: Iterable<PastEntry>): Generator<ErasedEntry> {
  let reading: { rest: Uint8Array; nextRank: number; left: number; isBegun: boolean } | undefined;
  for (const { rank, body = new Uint8Array(0) } of versions) {
    let bytes = body;
    if (rank === reading?.nextRank) bytes = concatBytes(reading.rest, body);
    else {
      if (reading?.isBegun) break;
      reading = undefined;
      if (rank % partsMax !== 0 || body.length < 4) continue;
      reading = { rest: body, nextRank: rank, left: new BinaryReader(body).u32(), isBegun: false };
      bytes = body.subarray(4);
    }
    const { entries, rest } = wholeEntriesIn(bytes, reading.left);
    reading.isBegun ||= entries.length > 0;
    reading = { ...reading, rest, nextRank: rank + 1, left: reading.left - entries.length };
    // Any writer of a sharded namespace could have sent malformed parts.
    if (rest.length > 2 * limits.valueBytesMax) break;
    if (reading.left === 0) reading = undefined;
    yield* entries;
  }
  if (reading?.isBegun)
    throw new CoterieError("NOT_FOUND", "this node's history has only a part of the erasure");
}

function wholeEntriesIn(
  bytes: Uint8Array,
  most: number,
): { entries: ErasedEntry[]; rest: Uint8Array } {
  const reader = new BinaryReader(bytes);
  const entries: ErasedEntry[] = [];
  let end = 0;
  try {
    for (; entries.length < most && reader.remaining > 0; end = reader.offset) {
      const [writer, stamp, flagged] = [reader.bytes(writerBytes), reader.u64(), reader.u16()];
      const [hash, encoded] = [reader.bytes(hashBytes), reader.prefixed(stateLimits.entryBytesMax)];
      // 0.9.0 gave the index 1 to what an undo took from a counter.
      const isByUndo = flagged >= byUndoBit || (flagged === 1 && !hash.some(Boolean));
      const { range } = decodeEntry(encoded);
      entries.push({ writer, stamp, index: flagged & ~byUndoBit, hash, encoded, range, isByUndo });
    }
  } catch (error) {
    if (!(error instanceof CoterieError) || error.code !== "BAD_FORMAT") throw error;
  }
  return { entries, rest: bytes.subarray(end) };
}

/** Returns the versions of one timestamp with other timestamps in their entries. */
export function withMovedEntries(
  versions: readonly PastEntry[],
  move: (stamp: bigint) => bigint,
): PastEntry[] {
  const [first] = versions as [PastEntry];
  const entries = Array.from(decodeErasedEntries(versions), (row) => {
    const encoded = encodeEntry(moveEntry(decodeEntry(row.encoded), first.author, move));
    return { ...row, stamp: move(row.stamp), encoded };
  });
  return encodeErasure(first, entries);
}
