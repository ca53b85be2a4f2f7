/** A node that deletes logs in slices must look like one that deletes them at once, at every step and after a crash at any. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { CoterieError } from "../../../src/core/errors.ts";
import { logAppendAll } from "../../../src/crdt/log-bulk.ts";
import {
  itemsOf,
  logAppend,
  logCompact,
  logDelete,
  logKeyRef,
  logPages,
} from "../../../src/crdt/log.ts";
import { deleteInSlices } from "../../../src/features/data/delete-in-slices.ts";
import type { StateWithHistory } from "../../../src/history/state-with-history.ts";
import { systemClock } from "../../../src/host/system.ts";
import { firstSweep } from "../../../src/state/storage/sweep-rows.ts";
import type { Write } from "../../../src/state/write.ts";
import { Node, ns, text } from "../../crdt/writing-node.ts";
import { countingStore } from "../../support/counting-store.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { steppedClock } from "../../support/stepped-clock.ts";
import { scaled } from "../../../harness/suite.ts";
import { checkTables } from "../check-tables.ts";
import {
  dump,
  makeBatch,
  openState,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
} from "../../../harness/state.ts";
import { peerIdOf } from "../../../src/core/ids.ts";
import { encodeValue } from "../../../src/core/value.ts";
import { counterAdd, counterDelete } from "../../../src/crdt/counter.ts";
import { noteConfirmation } from "../../../src/state/deletions/confirmations.ts";
import type { Entry } from "../../../src/state/format/entry.ts";
import { lastBatchNumber } from "../../../src/state/storage/batch-log.ts";

const keyRef = logKeyRef(ns, "k");
const textOf = ({ body }: { body: Uint8Array }) => Buffer.from(body.subarray(1)).toString();
const lines = (count: number, from = 0) =>
  Array.from({ length: count }, (_, at) => text(`${from + at}`));
const appends = (count: number, from = 0) => lines(count, from).map((line) => logAppend("k", line));

/** Without `entries`, it has no sweeps. */
function ann({ entries = 0, historyBytes = 2 ** 20, store = memoryStore() } = {}) {
  const clock = steppedClock();
  const errors: CoterieError[] = [];
  const open = (): StateWithHistory => {
    const state = openState(store, {
      writer: testWriter("ann"),
      sweepSlice: { entries, bytes: Infinity },
    });
    state.keepHistory({ ageMs: 86_400_000, bytes: historyBytes }, wallMs - 1);
    if (entries > 0) state.commits.sweeper.start({ clock, onError: (error) => errors.push(error) });
    return state;
  };
  const node = {
    state: open(),
    store,
    clock,
    errors,
    write: (...writes: Write[]) =>
      writes.map(
        (write) => node.state.author.write([{ namespace: ns, entries: [write] }], wallMs)[0]!,
      ),
    take: (...bundles: Uint8Array[]) => node.state.ingestAll(bundles, somePeer, wallMs),
    /** A crash: the timers of the last run never fire. */
    restart() {
      clock.cancelAll();
      node.state = open();
    },
    settle() {
      for (let steps = 0; clock.step(); steps++) expect(steps).toBeLessThan(10_000);
    },
  };
  return node;
}
type Ann = ReturnType<typeof ann>;

const itemsIn = ({ state }: Pick<Ann, "state">) =>
  [...logPages(state, keyRef, { items: 5, bytes: 1e6 })].flat().map(textOf);
const hashes = ({ state }: Ann) => Array.from(state.live(keyRef), ({ hash }) => hash.toHex());
const erased = ({ state }: Ann) =>
  Array.from(state.erasures.of(keyRef), ({ stamp, author, entries }) => {
    return { stamp, author, items: [...entries()].flatMap(itemsOf).map(textOf).toSorted() };
  });
const holds = ({ state }: Pick<Ann, "state">) =>
  Array.from(state.history.unseen.list(), ({ stamp, unproven }) => ({ stamp, unproven }));
const ownWriters = ({ state }: Ann) => [state.author.writer.toHex()];

const step = fc.record({
  kind: fc.constantFrom(
    "append",
    "append",
    "bulk",
    "compact",
    "delete",
    "take",
    "take",
    "last",
    "slice",
    "slice",
    "restart",
  ),
  by: fc.nat(2),
  from: fc.nat(2),
  count: fc.integer({ min: 1, max: 20 }),
});

