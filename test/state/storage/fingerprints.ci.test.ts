/** Range fingerprints over a real store against counting by hand, with items enough for nodes on all three levels. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeUtf8 } from "../../../src/core/codec.ts";
import { sha256 } from "../../../src/core/identity.ts";
import type { Bound, Store, SyncItem } from "../../../src/core/ports.ts";
import { openStore } from "../../../src/host/store/store.ts";
import { findNthItem, rangeFingerprint } from "../../../src/state/storage/fingerprints.ts";
import { RangeIndexWriter } from "../../../src/state/storage/range-index-writer.ts";
import { locate, BoundaryHasher } from "../../../src/state/storage/range-index.ts";
import { endBound, startBound } from "../../../src/state/storage/tables.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { scaled } from "../../../harness/suite.ts";

const namespace = "default";

function itemOf(number: number): SyncItem {
  return { ts: BigInt(number % 40), id: new Uint8Array(sha256(encodeUtf8(`item ${number}`))) };
}

function compare(a: Bound, b: Bound): number {
  return a.ts === b.ts ? Buffer.compare(a.id, b.id) : a.ts < b.ts ? -1 : 1;
}

const boundaries = new BoundaryHasher(encodeUtf8("sixteen bytes ok"));
const heightOf = (number: number): number => boundaries.heightOf(itemOf(number).id);

/** Items that begin a page (1), and sums of the levels above it (2 to 4), the rare ones found by trying. */
const byHeight: number[][] = [[], [], [], [], []];
for (let number = 2_500; byHeight[4]!.length < 2; number++)
  byHeight[heightOf(number)]!.push(number);
const tops = byHeight[4]!;
const middles = [...byHeight[3]!.slice(0, 3), ...byHeight[2]!.slice(0, 5)];
const pages = byHeight[1]!.slice(0, 6);

type Model = { items: SyncItem[] };

function within(model: Model, from: Bound, to: Bound): SyncItem[] {
  return model.items.filter((item) => compare(item, from) >= 0 && compare(item, to) < 0);
}

function sumHex(items: readonly SyncItem[]): string {
  let sum = 0n;
  for (const { id } of items) sum += BigInt(`0x${id.toReversed().toHex()}`);
  const bytes = Buffer.from((sum % 2n ** 256n).toString(16).padStart(64, "0"), "hex");
  return bytes.toReversed().toHex();
}

function expectSummary(store: Store, model: Model, from: Bound, to: Bound): void {
  const sum = rangeFingerprint(store, namespace, from, to);
  const wanted = within(model, from, to);
  expect([sum.count, sum.bytes().toHex()]).toEqual([wanted.length, sumHex(wanted)]);
}

function open(): Store {
  return openStore(temporaryFolder());
}

function locatorOf({ id }: SyncItem): { batchNumber: number; index: number } {
  return { batchNumber: id[0]! * 2 ** 32 + id[1]!, index: id[2]! % 128 };
}

/** Applies changes in one transaction, as the live set does. */
function change(
  store: Store,
  model: Model,
  added: readonly SyncItem[],
  removed: readonly SyncItem[],
): void {
  store.transaction((tx) => {
    const writer = new RangeIndexWriter(tx, boundaries);
    for (const item of removed) writer.remove(namespace, item);
    for (const item of added) writer.insert(namespace, item, locatorOf(item));
    writer.flush();
  });
  const gone = new Set(removed.map(({ id }) => id.toHex()));
  model.items = [...model.items.filter(({ id }) => !gone.has(id.toHex())), ...added];
  model.items.sort(compare);
  for (const item of added) {
    expect(locate(store, namespace, item)).toMatchObject(locatorOf(item));
  }
  for (const item of removed) expect(locate(store, namespace, item)).toBeUndefined();
}

/** `select` at some places, the last and the one past it. */
function expectPlaces(store: Store, { items }: Model, step: number): void {
  for (let index = 0; index < items.length; index += step) {
    expect(findNthItem(store, namespace, index)).toEqual(items[index]);
  }
  expect(findNthItem(store, namespace, items.length - 1)).toEqual(items.at(-1));
  expect(findNthItem(store, namespace, items.length)).toBeUndefined();
}

