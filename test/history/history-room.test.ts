/** Which versions leave a history that is full, or whose node has a wrong clock. */
import { expect, test } from "vitest";
import { CoterieError } from "../../src/core/errors.ts";
import { counterAdd, counterDelete } from "../../src/crdt/counter.ts";
import { logAppend, logDelete } from "../../src/crdt/log.ts";
import { recordChange, recordDelete } from "../../src/crdt/record.ts";
import { HistoryRoom } from "../../src/history/history-room.ts";
import { withLifetime } from "../../src/state/format/extensions.ts";
import { Node, ns, text } from "../crdt/writing-node.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { register, wallMs } from "../../harness/state.ts";

const dayMs = 86_400_000;
const limits = { ageMs: 7 * dayMs, bytes: 100_000 };

function ann(clock?: { wallMs(): number }): Node {
  const node = new Node("ann");
  node.state.keepHistory(limits, wallMs - 1, clock);
  return node;
}

const valuesOf = ({ state }: Node, key: string): string[] =>
  [...state.history.versionsOf({ namespace: ns, key })].flatMap(({ body }) =>
    body ? Buffer.from(body.subarray(1)).toString().trim() : [],
  );
const erasuresOf = ({ state }: Node, type: string, key = "k"): number =>
  [...state.erasures.of({ namespace: ns, type, key })].length;
const large = (value: string | number) => `${value}`.padEnd(4_000);
const prune = ({ state }: Node, days: number): void => {
  while (state.history.prune(wallMs + days * dayMs));
};

function deleteLog(node: Node, key: string, bytes: number): void {
  node.write(logAppend(key, text("x".repeat(bytes))), logDelete(key));
}

test.each([
  ["rewritten", (round: number) => [register("busy", large(round))]],
  ["deleted and written", (round: number) => [register("busy"), register("busy", large(round))]],
])("a key that is %s all day pushes out only what is not a last copy", (_, writesOf) => {
  const node = ann();
  node.write(register("gone", "first"), register("gone", "last"), register("gone"));
  node.write(register("kept", "first"), register("kept", "last"));
  node.write(withLifetime(register("brief", "value"), dayMs), register("brief"));
  node.write(counterAdd("k", 1n), counterDelete("k"), counterAdd("k", 1n));
  node.write(
    recordChange(node.state, ns, "k", [{ name: "a", value: text("1") }]),
    recordDelete("k"),
  );
  deleteLog(node, "k", 10);
  node.write(logAppend("k", text("new")));
  for (let round = 0; round < 60; round++) node.write(...writesOf(round));
  expect(["gone", "kept", "brief"].map((key) => valuesOf(node, key))).toEqual([["last"], [], []]);
  expect(["counter", "record", "log"].map((type) => erasuresOf(node, type))).toEqual([1, 1, 1]);
  expect(valuesOf(node, "busy")[0]).toBe("58");
  expect(node.state.history.bytes).toBeLessThanOrEqual(limits.bytes);
  expect(node.state.history.completeSinceMs).toBeGreaterThan(wallMs);
  node.state.keepHistory(limits, wallMs);
  const { versions } = node.state.history.page(0, { versionsMax: 100, bytesMax: 1e6 });
  expect(versions.map(({ name }) => name.key)).toContain("gone");
  prune(node, 6);
  expect(valuesOf(node, "gone")).toEqual(["last"]);
  prune(node, 8);
  expect([node.state.history.bytes, [...node.state.history.sizesIn(ns)]]).toEqual([0, []]);
});

test("last copies give way to each other, the oldest first, and leave room for the latest overwrite", () => {
  const node = ann();
  for (let key = 0; key < 40; key++) node.write(register(`${key}`, large(key)), register(`${key}`));
  node.write(register("k", large("right")), register("k", "wrong"));
  const kept = Array.from({ length: 40 }, (_, key) => valuesOf(node, `${key}`).length);
  expect(kept.join("")).toMatch(/^0{15,19}1{21,25}$/);
  expect(valuesOf(node, "k")).toEqual(["right"]);
});

test("a large erasure pushes nothing out, and stays until the disk is full", () => {
  const node = ann();
  node.write(register("k", "first"), register("k", "last"));
  for (const key of "ab") deleteLog(node, key, 60_000);
  prune(node, 1);
  const kept = () => [
    valuesOf(node, "k").length,
    erasuresOf(node, "log", "a"),
    erasuresOf(node, "log", "b"),
  ];
  expect(kept()).toEqual([1, 1, 1]);
  expect(node.state.history.namespaceAt(node.state.history.bytes - 1)).toBe(ns);
  node.store.spaceProblem = () => new CoterieError("STORE_FULL", "full");
  prune(node, 1);
  expect(kept()).toEqual([1, 0, 0]);
});

test("large erasures give way to each other at the quota, but none to itself", () => {
  const store = memoryStore();
  const room = new HistoryRoom({ store, isLastCopy: () => true, quotaBytes: () => 150_000 });
  room.start(limits);
  const add = (replacedMs: number, parts: number): number[] => {
    store.transaction((tx) => {
      for (let part = 0; part < parts; part++)
        room.add(tx, { key: Uint8Array.of(part), bytes: 60_000, replacedMs }, 60_000);
    });
    return Array.from(room.rows(0), (row) => row.replacedMs);
  };
  expect([add(1, 1), add(2, 1), add(3, 1), add(4, 3)]).toEqual([[1], [1, 2], [2, 3], [4, 4, 4]]);
});

