/** A node that deletes logs in slices must look like one that deletes them at once, at every step and after a crash at any. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { CoterieError } from "../../../src/core/errors.ts";
import { toHex } from "../../../src/core/hex.ts";
import { logAppendAll } from "../../../src/crdt/log-bulk.ts";
import {
  itemsOf,
  logAppend,
  logCompact,
  logDelete,
  logKeyRef,
  logPages,
} from "../../../src/crdt/log.ts";
import { deleteInSlices } from "../../../src/features/delete-in-slices.ts";
import { systemClock } from "../../../src/host/system.ts";
import type { State } from "../../../src/state/state.ts";
import { firstSweep } from "../../../src/state/storage/sweep-rows.ts";
import type { Write } from "../../../src/state/write.ts";
import { Node, ns, text } from "../../crdt/writing-node.ts";
import { countingStore } from "../../support/counting-store.ts";
import { memoryStore } from "../../support/memory-store.ts";
import { steppedClock } from "../../support/stepped-clock.ts";
import { scaled } from "../../support/suite.ts";
import { checkTables } from "../check-tables.ts";
import { dump, openState, somePeer, testWriter, wallMs } from "../fixture.ts";

const keyRef = logKeyRef(ns, "k");
const textOf = ({ body }: { body: Uint8Array }) => Buffer.from(body.subarray(1)).toString();
const lines = (count: number, from = 0) =>
  Array.from({ length: count }, (_, at) => text(`${from + at}`));
const appends = (count: number, from = 0) => lines(count, from).map((line) => logAppend("k", line));

/** Without `entries`, it has no sweeps. */
function ann({ entries = 0, historyBytes = 2 ** 20, store = memoryStore() } = {}) {
  const clock = steppedClock();
  const errors: CoterieError[] = [];
  const open = (): State => {
    const state = openState(store, { writer: testWriter("ann") });
    state.keepHistory({ ageMs: 86_400_000, bytes: historyBytes }, wallMs - 1);
    state.sweeper.slice = { entries, bytes: Infinity };
    if (entries > 0) state.sweeper.start({ clock, onError: (error) => errors.push(error) });
    return state;
  };
  const node = {
    state: open(),
    store,
    clock,
    errors,
    write: (...writes: Write[]) =>
      writes.map((write) => node.state.write([{ namespace: ns, entries: [write] }], wallMs)[0]!),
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
const hashes = ({ state }: Ann) => Array.from(state.live(keyRef), ({ hash }) => toHex(hash));
const erased = ({ state }: Ann) =>
  Array.from(state.erasures.of(keyRef), ({ stamp, author, entries }) => {
    return { stamp, author, items: entries.flatMap(itemsOf).map(textOf).toSorted() };
  });
const holds = ({ state }: Pick<Ann, "state">) =>
  Array.from(state.history.unseen.list(), ({ stamp, unproven }) => ({ stamp, unproven }));
const ownWriters = ({ state }: Ann) => [toHex(state.writer)];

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

test("reads, history and holds are those of a deletion at once, whatever happens between slices", () => {
  let swept = 0;
  const property = fc.property(fc.array(step, { minLength: 20, maxLength: 40 }), (steps) => {
    const twins = [ann(), ann({ entries: 3 })] as const;
    const [plain, sliced] = twins;
    const others = ["bob", "cat"].map((name) => new Node(name));
    for (const other of others) other.state.keepHistory({ ageMs: 1e9, bytes: 1e6 }, wallMs - 1);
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
    expect(dump(sliced.store).filter((row) => row.includes(toHex(Buffer.from("sweeps/"))))).toEqual(
      [],
    );
  });
  fc.assert(property, { numRuns: scaled(150) });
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
  { historyBytes: 100_000, items: 30, held: 1 },
  { historyBytes: 3_000, items: 10, held: 1 },
  { historyBytes: 500, items: 0, held: 0 },
])(
  "a history of $historyBytes bytes keeps $items items, after a crash at any step",
  ({ historyBytes, items, held }) => {
    for (let steps = 0; steps < 24; steps++) {
      const node = ann({ entries: 3, historyBytes });
      unseenDeletion(node);
      for (let left = steps; left > 0; left--) node.clock.step();
      node.restart();
      expect([itemsIn(node), node.state.valueCount(ns)]).toEqual([[], 0]);
      while (node.state.history.prune(wallMs + 1e10));
      expect(erased(node).flatMap((each) => each.items)).toHaveLength(items);
      expect(node.state.history.unseen.totals()).toMatchObject({ holds: held, refused: 1 - held });
      for (const hold of node.state.history.unseen.list().toArray())
        node.state.history.release(hold);
      while (node.state.history.prune(wallMs + 1e10));
      expect([...node.state.history.sizesIn(ns)]).toEqual([]);
    }
  },
);

test("unseen items that find no room among the holds expire like others", () => {
  const node = ann({ entries: 3, historyBytes: 10_000 });
  const name = { namespace: ns, key: "other" };
  const hold = {
    name,
    stamp: 1n,
    eraser: "member",
    noticeMs: 0,
    unproven: new Map(),
    bytes: 9_000,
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
    await expect.poll(() => node.state.sweeper.busy !== undefined).toBe(true);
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
  const bob = new Node("bob");
  bob.state.keepHistory({ ageMs: 1e9, bytes: 1e6 }, wallMs - 1);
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
  const { busy } = node.state.sweeper;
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
  stopped.state.sweeper.stop();
  expect([stopped.state.valueCount(ns), stopped.clock.step()]).toEqual([0, false]);

  const node = ann({ entries: 3 });
  node.write(...appends(10));
  const aheadMs = 86_400_000;
  for (const write of [logDelete("k"), logAppend("k", text("new"))])
    node.state.write([{ namespace: ns, entries: [write] }], wallMs + 2 * aheadMs, false);
  node.state.unshared.move({ aheadMs, nowMs: wallMs + aheadMs });
  node.settle();
  expect(itemsIn(node)).toEqual(["new"]);
});
