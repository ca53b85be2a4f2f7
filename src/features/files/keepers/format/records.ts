/** The sealed contents of commits and segments. Layout: docs/reference/formats/keepers.md. */
import { badFormat, BinaryReader, BinaryWriter } from "../../../../core/codec.ts";
import { fromHex } from "../../../../core/hex.ts";
import { writerBytes } from "../../../../core/ids.ts";
import type { SealedVector } from "../../../../private-namespaces/scope-deletions.ts";
import type { WriterStamp } from "../../../../state/write.ts";
import { blockKeyBytes } from "./blocks.ts";
import { readId } from "./commit.ts";
import {
  decodeHistory,
  decodePast,
  encodeHistory,
  encodePast,
  type History,
  type PastEntry,
} from "./history.ts";

/** Where a sealed block is, and its key. `hash` is that of its plaintext. */
export type BlockRef = {
  readonly hash: string;
  readonly object: string;
  readonly objectBytes: number;
  readonly offset: number;
  readonly length: number;
  readonly key: Uint8Array;
};

export type LogRecord =
  | { readonly kind: "bundle"; readonly bundle: Uint8Array }
  /**
   * The blocks are all in one object. Those of a `segment` contain further records. Those that are `lost` could not be read, and stay
   * listed in case that was temporary.
   */
  | { readonly kind: "pack" | "lost" | "segment"; readonly blocks: readonly BlockRef[] }
  /** The writer had nothing more to send. It adds its vector if it held nothing back either. */
  | { readonly kind: "end"; readonly vector: SealedVector | undefined }
  /** Only in the sections of a history. */
  | { readonly kind: "past"; readonly entry: PastEntry }
  /** Only as the last record of a checkpoint. */
  | { readonly kind: "history"; readonly history: History };

/** A record begins with its index here. A zero begins the padding. */
const kinds = [undefined, "bundle", "pack", "lost", "segment", "end", "past"] as const;
const historyVersion = 1;

/** What a block adds to a record. */
export const blockRefBytes = 72;

export function encodeBlocks(blocks: readonly BlockRef[]): Uint8Array {
  const out = new BinaryWriter().bytes(fromHex(blocks[0]!.object)).u32(blocks[0]!.objectBytes);
  for (const { hash, offset, length, key } of blocks)
    out.bytes(fromHex(hash)).u32(offset).u32(length).bytes(key);
  return out.finish();
}

export function decodeBlocks(bytes: Uint8Array): BlockRef[] {
  const reader = new BinaryReader(bytes);
  const [object, objectBytes] = [readId(reader), reader.u32()];
  const blocks: BlockRef[] = [];
  while (reader.remaining > 0) {
    const [hash, offset, length] = [readId(reader), reader.u32(), reader.u32()];
    if (offset + length > objectBytes) badFormat("a block outside its object");
    blocks.push({ hash, object, objectBytes, offset, length, key: reader.bytes(blockKeyBytes) });
  }
  return blocks;
}

function encodeVector({ horizon, spans }: SealedVector): Uint8Array {
  const out = new BinaryWriter().u64(horizon);
  for (const { writer, stamp } of spans) out.bytes(writer).u64(stamp);
  return out.finish();
}

function decodeVector(bytes: Uint8Array): SealedVector {
  const reader = new BinaryReader(bytes);
  const horizon = reader.u64();
  const spans: WriterStamp[] = [];
  while (reader.remaining > 0)
    spans.push({ writer: reader.bytes(writerBytes), stamp: reader.u64() });
  return { horizon, spans };
}

function bodyOf(record: LogRecord): Uint8Array {
  if (record.kind === "bundle") return record.bundle;
  if (record.kind === "past") return encodePast(record.entry);
  if (record.kind === "history") return encodeHistory(record.history);
  if (record.kind !== "end") return encodeBlocks(record.blocks);
  return record.vector === undefined ? new Uint8Array(0) : encodeVector(record.vector);
}

export function writeRecord(out: BinaryWriter, record: LogRecord): void {
  // 0.8.0 takes an unknown kind for damage, so the history follows the zero at which it stops.
  if (record.kind === "history") out.u8(0).u8(historyVersion);
  else out.u8(kinds.indexOf(record.kind));
  out.prefixed(bodyOf(record));
}

/** Throws `BAD_FORMAT`. */
export function decodeRecords(bytes: Uint8Array): LogRecord[] {
  const reader = new BinaryReader(bytes);
  const records: LogRecord[] = [];
  for (let number; reader.remaining > 0 && (number = reader.u8()) !== 0;) {
    const kind = kinds[number] ?? badFormat("a record of unknown kind");
    const body = reader.prefixed(bytes.length);
    if (kind === "bundle") records.push({ kind, bundle: body });
    else if (kind === "past") records.push({ kind, entry: decodePast(body) });
    else if (kind !== "end") records.push({ kind, blocks: decodeBlocks(body) });
    else records.push({ kind, vector: body.length === 0 ? undefined : decodeVector(body) });
  }
  if (reader.remaining > 0 && reader.u8() === historyVersion)
    records.push({ kind: "history", history: decodeHistory(reader.prefixed(bytes.length)) });
  return records;
}
