/** Reading erasures from their parts, and keeping logs and documents a slice at a time. */
import { expect, test } from "vitest";
import { BinaryWriter } from "../../src/core/codec.ts";
import { CoterieError } from "../../src/core/errors.ts";
import { counterAdd, counterDelete } from "../../src/crdt/counter.ts";
import { logRestores } from "../../src/crdt/log-restore.ts";
import { itemsOf, logAppend, logDelete, logKeyRef } from "../../src/crdt/log.ts";
import {
  decodeErasedEntries,
  encodeErasedEntries,
  encodeErasure,
  erasureParts,
  historyName,
  typedKeyOf,
} from "../../src/history/erasure-rows.ts";
import { keepSwept } from "../../src/history/sliced-erasure.ts";
import { encodeEntry, type Entry } from "../../src/state/format/entry.ts";
import { firstSweep, progressKey } from "../../src/state/storage/sweep-rows.ts";
import type { Write } from "../../src/state/write.ts";
import { Node, ns, text } from "../crdt/writing-node.ts";
import { steppedClock } from "../support/stepped-clock.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { openState, register, somePeer, testWriter, wallMs } from "../../harness/state.ts";

const keyRef = logKeyRef(ns, "k");
const eraser = { stamp: 5n, author: undefined };

function keeping(name: string, bytes = 2 ** 24): Node {
  const node = new Node(name);
  node.state.keepHistory({ ageMs: 1e6, bytes }, wallMs - 1);
  return node;
}

function entry(index: number, bytes = 1, hash = 7) {
  const encoded = encodeEntry({ ...keyRef, body: new Uint8Array(bytes) });
  return {
    writer: new Uint8Array(40),
    stamp: 1n,
    index,
    hash: new Uint8Array(32).fill(hash),
    encoded,
  };
}

const indexesIn = (...versions: ReturnType<typeof erasureParts>): number[] =>
  Array.from(decodeErasedEntries(versions), ({ index }) => index);

test("the list of erasures ends at one with the timestamp 0, which any writer can send", () => {
  const { erasures } = keeping("ann").state;
  for (const stamp of [0n, 5n]) erasures.keep(keyRef, stamp, [entry(0)]);
  expect(Array.from(erasures.of(keyRef).take(3), ({ stamp }) => stamp)).toEqual([5n, 0n]);
});

test("an erasure whose first part has expired is not listed", () => {
  const { state, store } = keeping("ann");
  const [version] = erasureParts(eraser, encodeErasedEntries([entry(0)]), 7, 1);
  const part = { name: historyName(keyRef), version: version!, replacedMs: wallMs };
  store.transaction((tx) => state.history.add(tx, part));
  expect([[...state.erasures.of(keyRef)], state.history.bytes > 0]).toEqual([[], true]);
});

test("a member whose write only follows a deletion is not named as the eraser", () => {
  const [ann, bob] = [keeping("ann"), keeping("bob")];
  ann.write(counterAdd("k", 1n));
  bob.take(ann);
  bob.write(counterDelete("k"));
  const cat = keeping("cat");
  cat.take(bob);
  cat.write(counterAdd("k", 1n));
  ann.take(cat);
  const erasures = ann.state.erasures.of({ namespace: ns, type: "counter", key: "k" });
  expect(Array.from(erasures, ({ author }) => author)).toEqual([undefined]);
});

test("an erasure is read whole, or skipped without its beginning, or fails without its end", () => {
  const [first, second, third] = encodeErasure(
    eraser,
    [0, 1, 2].map((index) => entry(index, 200_000)),
  ) as [never, never, never];
  const other = encodeErasure(eraser, [entry(9, 1, 8)]);
  expect(indexesIn(first, second, third, ...other)).toEqual([0, 1, 2, 9]);
  expect(indexesIn(second, third, ...other)).toEqual([9]);
  for (const parts of [
    [first, second],
    [first, third],
    [first, ...other],
  ])
    expect(() => indexesIn(...parts)).toThrow("only a part");
  expect(encodeErasure(eraser, [])).toEqual([]);
});

test("malformed parts are skipped, and so is what follows the stated number of entries", () => {
  const counted = (count: number, rest: Uint8Array) =>
    erasureParts(eraser, new BinaryWriter().u32(count).bytes(rest).finish(), 1, 0);
  const two = encodeErasedEntries([entry(0), entry(1)]);
  expect(indexesIn(...counted(1, two), ...erasureParts(eraser, two, 1, 1))).toEqual([0]);
  expect(indexesIn(...erasureParts(eraser, Uint8Array.of(1), 1, 0))).toEqual([]);
  expect(indexesIn(...counted(2, new Uint8Array(0)), ...erasureParts(eraser, two, 1, 2))).toEqual(
    [],
  );
  expect(indexesIn(...erasureParts(eraser, counted(2, two)[0]!.body!, 1, 1))).toEqual([]);
  expect(
    indexesIn(...counted(1, new Uint8Array(1e6)), ...encodeErasure(eraser, [entry(9)])),
  ).toEqual([]);
});

