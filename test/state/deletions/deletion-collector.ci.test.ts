import { expect, onTestFinished, test } from "vitest";
import { counterAdd, counterDelete } from "../../../src/crdt/counter.ts";
import { StateWithHistory } from "../../../src/history/state-with-history.ts";
import { lastBatchNumber } from "../../../src/state/storage/batch-log.ts";
import { noteConfirmation } from "../../../src/state/deletions/confirmations.ts";
import { archivedDeletion } from "../../../src/state/deletions/deletion-archive.ts";
import { DeletionCollector } from "../../../src/state/deletions/deletion-collector.ts";
import {
  deletionKey,
  deletionRow,
  oldestDeletions,
  readHorizon,
} from "../../../src/state/storage/deletions.ts";
import type { Entry } from "../../../src/state/format/entry.ts";
import { stateHash } from "../../../src/state/storage/fingerprints.ts";
import { stateLimits } from "../../../src/state/limits.ts";
import { encodeVersion } from "../../../src/state/deletions/version-vector.ts";
import { metaKeys, renewStoreId } from "../../../src/state/storage/metadata.ts";
import { keyRefOf } from "../../../src/state/storage/tables.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { takeViolations } from "../../support/violations.ts";
import {
  makeBatch,
  network,
  register,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
} from "../../../harness/state.ts";

const dayMs = 86_400_000;

function newNode({ quotaBytes = 2 ** 30, members = ["bob"], mayCollect = true } = {}) {
  const store = memoryStore();
  const options = { store, identity: testWriter("ann").identity, network, origin: "here" };
  const state = new StateWithHistory({
    ...options,
    random: seededRandom(1),
    quotaBytes: () => quotaBytes,
  });
  let deleted = 0;
  const errors: string[] = [];
  onTestFinished(() => expect(errors).toEqual([]));
  return {
    store,
    state,
    errors,
    waiting: () => oldestDeletions(store, Infinity).length,
    isArchived: (key: number) => !!archivedDeletion(store, keyRefOf("default", register(`${key}`))),
    delete(count: number, day = 0, batchSize = 1) {
      for (let left = count; left > 0; left -= batchSize) {
        const entries = Array.from({ length: batchSize }, () => register(`${deleted++}`));
        state.author.write([{ namespace: "default", entries }], wallMs + day * dayMs);
      }
    },
    confirm(day: number, member = "bob") {
      const all = { batchNumber: lastBatchNumber(store), stamp: stampOf(wallMs + day * dayMs) };
      noteConfirmation(store, member, all, 0);
    },
    /** Runs the collector until it has nothing more to do. */
    collect(day: number, isOutdated = false) {
      const timers: (() => void)[] = [];
      const collector = new DeletionCollector({
        clock: {
          wallMs: () => wallMs + day * dayMs,
          monotonicMs: () => 0,
          sleep: () => Promise.resolve(),
          after: (delayMs, run) => (delayMs < 1_000 && timers.push(run), () => {}),
        },
        store,
        state,
        gracePeriodMs: () => 30 * dayMs,
        mayCollect: () => mayCollect,
        awaitedMembers: () => members,
        isOutdated: () => isOutdated,
        onCollected: () => {},
        onCommitResult: (error) => void errors.push(error!.code),
      });
      collector.start();
      for (const run of timers) run();
      return collector;
    },
  };
}

test("a deletion waits for the grace period, and then for every member", () => {
  const node = newNode();
  node.delete(1);
  node.confirm(1);
  node.delete(1, 2);
  node.collect(29);
  expect(node.waiting()).toBe(2);
  node.collect(400);
  expect([node.waiting(), node.isArchived(0), node.isArchived(1)]).toEqual([1, true, false]);
  expect(readHorizon(node.store)).toBe(stampOf(wallMs) + 1n);
  node.confirm(400);
  node.collect(400);
  expect(node.waiting()).toBe(0);
});

test("a member whose clock was behind has not confirmed later deletions", () => {
  const node = newNode();
  node.delete(1, 5);
  node.confirm(4);
  node.collect(400);
  expect(node.waiting()).toBe(1);
});

test("an old deletion that arrived after a member's confirmation waits for the next", () => {
  const node = newNode();
  node.delete(1);
  node.confirm(5);
  const late = { writer: testWriter("cat"), stamp: stampOf(wallMs + 1), entries: [register("k")] };
  node.state.ingest(makeBatch(late).bundle(), somePeer, wallMs);
  node.collect(400);
  expect(node.waiting()).toBe(1);
});

test.each(["bob", "cat"])("deletions wait for the slowest member, %s", (slowest) => {
  const node = newNode({ members: ["bob", "cat"] });
  node.delete(1);
  node.delete(1, 5);
  node.confirm(6, slowest === "bob" ? "cat" : "bob");
  node.collect(400);
  expect(node.waiting()).toBe(2);
  node.confirm(4, slowest);
  node.collect(400);
  expect(node.waiting()).toBe(1);
});

