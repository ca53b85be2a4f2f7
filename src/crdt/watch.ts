/** Watches keys of all types: turns the change feed into events with the content of the changed keys. */
import QuickLRU from "quick-lru";
import { equals } from "uint8arrays/equals";
import { CoterieError } from "../core/errors.ts";
import { fromHex } from "../core/hex.ts";
import { encodeUtf8 } from "../core/codec.ts";
import { sha256 } from "../core/identity.ts";
import { authorBytes, peerIdOf } from "../core/ids.ts";
import { type Change, followChanges } from "../state/change-feed.ts";
import { lifetimeOf } from "../state/format/extensions.ts";
import { collectedRevision } from "../state/storage/deletions.ts";
import { decodeEntry, mergeClasses, recordType } from "../state/format/entry.ts";
import { timestampMs, timestampText } from "../state/hybrid-clock.ts";
import type { State } from "../state/state.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import {
  eventPages,
  isSelected,
  type KeyEvent,
  type KeySelection,
  keyText,
  readKey,
  registerText,
  type WatchContext,
} from "./key-events.ts";
import { registerType } from "./register.ts";

/** The state of a key after a change: `data` is a `WatchEvent` of the API. */
export type WatchedKey = Required<KeyEvent> & {
  /** Names the value whose expiry the event reports. */
  readonly expiry?: string;
  /** Of a record: its key, and a digest of its content. */
  readonly record?: { readonly key: string; readonly digest: string };
};

/** A reader should hear of a change once, although both sides of a partition may expire a value, and a redaction repeats a record. */
export class ReportedEvents {
  readonly #expiries = new QuickLRU<string, true>({ maxSize: 50_000 });
  readonly #records = new QuickLRU<string, string>({ maxSize: 50_000 });

  has({ expiry, record }: WatchedKey): boolean {
    if (record !== undefined) return this.#records.get(record.key) === record.digest;
    return expiry !== undefined && this.#expiries.has(expiry);
  }

  add(events: readonly WatchedKey[]): void {
    for (const { expiry, record } of events) {
      if (expiry !== undefined) this.#expiries.set(expiry, true);
      if (record !== undefined) this.#records.set(record.key, record.digest);
    }
  }

  /** A reader that starts over needs every record again. */
  forgetRecords(): void {
    this.#records.clear();
  }
}

export type WatchOptions = KeySelection & {
  /** Where to continue; from now on if undefined, and from the start if `0`. */
  readonly cursor: string | undefined;
  /** Called with the cursor of each page of the feed whose events were all taken, also if it had none. */
  readonly onPageRead?: (cursor: string) => void;
  /** A reader that watches again for each page keeps this in between. */
  readonly reported?: ReportedEvents;
  /** The most events of a page. */
  readonly limit?: number;
};

/**
 * Yields an event for each changed key, in the order of the changes, in pages. If a key changed several times since the last
 * page, only its latest change yields an event, with the current content. Throws `BAD_CURSOR` if the cursor is from another
 * store, or once values were removed, which the change feed cannot report (`State.storeId`), or deletions after it collected.
 */
export async function* watchKeys(
  context: WatchContext,
  namespace: string,
  options: WatchOptions,
  signal: AbortSignal,
): AsyncGenerator<readonly WatchedKey[], void> {
  const { state } = context;
  const { cursor, limit, reported = new ReportedEvents() } = options;
  const sinceMs = context.accessSinceMs?.() ?? 0;
  const start = parseCursor(state, namespace, cursor ?? currentCursor(state), sinceMs > 0);
  if (cursor === "0") reported.forgetRecords();
  const eventFor: EventFor = (newest, content) => {
    // The reader never saw the value, and the name of a deleted key or element may be a secret itself.
    const isPast = newest.revision <= start.replayedTo && timestampMs(newest.stamp) < sinceMs;
    if (content === undefined && isPast) return undefined;
    const event = {
      ...eventOf(context, cursorAt, newest, content),
      ...identityOf(newest, content),
    };
    return reported.has(event) ? undefined : event;
  };
  const { storeId } = state;
  const storeText = storeId.toHex();
  const cursorAt = (revision: bigint): string =>
    joinCursor(storeText, revision < start.replayedTo ? [revision, start.replayedTo] : [revision]);
  let { after } = start;
  const selects = (keyRef: KeyRef): boolean => isSelected(keyRef, options);
  for await (const page of followChanges(context, after, { namespace, selects, limit }, signal)) {
    if (!equals(storeId, state.storeId)) throw wrongCursor("values were removed from this node");
    checkDeletions(state, namespace, {
      ...start,
      after: page.passed > after ? page.passed : after,
    });
    const pages = eventPages(lastChangePerKey(page.changes), (change) =>
      isRegister(change.keyRef)
        ? eventFor(change, registerText(state, change)) // It is the key's only live entry.
        : changeEvent(context, change, eventFor),
    );
    for await (const events of pages) {
      await state.commits.flushSuperseded(after);
      yield events;
      reported.add(events);
    }
    if (page.through === after) continue;
    await state.commits.flushSuperseded(after);
    after = page.through;
    options.onPageRead?.(cursorAt(after));
  }
}