test("reads, history and holds are those of a deletion at once, whatever happens between slices", async () => {
  let swept = 0;
  const property = fc.property(fc.array(step, { minLength: 20, maxLength: 40 }), (steps) => {
    const twins = [ann(), ann({ entries: 3 })] as const;
    const [plain, sliced] = twins;
    const others = ["bob", "cat"].map(withHistory);
    const bundles = [[] as Uint8Array[], ...others.map((other) => other.bundles)];
    const write = (by: number, writes: () => Write[]): void => {
      if (by > 0) return others[by - 1]!.write(...writes());
      const [written] = twins.map((twin) => twin.write(...writes()));
      bundles[0]!.push(
        ...written!.filter(({ entries }) => entries > 0).map(({ bundle }) => bundle),
      );
    };
    for (const [at, { kind, by, from, count }] of steps.entries()) {
      const sent = kind === "last" ? bundles[from]!.slice(-1) : bundles[from]!;
      if (kind === "append") write(by, () => appends(count, 100 * at));
      else if (kind === "bulk")
        write(by, () => logAppendAll("k", lines(70, 100 * at)).map((each) => each.write));
      else if (kind === "compact") write(by, () => [logCompact("k")]);
      else if (kind === "delete") write(by, () => [logDelete("k")]);
      else if (kind === "slice") for (let left = count; left > 0; left--) sliced.clock.step();
      else if (kind === "restart") for (const twin of twins) twin.restart();
      else if (by > 0) others[by - 1]!.state.ingestAll(sent, somePeer, wallMs);
      else for (const twin of twins) twin.take(...sent);
      if (firstSweep(sliced.store) !== undefined) swept++;
      expect(hashes(sliced)).toEqual(hashes(plain));
      expect(itemsIn(sliced)).toEqual(itemsIn(plain));
      for (const erasure of erased(sliced)) expect(erased(plain)).toContainEqual(erasure);
    }
    sliced.settle();
    expect([erased(sliced), holds(sliced)]).toEqual([erased(plain), holds(plain)]);
    expect(checkTables(sliced.store, ownWriters(sliced))).toHaveLength(hashes(plain).length);
    expect(
      dump(sliced.store).filter((row) => row.includes(Buffer.from("sweeps/").toHex())),
    ).toEqual([]);
  });
  await fc.assert(property, { numRuns: scaled(75) });
  expect(swept).toBeGreaterThan(0);
});

/** Bob deletes a log of 20 items of his own, and has not seen Ann's 10. */
function unseenDeletion(node: Ann): void {
  const bob = new Node("bob");
  bob.write(...appends(20, 100));
  node.write(...appends(10));
  node.take(...bob.bundles);
  bob.write(logDelete("k"));
  node.take(bob.bundles.at(-1)!);
}

test.for([
  { historyBytes: 100_000, spareBytes: Infinity, items: 30, held: 10 },
  { historyBytes: 3_000, spareBytes: Infinity, items: 30, held: 10 },
  { historyBytes: 500, spareBytes: Infinity, items: 30, held: 0 },
  { historyBytes: 100_000, spareBytes: 4_000, items: 10, held: 10 },
])(
  "a history of $historyBytes bytes with $spareBytes spare keeps $items items and holds $held, after a crash at any step",
  ({ historyBytes, spareBytes, items, held }) => {
    for (let steps = 0; steps < 24; steps++) {
      const node = ann({ entries: 3, historyBytes });
      node.store.spareBytes = () => spareBytes;
      unseenDeletion(node);
      for (let left = steps; left > 0; left--) node.clock.step();
      node.restart();
      expect([itemsIn(node), node.state.valueCount(ns)]).toEqual([[], 0]);
      expect(erased(node).flatMap((each) => each.items)).toHaveLength(items);
      while (node.state.history.prune(wallMs + 1e10));
      expect(erased(node).flatMap((each) => each.items)).toHaveLength(held);
      expect(node.state.history.unseen.totals().refused).toBe(Number(held === 0));
      for (const hold of node.state.history.unseen.list().toArray())
        node.state.history.release(hold);
      while (node.state.history.prune(wallMs + 1e10));
      expect([...node.state.history.sizesIn(ns)]).toEqual([]);
    }
  },
);

test("a disk that fills up during a sweep ends the copy, but not the sweep", () => {
  const node = ann({ entries: 3 });
  node.write(...appends(30), logDelete("k"));
  while (node.state.history.bytes === 0) node.clock.step();
  const { bytes } = node.state.history;
  node.store.spaceProblem = () => new CoterieError("STORE_FULL", "full");
  node.settle();
  expect([node.state.valueCount(ns), node.state.history.bytes, erased(node)]).toEqual([
    0,
    bytes,
    [],
  ]);
});

