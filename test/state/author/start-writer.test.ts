import { expect, test } from "vitest";
import { counterAdd, counterKeyRef, getCounter } from "../../../src/crdt/counter.ts";
import { noteConfirmation } from "../../../src/state/deletions/confirmations.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { openState, stampOf, wallMs } from "../../../harness/state.ts";

const dayMs = 86_400_000;

/** Returns the entries that a counter has after one addition in each of two runs. `met`: how many days ago each member was. */
function entriesAfterRestart(
  met: Record<string, number>,
  equalled: string[],
  ns = "default",
): number {
  const store = memoryStore();
  const created = openState(store);
  for (const [peer, days] of Object.entries(met))
    noteConfirmation(store, peer, { batchNumber: 1, stamp: stampOf(wallMs - days * dayMs) }, dayMs);
  const states = [1, 2].map((run) => {
    const state = run === 1 ? created : openState(store, { random: seededRandom(run) });
    for (const peer of equalled) state.author.onEqual(peer);
    for (const by of [1n, 2n])
      state.author.write([{ namespace: ns, entries: [counterAdd("k", by)] }], wallMs, true, () =>
        Object.keys(met),
      );
    return state;
  });
  expect(getCounter(states[1]!, ns, "k")?.value).toBe(6n);
  return [...states[1]!.live(counterKeyRef(ns, "k"))].length;
}

test.each([
  ["there is no other member", {}, [], 1],
  ["no member has answered", { bob: 400 }, [], 2],
  ["all have answered", { bob: 1, cat: 1 }, ["bob", "cat"], 1],
  ["one that was met lately has not", { bob: 1, cat: 29 }, ["bob"], 2],
  ["only one that is long gone has not", { bob: 1, cat: 31 }, ["bob"], 1],
])(
  "a start adds an entry to a counter only if a member may have a forgotten one: %s",
  (_, met, equalled, entries) => {
    expect(entriesAfterRestart(met, equalled)).toBe(entries);
  },
);

test("the bookkeeping of features keeps the lasting writer", () => {
  expect(entriesAfterRestart({ bob: 1 }, [], "schedules")).toBe(1);
});

test("a lasting writer that was renewed in this run has forgotten nothing", () => {
  const store = memoryStore();
  openState(store);
  const state = openState(store, { random: seededRandom(2) });
  state.author.renewWriter();
  state.author.write(
    [{ namespace: "default", entries: [counterAdd("k", 1n)] }],
    wallMs,
    true,
    () => ["bob"],
  );
  expect([...state.live(counterKeyRef("default", "k"))]).toMatchObject([
    { writer: state.author.writer },
  ]);
});
