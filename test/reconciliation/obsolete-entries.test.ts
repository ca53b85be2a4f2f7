/** What a node does about old entries, without sessions. recency.ci.test.ts has those. */
import { describe, expect, test } from "vitest";
import { Prng } from "../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../sim/engine/virtual-clock.ts";
import type { LastSync } from "../../src/reconciliation/last-sync.ts";
import { LocalReplica } from "../../src/reconciliation/local-replica.ts";
import { type ObsoleteDeps, ObsoleteEntries } from "../../src/reconciliation/obsolete-entries.ts";
import { addSpans } from "../../src/state/deletions/version-vector.ts";
import { decodeEntry, type Entry, mergeClasses } from "../../src/state/format/entry.ts";
import { expiredDeletions, moveHorizon } from "../../src/state/storage/deletions.ts";
import { shardOf } from "../../src/state/storage/shards.ts";
import { endBound, keyRefOf, startBound } from "../../src/state/storage/tables.ts";
import {
  makeBatch,
  openState,
  register,
  somePeer,
  stampOf,
  testWriter,
  wallMs,
  writerBytesOf,
} from "../../harness/state.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { takeViolations } from "../support/violations.ts";

/** Times are in milliseconds after `wallMs`. */
const [horizonMs, nowMs] = [100, 1_000];
const at = (ms: number) => stampOf(wallMs + ms);
const seen = (name: string, ms: number) => ({
  writer: writerBytesOf(testWriter(name)),
  stamp: at(ms),
});
const multi = (value?: string, ...context: ReturnType<typeof seen>[]): Entry => ({
  ...register("k", value),
  class: mergeClasses.multiValue,
  type: "multi",
  context: context.length > 0 ? context : undefined,
});

function batchOf(name: string, ms: number, entry: Entry, namespace = "default") {
  const position = { namespace, stamp: at(ms), seq: BigInt(ms), prev: new Uint8Array(32).fill(1) };
  return makeBatch({ ...position, writer: testWriter(name), entries: [entry] }).bundle();
}

/** The node is `here`. It took in these bundles before its horizon moved, and vouches for all old values of `ann` and `here`. */
function newNode(bundles: Uint8Array[] = [], given: Partial<ObsoleteDeps> = {}) {
  const time = new VirtualTime(new Prng(1));
  const store = memoryStore();
  const state = openState(store);
  state.ingestAll(bundles, somePeer, wallMs);
  moveHorizon(store, at(horizonMs), at(nowMs));
  state.remove(expiredDeletions(store, Infinity));
  store.transaction((tx) => addSpans(tx, [seen("ann", nowMs), seen("here", nowMs)]));
  const node = { saved: 0, signed: 0, clockMs: nowMs };
  const obsolete = new ObsoleteEntries({
    clock: new ProcessClock(time, () => wallMs),
    log: silentLog,
    store,
    state,
    replication: {
      write: async (namespace, entries) => {
        const [batch] = state.author.write([{ namespace, entries }], wallMs + node.clockMs);
        node.signed += batch!.entries;
        return batch!.stamp;
      },
    },
    saveDropped: async (values) => void (node.saved += values.length),
    reconcile: () => undefined,
    ...given,
  });
  return Object.assign(node, {
    state,
    obsolete,
    settle: () => time.runUntil(time.nowMs + 100),
    /** Returns how many entries the node has applied. */
    receive(bundle: Uint8Array, holder: LastSync = "unknown") {
      const sieve = obsolete.sieve(somePeer, holder);
      return state.ingestSifted([bundle], somePeer, wallMs + nowMs, sieve)[0]!.applied;
    },
    values: (entry: Entry) =>
      [...state.live(keyRefOf("default", entry))]
        .flatMap(({ encoded }) => decodeEntry(encoded).body ?? [])
        .map((body) => Buffer.from(body.subarray(1)).toString())
        .toSorted(),
  });
}

const value = register("k", "back");
const old = batchOf("ann", 10, value);
const deletion = batchOf("bob", 20, register("k"));
const offerOf = (name: string) =>
  batchOf(name, 9, register(`members/${testWriter(name).identity.peer}/services/web`, "v"), "sys");
const reader = (hasProof: boolean) => ({ mayWrite: () => false, handBack: () => hasProof });

