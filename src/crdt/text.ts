/**
 * Type `doc` (class `appendOnly`): a text that several members edit concurrently. Items are Yjs updates, and a checkpoint has the
 * updates of a range. Layout: docs/reference/formats/state.md, "Documents".
 *
 * The text is the result of applying all live updates with Yjs in the order of (stamp, writer, index, hash). Honest updates
 * give the same result in any order, but malicious ones may not, so the order is fixed. A timestamp is larger than all that
 * its writer had received, so updates follow those that they depend on; an update that cannot be applied is ignored.
 *
 * Only a part of the Yjs update format (version 1) is accepted: text under one root, from one client per update. Everything
 * else (nested types, formatting, embedded documents, placeholders) is refused before Yjs reads it. The format is that of
 * Yjs 13, src/utils/updates.js.
 */
import {
  badFormat,
  compareBytes,
  concatBytes,
  decodeUtf8,
  encodeUtf8,
  BinaryReader,
  BinaryWriter,
} from "../core/codec.ts";
import { equals } from "uint8arrays/equals";
import { toCoterieError } from "../core/errors.ts";
import { domainTag, sha256 } from "../core/identity.ts";
import { limits } from "../core/limits.ts";
import {
  mergeClasses,
  decodeEntry,
  type Entry,
  type TimestampRange,
} from "../state/format/entry.ts";
import { withOrigin } from "../state/format/extensions.ts";
import type { LiveEntry } from "../state/storage/live-entries.ts";
import type { EntryMetadata, KeyRef } from "../state/storage/tables.ts";
import {
  anyBody,
  type DeferredWrite,
  entryOverheadBytesMax,
  epochField,
  epochOf,
  type WriterStamp,
} from "../state/write.ts";

/** Name of the root text in the Yjs document. */
export const docRoot = "text";

/** Identifies a UTF-16 unit of text by its client and the number of units that the client wrote before. */
export type YjsId = { readonly client: number; readonly clock: number };

/** A run of text. `text` is undefined if it was deleted. */
export type DocStruct = {
  readonly clock: number;
  /** UTF-16 units. */
  readonly length: number;
  readonly origin: YjsId | undefined;
  readonly rightOrigin: YjsId | undefined;
  readonly text: string | undefined;
};

export type ClockRange = { readonly clock: number; readonly length: number };

export type DocUpdate = {
  /** Structs of one client without gaps. */
  readonly structs: readonly DocStruct[];
  /** Deleted ranges by client, in ascending order and not adjacent. */
  readonly deletes: ReadonlyMap<number, readonly ClockRange[]>;
};

const contentRefs = { deleted: 1, text: 4 } as const;
const originFlag = 0x80;
const rightOriginFlag = 0x40;

/**
 * Throws `BAD_FORMAT` unless there are only deletions, and text of the writer or shared text. `docClient` is the writer's
 * `docClientId`.
 */
export function decodeDocUpdate(bytes: Uint8Array, docClient: number): DocUpdate {
  const reader = new BinaryReader(bytes);
  const head = readHead(reader);
  const structs = head === undefined ? [] : readStructs(reader, head);
  const deletes = readDeletes(reader);
  reader.end();
  if (structs.length === 0 && deletes.size === 0) badFormat("an update of nothing");
  const isAllowed =
    head === undefined || isClientOf(head.client, docClient) || isShared(head.client, structs);
  if (!isAllowed) badFormat("structs under the client id of another writer");
  return { structs, deletes };
}

/** Returns the client id of the text in an update; undefined if it only deletes. */
export function clientOfUpdate(bytes: Uint8Array): number | undefined {
  return readHead(new BinaryReader(bytes))?.client;
}

type StructsHead = { readonly count: number; readonly client: number };

function readHead(reader: BinaryReader): StructsHead | undefined {
  const clients = reader.varint();
  if (clients === 0) return undefined;
  if (clients !== 1) badFormat("structs of more than one client");
  const count = reader.varint();
  if (count === 0) badFormat("a client without structs");
  return { count, client: reader.varint() };
}

function readStructs(reader: BinaryReader, { count, client }: StructsHead): DocStruct[] {
  let clock = reader.varint();
  const structs: DocStruct[] = [];
  while (structs.length < count) {
    const struct = readStruct(reader, client, clock);
    structs.push(struct);
    clock += struct.length;
    if (!Number.isSafeInteger(clock)) badFormat("clock too large");
  }
  return structs;
}

function readStruct(reader: BinaryReader, client: number, clock: number): DocStruct {
  const info = reader.u8();
  const kind = info & ~(originFlag | rightOriginFlag);
  if (kind !== contentRefs.text && kind !== contentRefs.deleted)
    badFormat("a struct that is not text");
  const origin = (info & originFlag) === 0 ? undefined : readId(reader, client, clock);
  const rightOrigin = (info & rightOriginFlag) === 0 ? undefined : readId(reader, client, clock);
  if (origin === undefined && rightOrigin === undefined) readRoot(reader);
  const text = kind === contentRefs.text ? readText(reader) : undefined;
  const length = text === undefined ? reader.varint() : text.length;
  if (length === 0) badFormat("an empty struct");
  return { clock, length, origin, rightOrigin, text };
}

