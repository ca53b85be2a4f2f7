/** Quotas of the replicated state: what a node may write, and what others accept from a node that ignores its quota. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import { refusalName } from "../../src/state/quota.ts";
import { shardOf } from "../../src/state/storage/shards.ts";
import { State } from "../../src/state/state.ts";
import { statementEntry } from "../../src/state/format/statements.ts";
import { endBound, startBound } from "../../src/state/storage/tables.ts";
import type { Write } from "../../src/state/write.ts";
import { LocalReplica } from "../../src/reconciliation/local-replica.ts";
import { ranks } from "../../src/trust/statement.ts";
import { logAppend, logCompact } from "../../src/crdt/log.ts";
import { getRegister, listRegisters } from "../../src/crdt/register.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { scaled } from "../../harness/suite.ts";
import { grantTo, root } from "../../harness/trust.ts";
import { checkTables } from "./check-tables.ts";
import { network, register, somePeer, testWriter, wallMs } from "../../harness/state.ts";

const KiB = 1024;
/** A member may use a quarter. */
const quotaBytes = 400 * KiB;

function open(name: string, quota = quotaBytes): State {
  return new StateWithHistory({
    store: memoryStore(),
    identity: testWriter(name).identity,
    network,
    random: seededRandom(1),
    origin: "here",
    quotaBytes: () => quota,
  });
}

/** Writes one batch and returns the codes of the refused writes. */
function write(state: State, entries: readonly Write[], options = {}): string[] {
  const [batch] = state.author.write([{ namespace: "default", entries, ...options }], wallMs);
  return [...batch!.refused.values()].map(({ code }) => code);
}

function large(key: string): Write {
  return register(key, "x".repeat(10 * KiB));
}

/** Copies everything that lives, as reconciliation would. Returns how many entries were refused. */
function copyAll(from: State, to: State): number {
  const replica = new LocalReplica(from, (error) => expect.fail(error.message));
  const results = replica.shards().flatMap((shard) => {
    const { bundles } = replica.stream(shard, startBound, endBound, Number.POSITIVE_INFINITY);
    return bundles.map((bundle) => to.ingest(bundle, somePeer, wallMs));
  });
  for (const { invalid } of results) expect(invalid).toBe(false);
  return results.reduce((sum, { refused }) => sum + refused, 0);
}

test("a node whose quota is used up can only delete and compact", () => {
  const state = open("here");
  expect(write(state, [logAppend("log", { kind: "text", bytes: new Uint8Array(9) })])).toEqual([]);
  expect(write(state, [logAppend("log", { kind: "text", bytes: new Uint8Array(9) })])).toEqual([]);
  for (let count = 0; count < 10; count++) expect(write(state, [large(`${count}`)])).toEqual([]);

  expect(write(state, [register("small", "1"), register("0")])).toEqual(["STATE_QUOTA"]);
  expect(write(state, [logCompact("log")])).toEqual([]);
  expect(write(state, [register("small", "1")])).toEqual([]);
});

test("an atomic batch with a refused value is not written at all", () => {
  const state = open("here");
  for (let count = 0; count < 10; count++) write(state, [large(`${count}`)]);
  const before = stateHash(state);
  const entries = [register("0"), register("new", "1")];
  expect(write(state, entries, { atomic: true })).toEqual(["STATE_QUOTA"]);
  expect(stateHash(state)).toEqual(before);
});

test("the members together cannot write more than the quota of the whole state", () => {
  const state = open("here");
  for (const name of ["a", "b", "c", "d"]) {
    const other = open(name);
    for (let count = 0; count < 10; count++) write(other, [large(`${name} ${count}`)]);
    expect(copyAll(other, state)).toBe(0);
  }
  expect(write(state, [register("k", "1")])).toEqual(["STATE_QUOTA"]);
  expect(write(state, [register("a 0"), register("a 1")])).toEqual([]);
  expect(write(state, [register("k", "1")])).toEqual([]);
});

test("a member that ignores its quota is stopped at twice as much, until it has deleted enough", () => {
  const [hostile, a, b] = [open("hostile", 2 ** 40), open("a"), open("b")];
  for (let count = 0; count < 40; count++) write(hostile, [large(`${count}`)]);
  expect(copyAll(hostile, a)).toBe(20);
  expect(a.quota.exceeded()).toMatchObject([{ isRefused: true }]);
  write(a, [register("of a", "1")]);
  expect(copyAll(a, b)).toBe(0);

  for (let count = 9; count < 40; count++) write(hostile, [register(`${count}`)]);
  copyAll(hostile, a);
  expect(copyAll(hostile, a)).toBe(0);
  copyAll(a, b);
  copyAll(a, hostile);
  expect(stateHash(a)).toEqual(stateHash(hostile));
  expect(stateHash(b)).toEqual(stateHash(hostile));
  expect(a.quota.exceeded()).toEqual([]);
});

/** Returns deletions of keys that never had a value, which take 128 KiB. */
function deletions(round: number): Write[] {
  return Array.from({ length: 128 }, (_, index) => register(`${round} ${index}`.padEnd(755, ".")));
}

