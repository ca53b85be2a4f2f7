/** What a store vouches for, across restarts and rollbacks. `npm run sim -- --years` has whole groups. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Store } from "../../../src/core/ports.ts";
import { syncLimits } from "../../../src/reconciliation/limits.ts";
import { VersionExchange } from "../../../src/reconciliation/version-exchange.ts";
import { noncesInPlace } from "../../../src/state/author/lasting-writer.ts";
import { timestampMax } from "../../../src/state/hybrid-clock.ts";
import { stateLimits } from "../../../src/state/limits.ts";
import { metaKeys, renewStoreId } from "../../../src/state/storage/metadata.ts";
import { noteRunning } from "../../../src/state/author/pauses.ts";
import { metaKey } from "../../../src/state/storage/tables.ts";
import {
  encodeVersion,
  laterSpanName,
  versionKey,
  VersionVector,
  vouchesFor,
  vouchingOf,
} from "../../../src/state/deletions/version-vector.ts";
import type { WriterStamp } from "../../../src/state/write.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { bySuite } from "../../../harness/suite.ts";
import { openState, register, somePeer, stampOf, wallMs } from "../../../harness/state.ts";

const minuteMs = 60_000;
const dayMs = 86_400_000;

function copyOf(store: Store): Store {
  const copy = memoryStore();
  const rows = [...store.range({ from: Uint8Array.of(0), to: Uint8Array.of(0xff) })];
  copy.transaction((tx) => rows.forEach(({ key, value }) => tx.put(key, value)));
  return copy;
}

class Machine {
  readonly random = seededRandom(1);
  store: Store = memoryStore();
  state = openState(this.store, this);
  nowMs = wallMs;

  restart(afterMs: number, store = this.store) {
    this.nowMs += afterMs;
    this.store = store;
    this.state = openState(store, this);
    this.state.author.onStart(this.nowMs);
  }

  put(isShared = true) {
    const batch = { namespace: "default", entries: [register("k", "v")] };
    const [written] = this.state.author.write([batch], ++this.nowMs, isShared);
    return { ...written!, writer: this.state.author.writer };
  }

  get vector() {
    return new VersionVector(this.store, () => this.state.author.writer);
  }
}

test("a store vouches for exactly the values of its own past, whichever snapshots it returns to", async () => {
  const step = fc.constantFrom(
    "put",
    "put",
    "put alone",
    "share",
    "restart",
    "snapshot",
    "roll back",
  );
  const steps = fc.array(fc.tuple(step, fc.nat(1_000)), { minLength: 10, maxLength: 40 });
  const property = fc.property(steps, (life) => {
    const ann = new Machine();
    const all = [ann.put()];
    let past = [...all];
    const snapshots = [{ store: copyOf(ann.store), past }];
    for (const [kind, number] of life) {
      if (kind === "share") ann.state.author.unshared.share();
      else if (kind === "restart") ann.restart(number);
      else if (kind === "snapshot") snapshots.push({ store: copyOf(ann.store), past });
      else if (kind === "roll back") {
        const snapshot = snapshots[number % snapshots.length]!;
        ann.restart(number, copyOf(snapshot.store));
        past = snapshot.past;
      } else {
        all.push(ann.put(kind === "put"));
        past = [...past, all.at(-1)!];
      }
    }
    ann.state.author.unshared.share();
    const sent = vouchingOf(ann.vector.next(1_000));
    for (const value of all) {
      expect(vouchesFor(ann.store, value)).toBe(past.includes(value));
      expect(sent(value)).toBe(past.includes(value));
    }
  });
  await fc.assert(property, { numRuns: bySuite(30, 500) });
});

test.for([
  ["it has kept running", 60 * minuteMs, true],
  ["its clock has jumped, as in a resumed snapshot", minuteMs, false],
] as const)(
  "a store vouches for the hour between two writes only without a break: %s",
  ([, ranMs, vouches]) => {
    const ann = new Machine();
    const { writer } = ann.put();
    ann.nowMs += 60 * minuteMs;
    ann.state.author.onRunning({ wallMs: () => ann.nowMs, monotonicMs: () => 0 }, ranMs);
    ann.put();
    expect(vouchesFor(ann.store, { writer, stamp: stampOf(wallMs + minuteMs) })).toBe(vouches);
  },
);

test("an open batch from before a start is not vouched for, since a snapshot may have only part of it", () => {
  const ann = new Machine();
  const stamp = ann.state.author.writeUnsigned("default", register("open", "v"), wallMs)!;
  ann.restart(1_000);
  const later = ann.put();
  expect(vouchesFor(ann.store, { ...later, stamp })).toBe(false);
  expect(vouchesFor(ann.store, later)).toBe(true);
});

test("unshared writes vouch for no earlier time, to which a copy of the store may have moved them", () => {
  const ann = new Machine();
  const value = ann.put(false);
  ann.state.author.unshared.share();
  expect(vouchesFor(ann.store, value)).toBe(true);
  expect(vouchesFor(ann.store, { ...value, stamp: value.stamp - 1n })).toBe(false);
});

test("unshared writes are not vouched for until they are shared", () => {
  const ann = new Machine();
  expect(vouchesFor(ann.store, ann.put(false))).toBe(false);
});

test("a store that was repaired does not vouch for its unshared writes, which it may have lost", () => {
  const ann = new Machine();
  const value = ann.put(false);
  ann.store.transaction((tx) => renewStoreId(tx, ann.random));
  ann.state.author.unshared.share();
  expect(vouchesFor(ann.store, value)).toBe(false);
});

test("a span of unshared writes ends where an earlier release has moved them", () => {
  const ann = new Machine();
  const [first, last] = [ann.put(false), ann.put(false)];
  ann.store.transaction((tx) => tx.put(metaKeys.stamp, encodeVersion(first.stamp)));
  ann.state.author.unshared.share();
  expect([first, last].map((value) => vouchesFor(ann.store, value))).toEqual([true, false]);
});

test("a new writer id does not extend the span of the one before it", () => {
  const ann = new Machine();
  const before = ann.put();
  ann.state.author.renewWriter();
  const after = ann.put();
  expect(vouchesFor(ann.store, after)).toBe(true);
  expect(vouchesFor(ann.store, { ...before, stamp: after.stamp })).toBe(false);
});

test("a merged vector covers only the values that the session compared", () => {
  const [ann, bob] = [new Machine(), new Machine()];
  const values = [ann.put(), ann.put(), ann.put()];
  ann.restart(1_000);
  values.push(ann.put());
  bob.vector.merge(ann.vector.next(10), values[1]!.stamp);
  const sent = vouchingOf(bob.vector.next(10));
  for (const vouches of [sent, (value: WriterStamp) => vouchesFor(bob.store, value)])
    expect(values.map(vouches)).toEqual([true, true, false, false]);
});

test("a store of 0.5.0 keeps vouching for what it wrote before the upgrade, and no further", () => {
  const ann = new Machine();
  const before = ann.put();
  ann.store.transaction((tx) => {
    for (const key of [metaKey("spans/1"), versionKey(before.writer)]) tx.remove(key);
  });
  for (let start = 0; start < 2; start++) {
    ann.restart(minuteMs);
    ann.put();
  }
  expect(vouchesFor(ann.store, before)).toBe(true);
  expect(vouchesFor(ann.store, { ...before, stamp: before.stamp + 1n })).toBe(false);
});

test.for(
  bySuite(
    [[0.5, 1]],
    [
      [0.5, 1],
      [40, 40],
    ],
  ),
)(
  "1,000 restarts, %s days apart, leave vectors and hellos bounded, with %s writers",
  ([days, writers]) => {
    const [ann, bob] = [new Machine(), new Machine()];
    const values = [ann.put()];
    for (let start = 1; start <= 1_000; start++) {
      ann.restart(days! * dayMs);
      values.push(ann.put());
      if (start % 100 === 0) bob.vector.merge(ann.vector.next(10_000), timestampMax);
    }
    for (const { vector, store } of [ann, bob]) {
      const exchange = new VersionExchange(vector, () => 30 * dayMs);
      const names = new Set(
        exchange
          .pages()
          .flat()
          .map(({ writer }) => writer.join()),
      );
      expect(names.size).toBe(stateLimits.spansPerWriterMax + writers!);
      const { versions } = exchange.forHello(ann.nowMs, { own: true, peer: true });
      expect(versions.length).toBeLessThanOrEqual(syncLimits.syncVersionsMax);
      expect(values.slice(-500).every((value) => vouchesFor(store, value))).toBe(true);
    }
  },
);

test("the spans of many writers are bounded together, and the oldest go", () => {
  const { random, store, vector } = new Machine();
  const values = Array.from({ length: stateLimits.spansMax + 10 }, (_, index) => {
    return { writer: random.bytes(40), stamp: stampOf(wallMs + index) };
  });
  vector.merge(
    values.map((value) => ({ ...value, writer: laterSpanName(value) })),
    timestampMax,
  );
  expect(values.filter((value) => !vouchesFor(store, value))).toEqual(values.slice(0, 10));
});

test("idle weeks are no pause", () => {
  const ann = new Machine();
  const { writer } = ann.put();
  noteRunning(ann.store, wallMs + 35 * dayMs);
  ann.restart(35 * dayMs + minuteMs);
  expect(ann.state.author.writer).toEqual(writer);
});

test("a long pause keeps a store's votes, until a write from that time shows that it was a rollback", () => {
  const ann = new Machine();
  const remembered = ann.put();
  const snapshot = copyOf(ann.store);
  const forgotten = ann.put();
  ann.restart(35 * dayMs, snapshot);
  expect(ann.state.author.writer).not.toEqual(remembered.writer);
  ann.state.ingest(remembered.bundle, somePeer, ann.nowMs);
  expect(noncesInPlace(ann.store)).toHaveLength(2);
  ann.state.ingest(forgotten.bundle, somePeer, ann.nowMs);
  expect(noncesInPlace(ann.store)).toHaveLength(1);
});