test("a repair, which numbers the batches anew, voids all confirmations", () => {
  const node = newNode();
  node.delete(1);
  node.confirm(1);
  node.store.transaction((tx) => renewStoreId(tx, seededRandom(2)));
  node.collect(400);
  expect(node.waiting()).toBe(1);
});

test("nothing is collected for a grace period after a migration", () => {
  const node = newNode({ members: [] });
  node.delete(1);
  const migratedAt = encodeVersion(BigInt(wallMs + 100 * dayMs));
  node.store.transaction((tx) => tx.put(metaKeys.migrated, migratedAt));
  node.collect(129);
  expect(node.waiting()).toBe(1);
  node.collect(130);
  expect(node.waiting()).toBe(0);
});

test("a node that may not collect still follows a neighbour, but neither back nor into the last day", () => {
  const node = newNode({ members: [], mayCollect: false });
  for (const day of [0, 2]) node.delete(1, day);
  const collector = node.collect(400);
  const follow = (day: number) => {
    collector.follow(stampOf(wallMs + day * dayMs), wallMs + 400 * dayMs);
    return [node.waiting(), readHorizon(node.store)];
  };
  expect(node.waiting()).toBe(2);
  for (const day of [1, 0.5, 399.5]) expect(follow(day)).toEqual([1, stampOf(wallMs + dayMs)]);
});

test("a deletion from before the horizon is collected as soon as it has removed its value", () => {
  const node = newNode();
  const old = (ms: number, entry: Entry) =>
    makeBatch({
      writer: testWriter(`${ms}`),
      stamp: stampOf(wallMs + ms),
      entries: [entry],
    }).bundle();
  const collector = node.collect(400);
  const follow = () => collector.follow(stampOf(wallMs + dayMs), wallMs + 400 * dayMs);
  follow();
  node.state.ingestAll([old(0, register("k", "v")), old(1, register("k"))], somePeer, wallMs);
  expect(node.waiting()).toBe(1);
  follow();
  expect(node.waiting()).toBe(0);
});

test("a clock that is set back brings the horizon back to the grace period, whatever was collected", () => {
  const node = newNode({ members: [] });
  node.delete(1, 100);
  node.collect(400);
  node.collect(50);
  expect(readHorizon(node.store)).toBeLessThanOrEqual(stampOf(wallMs + 20 * dayMs));
});

test.each([
  ["a value", register("k", "v")],
  ["the deletion of a counter", counterDelete("c")],
])("nothing is collected if a bug has listed %s among the deletions", (_, entry) => {
  const node = newNode({ members: [] });
  node.delete(1);
  const write = (one: typeof entry) =>
    node.state.author.write([{ namespace: "default", entries: [one] }], wallMs)[0]!;
  write(counterAdd("c", 1n));
  const key = deletionKey(write(entry).stamp, {
    batchNumber: lastBatchNumber(node.store),
    index: 0,
  });
  node.store.transaction((tx) => tx.put(key, deletionRow));
  const before = stateHash(node.state);
  node.collect(400);
  expect(takeViolations()).toEqual(["only deletions that open no epoch are collected"]);
  expect([node.errors.splice(0), stateHash(node.state)]).toEqual([["INTERNAL"], before]);
});

test("the oldest deletions stop waiting at their share of the quota, but not within the grace period", () => {
  const shareBytes = 30_000;
  const node = newNode({ quotaBytes: shareBytes * stateLimits.waitingDeletionsQuotaDivisor });
  node.delete(300);
  node.collect(29);
  expect(node.waiting()).toBe(300);
  node.collect(40);
  expect(node.waiting()).toBeGreaterThan(shareBytes / 400);
  expect(node.waiting()).toBeLessThan(shareBytes / 256);
  expect([node.isArchived(0), node.isArchived(299)]).toEqual([true, false]);
});

test("the archive forgets the oldest deletions once the node has caught up", () => {
  const node = newNode();
  node.delete(stateLimits.archivedDeletions.usually + 200, 0, 100);
  node.confirm(1);
  node.collect(40, true);
  expect(node.isArchived(199)).toBe(true);
  node.collect(40);
  expect([node.isArchived(199), node.isArchived(200)]).toEqual([false, true]);
});

test("the horizon returns after the clock was far behind", () => {
  const node = newNode();
  node.delete(1);
  node.confirm(1);
  node.collect(40);
  const horizon = readHorizon(node.store);
  node.collect(-5_000);
  expect(readHorizon(node.store)).toBeLessThan(horizon);
  node.collect(41);
  expect(readHorizon(node.store)).toBe(horizon);
});
