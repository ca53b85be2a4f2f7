/**
 * An entry is one write to one key. It is encoded as fields `(number varint, length varint, bytes)` in ascending order, so that equal
 * entries have equal bytes. Layout: docs/reference/formats/state.md, "Entry".
 *
 * | Field              | Content                                                         | Read by                     |
 * |--------------------|-----------------------------------------------------------------|-----------------------------|
 * | 1 class            | The merge rule                                                  | merge.ts                    |
 * | 2 type             | The data type, such as `register`                               | crdt/                       |
 * | 3 key              | UTF-8 text                                                      |                             |
 * | 4 body             | The value; a deletion has none                                  | crdt/                       |
 * | 5 epoch            | The timestamp of the deletion that the entry follows            | merge.ts                    |
 * | 6 context          | The writes that a multi-value entry has seen                    | merge.ts                    |
 * | 7 range            | The timestamps that a checkpoint replaces                       | merge.ts                    |
 * | 8 predecessor      | The timestamp of the version that a register's entry replaces   | history/history.ts          |
 * | 9 lifetime         | For how many milliseconds a register's value lasts              | lifetimes.ts                |
 * | 10 marks           | The work of others that the write knowingly replaces            | history/erasures.ts         |
 * | 11 restoredSources | Which erased counts an undo has added to a counter              | crdt/counter-sources.ts     |
 * | 12 losses          | What the writer's last imports took from a counter              | history/declared-losses.ts  |
 * | 13 origin          | What an undo has restored: the writer, timestamp or totals      | crdt/                       |
 *
 * Fields from 8 on are *extensions*. They never decide a merge, so a node checks only their framing and forwards their bytes, also those
 * of fields that it does not know. extensions.ts reads and writes them; a malformed one counts as absent.
 */
import {
  badFormat,
  compareBytes,
  decodeUtf8,
  BinaryReader,
  BinaryWriter,
} from "../../core/codec.ts";
import { isTypeLabel, writerBytes } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import { stateLimits } from "../limits.ts";

/**
 * Rules for merging the entries of a key, see merge.ts. `multiValue` keeps concurrent values, `perWriter` keeps the last entry of
 * each writer, and `appendOnly` keeps all entries.
 */
export const mergeClasses = {
  lastWriterWins: 1,
  multiValue: 2,
  perWriter: 3,
  appendOnly: 4,
} as const;
export type MergeClass = (typeof mergeClasses)[keyof typeof mergeClasses];

/** The type of records, see crdt/record.ts. The state has to know it because their bodies contain timestamps. */
export const recordType = "record";

/** For each writer (40 bytes), the largest timestamp of the key that the author of the entry had received. Sorted by writer. */
export type CausalContext = readonly { readonly writer: Uint8Array; readonly stamp: bigint }[];

/** Both ends are inclusive. */
export type TimestampRange = { readonly from: bigint; readonly to: bigint };

export type Entry = {
  readonly class: MergeClass;
  readonly type: string;
  readonly key: string;
  /** Undefined for a deletion. */
  readonly body?: Uint8Array | undefined;
  /**
   * Supersedes all entries with a smaller epoch; 0 when absent. In class `lastWriterWins` only deletions have one: the timestamp
   * of the deletion that they repeat.
   */
  readonly epoch?: bigint | undefined;
  readonly context?: CausalContext | undefined;
  /** Class `appendOnly`: the entry is a checkpoint that replaces its writer's entries with these timestamps. */
  readonly range?: TimestampRange | undefined;
  /** @internal The encoded fields from 8 on. */
  readonly extensions?: Uint8Array | undefined;
};

export const field = {
  class: 1,
  type: 2,
  key: 3,
  body: 4,
  epoch: 5,
  context: 6,
  range: 7,
  predecessor: 8,
  lifetime: 9,
  marks: 10,
  restoredSources: 11,
  losses: 12,
  origin: 13,
} as const;
/** The value and one byte for its kind, see core/value.ts. */
const bodyBytesMax = limits.valueBytesMax + 1;

export function encodeEntry(entry: Entry): Uint8Array {
  const out = new BinaryWriter();
  out.varint(field.class).varint(1).u8(entry.class);
  out.varint(field.type).prefixedText(entry.type);
  out.varint(field.key).prefixedText(entry.key);
  if (entry.body !== undefined) out.varint(field.body).prefixed(entry.body);
  if (entry.epoch !== undefined) out.varint(field.epoch).varint(8).u64(entry.epoch);
  if (entry.context !== undefined) {
    out.varint(field.context).varint(entry.context.length * (writerBytes + 8));
    for (const { writer, stamp } of entry.context) out.bytes(writer).u64(stamp);
  }
  if (entry.range !== undefined) {
    out.varint(field.range).varint(16).u64(entry.range.from).u64(entry.range.to);
  }
  if (entry.extensions !== undefined) out.bytes(entry.extensions);
  return out.finish();
}