test("an entry says whether an undo has erased it, also in the way of 0.9.0", () => {
  const entries = [{ ...entry(3), isByUndo: true }, entry(1, 1, 0), entry(1), entry(0, 1, 0)];
  const read = Array.from(
    decodeErasedEntries(encodeErasure(eraser, entries)),
    ({ index, isByUndo }) => [index, isByUndo],
  );
  expect(read).toEqual([
    [3, true],
    [1, true],
    [1, false],
    [0, false],
  ]);
});

/** Ann sweeps two entries at a time. Bob has seen her first item, but not her second. */
function unseenDeletion(
  type: "log" | "doc",
  { spareBytes = Infinity, unseenBytes = 1, isOn = true } = {},
) {
  const [store, clock, bob] = [memoryStore(), steppedClock(), new Node("bob")];
  const state = openState(store, {
    writer: testWriter("ann"),
    sweepSlice: { entries: 2, bytes: Infinity },
  });
  state.keepHistory({ ageMs: isOn ? 1e6 : 0, bytes: 2 ** 24 }, wallMs - 1);
  state.commits.sweeper.start({ clock, onError: (error) => expect.unreachable(error.message) });
  store.spareBytes = () => spareBytes;
  const item = (line: string): Entry => ({ ...keyRef, type, body: Buffer.from(`\0${line}`) });
  const write = (each: Write) =>
    state.author.write([{ namespace: ns, entries: [each] }], wallMs)[0]!.bundle;
  bob.state.ingest(write(item("seen")), somePeer, wallMs);
  for (let left = Math.ceil(unseenBytes / 200_000); left > 0; left--)
    write(item("unseen".padEnd(Math.min(unseenBytes, 200_000))));
  bob.write(...["a", "b", "c", "d"].map(item), {
    ...logDelete("k"),
    type,
    make: (_, { stamp }) => ({ ...keyRef, type, epoch: stamp }),
  });
  state.ingestAll(bob.bundles, somePeer, wallMs);
  const erased = (): number =>
    [...state.erasures.of({ ...keyRef, type })].flatMap((erasure) =>
      [...erasure.entries()].flatMap(itemsOf),
    ).length;
  /** Returns the number of entries that are kept, and of those that never expire. */
  const finish = (): number[] => {
    state.commits.sweeper.finish();
    const kept = erased();
    while (state.history.prune(wallMs + 1e7));
    return [kept, erased()];
  };
  return { store, state, clock, finish, write };
}

test.each([
  ["log", {}, [6, 1], 0],
  ["doc", {}, [6, 6], 0],
  ["log", { isOn: false }, [0, 0], 0],
  ["log", { spareBytes: 0 }, [1, 1], 0],
  ["doc", { spareBytes: 0 }, [0, 0], 1],
  ["log", { spareBytes: 0, unseenBytes: 1_200_000 }, [0, 0], 1],
  ["log", { spareBytes: 2_401_700, unseenBytes: 1_200_000 }, [6, 6], 0],
] as const)(
  "of a %s with %j, the history keeps and holds %j entries",
  (type, options, counts, refused) => {
    const { state, finish } = unseenDeletion(type, options);
    expect([finish(), state.history.unseen.totals().refused]).toEqual([counts, refused]);
    expect(Array.from(state.history.unseen.list(), ({ bytes }) => bytes < 200)).toEqual(
      counts[1] > 0 ? [!("unseenBytes" in options)] : [],
    );
  },
);

test.each([
  ["log", [1, 1]],
  ["doc", [0, 0]],
] as const)(
  "a disk that fills up during the sweep of a %s leaves %j entries, and no part for good",
  (type, counts) => {
    const { store, state, clock, finish } = unseenDeletion(type);
    while ([...state.history.sizesIn(ns)].length === 0) clock.step();
    store.spaceProblem = () => new CoterieError("STORE_FULL", "full");
    expect([finish(), [...state.history.sizesIn(ns)].length]).toEqual([counts, 2 * counts[0]]);
  },
);

test("a copy that was given up is not resumed, and a planned one is not planned again", () => {
  const full = unseenDeletion("log", { spareBytes: 0, unseenBytes: 1_200_000 });
  while (full.store.get(progressKey(keyRef)) === undefined) full.clock.step();
  full.store.spareBytes = () => Infinity;
  full.store.spaceProblem = () => new CoterieError("STORE_FULL", "full");
  expect(full.finish()).toEqual([0, 0]);
  const { store, state, clock, finish } = unseenDeletion("log", { spareBytes: 0 });
  while (store.get(progressKey(keyRef)) === undefined) clock.step();
  store.spareBytes = () => Infinity;
  const keeper = keepSwept(store, state.erasures, firstSweep(store)!);
  expect([[...keeper.plan([[]])], finish(), state.history.bytes]).toEqual([[], [1, 1], 0]);
  const unkept = keepSwept(store, state.erasures, {
    keyRef,
    entry: { ...keyRef, epoch: 1n },
    writer: state.author.writer,
    stamp: 1n,
    keepsHistory: false,
  });
  expect([...unkept.plan([[]])]).toEqual([]);
});

