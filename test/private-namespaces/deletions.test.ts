/** Whom a copy of a private namespace believes about deletions. `npm run sim -- --years --private` has whole lives. */
import { expect, test } from "vitest";
import { getRegister } from "../../src/crdt/register.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { scopeNamespace as namespace } from "../../src/private-namespaces/genesis.ts";
import type { Access } from "../../src/private-namespaces/policy.ts";
import { readyRow, ScopeCopy } from "../../src/private-namespaces/scope-copy.ts";
import { ScopeDeletions } from "../../src/private-namespaces/scope-deletions.ts";
import { oldestDeletions, readHorizon } from "../../src/state/storage/deletions.ts";
import { mergeClasses } from "../../src/state/format/entry.ts";
import { metaKey } from "../../src/state/storage/tables.ts";
import { Prng } from "../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../sim/engine/virtual-clock.ts";
import {
  makeBatch,
  network,
  register,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
  writerBytesOf,
} from "../../harness/state.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { silentLog } from "../../harness/silent-log.ts";

const dayMs = 86_400_000;
const nowMs = wallMs + 40 * dayMs;
const gone = testWriter("a member that is gone");
const oldValue = makeBatch({ writer: gone, namespace, entries: [register("k", "old")] }).bundle();
const oldDeletion = makeBatch({
  writer: gone,
  namespace,
  stamp: stampOf(wallMs + 2),
  entries: [register("k")],
}).bundle();
const annsNames = ["ann", testWriter("here").identity.peer];
const genesis = { name: "pay", creator: "ann", nonce: "" };