test("nor can it fill disks with deletions", () => {
  const [hostile, a] = [open("hostile", 2 ** 40), open("a")];
  for (let round = 0; round < 140; round++) write(hostile, deletions(round));
  expect(copyAll(hostile, a)).toBeGreaterThan(0);
  expect(a.quota.usage().deletions).toBeLessThan(16 * KiB * KiB + 140 * KiB);
  expect(a.quota.exceeded()).toMatchObject([{ isRefused: true }]);
});

test("deletions that an earlier release wrote far beyond a small quota spread, and block nobody else", () => {
  const [ann, bob] = [open("ann", 2 ** 40), open("bob")];
  write(ann, [register("k", "1")]);
  copyAll(ann, bob);
  for (let round = 0; round < 32; round++) write(ann, deletions(round));
  write(ann, [register("k")]);
  expect(copyAll(ann, bob)).toBe(0);
  expect(stateHash(bob)).toEqual(stateHash(ann));
  expect(write(bob, [register("k", "2")])).toEqual([]);
});

test("short-lived keys stop new values first, and the values that are left can still be deleted", () => {
  const [ann, bob] = [open("ann"), open("bob")];
  write(ann, [register("kept", "1")]);
  let keys = 0;
  for (; keys < 1_000 && write(ann, [register(`${keys}`, "1")]).length === 0; keys++)
    expect(write(ann, [register(`${keys}`)])).toEqual([]);
  expect(keys).toBeGreaterThan(500);
  expect(keys).toBeLessThan(600);
  const [batch] = ann.author.write([{ namespace: "default", entries: [large("new")] }], wallMs);
  expect(batch!.refused.get(0)?.message).toMatch(/the deletions of this member take 0.14\d MiB/);
  expect(write(ann, deletions(0))).toHaveLength(128);
  expect(write(ann, [register("kept")])).toEqual([]);
  expect(copyAll(ann, bob)).toBe(0);
  expect(getRegister(bob, "default", "kept")).toBeUndefined();
});

test("peers accept whatever a member has acknowledged, and no deletion of a value is refused", async () => {
  const step = fc.record({
    member: fc.nat({ max: 2 }),
    kind: fc.constantFrom("put", "put", "delete all", "delete absent", "sync"),
    count: fc.integer({ min: 1, max: 60 }),
    bytes: fc.constantFrom(0, 0, 100, 8 * KiB),
  });
  let refusals = 0;
  const property = fc.property(fc.array(step, { minLength: 30, maxLength: 40 }), (steps) => {
    const members = ["a", "b", "c"].map((name) => open(name, 64 * KiB));
    const syncFrom = (from: State): number[] => members.map((to) => copyAll(from, to));
    for (const [at, { member, kind, count, bytes }] of steps.entries()) {
      const state = members[member]!;
      const keys = Array.from({ length: count }, (_, index) => `${at} ${index}`);
      if (kind === "sync") syncFrom(state);
      else if (kind === "delete all") {
        const { items } = listRegisters(state, "default", { prefix: "", limit: 128 });
        expect(
          write(
            state,
            items.map(({ key }) => register(key)),
          ),
        ).toEqual([]);
      } else {
        const text = kind === "put" ? "x".repeat(bytes) : undefined;
        refusals += write(
          state,
          keys.map((key) => register(key, text)),
        ).length;
      }
    }
    // A peer can get new values before the deletions of old ones, and then takes them in the next round.
    for (const from of members) syncFrom(from);
    expect(members.flatMap(syncFrom)).toEqual(Array(9).fill(0));
    expect(new Set(members.map((state) => stateHash(state).digest)).size).toBe(1);
  });
  await fc.assert(property, { numRuns: scaled(15) });
  expect(refusals).toBeGreaterThan(0);
});

test("the usage of every author is exact after entries were refused in part", () => {
  const [hostile, a] = [open("hostile", 2 ** 40), open("a")];
  for (let count = 0; count < 30; count++) {
    write(hostile, [large(`${count}`), register(`deleted ${count}`)]);
  }
  expect(copyAll(hostile, a)).toBeGreaterThan(0);
  checkTables(a.signed, []);
});

test("statements about members are sent and accepted, whoever wrote them", () => {
  const [hog, a] = [open("hog", 2 ** 40), open("a")];
  for (let count = 0; count < 30; count++) write(hog, [large(`${count}`)]);
  copyAll(hog, a);
  const grant = statementEntry(grantTo("newcomer", ranks.member, root));
  hog.author.write([{ namespace: "roster", entries: [grant] }], wallMs);

  const replica = new LocalReplica(hog, (error) => expect.fail(error.message));
  const refusals = new Set(a.quota.refusals().map(refusalName));
  const sentOf = (shard: string): Uint8Array[] => {
    return replica.stream(shard, startBound, endBound, 2 ** 30, refusals).bundles;
  };
  expect(sentOf(shardOf("default"))).toEqual([]);
  const results = sentOf("roster").map((bundle) => a.ingest(bundle, somePeer, wallMs));
  expect(results).toMatchObject([{ applied: 1, refused: 0 }]);
});
