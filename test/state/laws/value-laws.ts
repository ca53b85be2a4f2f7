/** Values follow from the live set alone: equal ones have equal values, read in whatever order, and as in reference-values.ts. */
import assert from "node:assert/strict";
import * as fc from "fast-check";
import { BinaryWriter, encodeUtf8 } from "../../../src/core/codec.ts";
import {
  mergeClasses,
  type Entry,
  recordType,
  type TimestampRange,
} from "../../../src/state/format/entry.ts";
import type { LiveEntry } from "../../../src/state/storage/live-entries.ts";
import { counterType, readCounter } from "../../../src/crdt/counter.ts";
import { LogTail, logType } from "../../../src/crdt/log.ts";
import { multiValueType, readMultiValue } from "../../../src/crdt/multi-value.ts";
import { readRecord } from "../../../src/crdt/record.ts";
import { readElement, setKey, setType } from "../../../src/crdt/set.ts";
import { plansOf, someEntry, someStamp } from "../hostile-entries.ts";
import type { Law } from "./laws.ts";
import { filled, onlyLive, sentOf } from "./merge-laws.ts";
import { liveSet } from "./reference-merge.ts";
import {
  counterText,
  type Item,
  logText,
  multiText,
  recordText,
  setText,
} from "./reference-values.ts";

type ValueType = {
  readonly type: string;
  /** All of one key. */
  readonly entry: fc.Arbitrary<Entry>;
  readonly read: (rows: readonly LiveEntry[]) => string[];
  readonly wanted: (live: readonly Item[]) => string[];
};

const element = setKey("s", "e");
const sum = fc.oneof(fc.bigInt(0n, 3n), fc.constant(2n ** 64n - 1n));
const sums = fc
  .tuple(sum, sum)
  .map(([added, taken]) => new BinaryWriter().u64(added).u64(taken).finish());
const anyBody = fc.option(fc.uint8Array({ maxLength: 4 }), { nil: undefined });
/** The number is the length of the name, now and then another. */
function field(name: string): fc.Arbitrary<Listed> {
  return fc.record({
    stamp: fc.oneof({ weight: 4, arbitrary: fc.constant(1n) }, { weight: 1, arbitrary: someStamp }),
    index: fc.oneof(
      { weight: 20, arbitrary: fc.constant(1) },
      { weight: 1, arbitrary: fc.constantFrom(0, 2, 128) },
    ),
    body: fc
      .constantFrom("", "\u0001x", "\u00021", "\u0009")
      .map((value) => encodeUtf8(name + value)),
  });
}
/** Mostly in order, and often of one stamp. */
const fields = fc
  .tuple(field("a"), field("b"), fc.constantFrom([0, 1], [0, 1], [0, 1], [0], [1], [1, 0], [0, 0]))
  .map(([a, b, order]) => encodeListing(order.map((index) => [a, b][index]!)));
/** Few, so that what lives is listed too. */
const itemBody = fc.constantFrom(new Uint8Array(0), Uint8Array.of(1), Uint8Array.of(2));
const listed = fc.record({
  stamp: someStamp,
  index: fc.constantFrom(0, 0, 0, 0, 1, 127, 128),
  body: itemBody,
});
type Listed = { readonly stamp: bigint; readonly index: number; readonly body: Uint8Array };

function encodeListing(items: readonly Listed[]): Uint8Array {
  const out = new BinaryWriter();
  for (const { stamp, index, body } of items) out.u64(stamp).u16(index).prefixed(body);
  return out.finish();
}

type Listing = { readonly items: readonly Listed[]; readonly fault: number };
const listing = fc.record({
  items: fc.array(listed, { maxLength: 6 }),
  fault: fc.nat({ max: 15 }),
});

/** Mostly in order and in the range, as it must be; now and then not, cut short, or with more behind. */
function checkpointBody({ items, fault }: Listing, { from, to }: TimestampRange): Uint8Array {
  const ordered = items.toSorted((a, b) => Number(a.stamp - b.stamp) || a.index - b.index);
  if (fault === 0) return encodeListing(items);
  if (fault === 1) return encodeListing(ordered);
  const fitting = ordered.filter(({ stamp }) => stamp >= from && stamp <= to);
  const bytes = encodeListing(fitting.filter(({ index }) => index < 128));
  if (fault === 2) return bytes.slice(0, -1);
  return fault === 3 ? Buffer.concat([bytes, Uint8Array.of(0)]) : bytes;
}

