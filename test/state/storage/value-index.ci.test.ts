/** Listings cost what they return, however many keys were deleted, and return what they would without the index. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Store } from "../../../src/core/ports.ts";
import { counterAdd, counterDelete, listCounters } from "../../../src/crdt/counter.ts";
import { listLogs, logAppend, logDelete } from "../../../src/crdt/log.ts";
import { listMultiValues, multiValueWrite } from "../../../src/crdt/multi-value.ts";
import { listRecords, recordChange, recordDelete } from "../../../src/crdt/record.ts";
import { listRegisters, listRegistersOfAnySize } from "../../../src/crdt/register.ts";
import { listElements, listSets, setAdd, setRemove } from "../../../src/crdt/set.ts";
import { metaKey } from "../../../src/state/storage/tables.ts";
import type { State } from "../../../src/state/state.ts";
import { hasValueIndex } from "../../../src/state/storage/value-index.ts";
import type { Write } from "../../../src/state/write.ts";
import { countingStore } from "../../support/counting-store.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { scaled } from "../../../harness/suite.ts";
import { checkTables } from "../check-tables.ts";
import { openState, register, somePeer, wallMs } from "../../../harness/state.ts";
import { batchOf, somePlan } from "../hostile-entries.ts";

const ns = "default";
const value = { kind: "text", bytes: Uint8Array.of(49) } as const;
const page = { prefix: "", limit: 100 };
/** Long keys reach the size from which a store is indexed with few entries. */
const keyOf = (number: number): string => `${number}`.padStart(6, "0").padEnd(800, ".");

function writeAll(state: State, numbers: readonly number[], make: (key: string) => Write): void {
  for (let at = 0; at < numbers.length; at += 100) {
    const entries = numbers.slice(at, at + 100).map((number) => make(keyOf(number)));
    expect(state.author.write([{ namespace: ns, entries }], wallMs)[0]!.refused.size).toBe(0);
  }
}

const upTo = (length: number): number[] => Array.from({ length }, (_, number) => number);
const registersOf = (state: State): string[] =>
  listRegistersOfAnySize(state, ns, { prefix: "", limit: 1_000 }).items.map(({ key }) => key);
const ownWriters = (state: State): string[] => [Buffer.from(state.author.writer).toString("hex")];

type Type = {
  readonly put: (state: State, key: string) => Write;
  readonly remove: (state: State, key: string) => Write;
  readonly list: (state: State) => { readonly items: unknown[]; readonly next: unknown };
};

const types: Record<string, Type> = {
  keys: {
    put: (_, key) => register(key, "1"),
    remove: (_, key) => register(key),
    list: (state) => listRegisters(state, ns, page),
  },
  "multi-value keys": {
    put: (state, key) => multiValueWrite(state, ns, key, value),
    remove: (state, key) => multiValueWrite(state, ns, key, undefined),
    list: (state) => listMultiValues(state, ns, page),
  },
  "elements of a set": {
    put: (state, key) => setAdd(state, ns, "set", key),
    remove: (state, key) => setRemove(state, ns, "set", key),
    list: (state) => listElements(state, ns, "set", page),
  },
  sets: {
    put: (state, key) => setAdd(state, ns, key, "element"),
    remove: (state, key) => setRemove(state, ns, key, "element"),
    list: (state) => listSets(state, ns, page),
  },
  counters: {
    put: (_, key) => counterAdd(key, 1n),
    remove: (_, key) => counterDelete(key),
    list: (state) => listCounters(state, ns, page),
  },
  records: {
    put: (state, key) => recordChange(state, ns, key, [{ name: "field", value }]),
    remove: (_, key) => recordDelete(key),
    list: (state) => listRecords(state, ns, page),
  },
  logs: {
    put: (_, key) => logAppend(key, value),
    remove: (_, key) => logDelete(key),
    list: (state) => listLogs(state, ns, page),
  },
};

test.each(Object.entries(types))("a listing of %s reads few rows among deleted ones", (_, type) => {
  const counter = countingStore();
  const state = openState(counter.store);
  writeAll(state, upTo(500), (key) => type.put(state, key));
  const deleted = upTo(500).filter((number) => number % 200 !== 50);
  writeAll(state, deleted, (key) => type.remove(state, key));
  counter.rows = 0;
  const { items, next } = type.list(state);
  expect([items.length, next]).toEqual([3, undefined]);
  expect(counter.rows).toBeLessThan(60);
});