/** Returns at least the size of the encoded entry, without encoding it. */
export function entryBytesUpperBound(entry: Entry): number {
  const { key, body, context, extensions } = entry;
  const sized = (body?.length ?? 0) + (context?.length ?? 0) * (writerBytes + 8);
  return sized + key.length * 3 + (extensions?.length ?? 0) + fixedFieldsBytesMax;
}

/** Size of class, type, epoch and range, and of the numbers and lengths of all fields. */
const fixedFieldsBytesMax = 128;

type Draft = { -readonly [Name in keyof Entry]: Entry[Name] };

/** Throws `BAD_FORMAT`. The rules that depend on the timestamp are in `entryProblem`. */
export function decodeEntry(bytes: Uint8Array): Entry {
  if (bytes.length > stateLimits.entryBytesMax) badFormat("entry too large");
  const reader = new BinaryReader(bytes);
  const draft: Partial<Draft> = {};
  let previous = 0;
  while (reader.remaining > 0) {
    const start = reader.offset;
    const number = reader.varint();
    if (number <= previous) badFormat("fields out of order");
    previous = number;
    if (number > field.range) {
      reader.prefixed(stateLimits.extensionsBytesMax);
      while (reader.remaining > 0) {
        const next = reader.varint();
        if (next <= previous) badFormat("fields out of order");
        previous = next;
        reader.prefixed(stateLimits.extensionsBytesMax);
      }
      draft.extensions = bytes.subarray(start);
      if (draft.extensions.length > stateLimits.extensionsBytesMax)
        badFormat("unknown fields too large");
      break;
    }
    readField(draft, number, reader);
  }
  const { class: entryClass, type, key } = draft;
  if (entryClass === undefined || type === undefined || key === undefined) {
    badFormat("entry without class, type or key");
  }
  return draft as Entry;
}

function readField(draft: Partial<Draft>, number: number, reader: BinaryReader): void {
  switch (number) {
    case field.class:
      draft.class = decodeClass(readFixed(reader, 1).u8());
      return;
    case field.type:
      draft.type = decodeType(reader.prefixed(limits.typeBytesMax));
      return;
    case field.key:
      draft.key = decodeKey(reader.prefixed(limits.keyBytesMax));
      return;
    case field.body:
      draft.body = reader.prefixed(bodyBytesMax);
      return;
    case field.epoch:
      draft.epoch = readFixed(reader, 8).u64();
      return;
    case field.context:
      draft.context = decodeContext(reader.prefixed(limits.contextWritersMax * (writerBytes + 8)));
      return;
    default: {
      const range = readFixed(reader, 16);
      draft.range = { from: range.u64(), to: range.u64() };
    }
  }
}

function readFixed(reader: BinaryReader, length: number): BinaryReader {
  const bytes = reader.prefixed(length);
  if (bytes.length !== length) badFormat("field of the wrong length");
  return new BinaryReader(bytes);
}

function decodeClass(value: number): MergeClass {
  if (value !== 1 && value !== 2 && value !== 3 && value !== 4) badFormat("unknown entry class");
  return value;
}

function decodeType(bytes: Uint8Array): string {
  const type = decodeUtf8(bytes);
  if (!isTypeLabel(type)) badFormat("bad type label");
  return type;
}

export function decodeKey(bytes: Uint8Array): string {
  const key = decodeUtf8(bytes);
  if (key === "" || key.includes("\0")) badFormat("bad key");
  return key;
}

function decodeContext(bytes: Uint8Array): CausalContext {
  const width = writerBytes + 8;
  if (bytes.length % width !== 0) badFormat("field of the wrong length");
  const reader = new BinaryReader(bytes);
  const context: { writer: Uint8Array; stamp: bigint }[] = [];
  let previous: Uint8Array | undefined;
  while (reader.remaining > 0) {
    const writer = reader.bytes(writerBytes);
    if (previous !== undefined && compareBytes(previous, writer) >= 0) {
      badFormat("context out of order");
    }
    previous = writer;
    context.push({ writer, stamp: reader.u64() });
  }
  return context;
}

/**
 * Returns why every node refuses an entry with this timestamp, if so. An epoch must not exceed the timestamp, contexts and
 * ranges must be before it, and each field is only allowed in its classes.
 */
export function entryProblem(entry: Entry, stamp: bigint): string | undefined {
  const { epoch, context, range } = entry;
  if (
    entry.class === mergeClasses.lastWriterWins &&
    epoch !== undefined &&
    entry.body !== undefined
  )
    return "a value of class lastWriterWins has no epoch";
  if (epoch !== undefined && epoch > stamp) return "epoch in the future of its entry";
  if (entry.class !== mergeClasses.multiValue && context !== undefined)
    return "only class multiValue has one";
  if (context?.some((seen) => seen.stamp >= stamp) === true) return "context not before its entry";
  if (entry.class !== mergeClasses.appendOnly && range !== undefined)
    return "only class appendOnly has a range";
  if (range !== undefined && (range.from > range.to || range.to >= stamp)) return "bad range";
  return undefined;
}
