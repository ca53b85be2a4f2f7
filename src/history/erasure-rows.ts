/**
 * The rows of an erasure (erasures.ts) in a key of any type but register. The history keeps that erasure as versions of a register with a
 * reserved key, so it expires, counts and moves with the other versions, also under earlier releases. Layout:
 * docs/reference/formats/storage.md, "Storage".
 */
import { BinaryReader, BinaryWriter, concatBytes } from "../core/codec.ts";
import { CoterieError } from "../core/errors.ts";
import { authorBytes, hashBytes, writerBytes } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { decodeEntry } from "../state/format/entry.ts";
import type { ReadEntry } from "../state/storage/live-entries.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import type { PastEntry, RegisterName } from "./history-rows.ts";

export type Erasure = {
  readonly stamp: bigint;
  /** Undefined if this node does not know who erased it. */
  readonly author: Uint8Array | undefined;
  readonly entries: readonly ReadEntry[];
};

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

/** Returns the versions that hold an erasure. */
export function encodeErasure(erasure: Erasure): PastEntry[] {
  const { entries } = erasure;
  const bytes = encodeErasedEntries(entries, new BinaryWriter().u32(entries.length));
  return erasureParts(erasure, bytes, new BinaryReader(entries[0]!.hash).u16(), 0);
}

export function encodeErasedEntries(
  entries: readonly ReadEntry[],
  out = new BinaryWriter(),
): Uint8Array {
  for (const { writer, stamp, index, hash, encoded } of entries)
    out.bytes(writer).u64(stamp).u16(index).bytes(hash).prefixed(encoded);
  return out.finish();
}

/** Cuts bytes of an erasure into versions. `id`, the high half of their rank, tells erasures of one timestamp apart. */
export function erasureParts(
  { stamp, author = nobody }: Omit<Erasure, "entries">,
  bytes: Uint8Array,
  id: number,
  firstPart: number,
): PastEntry[] {
  return Array.from({ length: Math.ceil(bytes.length / limits.valueBytesMax) }, (_, part) => {
    const body = bytes.subarray(part * limits.valueBytesMax, (part + 1) * limits.valueBytesMax);
    return { author, stamp, rank: id * 2 ** 16 + firstPart + part, predecessor: undefined, body };
  });
}

/** The versions come the latest first, and so do the erasures. It leaves out those of which a part has expired. */
export function* decodeErasures(versions: Iterable<PastEntry>): Generator<Erasure> {
  let parts: PastEntry[] = [];
  for (const version of versions) {
    const last = parts.at(-1);
    if (last?.stamp !== version.stamp || last.rank !== version.rank + 1) parts = [];
    parts.push(version);
    const erasure = version.rank % 2 ** 16 === 0 ? decodeErasure(parts.toReversed()) : undefined;
    if (erasure !== undefined) yield erasure;
  }
}

/** Returns undefined for malformed versions, which any writer of a sharded namespace could have sent. */
function decodeErasure(parts: readonly PastEntry[]): Erasure | undefined {
  const { stamp, author } = parts[0]!;
  const bytes = concatBytes(...parts.flatMap(({ body }) => body ?? []));
  const reader = new BinaryReader(bytes);
  const entries: ReadEntry[] = [];
  try {
    for (let left = reader.u32(); left > 0; left--) {
      const place = { writer: reader.bytes(writerBytes), stamp: reader.u64(), index: reader.u16() };
      const [hash, encoded] = [reader.bytes(hashBytes), reader.prefixed(bytes.length)];
      entries.push({ ...place, hash, encoded, range: decodeEntry(encoded).range });
    }
  } catch (error) {
    if (error instanceof CoterieError && error.code === "BAD_FORMAT") return undefined;
    throw error;
  }
  if (entries.length === 0) return undefined;
  return { stamp, author: author.some(Boolean) ? author : undefined, entries };
}
