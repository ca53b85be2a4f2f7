/** Writes the lines of an export, a page of keys at a time. It is no snapshot: each key is as it was when its turn came. */
import { createYielder } from "../../../core/concurrency.ts";
import { toCoterieError } from "../../../core/errors.ts";
import { featureNamespaces, systemNamespaces } from "../../../core/ids.ts";
import { limits } from "../../../core/limits.ts";
import type { Clock } from "../../../core/ports.ts";
import { decodeValue } from "../../../core/value.ts";
import { readCounter } from "../../../crdt/counter.ts";
import { eventPages } from "../../../crdt/key-events.ts";
import { typesOfClass } from "../../../crdt/key-types.ts";
import { logKeyRef, logPages } from "../../../crdt/log.ts";
import { readMultiValue } from "../../../crdt/multi-value.ts";
import { readRecord } from "../../../crdt/record.ts";
import { listRegisters } from "../../../crdt/register.ts";
import { readElement, setKeyParts } from "../../../crdt/set.ts";
import { type MergeClass, mergeClasses } from "../../../state/format/entry.ts";
import { listKeys, type Page } from "../../../state/storage/list-keys.ts";
import type { LiveEntry } from "../../../state/storage/live-entries.ts";
import type { State } from "../../../state/state.ts";
import { isFeatureEntry, type Part } from "../../../core/feature-entries.ts";
import { endLine, headerLine, type Item, itemLine, type LeftOut, type Origin } from "./format.ts";
import { exportLimits } from "./limits.ts";
import type { ItemType, Selection } from "./selection.ts";

/** A namespace of a node or of a backup. */
export type Source = {
  /** In the file; with `@` if it is private. */
  readonly shownAs: string;
  readonly state: State;
  /** Its name in `state`. */
  readonly namespace: string;
  /** Undefined if the document is deleted. */
  readonly readDocument: (key: string) => Promise<string | undefined>;
};

export type ExportInput = {
  readonly origin: Origin;
  /** The selected namespaces, or why they cannot be read. */
  readonly sources: readonly (Source | LeftOut)[];
  readonly selection: Selection;
  readonly clock: Clock;
};

const classes: Readonly<Record<ItemType, MergeClass>> = {
  register: mergeClasses.lastWriterWins,
  multi: mergeClasses.multiValue,
  record: mergeClasses.perWriter,
  counter: mergeClasses.perWriter,
  set: mergeClasses.multiValue,
  log: mergeClasses.appendOnly,
  doc: mergeClasses.appendOnly,
};

/** What daemons keep in ordinary namespaces. It names members, so it would mislead another network. */
const bookkeeping = new Map<string, string>([
  [featureNamespaces.councils, "the voters of councils"],
  [featureNamespaces.schedules, "the runs of schedules"],
]);

/** Yields whole lines. The end comes only if all of them were read. */
export async function* exportLines(input: ExportInput): AsyncGenerator<string, void> {
  const { origin, sources, selection, clock } = input;
  const breathe = createYielder(clock);
  const leftOut: LeftOut[] = [];
  let entries = 0;
  yield headerLine(origin);
  for (const source of sources) {
    if ("reason" in source) {
      leftOut.push(source);
      continue;
    }
    for await (const items of itemPages(source, selection, leftOut)) {
      entries += items.length;
      const lineOf = (item: Item) => ({ data: itemLine(source.shownAs, item) });
      for await (const lines of eventPages(items, lineOf))
        yield lines.map(({ data }) => data).join("");
      await breathe();
    }
  }
  yield endLine({ entries, leftOut });
}

