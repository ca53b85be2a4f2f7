/**
 * Type `record` (class `perWriter`): named fields; for each field, the latest write wins. The entry of a writer has the fields that
 * it wrote, each with its timestamp, so concurrent edits of different fields merge, and nobody can write in the name of
 * another. A deletion opens an epoch: it removes all fields, also those that others edit concurrently. Layout:
 * docs/reference/formats/state.md, "Values".
 *
 * An undo dates a field back, so that every later write wins, even one that it has not seen. It follows the field that it replaces by
 * one tick, which other writes leave unused.
 */
import { compareBytes, encodeUtf8 } from "../core/codec.ts";
import { equals } from "uint8arrays/equals";
import { CoterieError } from "../core/errors.ts";
import { authorBytes, peerIdOf } from "../core/ids.ts";
import type { PeerId } from "../core/ports.ts";
import { decodeValue, encodeValue, type Value } from "../core/value.ts";
import { readHorizon } from "../state/storage/deletions.ts";
import { type Entry, mergeClasses, recordType } from "../state/format/entry.ts";
import {
  type EncodedField,
  encodeFields,
  fieldsOf,
  isLaterField,
  withFields,
  type WrittenField,
} from "../state/format/record-fields.ts";
import { stateLimits } from "../state/limits.ts";
import { listKeys, type Page, type PageOptions } from "../state/storage/list-keys.ts";
import type { ReadEntry } from "../state/storage/live-entries.ts";
import type { State } from "../state/state.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import {
  anyBody,
  type DeferredWrite,
  entryOverheadBytesMax,
  epochField,
  epochOf,
  type KeyEntries,
  type WriterStamp,
} from "../state/write.ts";
import { firstValues } from "./first-values.ts";
import { crdtLimits } from "./limits.ts";
import { recordProperties } from "./register.ts";

/** Without a value, the field is removed. */
export type FieldChange = {
  readonly name: string;
  readonly value: Value | undefined;
  /** @internal The timestamp of a restored field. */
  readonly stamp?: bigint;
};

export type RecordField = {
  readonly name: string;
  readonly value: Value;
  readonly author: PeerId;
  readonly stamp: bigint;
};

/** At least one field, sorted by name. `author` and `stamp` are those of the latest change. */
export type FieldsRecord = {
  readonly key: string;
  readonly fields: readonly RecordField[];
  readonly author: PeerId;
  readonly stamp: bigint;
};

export function recordKeyRef(namespace: string, key: string): KeyRef {
  return { namespace, class: mergeClasses.perWriter, type: recordType, key };
}

function toEncodedField(change: FieldChange, now: bigint): EncodedField {
  const { name, value, stamp = now } = change;
  const encoded = value === undefined ? new Uint8Array(0) : encodeValue(value);
  return { name, stamp, value: encoded, isRestored: change.stamp !== undefined };
}

/** The latest write of a field. */
type LatestField = WrittenField & {
  /** True if other writers have older values of the field, which come back if this one is dropped. */
  readonly hidesOthers: boolean;
};

/** Returns the latest write of each field, sorted by name: the first ones within the limits, also removed ones. */
export function latestFields(live: Iterable<ReadEntry>): Map<string, LatestField> {
  let latest = new Map<string, LatestField>();
  for (const row of live) {
    for (const field of fieldsOf(row)) {
      const known = latest.get(field.name);
      const last = known === undefined || isLaterField(field, known) ? field : known;
      latest.set(field.name, { ...last, hidesOthers: known !== undefined });
    }
    if (latest.size >= 2 * crdtLimits.recordFieldsReadMax) latest = firstFields(latest);
  }
  return firstFields(latest);
}

function firstFields(fields: ReadonlyMap<string, LatestField>): Map<string, LatestField> {
  const sorted = [...fields.values()].toSorted(byName);
  const first = firstValues(sorted, crdtLimits.recordFieldsReadMax, ({ value }) => value.length);
  return new Map(first.map((field) => [field.name, field]));
}

function byName(a: EncodedField, b: EncodedField): number {
  return compareBytes(encodeUtf8(a.name), encodeUtf8(b.name));
}

function hasValue(field: EncodedField | undefined): boolean {
  return field !== undefined && field.value.length > 0;
}

/** Returns why a field cannot have this name, if so. */
export function fieldNameProblem(name: string): string | undefined {
  if (name === "") return "the name of a field cannot be empty";
  if (!name.isWellFormed()) return "the name of a field must be well-formed Unicode";
  const length = encodeUtf8(name).length;
  if (length <= stateLimits.fieldNameBytesMax) return undefined;
  return `a field name must be at most ${stateLimits.fieldNameBytesMax} bytes; this one has ${length}`;
}

/**
 * Sets and removes fields. Refused with `TOO_LARGE` if the record would become too large. The names must be valid
 * (`fieldNameProblem`) and distinct.
 */
