/** What a key of any type holds, as JSON text for events. */
import type { Change, FeedSource } from "../state/change-feed.ts";
import { mergeClasses, recordType } from "../state/format/entry.ts";
import type { LiveEntry } from "../state/storage/live-entries.ts";
import type { State } from "../state/state.ts";
import type { KeyRef } from "../state/storage/tables.ts";
import { anyBody } from "../state/write.ts";
import { counterType, readCounter } from "./counter.ts";
import { multiValueType, readMultiValue } from "./multi-value.ts";
import { fieldsJson, readRecord } from "./record.ts";
import { contentProperties, currentRecord, recordProperties, registerType } from "./register.ts";
import { readElement, setKeyParts, setType } from "./set.ts";

export type WatchContext = FeedSource & {
  /** The name of the namespace in events, if the state has it under another. */
  readonly shownAs?: string;
  /** When the reader's access began, in Unix ms. */
  readonly accessSinceMs?: () => number;
};

/** `data` is JSON text on one line. `id` is the cursor after the event, if it has one. */
export type KeyEvent = { readonly id?: string; readonly data: string };

/** Which keys of a namespace a stream is about. */
export type KeySelection = {
  readonly prefix: string;
  /** All when undefined. */
  readonly types: ReadonlySet<string> | undefined;
};

export function isSelected(keyRef: KeyRef, { prefix, types }: KeySelection): boolean {
  return keyRef.key.startsWith(prefix) && (types === undefined || types.has(keyRef.type));
}

export type KeyContent = {
  /** The newest live entry; unknown for logs and documents. */
  readonly newest?: LiveEntry | undefined;
  /** Like that of `contentText`; undefined if the key is deleted. */
  readonly content: string | undefined;
};

/** A counter has an entry of each member that ever changed it. */
const readSliceEntries = 256;

/**
 * Reads the live entries of a key; undefined if there are none. Logs and documents can have very many, so of these it reads
 * only what tells whether they exist.
 */
export async function readKey(
  { state, clock }: Pick<WatchContext, "state" | "clock">,
  keyRef: KeyRef,
): Promise<KeyContent | undefined> {
  if (keyRef.class === mergeClasses.appendOnly) {
    return { content: anyBody(state.live(keyRef)) ? "" : undefined };
  }
  const entries: LiveEntry[] = [];
  let newest: LiveEntry | undefined;
  for (const entry of state.live(keyRef)) {
    if (newest === undefined || entry.revision > newest.revision) newest = entry;
    entries.push(entry);
    if (entries.length % readSliceEntries === 0) await clock.sleep(0);
  }
  if (newest === undefined) return undefined;
  return { newest, content: anyBody(entries) ? contentText(state, keyRef, entries) : undefined };
}

/**
 * The properties for the content of a key, as JSON text with a leading comma; empty for types without any. Undefined if the
 * content is not valid for its type.
 */
function contentText(
  state: State,
  { class: entryClass, type, key }: KeyRef,
  entries: readonly LiveEntry[],
): string | undefined {
  switch (`${entryClass} ${type}`) {
    case `${mergeClasses.lastWriterWins} ${registerType}`:
      return registerText(state, entries[0]!);
    case `${mergeClasses.multiValue} ${multiValueType}`: {
      const values = readMultiValue(key, entries)?.values.map(
        (record) => `{${recordProperties(record)}}`,
      );
      return values && `,"values":[${values.join(",")}]`;
    }
    case `${mergeClasses.perWriter} ${recordType}`: {
      const record = readRecord(key, entries);
      return record && `,"fields":${fieldsJson(record)}`;
    }
    case `${mergeClasses.perWriter} ${counterType}`: {
      const counter = readCounter(key, entries);
      return counter && `,"value":"${counter.value}"`;
    }
    case `${mergeClasses.multiValue} ${setType}`:
      return readElement(key, entries) && "";
    default:
      return "";
  }
}

/** Like `contentText`, of the live entry of a register. */
export function registerText(state: State, entry: Change): string | undefined {
  const record = currentRecord(state, entry);
  return record && `,${contentProperties(record)}`;
}

/** The properties of a key and its content, as JSON text on one line without braces. */
export function keyText(
  { namespace, type, key }: KeyRef,
  content: KeyContent["content"],
  shownAs = namespace,
): string {
  const parts = type === setType ? setKeyParts(key) : undefined;
  const head = {
    namespace: shownAs,
    type,
    key,
    ...(parts === undefined ? {} : { set: parts.name, element: parts.element }),
    deleted: content === undefined,
  };
  return `${JSON.stringify(head).slice(1, -1)}${content ?? ""}`;
}

/** Characters of the events that are sent together. */
const pageChars = 64 * 1024;

/** Yields the events of the items in pages. Items without one are left out; no page is empty. */
export async function* eventPages<Item, Event extends KeyEvent>(
  items: Iterable<Item>,
  eventOf: (item: Item) => Event | undefined | Promise<Event | undefined>,
): AsyncGenerator<readonly Event[], void> {
  let events: Event[] = [];
  let chars = 0;
  for (const item of items) {
    const made = eventOf(item);
    const event = made instanceof Promise ? await made : made; // most events are of registers, and ready
    if (event === undefined) continue;
    events.push(event);
    chars += event.data.length;
    if (chars < pageChars) continue;
    yield events;
    events = [];
    chars = 0;
  }
  if (events.length > 0) yield events;
}
