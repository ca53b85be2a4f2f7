import { describe, expect, test } from "vitest";
import type { Store } from "../../../src/core/ports.ts";
import {
  expiredDeletions,
  horizonAt,
  latestHorizon,
  moveHorizon,
} from "../../../src/state/storage/deletions.ts";
import { stateHash } from "../../../src/state/storage/fingerprints.ts";
import type { State } from "../../../src/state/state.ts";
import { counterAdd, counterDelete } from "../../../src/crdt/counter.ts";
import { getRegister } from "../../../src/crdt/register.ts";
import { getElement, setAdd, setRemove } from "../../../src/crdt/set.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { checkTables } from "../check-tables.ts";
import { openState, register, somePeer, testWriter, wallMs } from "../../../harness/state.ts";

const dayMs = 86_400_000;
const graceMs = 30 * dayMs;
const ns = "default";

const count = (state: State): number => stateHash(state).entries;

function collect(state: State, store: Store, nowMs: number): void {
  moveHorizon(store, horizonAt(nowMs, graceMs), latestHorizon(nowMs, graceMs));
  state.remove(expiredDeletions(store, 1_000));
  checkTables(store, [state.author.writer.toHex()]);
}

/** Passes everything that lives in one state to another. */
function pass(from: State, to: State, nowMs: number): void {
  const bundles = from.batchRecordsAfter(0, 2 ** 30).map(({ bundle }) => bundle);
  to.ingestAll(bundles, somePeer, nowMs);
}

function pair(): { store: Store; state: State }[] {
  return ["a", "b"].map((name) => {
    const store = memoryStore();
    return { store, state: openState(store, { writer: testWriter(name) }) };
  });
}

describe("a deletion", () => {
  test("is kept for the grace period, and then leaves nothing in the store", () => {
    const store = memoryStore();
    const state = openState(store, { writer: testWriter("a") });
    const before = stateHash(state);
    state.author.write([{ namespace: ns, entries: [register("k", "v")] }], wallMs);
    state.author.write([{ namespace: ns, entries: [register("k")] }], wallMs + 1);
    collect(state, store, wallMs + graceMs - dayMs);
    expect(count(state)).toBe(1);
    collect(state, store, wallMs + graceMs + 2 * dayMs);
    expect(stateHash(state)).toEqual(before);
  });

  test("is collected for sets too, and the element can be added again", () => {
    const store = memoryStore();
    const state = openState(store, { writer: testWriter("a") });
    const write = (entry: ReturnType<typeof setAdd>, ms: number): void =>
      void state.author.write([{ namespace: ns, entries: [entry] }], ms);
    write(setAdd(state, ns, "s", "e"), wallMs);
    write(setRemove(state, ns, "s", "e"), wallMs + 1);
    const laterMs = wallMs + graceMs + 2 * dayMs;
    collect(state, store, laterMs);
    expect(count(state)).toBe(0);
    write(setAdd(state, ns, "s", "e"), laterMs);
    expect(getElement(state, ns, "s", "e")).toBeDefined();
  });

  test("is accepted again after the clock was far ahead and is corrected", () => {
    const store = memoryStore();
    const state = openState(store, { writer: testWriter("a") });
    collect(state, store, wallMs + 365 * dayMs);
    collect(state, store, wallMs);
    state.author.write([{ namespace: ns, entries: [register("k", "v")] }], wallMs);
    state.author.write([{ namespace: ns, entries: [register("k")] }], wallMs + 1);
    expect(getRegister(state, ns, "k")).toBeUndefined();
  });

  test("that opened an epoch is kept, so that no older entry overwrites later ones", () => {
    const store = memoryStore();
    const state = openState(store, { writer: testWriter("a") });
    state.author.write([{ namespace: ns, entries: [counterAdd("c", 1n)] }], wallMs);
    state.author.write([{ namespace: ns, entries: [counterDelete("c")] }], wallMs + 1);
    collect(state, store, wallMs + 2 * graceMs);
    expect(count(state)).toBe(1);
  });
});

test("states stay equal, whichever node collects first and whatever it is sent afterwards", () => {
  const [one, other] = pair() as [{ store: Store; state: State }, { store: Store; state: State }];
  for (const [index, key] of ["a", "b", "c"].entries()) {
    one.state.author.write([{ namespace: ns, entries: [register(key, "v")] }], wallMs + index);
    if (key !== "c")
      one.state.author.write([{ namespace: ns, entries: [register(key)] }], wallMs + 5);
  }
  const laterMs = wallMs + graceMs + 2 * dayMs;
  pass(one.state, other.state, laterMs);
  collect(one.state, one.store, laterMs);
  pass(other.state, one.state, laterMs);
  expect(count(one.state)).toBe(1);
  collect(other.state, other.store, laterMs + 1);
  expect(stateHash(one.state)).toEqual(stateHash(other.state));
});