function readText(reader: BinaryReader): string {
  return decodeUtf8(reader.prefixed(limits.valueBytesMax));
}

/** Reads the id of the text next to which a struct was inserted. It is of another client, or earlier. */
function readId(reader: BinaryReader, client: number, clock: number): YjsId {
  const id = { client: reader.varint(), clock: reader.varint() };
  if (id.client === client && id.clock >= clock) badFormat("a struct beside its own future");
  return id;
}

function readRoot(reader: BinaryReader): void {
  if (reader.varint() !== 1 || readText(reader) !== docRoot) badFormat("a struct elsewhere");
}

function readDeletes(reader: BinaryReader): Map<number, ClockRange[]> {
  const deletes = new Map<number, ClockRange[]>();
  const clients = reader.varint();
  for (let left = clients; left > 0; left--) {
    const client = reader.varint();
    if (deletes.has(client)) badFormat("a client deleted from twice");
    deletes.set(client, readRanges(reader));
  }
  return deletes;
}

function readRanges(reader: BinaryReader): ClockRange[] {
  const ranges: ClockRange[] = [];
  let end = -1;
  const count = reader.varint();
  if (count === 0) badFormat("a client without deletions");
  while (ranges.length < count) {
    const range = { clock: reader.varint(), length: reader.varint() };
    if (range.clock <= end || range.length === 0) badFormat("deletions out of order");
    end = range.clock + range.length;
    if (!Number.isSafeInteger(end)) badFormat("clock too large");
    ranges.push(range);
  }
  return ranges;
}

export function encodeDocUpdate({ structs, deletes }: DocUpdate, client: number): Uint8Array {
  const out = new BinaryWriter();
  const [first] = structs;
  out.varint(first === undefined ? 0 : 1);
  if (first !== undefined) out.varint(structs.length).varint(client).varint(first.clock);
  for (const struct of structs) writeStruct(out, struct);
  out.varint(deletes.size);
  for (const [deleted, ranges] of [...deletes].toSorted(([a], [b]) => b - a)) {
    out.varint(deleted).varint(ranges.length);
    for (const { clock, length } of ranges) out.varint(clock).varint(length);
  }
  return out.finish();
}

function writeStruct(out: BinaryWriter, { origin, rightOrigin, text, length }: DocStruct): void {
  const kind = text === undefined ? contentRefs.deleted : contentRefs.text;
  const left = origin === undefined ? 0 : originFlag;
  const right = rightOrigin === undefined ? 0 : rightOriginFlag;
  out.u8(kind | left | right);
  for (const id of [origin, rightOrigin]) {
    if (id !== undefined) out.varint(id.client).varint(id.clock);
  }
  if (origin === undefined && rightOrigin === undefined) {
    out.varint(1).prefixed(encodeUtf8(docRoot));
  }
  if (text === undefined) out.varint(length);
  else out.prefixed(encodeUtf8(text));
}

export const docType = "doc";

export function docKeyRef(namespace: string, key: string): KeyRef {
  return { namespace, class: mergeClasses.appendOnly, type: docType, key };
}

/** Client ids of a writer in a document: the first for the node's own edits, the others for editors. */
export const docClientsMax = 16;

const clientTag = domainTag("coterie/doc");
const sharedTag = domainTag("coterie/doc/shared");

/** Returns the first of the Yjs client ids (53 bits) under which a writer can insert text in a document. */
export function docClientId(writer: Uint8Array, key: string): number {
  const client = clientFromHash(clientTag, writer, encodeUtf8(key));
  return client - (client % docClientsMax);
}

export function isClientOf(client: number, docClient: number): boolean {
  return client >= docClient && client < docClient + docClientsMax;
}

/**
 * Returns the client id of a struct as shared text. It derives from the text and its place, so several writers who insert the
 * same text there at the same time insert it once.
 */
export function sharedClientId(struct: DocStruct): number {
  const out = new BinaryWriter();
  writeStruct(out, struct);
  return clientFromHash(sharedTag, out.finish());
}

function isShared(client: number, structs: readonly DocStruct[]): boolean {
  const [struct, ...others] = structs;
  return struct?.clock === 0 && others.length === 0 && sharedClientId(struct) === client;
}

function clientFromHash(...parts: readonly Uint8Array[]): number {
  return Number(new BinaryReader(sha256(concatBytes(...parts))).u64() >> 11n);
}

/** An update with its position in the order. */
export type DocPiece = {
  readonly stamp: bigint;
  readonly writer: Uint8Array;
  readonly index: number;
  /** Hash of the entry that contains the update. */
  readonly hash: Uint8Array;
  readonly update: Uint8Array;
};

