import * as fc from "fast-check";
import { expect, test } from "vitest";
import { registerEntry } from "../../src/crdt/register.ts";
import { planUndo } from "../../src/features/data/kv/history/history.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { tables } from "../../src/state/storage/tables.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { testWriter } from "../../harness/state.ts";

const startMs = Date.UTC(2026, 0, 1);
const roomy = { ageMs: 1e9, bytes: 1e9 };

function open(limits: typeof roomy, store = memoryStore(), nowMs = startMs) {
  const deps = { identity: testWriter("ann").identity, network: new Uint8Array(32) };
  const state = new StateWithHistory({ ...deps, store, random: seededRandom(1), origin: "here" });
  state.keepHistory(limits, nowMs);
  const put = (key: string, text: string | undefined, atMs: number, namespace = "default") => {
    const value = text === undefined ? text : { kind: "text" as const, bytes: Buffer.from(text) };
    state.author.write([{ namespace, entries: [registerEntry(key, value)] }], startMs + atMs);
  };
  const undo = (key: string, atMs?: number) => {
    const since = atMs === undefined ? undefined : startMs + atMs;
    const { action, version } = planUndo({ state, namespace: "default" }, key, { since });
    return { action, text: version?.body && Buffer.from(version.body.subarray(1)).toString() };
  };
  const storedBytes = () => {
    const range = {
      from: Uint8Array.of(tables.history, 0),
      to: Uint8Array.of(tables.historyQueue + 1),
    };
    return [...store.range(range)].reduce((sum, row) => sum + row.key.length + row.value.length, 0);
  };
  return { store, state, put, undo, storedBytes };
}

test("an undo gives the value that a key had at the time, or says that it cannot tell", async () => {
  const write = fc.tuple(fc.constantFrom("a", "ab", "b"), fc.constantFrom("1", "2", undefined));
  const bytes = fc.constantFrom(roomy.bytes, 300, 1_000);
  await fc.assert(
    fc.property(fc.array(write, { maxLength: 30 }), bytes, fc.nat(30), (writes, max, restartAt) => {
      const limits = { ...roomy, bytes: max };
      let node = open(limits);
      for (const [at, [key, text]] of writes.entries()) {
        if (at === restartAt) node = open(limits, node.store, startMs + at);
        node.put(key, text, at);
        expect(node.storedBytes()).toBeLessThanOrEqual(max);
      }
      for (const [at, [key]] of writes.entries()) {
        const had = writes.slice(0, at).findLast(([other]) => other === key)?.[1];
        const { action, text } = node.undo(key, at);
        if (action === "unknown") expect(max).toBeLessThan(roomy.bytes);
        else expect(text).toBe(had);
      }
    }),
    { numRuns: 60 },
  );
});

test("a key from before the history was on is not taken for a new one", () => {
  const { store, put } = open({ ...roomy, ageMs: 0 });
  put("old", "1", 0);
  put("old", "2", 5_000);
  const later = open(roomy, store, startMs + 1_000);
  later.put("new", "1", 6_000);
  expect([later.undo("old").action, later.undo("new").action]).toEqual(["unknown", "delete"]);
});

test("versions go once they are too old, and all of them when it is turned off", () => {
  const { store, state, put, undo } = open({ ...roomy, ageMs: 1_000 });
  for (const [key, atMs] of [
    ["a", 0],
    ["b", 500],
  ] as const) {
    for (const text of ["old", "new"]) put(key, text, atMs);
  }
  state.history.prune(startMs + 1_200);
  expect([undo("a"), undo("b")]).toEqual([
    { action: "unknown" },
    { action: "restore", text: "old" },
  ]);
  const off = open({ ...roomy, ageMs: 0 }, store);
  off.state.history.prune(startMs + 1_200);
  expect(off.storedBytes()).toBe(0);
});

test("the network's own records have no history", () => {
  const { put, storedBytes } = open(roomy);
  for (const text of ["1", "2"]) put("k", text, 0, "sys");
  expect(storedBytes()).toBe(0);
});