test("without room, no part of the seen items is stored", () => {
  const { state } = unseenDeletion("log", { spareBytes: 0 });
  state.commits.sweeper.finish();
  expect(state.history.bytes).toBe(0);
});

test("a sweep that 0.9.0 has begun is continued", () => {
  const { store, state, clock, finish } = unseenDeletion("doc");
  while ([...state.history.sizesIn(ns)].length === 0) clock.step();
  const key = progressKey({ ...keyRef, type: "doc" });
  store.transaction((tx) => tx.put(key, tx.get(key)!.slice(0, 1 + 4 + 4 + 6 + 8)));
  expect(finish()).toEqual([6, 6]);
});

test("a release queues only what was held, and a seen deletion holds nothing", () => {
  const { state, write } = unseenDeletion("log");
  state.commits.sweeper.finish();
  state.history.release([...state.history.unseen.list()][0]!);
  expect(state.history.bytes).toBe(state.history.sizesIn(ns).reduce((sum, bytes) => sum + bytes));
  for (const each of [logAppend("k", text("x")), logDelete("k")]) write(each);
  expect([[...state.erasures.of(keyRef)].length, state.history.unseen.totals().holds]).toEqual([
    2, 0,
  ]);
});

test("a seen log is one erasure, which is not kept at all without room", () => {
  const kept = (spareBytes: number): number => {
    const [ann, bob] = [keeping("ann"), new Node("bob")];
    ann.store.spareBytes = () => spareBytes;
    bob.write(logAppend("k", text("b")));
    ann.take(bob);
    ann.write(logAppend("k", text("a")), logDelete("k"));
    expect(ann.state.history.unseen.totals().refused).toBe(0);
    return [...ann.state.history.sizesIn(ns)].length;
  };
  expect([kept(Infinity), kept(0)]).toEqual([2, 0]);
});

test("only logs and documents of users are kept in slices, and only by a history that is on", () => {
  const [ann, off] = [keeping("ann"), new Node("off")];
  const path = { ...keyRef, type: "path" };
  ann.write(
    { ...path, body: Uint8Array.of(0) },
    { ...logDelete("k"), type: "path", make: (_, { stamp }) => ({ ...path, epoch: stamp }) },
  );
  ann.write(counterAdd("k", 1n), counterDelete("k"));
  expect([[...ann.state.history.sizesIn(ns)].length, off.state.history.canKeep(0)]).toEqual([
    1,
    false,
  ]);
});

test("a hold has no restored item, and an unknown eraser stays unknown", () => {
  const [ann, bob] = [keeping("ann"), new Node("bob")];
  ann.write(logAppend("k", text("old")), logDelete("k"));
  bob.take(ann);
  const items = [...ann.state.erasures.of(keyRef)][0]!.entries().flatMap(itemsOf).toArray();
  ann.write(...logRestores(ann.state, keyRef, [items], () => {}), logAppend("k", text("unseen")));
  bob.nowMs += 1_000;
  bob.write(logAppend("k", text("b")), logDelete("k"), logAppend("k", text("c")));
  ann.state.ingest(bob.bundles.at(-1)!, somePeer, bob.nowMs);
  while (ann.state.history.prune(wallMs + 1e9));
  const kept = Array.from(ann.state.erasures.of(keyRef), (each) => [
    each.author,
    [...each.entries()].length,
  ]);
  expect(kept).toEqual([[undefined, 1]]);
});

test("a released erasure can be large, but a released value cannot", () => {
  const [ann, bob] = [keeping("ann", 100_000), new Node("bob")];
  bob.nowMs += 1_000;
  ann.write(logAppend("k", text("x".repeat(60_000))));
  bob.write(logAppend("k", text("b")), logDelete("k"));
  const release = (): void => {
    ann.take(bob);
    ann.state.history.release([...ann.state.history.unseen.list()][0]!);
  };
  release();
  ann.write(register("k", "x".repeat(60_000)));
  bob.nowMs += 1_000;
  bob.write(register("k", "theirs"));
  release();
  ann.store.spaceProblem = () => new CoterieError("STORE_FULL", "full");
  ann.state.history.prune(wallMs);
  expect([...ann.state.history.sizesIn(ns)].filter((bytes) => bytes > 60_000)).toHaveLength(1);
  expect([...ann.state.history.versionsOf({ namespace: ns, key: "k" })]).toHaveLength(1);
});

test("the name of a plain key is no erasure's, whatever it contains", () => {
  expect(typedKeyOf({ namespace: ns, key: "a\u0001b" })).toMatchObject({
    type: "register",
    key: "a\u0001b",
  });
});