test("unseen items that find no room among the holds expire like others", () => {
  const node = ann({ entries: 3, historyBytes: 10_000 });
  const name = { namespace: ns, key: "other" };
  const hold = {
    name,
    stamp: 1n,
    isRequested: false,
    noticeMs: 0,
    unproven: new Map(),
    bytes: 9_900,
  } as const;
  node.store.transaction((tx) => node.state.history.unseen.add(tx, hold, Infinity));
  unseenDeletion(node);
  node.settle();
  expect([erased(node)[0]!.items.length, holds(node).length]).toEqual([30, 1]);
  while (node.state.history.prune(wallMs + 1e10));
  expect([...node.state.history.sizesIn(ns)]).toEqual([]);
});

test("no step reads more rows for a longer log", async () => {
  const mostRows = async (count: number): Promise<number> => {
    const counter = countingStore();
    const node = ann({ entries: 20, store: counter.store });
    const bob = new Node("bob");
    for (let at = 0; at < count; at += 10) bob.writeBatch(...appends(10, at));
    node.take(...bob.bundles);
    let most = 0;
    const measure = <T>(work: () => T): T => {
      const before = counter.rows;
      const result = work();
      most = Math.max(most, counter.rows - before);
      return result;
    };
    const write = async (_: string, writes: readonly Write[]) =>
      measure(() => node.write(...writes))[0]!.stamp;
    const open = {
      state: node.state,
      node: { write, onChange: () => () => undefined },
      namespace: ns,
    };
    const deleted = deleteInSlices({ ...open, clock: systemClock }, logDelete("k"));
    await expect.poll(() => node.state.commits.sweeper.busy !== undefined).toBe(true);
    measure(() => node.write(logAppend("k", text("new"))));
    expect(measure(() => itemsIn(node))).toEqual(["new"]);
    while (measure(() => node.clock.step()));
    await deleted;
    expect(erased(node)[0]!.items).toHaveLength(count);
    return most;
  };
  expect(await mostRows(1_000)).toBeLessThan(1.5 * (await mostRows(100)));
});

test("a deletion that was surveyed in slices proves to the author that it had seen the items", async () => {
  const node = ann({ entries: 3 });
  const bob = withHistory("bob");
  bob.write(...appends(20));
  node.take(...bob.bundles);
  const write = async (_: string, writes: readonly Write[]) => {
    const [{ bundle, stamp }] = node.write(...writes) as [ReturnType<Ann["write"]>[0]];
    bob.state.ingest(bundle, somePeer, wallMs);
    node.settle();
    return stamp;
  };
  const replication = { write, onChange: () => () => undefined };
  await deleteInSlices(
    { state: node.state, node: replication, namespace: ns, clock: systemClock },
    logDelete("k"),
  );
  expect([bob.log(), holds(bob)]).toEqual([[], []]);
});

test("a sweep that the disk refuses is reported, lets others go on, and ends later", async () => {
  const node = ann({ entries: 3 });
  unseenDeletion(node);
  const { busy } = node.state.commits.sweeper;
  const { transaction } = node.store;
  node.store.transaction = () => {
    throw new CoterieError("STORE_FULL", "full");
  };
  while (node.errors.length === 0) node.clock.step();
  await busy;
  expect(itemsIn(node)).toEqual([]);
  node.store.transaction = transaction;
  node.settle();
  expect([erased(node)[0]!.items.length, node.state.valueCount(ns)]).toEqual([30, 0]);
});

test("a stop leaves no hidden entry, and neither does a correction of the clock", () => {
  const stopped = ann({ entries: 3 });
  unseenDeletion(stopped);
  stopped.state.commits.sweeper.stop();
  expect([stopped.state.valueCount(ns), stopped.clock.step()]).toEqual([0, false]);

  const node = ann({ entries: 3 });
  node.write(...appends(10));
  const aheadMs = 86_400_000;
  for (const write of [logDelete("k"), logAppend("k", text("new"))])
    node.state.author.write([{ namespace: ns, entries: [write] }], wallMs + 2 * aheadMs, false);
  node.state.author.unshared.move({ aheadMs, nowMs: wallMs + aheadMs });
  node.settle();
  expect(itemsIn(node)).toEqual(["new"]);
});

function withHistory(name: string): Node {
  const node = new Node(name);
  node.state.keepHistory({ ageMs: 1e9, bytes: 1e6 }, wallMs - 1);
  return node;
}

/** A batch of a member that follows no rules, or runs 0.8.0 and writes no marks. */
function foreign(ms: number, entry: Partial<Entry>): Uint8Array {
  const entries = [{ class: keyRef.class, type: keyRef.type, key: keyRef.key, ...entry }];
  const [stamp, seq, prev] = [stampOf(wallMs + ms), BigInt(1 + ms), new Uint8Array(32).fill(ms)];
  return makeBatch({
    writer: testWriter("old"),
    namespace: ns,
    entries,
    stamp,
    seq,
    prev,
  }).bundle();
}
const body = (value: string) => encodeValue(text(value));