/** Adds to `leftOut` what it skips. */
async function* itemPages(
  source: Source,
  { namespaces, types, prefix }: Selection,
  leftOut: LeftOut[],
): AsyncGenerator<readonly Item[], void> {
  const { shownAs, state, namespace } = source;
  const skip = (reason: string): void => void leftOut.push({ namespace: shownAs, reason });
  const isNamed = namespaces !== undefined;
  if (systemNamespaces.includes(namespace)) {
    if (isNamed || prefix === "") skip(namespace === "shares" ? "shared files" : "membership");
    return;
  }
  if (state.valueCount(namespace) === 0) {
    skip("no keys");
    return;
  }
  for (const type of otherTypes(source)) {
    skip(type === "path" ? "the files of a synced folder" : `keys of the unknown type ${type}`);
  }
  let hasBookkeeping = false;
  const isExported: PartFilter = (key, part) => {
    if (isNamed || !isFeatureEntry(shownAs, key, part)) return true;
    hasBookkeeping = true;
    return false;
  };
  for (const type of types) {
    if (type === "log") yield* logItems(source, prefix);
    else if (type === "doc") yield* documents(source, prefix, leftOut);
    else if (type === "register") yield* registers(source, prefix);
    else yield* keyPages(source, type, prefix, (key, live) => readers[type](key, live, isExported));
  }
  if (hasBookkeeping) skip(bookkeeping.get(shownAs)!);
}

function otherTypes({ state, namespace }: Source): string[] {
  return Object.values(mergeClasses).flatMap((each) =>
    [...typesOfClass(state, namespace, each)].filter((type) => classes[type as ItemType] !== each),
  );
}

type KeyReader<T> = (key: string, live: Iterable<LiveEntry>) => T | undefined;
type PartFilter = (key: string, part: Part) => boolean;
type ItemReader = (
  key: string,
  live: Iterable<LiveEntry>,
  isExported: PartFilter,
) => Item | undefined;

const readers: Readonly<Record<"multi" | "record" | "counter" | "set", ItemReader>> = {
  multi: (key, live, isExported) => {
    const parts = readMultiValue(key, live)?.values.filter((part) => isExported(key, part));
    return parts?.length
      ? { type: "multi", key, values: parts.map(({ value }) => value) }
      : undefined;
  },
  record: (key, live, isExported) => {
    const fields = readRecord(key, live)?.fields.filter((part) => isExported(key, part));
    return fields?.length ? { type: "record", key, fields } : undefined;
  },
  counter: (key, live) => {
    const counter = readCounter(key, live);
    return counter && { type: "counter", key, value: counter.value };
  },
  set: (key, live) => {
    const parts = readElement(key, live) && setKeyParts(key);
    return parts && { type: "set", key: parts.name, element: parts.element };
  },
};

function* pagesOf<T>(list: (after: string | undefined) => Page<T>): Generator<T[], void> {
  let after: string | undefined;
  do {
    const page = list(after);
    yield page.items;
    after = page.next;
  } while (after !== undefined);
}

const limit = limits.exportPageItems;

function keyPages<T>(
  { state, namespace }: Source,
  type: ItemType,
  prefix: string,
  read: KeyReader<T>,
): Generator<T[], void> {
  const space = { namespace, class: classes[type], type };
  return pagesOf((after) => listKeys(state, space, { prefix, after, limit }, read));
}

function* registers({ state, namespace }: Source, prefix: string): Generator<Item[], void> {
  for (const page of pagesOf((after) => listRegisters(state, namespace, { prefix, after, limit })))
    yield page.map(({ key, value, expiresAt }) => ({ type: "register", key, value, expiresAt }));
}

function* keysOf(source: Source, type: ItemType, prefix: string): Generator<string, void> {
  for (const keys of keyPages(source, type, prefix, (key) => key)) yield* keys;
}

function* logItems(source: Source, prefix: string): Generator<Item[], void> {
  const { state, namespace } = source;
  for (const key of keysOf(source, "log", prefix)) {
    for (const page of logPages(state, logKeyRef(namespace, key), exportLimits.logPage))
      yield page.map(({ body }) => ({ type: "log", key, value: decodeValue(body) }));
  }
}

/** Any member can make a document too costly to read, which must not prevent the export of the rest. */
async function* documents(
  source: Source,
  prefix: string,
  leftOut: LeftOut[],
): AsyncGenerator<Item[], void> {
  for (const key of keysOf(source, "doc", prefix)) {
    const text = await source.readDocument(key).catch((error: unknown) => {
      const { code, message } = toCoterieError(error);
      if (code !== "TOO_LARGE" && code !== "TIMEOUT") throw error;
      const reason = `the document ${JSON.stringify(key)}: ${message}`;
      leftOut.push({ namespace: source.shownAs, reason, failed: true });
      return undefined;
    });
    if (text !== undefined) yield [{ type: "doc", key, text }];
  }
}
