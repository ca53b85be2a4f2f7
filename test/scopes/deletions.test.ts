/** Whom a copy of a private namespace believes about deletions. `npm run sim -- --years --private` has whole lives. */
import { expect, test } from "vitest";
import { getRegister } from "../../src/crdt/register.ts";
import type { Access } from "../../src/scopes/policy.ts";
import { ScopeDeletions } from "../../src/scopes/scope-deletions.ts";
import { oldestDeletions, readHorizon } from "../../src/state/deletions.ts";
import { Prng } from "../../sim/prng.ts";
import { ProcessClock, VirtualTime } from "../../sim/virtual-clock.ts";
import {
  makeBatch,
  openState,
  register,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
  writerBytesOf,
} from "../state/fixture.ts";
import { memoryStore } from "../support/memory-store.ts";
import { silentLog } from "../support/silent-log.ts";

const dayMs = 86_400_000;
const nowMs = wallMs + 40 * dayMs;
const gone = testWriter("a member that is gone");
const oldValue = makeBatch({ writer: gone, entries: [register("k", "old")] }).bundle();

/** Ann's copy on day 40, with a deletion of day 1. Bob holds the other copy. */
function annsCopy(bob: Access, legacyHolders: string[] = []) {
  const time = new VirtualTime(new Prng(1));
  const store = memoryStore();
  const state = openState(store);
  state.write([{ namespace: "default", entries: [register("other")] }], wallMs + dayMs);
  const saved: string[] = [];
  const deletions = new ScopeDeletions({
    clock: new ProcessClock(time, () => nowMs),
    log: silentLog,
    self: "ann",
    copy: { state, store, isReady: true },
    members: { list: () => [{ peer: "bob", status: "failed" }] as never },
    policy: () => ({
      genesis: { name: "pay", creator: "ann", nonce: "" },
      holders: () => ["ann", "bob"],
      accessOf: (peer) => (peer === "bob" ? bob : "write"),
      legacyHolders: () => legacyHolders,
    }),
    gracePeriodMs: () => 30 * dayMs,
    replication: {
      write: async (namespace, entries) => state.write([{ namespace, entries }], nowMs)[0]!.stamp,
    },
    saveDropped: async (values) =>
      void saved.push(...values.map(({ namespace, entry }) => `${namespace} ${entry.key}`)),
    onCollected: () => undefined,
    reconcile: () => undefined,
    onCommitResult: (error) => expect.fail(error?.message),
  });
  deletions.start();
  const hello = { equalMs: 0, outdated: false, horizon: 0n, versions: [], isWhole: true };
  const pass = () => time.runUntil(time.nowMs + 120_000);
  return {
    state,
    saved,
    pass,
    waiting: () => oldestDeletions(store, 10).length,
    horizon: () => readHorizon(store),
    hears: (horizon: bigint) => deletions.onHello("bob", { ...hello, horizon }, nowMs),
    async isEqual(versions: { writer: Uint8Array; stamp: bigint }[] = []) {
      const compared = { batchNumber: deletions.lastBatchNumber, stamp: stampOf(nowMs) };
      deletions.onEqual("bob", { ...hello, versions }, compared, nowMs);
      await pass();
    },
    async keepsOldValue() {
      state.ingestSifted([oldValue], somePeer, nowMs, deletions.sieve("carl"));
      await pass();
      return getRegister(state, "default", "k") !== undefined;
    },
  };
}

test("a deletion waits until the other holder has confirmed it", async () => {
  const ann = annsCopy("read");
  await ann.pass();
  expect(ann.waiting()).toBe(1);
  await ann.isEqual();
  expect(ann.waiting()).toBe(0);
});

test("nothing is collected beside a holder that never collects", async () => {
  const ann = annsCopy("write", ["bob"]);
  await ann.isEqual();
  expect(ann.waiting()).toBe(1);
});

test.for([
  ["write", false, ["@pay k"]],
  ["read", true, []],
] as const)(
  "only a writer's word makes an old value count as deleted: %s",
  async ([access, isKept, saved]) => {
    const ann = annsCopy(access);
    await ann.isEqual([{ writer: writerBytesOf(gone), stamp: stampOf(nowMs) }]);
    expect(await ann.keepsOldValue()).toBe(isKept);
    expect(ann.saved).toEqual(saved);
  },
);

test("a reader cannot bring the horizon into the grace period", () => {
  const early = stampOf(nowMs - 2 * dayMs);
  const [byReader, byWriter] = [annsCopy("read"), annsCopy("write")];
  for (const ann of [byReader, byWriter]) ann.hears(early);
  expect([byReader.horizon(), byWriter.horizon()]).toEqual([0n, early]);
});

test("a copy that all holders have confirmed vouches for writers that were gone before the upgrade", async () => {
  const ann = annsCopy("write");
  const position = { stamp: stampOf(wallMs + 1), seq: 2n, prev: new Uint8Array(32).fill(1) };
  const later = makeBatch({ writer: gone, ...position, entries: [register("later", "v")] });
  ann.state.ingest(later.bundle(), somePeer, nowMs);
  await ann.isEqual();
  expect(await ann.keepsOldValue()).toBe(false);
});
