/** Lists keys with live entries. */
import { compareBytes, concatBytes, decodeUtf8, encodeUtf8 } from "../../core/codec.ts";
import type { StoreReader } from "../../core/ports.ts";
import { mergeClasses, type MergeClass } from "../format/entry.ts";
import { BatchLogReader } from "./batch-log.ts";
import { liveEntriesBetween, type LiveEntry } from "./live-entries.ts";
import type { State } from "../state.ts";
import { entryKeyPrefix, type KeyRef, prefixEnd } from "./tables.ts";
import { hasValueIndex, inValueIndex } from "./value-index.ts";

/** The namespace, class and type of the listed keys. */
type KeySpace = Omit<KeyRef, "key">;

/** Yields the keys that start with `prefix` and are after `after`, in bytewise order. Deleted ones may be left out. */
export function* liveKeys(
  store: StoreReader,
  space: KeySpace,
  options: KeyRange,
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

/** @internal Yields the entries of those keys, including deletions; see `liveEntriesBetween`. */
export function entriesAfter(
  store: StoreReader,
  space: KeySpace,
  keys: KeyRange,
): Generator<LiveEntry> {
  return liveEntriesBetween(store, space, rangeOf(basePrefix(space, "items"), keys));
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

/** Returns the prefix of the store keys of a type. */
function basePrefix(space: KeySpace, rows: "items" | "checkpoints"): Uint8Array {
  return entryKeyPrefix({ ...space, key: "" }, rows).slice(0, -1);
}

type KeyRange = { readonly prefix: string; readonly after?: string | undefined };

/** Returns the range of the store keys that have such keys after `base`. */
function rangeOf(
  base: Uint8Array,
  { prefix, after }: KeyRange,
): { from: Uint8Array; to: Uint8Array } {
  const within = concatBytes(base, encodeUtf8(prefix));
  const beyond = after === undefined ? within : concatBytes(base, encodeUtf8(`${after}\u0001`));
  return { from: compareBytes(beyond, within) > 0 ? beyond : within, to: prefixEnd(within) };
}

/** Yields what follows `base` in the store keys, up to the next zero byte, without duplicates. Each takes one seek. */
function* distinctKeys(
  store: StoreReader,
  base: Uint8Array,
  keys: KeyRange,
): Generator<Uint8Array> {
  for (let { from, to } = rangeOf(base, keys); ;) {
    const [row] = [...store.range({ from, to, limit: 1 })];
    if (row === undefined) return;
    const end = row.key.indexOf(0, base.length);
    const key = row.key.slice(base.length, end);
    yield key;
    from = concatBytes(base, key, Uint8Array.of(1));
  }
}

/** @internal Yields a key that both have once. */
export function* mergeSorted(
  one: Iterator<Uint8Array>,
  other: Iterator<Uint8Array>,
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

/** The page ends once it has loaded batches of `bytesMax`. */
export type SizedPageOptions = PageOptions & { readonly bytesMax?: number };

export type Page<T> = {
  readonly items: T[];
  /** Pass this as `after` for the next page; undefined on the last one. If many keys are deleted or large, a page can be short or empty. */
  readonly next: string | undefined;
};

const pageMax = { keys: 1_000, bytes: 512 * 1024 };
/** Reading on is cheaper than a seek, up to this many deleted keys in a row. */
const deletionsBeforeSeek = 4;
/** A page reads the row of the next key, and one more to see that key's end. */
const rowsAfterPage = 2;
const expectedRowsMax = 256;

/** Returns a page of the results of `read` for each key, in bytewise order. It returns undefined for deleted keys. */
export function listKeys<T>(
  state: State,
  space: KeySpace,
  options: SizedPageOptions,
  read: (key: string, live: Iterable<LiveEntry>) => T | undefined,
): Page<T> {
  const { limit, keysMax = pageMax.keys, bytesMax = pageMax.bytes } = options;
  const store = state.reader(space.namespace, space.type);
  const batches = new BatchLogReader(store);
  const found =
    space.class === mergeClasses.appendOnly
      ? liveKeys(store, space, options).map((key) => ({ key, live: state.live({ ...space, key }) }))
      : scanKeys(store, space, options, batches);
  const items: T[] = [];
  let keys = 0;
  let last: string | undefined;
  for (const { key, live } of found) {
    const isFull = items.length >= limit || keys >= keysMax || batches.loadedBytes >= bytesMax;
    if (isFull) return { items, next: last };
    keys++;
    last = key;
    const item = read(key, live);
    if (item !== undefined) items.push(item);
  }
  return { items, next: undefined };
}

type KeyWithEntries = { readonly key: string; readonly live: LiveEntry[] };

/** Yields the keys with their entries in one pass. Where the store has an index of values, it skips runs of deletions. */
function* scanKeys(
  store: StoreReader,
  space: KeySpace,
  { prefix, after, limit }: PageOptions,
  batches: BatchLogReader,
): Generator<KeyWithEntries> {
  const base = basePrefix(space, "items");
  // A page that continues another is probably full, whereas a first one often has few keys.
  const expectedRows =
    after === undefined ? undefined : Math.min(limit + rowsAfterPage, expectedRowsMax);
  for (const range = { ...rangeOf(base, { prefix, after }), expectedRows }; ;) {
    let deletions = 0;
    let skipsAfter: string | undefined;
    for (const found of byKey(liveEntriesBetween(store, space, range, batches))) {
      yield found;
      deletions = found.live.every(({ isDeletion }) => isDeletion) ? deletions + 1 : 0;
      if (deletions !== deletionsBeforeSeek || !hasValueIndex(store)) continue;
      skipsAfter = found.key;
      break;
    }
    if (skipsAfter === undefined) return;
    const [key] = liveKeys(store, space, { prefix, after: skipsAfter });
    if (key === undefined) return;
    range.from = concatBytes(base, encodeUtf8(key));
    range.expectedRows = undefined;
  }
}

function* byKey(entries: Iterable<LiveEntry>): Generator<KeyWithEntries> {
  let current: KeyWithEntries | undefined;
  for (const entry of entries) {
    const { key } = entry.keyRef;
    if (key === current?.key) current.live.push(entry);
    else {
      if (current !== undefined) yield current;
      current = { key, live: [entry] };
    }
  }
  if (current !== undefined) yield current;
}