export function recordChange(
  state: State,
  namespace: string,
  key: string,
  changes: readonly FieldChange[],
): DeferredWrite {
  const own = { rows: "items", writer: state.author.writer } as const;
  let bytes = encodeUtf8(key).length + entryOverheadBytesMax;
  bytes += encodeFields(changes.map((change) => toEncodedField(change, 0n))).length;
  for (const { encoded } of state.live(recordKeyRef(namespace, key), own)) bytes += encoded.length;
  const horizon = readHorizon(state.signed);
  const make: DeferredWrite["make"] = (live, at) => {
    const fields = changedFields(live, changes, at, horizon);
    return fields && withFields({ ...recordEntry(key), epoch: epochField(epochOf(live)) }, fields);
  };
  const onlyRemoves = changes.every(({ value }) => value === undefined);
  return { ...recordEntry(key), bytes, make, onlyRemoves, reservesStamp: true };
}

/** Opens an epoch without fields, so concurrent edits are deleted too. */
export function recordDelete(key: string): DeferredWrite {
  const make: DeferredWrite["make"] = (live, { stamp }) => {
    return anyBody(live) ? { ...recordEntry(key), epoch: stamp } : undefined;
  };
  return { ...recordEntry(key), bytes: encodeUtf8(key).length + entryOverheadBytesMax, make };
}

function recordEntry(key: string): Pick<Entry, "class" | "type" | "key"> {
  return { class: mergeClasses.perWriter, type: recordType, key };
}

/**
 * Returns the next fields of a writer, or undefined if nothing changes. It keeps what others have overwritten for the grace period
 * if there is room: this entry may arrive before theirs, and the field would be missing until then. A redaction empties those fields
 * once the other write has had time to spread (history/redactor.ts). Removed fields are kept as long, and then while they hide others.
 */
function changedFields(
  live: KeyEntries,
  changes: readonly FieldChange[],
  { writer, stamp }: WriterStamp,
  horizon: bigint,
): EncodedField[] | undefined {
  const latest = latestFields(live);
  const made = changes
    .filter(({ name, value }) => value !== undefined || hasValue(latest.get(name)))
    .map((change) => ({ ...toEncodedField(change, stamp), writer, hidesOthers: true }));
  if (made.length === 0) return undefined;
  for (const field of made) latest.set(field.name, field);
  const isNeeded = (field: LatestField): boolean =>
    hasValue(field) || field.stamp >= horizon || field.hidesOthers;
  if (made.some(hasValue)) requireRoom([...latest.values()].filter(isNeeded));
  const before = [...live.select({ rows: "items", writer })].flatMap(fieldsOf);
  const own = new Map([...before, ...made].map((field) => [field.name, field]));
  const keptSince = (since: bigint): EncodedField[] => {
    const kept = [...own.values()].filter(({ name, stamp: writtenAt }) => {
      const last = latest.get(name); // undefined beyond the fields that are read
      const isLast = last === undefined || (equals(last.writer, writer) && isNeeded(last));
      return isLast || writtenAt >= since;
    });
    return kept.toSorted(byName);
  };
  const fields = keptSince(horizon);
  return encodeFields(fields).length <= stateLimits.recordBytesMax ? fields : keptSince(stamp);
}

/** Throws `TOO_LARGE`. */
function requireRoom(fields: readonly LatestField[]): void {
  const hint = "remove fields, or use several records";
  if (fields.length > crdtLimits.recordFieldsMax) {
    const most = `a record can have at most ${crdtLimits.recordFieldsMax} fields`;
    throw new CoterieError("TOO_LARGE", `${most}, including recently removed ones`, { hint });
  }
  const bytes = encodeFields(fields).length;
  if (bytes > stateLimits.recordBytesMax) {
    const most = `the fields of a record must total at most ${stateLimits.recordBytesMax} bytes`;
    throw new CoterieError("TOO_LARGE", `${most}; they would total ${bytes}`, { hint });
  }
}

export function getRecord(state: State, namespace: string, key: string): FieldsRecord | undefined {
  return readRecord(key, state.live(recordKeyRef(namespace, key)));
}

export function listRecords(
  state: State,
  namespace: string,
  options: PageOptions,
): Page<FieldsRecord> {
  const space = { namespace, class: mergeClasses.perWriter, type: recordType };
  return listKeys(state, space, options, readRecord);
}

/** Returns undefined for a record without fields. */
export function readRecord(key: string, live: Iterable<ReadEntry>): FieldsRecord | undefined {
  const latest = [...latestFields(live).values()];
  const fields = latest.filter(hasValue).map(({ name, value, writer, stamp }) => {
    return { name, value: decodeValue(value), author: authorOf(writer), stamp };
  });
  if (fields.length === 0) return undefined;
  const { writer, stamp } = latest.reduce((a, b) => (isLaterField(a, b) ? a : b));
  return { key, fields, author: authorOf(writer), stamp };
}

function authorOf(writer: Uint8Array): PeerId {
  return peerIdOf(writer.subarray(0, authorBytes));
}

/** Returns the fields as a JSON object on one line: by name, the value with its author and time. */
export function fieldsJson({ fields }: FieldsRecord): string {
  const texts = fields.map((field) => `${JSON.stringify(field.name)}:{${recordProperties(field)}}`);
  return `{${texts.join(",")}}`;
}