/** Ann's copy on day 40, with a deletion of day 1. Bob holds the other copy. */
function annsCopy(
  bob: Access,
  {
    legacyHolders = [] as string[],
    isUpgraded = false,
    readers = [] as readonly string[],
    isReady = true,
  } = {},
) {
  const time = new VirtualTime(new Prng(1));
  const clock = new ProcessClock(time, () => nowMs);
  const policy = {
    genesis,
    holders: () => ["ann", "bob"],
    accessOf: (peer: string) => (peer === "bob" ? bob : readers.includes(peer) ? "read" : "write"),
    keepers: () => [],
    legacyHolders: () => legacyHolders,
  };
  const store = memoryStore();
  const deps = {
    clock,
    random: new Prng(1),
    metrics: createMetrics(),
    identity: testWriter("here").identity,
    stores: { open: () => ({ store, origin: "here" }) },
    id: network.toHex(),
    policy: () => policy,
  };
  const open = () => new ScopeCopy(deps as never, 1);
  // Releases up to 0.4.0 marked a copy as ready with this row.
  if (isUpgraded) open().store.transaction((tx) => tx.put(metaKey(readyRow), Uint8Array.of(1)));
  else if (isReady) open().markReady(genesis);
  const copy = open();
  const { state } = copy;
  state.author.write([{ namespace, entries: [register("other")] }], wallMs + dayMs);
  const saved: string[] = [];
  const pushed: Uint8Array[] = [];
  const deletions = new ScopeDeletions({
    clock,
    log: silentLog,
    self: "ann",
    copy,
    members: {
      list: () => ["bob", "no holder"].map((peer) => ({ peer, status: "failed" })) as never,
    },
    push: (_, bundle) => void pushed.push(bundle),
    policy: () => policy,
    gracePeriodMs: () => 30 * dayMs,
    replication: {
      write: async (_, entries) => state.author.write([{ namespace, entries }], nowMs)[0]!.stamp,
    },
    saveDropped: async (values) =>
      void saved.push(...values.map((value) => `${value.namespace} ${value.entry.key}`)),
    onCollected: () => undefined,
    reconcile: () => undefined,
    onCommitResult: (error) => expect.fail(error?.message),
  });
  deletions.start();
  const hello = { equalMs: 0, outdated: false, horizon: 0n, versions: [], isWhole: true };
  const pass = () => time.runUntil(time.nowMs + 120_000);
  const receives = (bundle: Uint8Array) => {
    state.ingestSifted([bundle], somePeer, nowMs, deletions.sieve("carl"));
    return pass();
  };
  return {
    deletions,
    state,
    saved,
    pushed,
    pass,
    waiting: () => oldestDeletions(store, 10).length,
    horizon: () => readHorizon(store),
    hears: (horizon: bigint) => deletions.onHello("bob", { ...hello, horizon }, nowMs),
    async isEqual(versions: { writer: Uint8Array; stamp: bigint }[] = [], isWhole = true) {
      const compared = { batchNumber: deletions.lastBatchNumber, stamp: stampOf(nowMs) };
      deletions.onEqual("bob", { ...hello, versions, isWhole }, compared, nowMs);
      await pass();
    },
    receives,
    async keepsOldValue() {
      await receives(oldValue);
      return getRegister(state, namespace, "k") !== undefined;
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
  const ann = annsCopy("write", { legacyHolders: ["bob"] });
  await ann.isEqual();
  expect(ann.waiting()).toBe(1);
});

test("a copy that is still filling collects nothing", async () => {
  const ann = annsCopy("write", { isReady: false });
  await ann.isEqual();
  expect(ann.waiting()).toBe(1);
});

test("after the horizon has jumped, a copy needs a writer's whole vector to know what was collected", async () => {
  const ann = annsCopy("write");
  const horizon = stampOf(nowMs - 35 * dayMs);
  expect(ann.deletions.knowsCollected).toBe(true);
  await ann.isEqual();
  ann.hears(horizon);
  expect(ann.deletions.knowsCollected).toBe(false);
  await ann.isEqual([], false);
  expect(ann.deletions.knowsCollected).toBe(false);
  await ann.isEqual();
  ann.hears(horizon);
  expect(ann.deletions.knowsCollected).toBe(true);
});

test.for([
  ["a reader", "read", []],
  ["a writer that never collects", "write", ["bob"]],
] as const)("a copy does not wait for the vector of %s", ([, access, legacyHolders]) => {
  const ann = annsCopy(access, { legacyHolders: [...legacyHolders] });
  const horizon = stampOf(nowMs - 35 * dayMs);
  ann.hears(horizon);
  expect([ann.horizon(), ann.deletions.knowsCollected]).toEqual([horizon, true]);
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

test("a backup's write from before its timestamp was corrected does not erase the corrected one", async () => {
  const ann = annsCopy("write");
  const entry = { ...register("m", "v"), class: mergeClasses.multiValue, type: "multi" };
  const writtenAt = (ms: number) =>
    makeBatch({ writer: gone, namespace, stamp: stampOf(ms), entries: [entry] }).bundle();
  await ann.receives(writtenAt(wallMs));
  await ann.isEqual([{ writer: writerBytesOf(gone), stamp: stampOf(nowMs) }]);
  await ann.receives(writtenAt(wallMs + 1_000));
  const live = [...ann.state.live({ ...entry, namespace })];
  expect(live.map(({ stamp }) => stamp)).toContain(stampOf(wallMs));
  expect(ann.saved).toEqual([]);
  expect(await ann.keepsOldValue(), "another value of that writer counts as deleted").toBe(false);
});

test("a reader cannot bring the horizon into the grace period", () => {
  const early = stampOf(nowMs - 2 * dayMs);
  const [byReader, byWriter] = [annsCopy("read"), annsCopy("write")];
  for (const ann of [byReader, byWriter]) ann.hears(early);
  expect([byReader.horizon(), byWriter.horizon()]).toEqual([0n, early]);
});

// A repair may have lost the old value, and a denied or removed member may still have it.
test("an upgraded copy does not vouch for a writer just because it has a later entry of it", async () => {
  const ann = annsCopy("write", { isUpgraded: true });
  const position = { stamp: stampOf(wallMs + 1), seq: 2n, prev: new Uint8Array(32).fill(1) };
  const later = makeBatch({
    writer: gone,
    namespace,
    ...position,
    entries: [register("later", "v")],
  });
  ann.state.ingest(later.bundle(), somePeer, nowMs);
  await ann.isEqual();
  expect(ann.waiting()).toBe(0);
  expect(await ann.keepsOldValue()).toBe(true);
});

test("a deletion from before the horizon still removes its value, for good", async () => {
  const ann = annsCopy("write");
  await ann.isEqual();
  expect(await ann.keepsOldValue()).toBe(true);
  await ann.receives(oldDeletion);
  expect(ann.waiting()).toBe(0);
  expect(await ann.keepsOldValue()).toBe(false);
});

test.for([
  ["hands its signed deletion back", {}, [oldDeletion]],
  [
    "accepts it if the deletion's author may no longer write",
    { readers: [...annsNames, gone.identity.peer] },
    [],
  ],
] as const)("a reader that is sent a deleted value %s", async ([, options, pushed]) => {
  const ann = annsCopy("write", { readers: annsNames, ...options });
  await ann.receives(oldDeletion);
  await ann.isEqual();
  expect(ann.waiting()).toBe(0);
  expect(await ann.keepsOldValue()).toBe(pushed.length === 0);
  expect(ann.pushed).toEqual(pushed);
});