test("what is erased while the clock is behind the last write gets its days once the clock has caught up", () => {
  const node = ann({ wallMs: () => wallMs - 365 * dayMs });
  node.write(register("k", "value"), register("k"));
  const { versions } = node.state.history.page(0, { versionsMax: 1, bytesMax: 1e6 });
  expect(versions).toMatchObject([{ replacedMs: wallMs }]);
  for (const days of [-365, 10, 16]) prune(node, days);
  expect(valuesOf(node, "k")).toEqual(["value"]);
  prune(node, 18);
  expect(valuesOf(node, "k")).toEqual([]);
});

function roomWith(count: number, replacedMs = 1_000, clock?: { wallMs(): number }) {
  const store = memoryStore();
  const room = new HistoryRoom({ store, isLastCopy: (key) => key[0] === 1 });
  room.start({ ageMs: 100, bytes: 1e9 });
  room.clock = clock;
  const add = (kind: number, bytes = 10, erasureBytes = 0, atMs = replacedMs): void =>
    store.transaction((tx) =>
      room.add(tx, { key: Uint8Array.of(kind), bytes, replacedMs: atMs }, erasureBytes),
    );
  for (let left = count; left > 0; left--) add(0);
  const prunes = (nowMs: number): number => (room.prune(nowMs) ? 1 + prunes(nowMs) : 1);
  return { store, room, add, prunes };
}

test("much is pruned in slices, whether it is too old, too much or undated", () => {
  const [old, much, undated] = [
    roomWith(600),
    roomWith(600),
    roomWith(600, 1e7, { wallMs: () => 0 }),
  ];
  for (let left = 600; left > 0; left--) much.add(1);
  much.room.start({ ageMs: 1e9, bytes: 100 });
  expect([old.prunes(2_000), much.prunes(0), undated.prunes(2e7)]).toEqual([3, 7, 3]);
  expect([old, much, undated].map(({ room }) => room.bytes)).toEqual([0, 100, 6_000]);
});

test.each([
  { ageMs: 0, bytes: 1e9 },
  { ageMs: 1e9, bytes: 0 },
])("a history with the limits %j is off, and is erased", (off) => {
  const { room, add, prunes } = roomWith(1);
  add(0, 10, Infinity);
  room.start(off);
  prunes(0);
  expect([room.isOn, room.bytes]).toEqual([false, 0]);
});

test("a history is complete from the latest time of what has left it", () => {
  const { store, room, add, prunes } = roomWith(1, 1_000);
  const since = (ms: number): void => store.transaction((tx) => room.setCompleteSince(tx, ms));
  since(500);
  prunes(2_000);
  add(0, 10, 0, 700);
  prunes(2_000);
  expect(room.completeSinceMs).toBe(1_001);
  since(Infinity);
  expect(room.completeSinceMs).toBe(Infinity);
});

test("nothing leaves below the limit, and a new start finds all queues again", () => {
  const { store, room, add } = roomWith(0);
  room.start({ ageMs: 100, bytes: 1_000 });
  add(2, 600, 600);
  for (const kind of [1, 0, 3, 4]) add(kind, 249);
  expect(room.bytes).toBe(600 + 996);
  add(5, 249);
  const again = new HistoryRoom({ store, isLastCopy: () => false });
  again.start(room.limits);
  const rows = [...again.rows(0)];
  expect([again.bytes, rows.map(({ key }) => key[0])]).toEqual([600 + 747, [2, 1, 4, 5]]);
  expect([0, 600, 849].map((offset) => again.rowAt(offset)!.key[0])).toEqual([2, 1, 4]);
  expect([...again.rows(rows[2]!.position)]).toEqual(rows.slice(2));
});

test("no last copy is a deletion, a feature's record or of an unknown type", () => {
  const node = ann();
  node.write(
    register("k", "last"),
    register("k"),
    register("k"),
    register("never"),
    register("never"),
  );
  for (const value of ["job", undefined])
    node.state.author.write([{ namespace: "schedules", entries: [register("k", value)] }], wallMs);
  const version = {
    author: new Uint8Array(32),
    stamp: 1n,
    rank: 0,
    predecessor: undefined,
    body: Uint8Array.of(0),
  };
  const name = { namespace: ns, key: "\u0001other\u0001k" };
  node.store.transaction((tx) => node.state.history.add(tx, { name, version, replacedMs: wallMs }));
  for (let round = 0; round < 30; round++) node.write(register("busy", large(round)));
  const { versions } = node.state.history.page(0, { versionsMax: 100, bytesMax: 1e6 });
  expect(versions.filter((each) => each.name.key !== "busy")).toMatchObject([
    { name: { namespace: ns, key: "k" } },
  ]);
  expect(valuesOf(node, "k")).toEqual(["last"]);
});

test("large deleted records may exceed the size limit, but the versions of a plain key may not", () => {
  const node = ann();
  const bob = new Node("bob");
  for (const value of "abc") {
    node.write(register("plain", value.repeat(60_000)));
    bob.take(node);
    bob.write(register("plain", "short"));
    node.take(bob);
  }
  expect(node.state.history.bytes).toBeLessThanOrEqual(limits.bytes);
  const field = { name: "a", value: text("x".repeat(60_000)) };
  for (const key of ["k", "other"])
    node.write(recordChange(node.state, ns, key, [field]), recordDelete(key));
  prune(node, 1);
  expect(["k", "other"].map((key) => erasuresOf(node, "record", key))).toEqual([1, 1]);
  expect(node.state.history.bytes).toBeGreaterThan(limits.bytes);
});

test("a feature's own namespace keeps a deleted record, but no replaced field", () => {
  const { state } = ann();
  const namespace = "schedules";
  const set = (value: string) =>
    recordChange(state, namespace, "k", [{ name: "a", value: text(value) }]);
  for (const write of [() => set("1"), () => set("2"), () => recordDelete("k")])
    state.author.write([{ namespace, entries: [write()] }], wallMs);
  expect([...state.erasures.of({ namespace, type: "record", key: "k" })]).toHaveLength(1);
});