function churnedState(store: Store): State {
  const state = openState(store);
  writeAll(state, [10, 1_000], (key) => register(key, "1"));
  writeAll(state, upTo(300).slice(11), (key) => register(key));
  expect(hasValueIndex(store)).toBe(true);
  return state;
}

/** Runs the work as a release without the index would: its rows stay as they are. */
function withFrozenIndex(store: Store, work: () => void): void {
  const range = { from: Uint8Array.of(22), to: Uint8Array.of(23) };
  const mark = { key: metaKey("values/1"), value: store.get(metaKey("values/1"))! };
  const before = [...store.range(range), mark];
  work();
  const after = [...store.range(range)];
  store.transaction((tx) => {
    for (const { key } of after) tx.remove(key);
    for (const row of before) tx.put(row.key, row.value);
  });
}

describe("the index", () => {
  test("is absent from a store with few deletions", () => {
    const store = memoryStore();
    writeAll(openState(store), upTo(500), (key) => register(key, "1"));
    expect(hasValueIndex(store)).toBe(false);
  });

  test("is kept through a restart", () => {
    const counter = countingStore();
    churnedState(counter.store);
    counter.rows = 0;
    openState(counter.store);
    expect(hasValueIndex(counter.store)).toBe(true);
    expect(counter.rows).toBeLessThan(100);
  });

  test("is not trusted after an earlier release has written the store, and is built again", () => {
    const store = memoryStore();
    churnedState(store);
    withFrozenIndex(store, () => {
      const earlier = openState(store);
      writeAll(earlier, [100], (key) => register(key, "1"));
      writeAll(earlier, [10], (key) => register(key));
    });
    expect(hasValueIndex(store)).toBe(false);
    const state = openState(store);
    expect(hasValueIndex(store)).toBe(true);
    expect(registersOf(state)).toEqual([100, 1_000].map(keyOf));
    checkTables(store, ownWriters(state));
  });

  test("misses no write that is made while it is being built", () => {
    const store = memoryStore();
    const state = openState(store);
    const live = new Set(upTo(600).map((number) => 2 * number));
    writeAll(state, [...live], (key) => register(key, "1"));
    let stepsWhileBuilding = 0;
    for (let step = 0; !hasValueIndex(store); step++) {
      const [deleted, added] = [2 * ((step * 7) % 600), 1 + 2 * ((step * 11) % 600)];
      writeAll(state, [deleted], (key) => register(key));
      writeAll(state, [added], (key) => register(key, "1"));
      live.delete(deleted);
      live.add(added);
      if (store.get(metaKey("values/1")) !== undefined) stepsWhileBuilding++;
    }
    expect(stepsWhileBuilding).toBeGreaterThan(5);
    expect(registersOf(state)).toEqual([...live].toSorted((a, b) => a - b).map(keyOf));
    checkTables(store, ownWriters(state));
  });

  test("has exactly the keys with a value, whatever hostile writers send and whatever is removed", async () => {
    const original = memoryStore();
    churnedState(original);
    const rows = [...original.range({ from: Uint8Array.of(0), to: Uint8Array.of(0xff) })];
    const plans = fc.array(fc.tuple(somePlan, fc.boolean()), { minLength: 5, maxLength: 8 });
    const property = fc.property(plans, (steps) => {
      const store = memoryStore();
      store.transaction((tx) => rows.forEach((row) => tx.put(row.key, row.value)));
      const state = openState(store);
      for (const [plan, removes] of steps) {
        const before = state.revision();
        state.ingest(batchOf(plan).bundle(), somePeer, wallMs);
        const [added] = removes ? state.changesAfter(before, 1) : [];
        if (added) state.remove([{ batchNumber: Number(added.revision >> 7n), ...added }], true);
      }
      expect(hasValueIndex(store)).toBe(true);
      checkTables(store, ownWriters(state));
    });
    await fc.assert(property, { numRuns: scaled(100) });
  });
});