const prefix = fc.uint8Array({ maxLength: 3 });
const someNumber = fc.oneof(fc.nat({ max: 2_500 }), fc.constantFrom(...tops, ...middles, ...pages));
const arbitraryBound: fc.Arbitrary<Bound> = fc.oneof(
  fc.record({ ts: fc.bigInt(0n, 41n), id: prefix }),
  someNumber.map(itemOf),
  fc.tuple(someNumber, fc.nat({ max: 32 })).map(([number, length]) => {
    const { ts, id } = itemOf(number);
    return { ts, id: id.subarray(0, length) };
  }),
  fc.constantFrom(startBound, endBound, { ts: endBound.ts, id: Uint8Array.of(1) }),
);

test("any range of thousands of items sums as by hand, while they come and go", async () => {
  const store = open();
  const numbers = [...Array(2_500).keys(), ...middles, ...tops];
  const items = numbers.map(itemOf);
  const heights = numbers.map(heightOf);
  const begun = [1, 2, 4].map((height) => heights.filter((other) => other >= height).length);
  expect(begun[0]).toBeGreaterThan(2_500 / 32 / 2);
  expect(begun[0]).toBeLessThan((2_500 / 32) * 2);
  expect(begun[1]).toBeGreaterThanOrEqual(8);
  expect(begun[2]).toBeGreaterThanOrEqual(2);
  const model: Model = { items: [] };
  const random = seededRandom(7);
  const shuffled = items
    .map((item) => ({ item, at: random.float() }))
    .toSorted((a, b) => a.at - b.at)
    .map(({ item }) => item);
  const check = async (numRuns: number) => {
    const property = fc.property(arbitraryBound, arbitraryBound, (a, b) => {
      expectSummary(store, model, a, b);
      expectSummary(store, model, startBound, a);
      expectSummary(store, model, b, endBound);
    });
    await fc.assert(property, { numRuns: scaled(numRuns) });
    expectSummary(store, model, startBound, endBound);
    expectPlaces(store, model, 97);
  };
  for (let at = 0; at < shuffled.length; at += 500) {
    change(store, model, shuffled.slice(at, at + 500), []);
    await check(5);
  }
  await check(25);
  const begins = shuffled.filter((item) => boundaries.heightOf(item.id) > 0);
  const gone = begins.filter((_, index) => index % 2 === 0);
  change(store, model, [], gone);
  await check(15);
  const others = model.items.filter((item) => boundaries.heightOf(item.id) === 0);
  change(store, model, gone.slice(0, 10), others.slice(0, 1_500));
  await check(15);
  change(store, model, [], [...model.items]);
  expectSummary(store, model, startBound, endBound);
  await store.close();
});

test("short lists with boundaries in every place sum as by hand after every change", async () => {
  const store = open();
  const steep = [middles[0]!, tops[0]!, pages[0]!, middles[1]!, tops[1]!, pages[1]!];
  const pool = [...steep, ...Array(30).keys()].map(itemOf);
  const sets = fc.array(fc.uniqueArray(fc.nat({ max: pool.length - 1 })), {
    minLength: 1,
    maxLength: 5,
  });
  const property = fc.property(sets, arbitraryBound, arbitraryBound, (rounds, a, b) => {
    const model: Model = { items: [] };
    for (const round of rounds) {
      const toggled = round.map((index) => pool[index]!);
      const known = new Set(model.items.map(({ id }) => id.toHex()));
      const removed = toggled.filter(({ id }) => known.has(id.toHex()));
      const added = toggled.filter((item) => !removed.includes(item));
      change(store, model, added, removed);
      expectSummary(store, model, a, b);
      for (const item of [...steep.map(itemOf), startBound]) {
        expectSummary(store, model, startBound, item);
        expectSummary(store, model, item, endBound);
      }
      if (model.items.length > 0) expectPlaces(store, model, 1);
    }
    change(store, model, [], [...model.items]);
    expectSummary(store, model, startBound, endBound);
  });
  await fc.assert(property, { numRuns: scaled(25) });
  await store.close();
});