export function comparePieces(a: DocPiece, b: DocPiece): number {
  if (a.stamp !== b.stamp) return a.stamp < b.stamp ? -1 : 1;
  return compareBytes(a.writer, b.writer) || a.index - b.index || compareBytes(a.hash, b.hash);
}

/** A live entry, or an object with the same fields. */
export type DocEntry = EntryMetadata & { readonly encoded: Uint8Array };

/** Returns the updates of a live entry; none for a deletion. Throws `BAD_FORMAT` for a malformed checkpoint. */
export function piecesOf(row: Omit<DocEntry, "keyRef">): DocPiece[] {
  const { body, range } = decodeEntry(row.encoded);
  const { writer, stamp, index, hash } = row;
  if (body === undefined) return [];
  if (range === undefined) return [{ stamp, writer, index, hash, update: body }];
  const listed = decodeDocCheckpoint(body);
  if (listed.some((piece) => piece.stamp < range.from || piece.stamp > range.to)) {
    badFormat("an update outside its checkpoint's range");
  }
  return listed.map((piece) => ({ ...piece, writer, hash }));
}

type CheckpointUpdate = Pick<DocPiece, "stamp" | "index" | "update">;

/** Body of a checkpoint: (stamp u64, index u16, update bytes), ascending by (stamp, index). */
export function encodeDocCheckpoint(pieces: readonly CheckpointUpdate[]): Uint8Array {
  const out = new BinaryWriter();
  for (const { stamp, index, update } of pieces) out.u64(stamp).u16(index).prefixed(update);
  return out.finish();
}

function decodeDocCheckpoint(body: Uint8Array): CheckpointUpdate[] {
  const reader = new BinaryReader(body);
  const pieces: CheckpointUpdate[] = [];
  while (reader.remaining > 0) {
    const stamp = reader.u64();
    const index = reader.u16();
    const last = pieces.at(-1);
    if (last !== undefined && (stamp < last.stamp || (stamp === last.stamp && index <= last.index)))
      badFormat("a checkpoint out of order");
    if (index >= limits.batchEntriesMax) badFormat("an index beyond its batch");
    pieces.push({ stamp, index, update: reader.prefixed(limits.valueBytesMax) });
  }
  return pieces;
}

/** Returns why all nodes ignore a live entry, if so. */
export function docEntryProblem(row: DocEntry): string | undefined {
  try {
    const client = docClientId(row.writer, row.keyRef.key);
    for (const { update } of piecesOf(row)) decodeDocUpdate(update, client);
    return undefined;
  } catch (error) {
    return toCoterieError(error).message;
  }
}

/** A queued entry is only written if the epoch of the document and the run's writer are still the same. */
type DocPrecondition = { readonly epoch: bigint; readonly writer: Uint8Array };

/** Appends an update. Calls `stale` instead if the precondition does not hold any more. */
export function docAppend(
  key: string,
  precondition: DocPrecondition,
  update: Uint8Array,
  stale: () => void,
  origin?: Uint8Array,
): DeferredWrite {
  return docWrite(key, update.length, (live, at) => {
    const entry = { ...docEntry(key, precondition.epoch), body: update };
    if (!isStale(precondition, live, at)) return origin ? withOrigin(entry, origin) : entry;
    stale();
    return undefined;
  });
}

/** Replaces all updates of this node's writer in the range. */
export function docCheckpoint(
  key: string,
  precondition: DocPrecondition,
  range: TimestampRange,
  pieces: readonly CheckpointUpdate[],
): DeferredWrite {
  const body = encodeDocCheckpoint(pieces);
  const write = docWrite(key, body.length, (live, at) => {
    return isStale(precondition, live, at)
      ? undefined
      : { ...docEntry(key, precondition.epoch), body, range };
  });
  return { ...write, reservesStamp: true };
}

/** Opens an epoch with nothing in it. */
export function docDelete(key: string): DeferredWrite {
  const write = docWrite(key, 0, (live, { stamp }) => {
    return anyBody(live) ? docEntry(key, stamp) : undefined;
  });
  return { ...write, alone: true };
}

function docWrite(key: string, bodyBytes: number, make: DeferredWrite["make"]): DeferredWrite {
  const bytes = bodyBytes + encodeUtf8(key).length + entryOverheadBytesMax;
  return { class: mergeClasses.appendOnly, type: docType, key, bytes, usesRunWriter: true, make };
}

function isStale(
  precondition: DocPrecondition,
  live: Iterable<LiveEntry>,
  { writer }: WriterStamp,
): boolean {
  return epochOf(live) !== precondition.epoch || !equals(writer, precondition.writer);
}

function docEntry(key: string, epoch: bigint): Entry {
  return { class: mergeClasses.appendOnly, type: docType, key, epoch: epochField(epoch) };
}
