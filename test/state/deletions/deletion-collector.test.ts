import { expect, test } from "vitest";
import { lastBatchNumber } from "../../../src/state/storage/batch-log.ts";
import { noteConfirmation } from "../../../src/state/deletions/confirmations.ts";
import { archivedDeletion } from "../../../src/state/deletions/deletion-archive.ts";
import { DeletionCollector } from "../../../src/state/deletions/deletion-collector.ts";
import { oldestDeletions, readHorizon } from "../../../src/state/storage/deletions.ts";
import { stateLimits } from "../../../src/state/limits.ts";
import { State } from "../../../src/state/state.ts";
import { keyRefOf } from "../../../src/state/storage/tables.ts";
import { memoryStore } from "../../support/memory-store.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { network, register, stampOf, testWriter, wallMs } from "../fixture.ts";

const dayMs = 86_400_000;

/** A node with one other member, `bob`. */
function newNode(quotaBytes = 2 ** 30) {
  const store = memoryStore();
  const options = { store, identity: testWriter("ann").identity, network, origin: "here" };
  const state = new State({ ...options, random: seededRandom(1), quotaBytes: () => quotaBytes });
  let deleted = 0;
  return {
    store,
    waiting: () => oldestDeletions(store, Infinity).length,
    isArchived: (key: number) => !!archivedDeletion(store, keyRefOf("default", register(`${key}`))),
    delete(count: number, day = 0, batchSize = 1) {
      for (let left = count; left > 0; left -= batchSize) {
        const entries = Array.from({ length: batchSize }, () => register(`${deleted++}`));
        state.write([{ namespace: "default", entries }], wallMs + day * dayMs);
      }
    },
    confirm(day: number) {
      const all = { batchNumber: lastBatchNumber(store), stamp: stampOf(wallMs + day * dayMs) };
      noteConfirmation(store, "bob", all, 0);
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
        awaitedMembers: () => ["bob"],
        isOutdated: () => isOutdated,
        onCollected: () => {},
        onCommitResult: (error) => expect(error).toBeUndefined(),
      });
      collector.start();
      for (const run of timers) run();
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

test("the oldest deletions stop waiting at their share of the quota, but not within the grace period", () => {
  const shareBytes = 30_000;
  const node = newNode(shareBytes * stateLimits.waitingDeletionsQuotaDivisor);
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