/** Entries of the class with the type's bodies. */
function typed(
  entry: fc.Arbitrary<Entry>,
  type: string,
  body: fc.Arbitrary<Uint8Array | undefined>,
): fc.Arbitrary<Entry> {
  return fc.tuple(entry, body).map(([given, bytes]) => ({ ...given, type, body: bytes }));
}

function tail(rows: readonly LiveEntry[], limit: number): ReturnType<LogTail["finish"]> {
  const gathered = new LogTail({ limit, bytesMax: 1_000_000 });
  for (const row of rows) gathered.add(row);
  return gathered.finish();
}

const anyItem = typed(someEntry(mergeClasses.appendOnly, ["k"]), logType, itemBody);

/** The whole log; that its last two items are those of its tail is checked on the way. */
function readLog(rows: readonly LiveEntry[]): string[] {
  const texts = ({ items }: ReturnType<LogTail["finish"]>): string[] =>
    items.map(({ stamp, writer, index, body }) => {
      const digits = [stamp.toString(16).padStart(16, "0"), index.toString(16).padStart(4, "0")];
      return [digits[0], writer.toHex(), digits[1], body.toHex()].join(" ");
    });
  const [all, few] = [tail(rows, 1_000), tail(rows, 2)];
  assert.deepEqual(texts(few), texts(all).slice(-2));
  assert.deepEqual([all.isWhole, few.isWhole], [true, all.items.length <= 2]);
  return texts(all);
}

const types: readonly ValueType[] = [
  {
    type: multiValueType,
    entry: typed(someEntry(mergeClasses.multiValue, ["k"]), multiValueType, anyBody),
    read: (rows) =>
      (readMultiValue("k", rows)?.values ?? []).map(({ author, stamp, value }) => {
        return `${author} ${stamp} ${value.kind} ${value.bytes.toHex()}`;
      }),
    wanted: multiText,
  },
  {
    type: setType,
    entry: typed(someEntry(mergeClasses.multiValue, [element]), setType, anyBody),
    read: (rows) => {
      const member = readElement(element, rows);
      return member === undefined ? [] : [`${member.author} ${member.stamp}`];
    },
    wanted: setText,
  },
  {
    type: counterType,
    entry: typed(
      someEntry(mergeClasses.perWriter, ["k"]),
      counterType,
      fc.oneof({ weight: 5, arbitrary: sums }, { weight: 1, arbitrary: anyBody }),
    ),
    read: (rows) => {
      const counter = readCounter("k", rows);
      return counter === undefined ? [] : [`${counter.author} ${counter.stamp} ${counter.value}`];
    },
    wanted: counterText,
  },
  {
    type: recordType,
    entry: fc
      .tuple(someEntry(mergeClasses.perWriter, ["k"]), fc.boolean())
      .chain(([entry, isPlain]) => {
        const body = fc.oneof({ weight: 9, arbitrary: fields }, { weight: 1, arbitrary: anyBody });
        const given = isPlain ? { ...entry, epoch: undefined } : entry;
        return typed(fc.constant(given), recordType, body);
      }),
    read: (rows) =>
      (readRecord("k", rows)?.fields ?? []).map(({ name, author, stamp, value }) => {
        return `${name} ${author} ${stamp} ${value.kind} ${value.bytes.toHex()}`;
      }),
    wanted: recordText,
  },
  {
    type: logType,
    entry: fc.tuple(anyItem, listing).map(([entry, given]) => {
      const { range } = entry;
      return range === undefined ? entry : { ...entry, body: checkpointBody(given, range) };
    }),
    read: readLog,
    wanted: logText,
  },
];

function valueLaw({ type, entry, read, wanted }: ValueType): Law {
  const plans = plansOf(entry, { plansMax: 6, entriesMax: 3 });
  return {
    name: `${type}: equal live sets have equal values, read in any order, and those of the model`,
    property: fc.property(plans, (given) => {
      const sent = given.map(sentOf);
      const placed = sent.flatMap((each) => each.placed);
      const value = wanted(liveSet(placed));
      const { class: entryClass, key } = given[0]!.entries[0]!;
      for (const state of [filled(sent), onlyLive(sent.toReversed())]) {
        const rows = [...state.live({ namespace: "default", class: entryClass, type, key })];
        assert.deepEqual(read(rows), value);
        assert.deepEqual(read(rows.toReversed()), value);
      }
    }),
  };
}

export const valueLaws: readonly Law[] = types.map(valueLaw);
