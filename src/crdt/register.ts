/** Type `register` (class `lastWriterWins`): the latest write is the value of the key; an entry without a body deletes it. */
import { compareBytes, concatBytes, decodeUtf8, encodeUtf8 } from "../core/codec.ts";
import { authorBytes, peerIdOf } from "../core/ids.ts";
import type { PeerId, StoreReader } from "../core/ports.ts";
import { decodeValue, encodeValue, type Value, valueProperty } from "../core/value.ts";
import type { Change } from "../state/change-feed.ts";
import { mergeClasses, decodeEntry, type Entry } from "../state/format/entry.ts";
import { timestampMs, timestampText } from "../state/hybrid-clock.ts";
import { deadlineOf } from "../state/lifetimes.ts";
import { liveEntriesBetween, type LiveEntry } from "../state/storage/live-entries.ts";
import { liveKeys, type Page, type PageOptions } from "../state/storage/list-keys.ts";
import type { State } from "../state/state.ts";
import { type KeyRef, keyTextOf, prefixEnd, typePrefix } from "../state/storage/tables.ts";
import { hasValueIndex } from "../state/storage/value-index.ts";

export const registerType = "register";

export type RegisterRecord = {
  readonly key: string;
  readonly value: Value;
  readonly author: PeerId;
  readonly stamp: bigint;
  /** When a value with a lifetime expires, in Unix milliseconds. */
  readonly expiresAt?: number;
};

/** Yields the keys of the registers that begin with `prefix`. */
export function registerKeys(state: State, namespace: string, prefix: string): Iterable<string> {
  const registers = { namespace, class: mergeClasses.lastWriterWins, type: registerType };
  return liveKeys(state.reader(namespace), registers, { prefix });
}

export function registerKeyRef(namespace: string, key: string): KeyRef {
  return { namespace, class: mergeClasses.lastWriterWins, type: registerType, key };
}

/** Returns the entry that sets a key, or deletes it if there is no value. */
export function registerEntry(key: string, value: Value | undefined): Entry {
  const body = value === undefined ? undefined : encodeValue(value);
  return { class: mergeClasses.lastWriterWins, type: registerType, key, body };
}

export function getRegister(
  state: State,
  namespace: string,
  key: string,
): RegisterRecord | undefined {
  for (const row of state.live(registerKeyRef(namespace, key))) {
    return currentRecord(state, row);
  }
  return undefined;
}

/** Rows read for one page at most, including those of deleted keys. */
const rowsPerPageMax = 5_000;
/** Reading on is cheaper than a seek, up to so many deleted keys in a row. */
const deletionsBeforeSeek = 4;

/** Records in key order. */
export function listRegisters(
  state: State,
  namespace: string,
  options: PageOptions,
): Page<RegisterRecord> {
  const items: RegisterRecord[] = [];
  let rows = 0;
  let key: string | undefined;
  for (const row of registerRows(state.reader(namespace), namespace, options)) {
    if (items.length >= options.limit || rows >= rowsPerPageMax) return { items, next: key };
    rows++;
    ({ key } = row.keyRef);
    const record = currentRecord(state, row);
    if (record !== undefined) items.push(record);
  }
  return { items, next: undefined };
}

/** Yields the live entries in key order. Where the store has an index of values, it skips runs of deletions. */
function* registerRows(
  store: StoreReader,
  namespace: string,
  { prefix, after }: PageOptions,
): Generator<LiveEntry> {
  const space = { namespace, class: mergeClasses.lastWriterWins, type: registerType };
  const base = typePrefix(namespace, space.class, space.type);
  const within = concatBytes(base, encodeUtf8(prefix));
  const next = after === undefined ? within : concatBytes(base, encodeUtf8(`${after}\u0001`));
  const range = { from: compareBytes(next, within) > 0 ? next : within, to: prefixEnd(within) };
  const keyRefOf = (rowKey: Uint8Array): KeyRef =>
    registerKeyRef(namespace, decodeUtf8(keyTextOf(rowKey, base.length)));
  for (;;) {
    let deletions = 0;
    let skipsAfter: string | undefined;
    for (const row of liveEntriesBetween(store, range, keyRefOf)) {
      yield row;
      deletions = row.isDeletion ? deletions + 1 : 0;
      if (deletions !== deletionsBeforeSeek || !hasValueIndex(store)) continue;
      skipsAfter = row.keyRef.key;
      break;
    }
    if (skipsAfter === undefined) return;
    const [key] = liveKeys(store, space, { prefix, after: skipsAfter });
    if (key === undefined) return;
    range.from = concatBytes(base, encodeUtf8(key));
  }
}

/** Returns the value of a register's live entry, unless it is deleted or its lifetime has ended. */
export function currentRecord(state: State, live: Change): RegisterRecord | undefined {
  const entry = live.decoded ?? decodeEntry(live.encoded);
  const record = recordOf(entry.key, entry, live);
  const expiresAt = deadlineOf(live.keyRef.namespace, entry, live.stamp);
  if (record === undefined || expiresAt === undefined) return record;
  return expiresAt > state.nowMs() ? { ...record, expiresAt } : undefined;
}

/** Returns the value and any `expiresAt` as JSON text on one line, without braces. */
export function contentProperties(record: Pick<RegisterRecord, "value" | "expiresAt">): string {
  const { value, expiresAt } = record;
  return valueProperty(value) + (expiresAt === undefined ? "" : `,"expiresAt":${expiresAt}`);
}

/** Returns the value in an entry, also for other types with the same encoding. Undefined for deletions. */
export function recordOf(
  key: string,
  entry: Entry,
  { writer, stamp }: { readonly writer: Uint8Array; readonly stamp: bigint },
): RegisterRecord | undefined {
  if (entry.body === undefined) return undefined;
  return {
    key,
    value: decodeValue(entry.body),
    author: peerIdOf(writer.subarray(0, authorBytes)),
    stamp,
  };
}

/** Returns the content, `author`, `stamp` and `writtenAt` as JSON text on one line, without braces. */
export function recordProperties(record: Omit<RegisterRecord, "key">): string {
  const { author, stamp } = record;
  const origin = { author, stamp: timestampText(stamp), writtenAt: timestampMs(stamp) };
  return `${contentProperties(record)},${JSON.stringify(origin).slice(1, -1)}`;
}
