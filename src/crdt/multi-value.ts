/**
 * Type `multi` (class `multiValue`): a key keeps all values that were written concurrently. Each entry carries a causal
 * context, the timestamps that its writer had received for the key, and supersedes exactly those entries. The context is
 * the join of the live entries' own timestamps and contexts. Bodies are encoded like those of registers. Sets use the same
 * writes.
 *
 * An undo's entry has the writer and timestamp of the original as its origin. Two copies of one value count once, at the original's time.
 */
import { BinaryReader, BinaryWriter, bytesKey, compareBytes, encodeUtf8 } from "../core/codec.ts";
import { writerBytes } from "../core/ids.ts";
import { limits } from "../core/limits.ts";
import { type Value, encodeValue } from "../core/value.ts";
import {
  type CausalContext,
  mergeClasses,
  decodeEntry,
  type Entry,
} from "../state/format/entry.ts";
import { originOf } from "../state/format/extensions.ts";
import { listKeys, type Page, type PageOptions } from "../state/storage/list-keys.ts";
import type { LiveEntry, ReadEntry } from "../state/storage/live-entries.ts";
import { isLater } from "../state/merge.ts";
import type { State } from "../state/state.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import {
  anyBody,
  type DeferredWrite,
  entryOverheadBytesMax,
  epochField,
  type WriterStamp,
} from "../state/write.ts";
import { firstValues } from "./first-values.ts";
import { recordOf, type RegisterRecord } from "./register.ts";

/** The causal context of a new entry. All live entries of a key have the same epoch; 0 if there are none. */
type ReadContext = { readonly epoch: bigint; readonly context: CausalContext };

export function readContext(live: Iterable<LiveEntry>): ReadContext {
  const seen = new Map<string, { writer: Uint8Array; stamp: bigint }>();
  let epoch = 0n;
  const take = (writer: Uint8Array, stamp: bigint): void => {
    const name = bytesKey(writer);
    const known = seen.get(name);
    if (known === undefined || known.stamp < stamp) seen.set(name, { writer, stamp });
  };
  for (const row of live) {
    const entry = decodeEntry(row.encoded);
    epoch = entry.epoch ?? 0n;
    take(row.writer, row.stamp);
    for (const { writer, stamp } of entry.context ?? []) take(writer, stamp);
  }
  const context = [...seen.values()].toSorted((a, b) => compareBytes(a.writer, b.writer));
  return { epoch, context };
}

/**
 * Creates an entry that supersedes all live ones; without a body, it deletes the key. If the context has too many writers, the
 * entry starts a new epoch instead, and then also supersedes concurrent writes of other members.
 */
export function causalEntry(
  type: string,
  key: string,
  body: Uint8Array | undefined,
  { epoch, context }: ReadContext,
  { stamp }: WriterStamp,
): Entry {
  const base = { class: mergeClasses.multiValue, type, key, body };
  if (context.length > limits.contextWritersMax) return { ...base, epoch: stamp };
  return {
    ...base,
    epoch: epochField(epoch),
    context: context.length === 0 ? undefined : context,
  };
}

/** Additional writers expected while a write is queued. */
const joiningWritersMax = 4;

/**
 * Writes an entry that supersedes all live ones. Without a body, it deletes the key, unless it is deleted already. `live` has
 * the current entries, from which the size of the context is estimated.
 */
export function causalWrite(
  type: string,
  key: string,
  body: Uint8Array | undefined,
  live: Iterable<LiveEntry>,
): DeferredWrite {
  const writers = Math.min(
    limits.contextWritersMax,
    readContext(live).context.length + joiningWritersMax,
  );
  const bytes = (body?.length ?? 0) + encodeUtf8(key).length + writers * (writerBytes + 8);
  return {
    class: mergeClasses.multiValue,
    type,
    key,
    bytes: bytes + entryOverheadBytesMax,
    make: (rows, at) => {
      if (body === undefined && !anyBody(rows)) return undefined;
      return causalEntry(type, key, body, readContext(rows), at);
    },
  };
}

export const multiValueType = "multi";

/** At least one value, the latest first; `count` also includes those over the limits. */
export type MultiValueRecord = {
  readonly key: string;
  readonly count: number;
  readonly values: readonly RegisterRecord[];
};

export function multiValueKeyRef(namespace: string, key: string): KeyRef {
  return { namespace, class: mergeClasses.multiValue, type: multiValueType, key };
}

/** Replaces all live values, or deletes them if there is no value. */
export function multiValueWrite(
  state: State,
  namespace: string,
  key: string,
  value: Value | undefined,
): DeferredWrite {
  const body = value === undefined ? undefined : encodeValue(value);
  return causalWrite(multiValueType, key, body, state.live(multiValueKeyRef(namespace, key)));
}

/**
 * Replaces all live values by concurrent ones, given with the latest first. All entries have the context of the first, so none
 * supersedes another. If the first is not made, the others are not either.
 */
export function multiValuesWrite(
  state: State,
  namespace: string,
  key: string,
  values: readonly Value[],
): DeferredWrite[] {
  let first: Entry | undefined;
  return values.toReversed().map((value, index) => {
    const write = multiValueWrite(state, namespace, key, value);
    const make: DeferredWrite["make"] = (live, at) =>
      index === 0
        ? (first = write.make(live, at))
        : first && { ...first, body: encodeValue(value) };
    return { ...write, make };
  });
}

export function getMultiValue(
  state: State,
  namespace: string,
  key: string,
): MultiValueRecord | undefined {
  return readMultiValue(key, state.live(multiValueKeyRef(namespace, key)));
}

export function listMultiValues(
  state: State,
  namespace: string,
  options: PageOptions,
): Page<MultiValueRecord> {
  const space = { namespace, class: mergeClasses.multiValue, type: multiValueType };
  return listKeys(state, space, options, (key, live) => readMultiValue(key, live));
}

/** Returns the origin for a copy of the entry: the writer and timestamp under which its value was first written. */
export function identityOf({ writer, stamp, encoded }: ReadEntry): Uint8Array {
  const origin = originOf(decodeEntry(encoded));
  if (origin?.length === writerBytes + 8) return origin;
  return new BinaryWriter().bytes(writer).u64(stamp).finish();
}

export function readMultiValue(
  key: string,
  live: Iterable<ReadEntry>,
): MultiValueRecord | undefined {
  let latest: Ranked[] = [];
  let count = 0;
  const restored = new Set<string>();
  for (const row of live) {
    const entry = decodeEntry(row.encoded);
    let { stamp } = row;
    if (entry.body !== undefined && originOf(entry) !== undefined) {
      const identity = identityOf(row);
      if (restored.size === restored.add(bytesKey(identity)).size) continue;
      stamp = new BinaryReader(identity.subarray(writerBytes)).u64();
    }
    const record = recordOf(key, entry, { writer: row.writer, stamp });
    if (record === undefined) continue;
    count++;
    latest.push({ record, stamp, hash: row.hash });
    if (latest.length >= 2 * limits.multiValuesMax) latest = latestOf(latest);
  }
  if (count === 0) return undefined;
  return { key, count, values: latestOf(latest).map(({ record }) => record) };
}

type Ranked = {
  readonly record: RegisterRecord;
  readonly stamp: bigint;
  readonly hash: Uint8Array;
};

function latestOf(values: readonly Ranked[]): Ranked[] {
  const sorted = values.toSorted((a, b) => (isLater(a, b) ? -1 : 1));
  return firstValues(sorted, limits.multiValuesMax, ({ record }) => record.value.bytes.length);
}
