/** Lists keys with live entries, and the writers of a key. Each takes one seek in the store, regardless of its entries. */
import { compareBytes, concatBytes, decodeUtf8, encodeUtf8 } from "../../core/codec.ts";
import { writerBytes } from "../../core/ids.ts";
import type { StoreReader } from "../../core/ports.ts";
import { mergeClasses, type MergeClass } from "../format/entry.ts";
import type { LiveEntry } from "./live-entries.ts";
import type { State } from "../state.ts";
import { entryKeyPrefix, type KeyRef, prefixEnd } from "./tables.ts";
import { hasValueIndex, inValueIndex } from "./value-index.ts";

/** The namespace, class and type of the listed keys. */
type KeySpace = Omit<KeyRef, "key">;

/** Yields the keys that start with `prefix` and are after `after`, in bytewise order. Deleted ones may be left out. */
export function* liveKeys(
  store: StoreReader,
  space: KeySpace,
  options: { readonly prefix: string; readonly after?: string | undefined },
): Generator<string> {
  if (hasValueIndex(store)) {
    yield* decodeKeys(distinctKeys(store, inValueIndex(basePrefix(space, "items")), options));
    return;
  }
  const items = distinctKeys(store, basePrefix(space, "items"), options);
  if (space.class === mergeClasses.appendOnly) {
    yield* decodeKeys(
      mergeSorted(items, distinctKeys(store, basePrefix(space, "checkpoints"), options)),
    );
  } else yield* decodeKeys(items);
}

/** Yields the types of a class with live entries in a namespace. A type can occur twice. */
export function* liveTypes(
  store: StoreReader,
  namespace: string,
  entryClass: MergeClass,
): Generator<string> {
  const keyRef = { namespace, class: entryClass, type: "", key: "" };
  const base = (rows: "items" | "checkpoints"): Uint8Array =>
    entryKeyPrefix(keyRef, rows).slice(0, -2);
  yield* decodeKeys(distinctKeys(store, base("items"), { prefix: "" }));
  if (entryClass !== mergeClasses.appendOnly) return;
  yield* decodeKeys(distinctKeys(store, base("checkpoints"), { prefix: "" }));
}

/** Yields the writers that have live entries of a key, which is not of class `lastWriterWins`. */
export function* writersOf(
  store: StoreReader,
  keyRef: KeyRef,
  rows: "items" | "checkpoints",
): Generator<Uint8Array> {
  const prefix = entryKeyPrefix(keyRef, rows);
  const to = prefixEnd(prefix);
  let from = prefix;
  for (;;) {
    const [row] = [...store.range({ from, to, limit: 1 })];
    if (row === undefined) return;
    const end = prefix.length + writerBytes;
    yield row.key.slice(prefix.length, end);
    from = prefixEnd(row.key.subarray(0, end));
  }
}

/** Returns the prefix of the store keys of a type. */
function basePrefix(space: KeySpace, rows: "items" | "checkpoints"): Uint8Array {
  return entryKeyPrefix({ ...space, key: "" }, rows).slice(0, -1);
}

/** Yields what follows `base` in the store keys, up to the next zero byte, without duplicates. */
function* distinctKeys(
  store: StoreReader,
  base: Uint8Array,
  { prefix, after }: { readonly prefix: string; readonly after?: string | undefined },
): Generator<Uint8Array> {
  const within = concatBytes(base, encodeUtf8(prefix));
  const to = prefixEnd(within);
  let from = within;
  if (after !== undefined) {
    const beyond = concatBytes(base, encodeUtf8(after), Uint8Array.of(1));
    if (compareBytes(beyond, from) > 0) from = beyond;
  }
  for (;;) {
    const [row] = [...store.range({ from, to, limit: 1 })];
    if (row === undefined) return;
    const end = row.key.indexOf(0, base.length);
    const key = row.key.slice(base.length, end);
    yield key;
    from = concatBytes(base, key, Uint8Array.of(1));
  }
}

function* mergeSorted(
  one: Generator<Uint8Array>,
  other: Generator<Uint8Array>,
): Generator<Uint8Array> {
  let [a, b] = [one.next(), other.next()];
  while (a.done !== true || b.done !== true) {
    const order = a.done === true ? 1 : b.done === true ? -1 : compareBytes(a.value, b.value);
    yield order <= 0 ? (a.value as Uint8Array) : (b.value as Uint8Array);
    if (order <= 0) a = one.next();
    if (order >= 0) b = other.next();
  }
}

function* decodeKeys(keys: Iterable<Uint8Array>): Generator<string> {
  for (const key of keys) yield decodeUtf8(key);
}

export type PageOptions = {
  readonly prefix: string;
  /** Exclusive. */
  readonly after?: string | undefined;
  readonly limit: number;
  /** Most keys read for the page, including deleted ones. */
  readonly keysMax?: number;
};

export type Page<T> = {
  readonly items: T[];
  /** Pass this as `after` for the next page; undefined on the last one. If many keys are deleted, a page can be short or empty. */
  readonly next: string | undefined;
};

const keysPerPageMax = 1_000;

/** Returns a page of the results of `read` for each key, in bytewise order. It returns undefined for deleted keys. */
export function listKeys<T>(
  state: State,
  space: KeySpace,
  options: PageOptions,
  read: (key: string, live: Iterable<LiveEntry>) => T | undefined,
): Page<T> {
  const { limit, keysMax = keysPerPageMax } = options;
  const items: T[] = [];
  let keys = 0;
  let last: string | undefined;
  for (const key of liveKeys(state.reader(space.namespace, space.type), space, options)) {
    if (items.length >= limit || keys >= keysMax) return { items, next: last };
    keys++;
    last = key;
    const item = read(key, state.live({ ...space, key }));
    if (item !== undefined) items.push(item);
  }
  return { items, next: undefined };
}