test("a mark that arrives during the sweep ends the hold, also on a later deletion", () => {
  const [node, bob] = [ann({ entries: 3 }), withHistory("bob")];
  bob.state.ingestAll(
    node.write(...appends(10)).map(({ bundle }) => bundle),
    somePeer,
    wallMs,
  );
  bob.write(logDelete("k"), logAppend("k", text("new")), logDelete("k"));
  node.take(bob.bundles[1]!, bob.bundles[2]!);
  node.settle();
  expect(erased(node).map(({ author, items }) => [author !== undefined, items.length])).toEqual([
    [true, 1],
    [false, 10],
  ]);
  expect(holds(node)).toEqual([]);
});

test.for([0, 1])(
  "without marks, %i items after the eraser's confirmation decide on a hold",
  (later) => {
    const node = ann({ entries: 3 });
    // Checkpoints are surveyed after items, so the latest entry is neither the first nor the last.
    node.write(...appends(20), logCompact("k"), ...appends(2));
    const confirmed = { batchNumber: lastBatchNumber(node.store), stamp: node.state.clock.last };
    noteConfirmation(node.store, peerIdOf(testWriter("old").identity.publicKey), confirmed, 1e9);
    node.write(...appends(later));
    node.take(...[1, 2, 3, 4].map((ms) => foreign(ms, { body: body("theirs") })));
    node.take(foreign(9, { epoch: stampOf(wallMs + 9) }));
    node.settle();
    expect([itemsIn(node), holds(node).length]).toEqual([[], later]);
  },
);

test("a writer's later entries of the old epoch stay hidden, and a reader outlasts the sweep", () => {
  const node = ann({ entries: 1 });
  node.take(...[5, 6].map((ms) => foreign(ms, { body: body("hidden") })));
  const epoch = stampOf(wallMs + 1);
  node.take(...[1, 2].map((ms) => foreign(ms, { epoch, body: body(`${ms}`) })));
  node.write(logAppend("k", text("own")));
  expect(itemsIn(node)).toEqual(["1", "2", "own"]);
  expect([...node.state.live(keyRef, { rows: "items", limit: 2 })]).toHaveLength(2);
  const reader = node.state.live(keyRef);
  reader.next();
  node.settle();
  expect([...reader]).toHaveLength(2);
});

test.for(["the history is off", "the disk is full"])("nothing is kept if %s", (cause) => {
  const node = ann({ entries: 3, historyBytes: cause === "the history is off" ? 0 : 1e6 });
  node.write(...appends(10));
  if (cause === "the disk is full")
    node.store.spaceProblem = () => new CoterieError("STORE_FULL", "full");
  node.write(logDelete("k"));
  node.settle();
  expect([node.state.valueCount(ns), node.state.history.bytes]).toEqual([0, 0]);
});

test("of a document that the disk has no room for, no part is kept, since it would be no text", () => {
  const node = ann({ entries: 3 });
  node.store.spareBytes = () => 3_000;
  node.write({ class: keyRef.class, type: "doc", key: "k", body: body("own") });
  node.take(...lines(30).map((_, at) => foreign(1 + at, { type: "doc", body: body("theirs") })));
  node.take(foreign(99, { type: "doc", epoch: stampOf(wallMs + 99) }));
  node.settle();
  expect([...node.state.erasures.of({ ...keyRef, type: "doc" })]).toEqual([]);
  expect(node.state.history.unseen.totals().refused).toBe(1);
});

test("short logs and other types are deleted at once", () => {
  const node = ann({ entries: 3 });
  for (const name of ["b", "c", "d", "e"]) {
    const other = new Node(name);
    other.write(counterAdd("k", 1n));
    node.take(...other.bundles);
  }
  node.write(...appends(3), logDelete("k"), counterDelete("k"));
  expect([node.state.valueCount(ns), node.state.commits.sweeper.busy]).toEqual([0, undefined]);
});

test("a sweep waits for a disk that lags behind", async () => {
  const node = ann({ entries: 3 });
  unseenDeletion(node);
  const caughtUp = Promise.withResolvers<void>();
  node.store.congestion = () => caughtUp.promise;
  node.settle();
  expect(node.state.valueCount(ns)).toBe(30);
  delete node.store.congestion;
  caughtUp.resolve();
  await caughtUp.promise;
  node.settle();
  expect(node.state.valueCount(ns)).toBe(0);
});
