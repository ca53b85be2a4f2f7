/**
 * Keys and values of the block index in the node's store (docs/reference/formats/storage.md, "Block index"). A key begins with the number of
 * the table and the kind of the row.
 */
import { concatBytes, BinaryReader, BinaryWriter } from "../../../../core/codec.ts";
import { blockKeyBytes } from "../../transfer/cid.ts";
import type { BlockLocation } from "./pack-files.ts";

const tablePrefix = 32;
export const rowKinds = {
  meta: 1,
  packs: 2,
  blocks: 3,
  candidates: 4,
  roots: 5,
  cached: 6,
  unreadable: 7,
  miscounted: 8,
} as const;
type RowKind = (typeof rowKinds)[keyof typeof rowKinds];

export const indexVersion = 1;

export function rowKey(kind: RowKind, rest: Uint8Array = new Uint8Array(0)): Uint8Array {
  return concatBytes(Uint8Array.of(tablePrefix, kind), rest);
}

/** All rows of a kind, or those from `rest` on. */
export function rowRange(kind: RowKind, rest?: Uint8Array): { from: Uint8Array; to: Uint8Array } {
  return { from: rowKey(kind, rest), to: Uint8Array.of(tablePrefix, kind + 1) };
}

/** The key without its prefix. */
export function keySuffix(key: Uint8Array): Uint8Array {
  return key.slice(2);
}

export type BlockRow = {
  /** Number of stored blocks that link it, plus 1 if it is a root. */
  readonly refs: number;
  /** Undefined if the block is not on this node. */
  readonly place: BlockLocation | undefined;
  /** Whether its links are counted. Stays true when a damaged block is removed, until it is stored again. */
  readonly linked: boolean;
};

const flagPresent = 1;
const flagLinked = 2;

export function encodeBlockRow({ refs, place, linked }: BlockRow): Uint8Array {
  const flags = (place === undefined ? 0 : flagPresent) | (linked ? flagLinked : 0);
  const out = new BinaryWriter().u32(refs).u8(flags);
  if (place !== undefined) out.u32(place.pack).u32(place.at).u32(place.length);
  return out.finish();
}

export function decodeBlockRow(value: Uint8Array): BlockRow {
  const row = new BinaryReader(value);
  const refs = row.u32();
  const flags = row.u8();
  const isHere = (flags & flagPresent) !== 0;
  const place = isHere ? { pack: row.u32(), at: row.u32(), length: row.u32() } : undefined;
  return { refs, place, linked: (flags & flagLinked) !== 0 };
}

/** Records before `indexedTo` have their rows; `live` is the size of the records that are still needed. */
export type PackRow = { readonly indexedTo: number; readonly live: number };

export function packKey(id: number): Uint8Array {
  return rowKey(rowKinds.packs, new BinaryWriter().u32(id).finish());
}

export function encodePackRow({ indexedTo, live }: PackRow): Uint8Array {
  return new BinaryWriter().u32(indexedTo).u32(live).finish();
}

export function decodePackRow(value: Uint8Array): PackRow {
  const row = new BinaryReader(value);
  return { indexedTo: row.u32(), live: row.u32() };
}

export function encodeU48(value: number): Uint8Array {
  return new BinaryWriter().u48(value).finish();
}

export function decodeU48(value: Uint8Array): number {
  return new BinaryReader(value).u48();
}

/**
 * Why a root is on this node: `shared` or `pinned` by this member, `kept` as a replica, `used` by another feature, or `cached` until the
 * space is needed. There may be several reasons.
 */
const retentionReasons = { pinned: 1, kept: 2, cached: 4, shared: 8, used: 16 } as const;
export type RetentionReason = keyof typeof retentionReasons;

export type RootRow = {
  readonly reasons: readonly RetentionReason[];
  /** Whether all its blocks are on this node. */
  readonly complete: boolean;
  /** Last use on this node, Unix ms. */
  readonly usedAt: number;
  /** Size of the DAG; 0 while unknown. */
  readonly bytes: number;
};

export function encodeRootRow({ reasons: held, complete, usedAt, bytes }: RootRow): Uint8Array {
  const flags = held.reduce((sum, holding) => sum | retentionReasons[holding], complete ? 128 : 0);
  return new BinaryWriter().u8(flags).u48(usedAt).u48(bytes).finish();
}

export function decodeRootRow(value: Uint8Array): RootRow {
  const row = new BinaryReader(value);
  const flags = row.u8();
  const names = Object.keys(retentionReasons) as RetentionReason[];
  const held = names.filter((name) => (flags & retentionReasons[name]) !== 0);
  return { reasons: held, complete: (flags & 128) !== 0, usedAt: row.u48(), bytes: row.u48() };
}

/** Key of a root that is only cached; sorts by last use. */
export function cachedKey(usedAt: number, key: Uint8Array): Uint8Array {
  return rowKey(rowKinds.cached, concatBytes(encodeU48(usedAt), key));
}

export function keyOfCached(key: Uint8Array): Uint8Array {
  return key.slice(key.length - blockKeyBytes);
}
