/** Type `register` (class `lastWriterWins`): the latest write is the value of the key; an entry without a body deletes it. */
import { authorBytes, peerIdOf } from "../core/ids.ts";
import type { PeerId } from "../core/ports.ts";
import { decodeValue, encodeValue, type Value, valueProperty } from "../core/value.ts";
import type { Change } from "../state/change-feed.ts";
import { mergeClasses, decodeEntry, type Entry } from "../state/format/entry.ts";
import { timestampMs, timestampText } from "../state/hybrid-clock.ts";
import { deadlineOf } from "../state/lifetimes.ts";
import type { LiveEntry } from "../state/storage/live-entries.ts";
import {
  listKeys,
  liveKeys,
  type Page,
  type PageOptions,
  type SizedPageOptions,
} from "../state/storage/list-keys.ts";
import type { State } from "../state/state.ts";
import type { KeyRef } from "../state/storage/tables.ts";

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

/** Records in key order. A caller that only prints them can pass `viewValue`. */
export function listRegisters(
  state: State,
  namespace: string,
  options: SizedPageOptions,
  decode = decodeValue,
): Page<RegisterRecord> {
  const space = registerKeyRef(namespace, "");
  return listKeys(state, space, { ...options, keysMax: rowsPerPageMax }, (_key, [live]) =>
    currentRecord(state, live!, decode),
  );
}

/** As `listRegisters`, for callers that take a single page: large values do not end it early. */
export function listRegistersOfAnySize(
  state: State,
  namespace: string,
  options: PageOptions,
): Page<RegisterRecord> {
  return listRegisters(state, namespace, { ...options, bytesMax: Infinity });
}

/** As `listRegisters`, but it loads only the values whose lifetime may have ended. */
export function listRegisterNames(
  state: State,
  namespace: string,
  options: PageOptions,
  mayBeOverdue: (live: LiveEntry) => boolean,
): Page<Pick<RegisterRecord, "key" | "stamp">> {
  return listKeys(state, registerKeyRef(namespace, ""), options, (key, [live]) => {
    const isGone = live!.isDeletion || (mayBeOverdue(live!) && !currentRecord(state, live!));
    return isGone ? undefined : { key, stamp: live!.stamp };
  });
}

/** Returns the value of a register's live entry, unless it is deleted or its lifetime has ended. */
export function currentRecord(
  state: State,
  live: Change,
  decode = decodeValue,
): RegisterRecord | undefined {
  const entry = live.decoded ?? decodeEntry(live.encoded);
  const record = recordOf(entry.key, entry, live, decode);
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
  decode = decodeValue,
): RegisterRecord | undefined {
  if (entry.body === undefined) return undefined;
  return {
    key,
    value: decode(entry.body),
    author: peerIdOf(writer.subarray(0, authorBytes)),
    stamp,
  };
}

/** Returns the content, `author`, `stamp` and `writtenAt` as JSON text on one line, without braces. */
export function recordProperties(record: Omit<RegisterRecord, "key">): string {
  const { author, stamp } = record;
  const origin = `"author":"${author}","stamp":"${timestampText(stamp)}"`; // Neither needs escapes.
  return `${contentProperties(record)},${origin},"writtenAt":${timestampMs(stamp)}`;
}