describe("a witness", () => {
  type Story = {
    readonly has?: Uint8Array[];
    readonly gets: Uint8Array;
    readonly holder?: LastSync;
    readonly deps?: Partial<ObsoleteDeps>;
  };
  const outcomes = {
    takes: { applied: 1, saved: 0, signed: 0 },
    ignores: { applied: 0, saved: 0, signed: 0 },
    deletes: { applied: 0, saved: 0, signed: 1 },
    "saves and deletes": { applied: 0, saved: 1, signed: 1 },
  };

  test.each<[keyof typeof outcomes, string, Story]>([
    ["saves and deletes", "a value that it vouches for", { gets: old }],
    ["takes", "a value as young as the horizon", { gets: batchOf("ann", horizonMs, value) }],
    ["takes", "a value that it never had", { gets: batchOf("cat", 10, value) }],
    ["takes", "a value from a new node", { gets: old, holder: "never" }],
    ["deletes", "a value whose deletion it has", { has: [deletion], gets: old, holder: "never" }],
    ["ignores", "a value that it has", { has: [old], gets: old }],
    ["ignores", "an overwritten value", { has: [batchOf("cat", 20, value)], gets: old }],
    ["takes", "the successor of its value", { has: [batchOf("cat", 5, value)], gets: old }],
    [
      "takes",
      "a value whose deletion would remove another of its writer",
      { has: [batchOf("ann", 5, multi("other"))], gets: batchOf("ann", 10, multi("back")) },
    ],
    ["takes", "an old deletion of its value", { has: [old], gets: deletion }],
    ["ignores", "an old deletion of nothing", { gets: deletion }],
    ["takes", "a young deletion of nothing", { gets: batchOf("bob", horizonMs, register("k")) }],
    ["takes", "another's offer, which it cannot delete", { gets: offerOf("ann") }],
    ["saves and deletes", "its own withdrawn offer", { gets: offerOf("here") }],
    ["takes", "a value, as a reader without a proof", { gets: old, deps: reader(false) }],
    ["ignores", "a value, as a reader with a proof", { gets: old, deps: reader(true) }],
  ])("%s %s", async (outcome, _, { has, gets, holder, deps }) => {
    const node = newNode(has, deps);
    const applied = node.receive(gets, holder);
    await node.settle();
    const { saved, signed } = node;
    expect({ applied, saved, signed }).toEqual(outcomes[outcome]);
  });

  test.each([
    ["register", (text: string) => register("k", text)],
    ["multi-value", multi],
  ])("signs a deletion that removes a %s, and nothing written since", async (_, entryOf) => {
    const node = newNode();
    const back = batchOf("ann", 10, entryOf("back"));
    node.receive(back);
    await node.settle();
    node.state.ingest(back, somePeer, wallMs);
    expect(node.values(entryOf(""))).toEqual([]);
    node.state.ingest(batchOf("ann", 11, entryOf("next")), somePeer, wallMs);
    expect(node.values(entryOf(""))).toEqual(["next"]);
  });

  test("signs a deletion that covers all that the archived one did", async () => {
    const node = newNode([batchOf("bob", 30, multi(undefined, seen("cat", 20)))]);
    node.receive(batchOf("ann", 10, multi("back")));
    await node.settle();
    node.state.ingest(batchOf("cat", 20, multi("concurrent")), somePeer, wallMs);
    expect([node.signed, node.values(multi())]).toEqual([1, []]);
  });

  test.each([
    ["before it saves the value", 0],
    ["while it saves the value", 1],
  ])("signs nothing if the key is written %s", async (_, saves) => {
    const overwrite = () => node.state.ingest(batchOf("cat", 500, value), somePeer, wallMs);
    const node = newNode([], {
      saveDropped: async (): Promise<void> => void (node.saved++, overwrite()),
    });
    node.receive(old);
    if (saves === 0) overwrite();
    await node.settle();
    expect(node).toMatchObject({ saved: saves, signed: 0 });
  });

  test("signs nothing while its clock is behind the value", async () => {
    const node = newNode();
    node.clockMs = 10;
    node.receive(batchOf("ann", 10, multi("back", seen("cat", 5))));
    await node.settle();
    expect(node).toMatchObject({ saved: 1, signed: 0 });
  });

  test("signs nothing while its clock is behind what the archived deletion had seen", async () => {
    const node = newNode([batchOf("bob", 30, multi(undefined, seen("cat", 20)))]);
    node.state.clock.moveBack(at(30) - at(14));
    node.clockMs = 15;
    node.receive(batchOf("ann", 10, multi("back")));
    await node.settle();
    expect(node).toMatchObject({ saved: 1, signed: 0 });
  });

  test("signs nothing if it cannot save the value", async () => {
    const node = newNode([], { saveDropped: () => Promise.reject(new Error("the disk is full")) });
    expect(node.receive(old)).toBe(0);
    await node.settle();
    expect(node.signed).toBe(0);
  });
});

describe("a holder", () => {
  const shard = shardOf("default");
  const counter = { ...register("k", "1"), class: mergeClasses.perWriter, type: "counter" };

  function holderOf(...bundles: Uint8Array[]) {
    const node = newNode(bundles);
    const replica = new LocalReplica(node.state, () => expect.unreachable());
    return { node, items: replica.items(shard, startBound, endBound, Infinity) };
  }

  test("drops only the old values for which its peer vouches, as far as they still live", async () => {
    const { node, items } = holderOf(
      ...[10, 11, 12, 50].map((ms) => batchOf("ann", ms, register(`${ms}`, "v"))),
      batchOf("ann", 13, counter),
    );
    const overwrite = (ms: number) =>
      node.state.ingest(batchOf("bob", 500 + ms, register(`${ms}`, "new")), somePeer, wallMs);
    const peer = { horizon: at(horizonMs), versions: [seen("ann", 49)] };
    overwrite(10);
    const found = node.obsolete.find(shard, items, peer, "unknown").next().value ?? [];
    overwrite(11);
    node.obsolete.drop(shard, found, somePeer);
    await node.settle();
    const values = ["10", "11", "12", "50"].map((key) => node.values(register(key)));
    expect(values).toEqual([["new"], ["new"], [], ["v"]]);
    expect([node.values(counter), node.saved]).toEqual([["1"], 1]);
  });

  test("drops nothing if a bug has chosen what the user could not restore", async () => {
    const { node, items } = holderOf(old, batchOf("ann", 11, counter));
    node.obsolete.drop(shard, items, somePeer);
    await node.settle();
    expect(takeViolations()).toEqual(["only values that the user can restore are dropped"]);
    expect(node.state.valueCount("default")).toBe(2);
  });
});