/** Of several changes of a key only the last can be its newest. */
export function lastChangePerKey(page: readonly Change[]): Iterable<Change> {
  const last = new Map<string, Change>();
  for (const change of page) {
    const { class: entryClass, type, key } = change.keyRef;
    const id = `${entryClass} ${type} ${key}`;
    last.delete(id);
    last.set(id, change);
  }
  return last.values();
}

/** Takes the newest entry of a key and the key's content. Returns undefined if the reader gets no event. */
type EventFor = (newest: Change, content: string | undefined) => WatchedKey | undefined;

/** Returns what `ReportedEvents` needs to recognize the event. */
function identityOf(
  change: Change,
  content: string | undefined,
): Pick<WatchedKey, "expiry" | "record"> {
  const { type, key } = change.keyRef;
  if (type === recordType)
    return { record: { key, digest: sha256(encodeUtf8(content ?? "")).toBase64() } };
  if (content !== undefined || !isRegister(change.keyRef)) return {};
  const entry = decodeEntry(change.encoded);
  return lifetimeOf(entry) === undefined ? {} : { expiry: `${entry.epoch ?? change.stamp} ${key}` };
}

/** A `WatchEvent`, unless the key has changed again since. */
function changeEvent(
  context: WatchContext,
  change: Change,
  eventFor: EventFor,
): Promise<WatchedKey | undefined> {
  return readKey(context, change.keyRef).then((held) => {
    const { newest = change, content } = held ?? {};
    const isLatest = held !== undefined && newest.revision === change.revision;
    return isLatest ? eventFor(newest, content) : undefined;
  });
}

function eventOf(
  { shownAs }: WatchContext,
  cursorAt: CursorAt,
  newest: Change,
  content: string | undefined,
): WatchedKey {
  const id = cursorAt(newest.revision);
  const author = peerIdOf(newest.writer.subarray(0, authorBytes));
  const origin = `"author":"${author}","stamp":"${timestampText(newest.stamp)}"`;
  return { id, data: `{"cursor":"${id}",${keyText(newest.keyRef, content, shownAs)},${origin}}` };
}

function isRegister(keyRef: KeyRef): boolean {
  return keyRef.class === mergeClasses.lastWriterWins && keyRef.type === registerType;
}

/** The cursor after the latest change. */
export function currentCursor(state: State): string {
  return cursorText(state.storeId, state.revision());
}

/** The cursor of everything up to a revision. */
export function cursorText(storeId: Uint8Array, revision: bigint): string {
  return joinCursor(storeId.toHex(), [revision]);
}

type CursorAt = (revision: bigint) => string;

const joinCursor = (storeText: string, revisions: readonly bigint[]): string =>
  [storeText, ...revisions.map((revision) => revision.toString(16))].join("-");

/**
 * A reader that began with cursor 0 needs no deletion that had been collected by then, up to `replayedTo`, since it never saw the deleted
 * value. For a latecomer, that is the revision at which it began. Its cursors say so until it has passed that revision.
 */
type Position = { readonly after: bigint; readonly replayedTo: bigint };

const cursorPattern = /^([0-9a-f]{16})-([0-9a-f]{1,16})(?:-([0-9a-f]{1,16}))?$/;

/** Throws `BAD_CURSOR`. */
function parseCursor(
  state: State,
  namespace: string,
  cursor: string,
  isLatecomer: boolean,
): Position {
  if (cursor === "0") {
    const replayedTo = isLatecomer ? state.revision() : collectedRevision(state.signed, namespace);
    return { after: 0n, replayedTo };
  }
  const [, storeId, revision, replayedTo = "0"] = cursorPattern.exec(cursor) ?? [];
  if (storeId !== undefined && equals(fromHex(storeId), state.storeId)) {
    const position = { after: BigInt(`0x${revision}`), replayedTo: BigInt(`0x${replayedTo}`) };
    checkDeletions(state, namespace, position);
    if (state.hasRevision(position.after)) return position;
  }
  throw wrongCursor("this cursor is not from this node's store");
}

/** Throws `BAD_CURSOR` if the change feed no longer has a deletion that the reader needs. */
function checkDeletions(state: State, namespace: string, { after, replayedTo }: Position): void {
  const collected = collectedRevision(state.signed, namespace);
  if (after < collected && replayedTo < collected)
    throw wrongCursor("this cursor is too old: later deletions are no longer recorded");
}

function wrongCursor(message: string): CoterieError {
  return new CoterieError("BAD_CURSOR", message, { hint: "watch from the start with cursor 0" });
}
