/** Quotas of the replicated state: what a node may write, and what others accept from a node that ignores its quota. */
import { expect, test } from "vitest";
import { stateHash } from "../../src/state/fingerprints.ts";
import { refusalName } from "../../src/state/quota.ts";
import { shardOf } from "../../src/state/shards.ts";
import { State } from "../../src/state/state.ts";
import { statementEntry } from "../../src/state/statements.ts";
import { endBound, startBound } from "../../src/state/tables.ts";
import type { Write } from "../../src/state/write.ts";
import { LocalReplica } from "../../src/reconciliation/local-replica.ts";
import { ranks } from "../../src/trust/statement.ts";
import { logAppend, logCompact } from "../../src/crdt/log.ts";
import { memoryStore } from "../support/memory-store.ts";
import { seededRandom } from "../support/seeded-random.ts";
import { grantTo, root } from "../trust/fixture.ts";
import { checkTables } from "./check-tables.ts";
import { network, register, somePeer, testWriter, wallMs } from "./fixture.ts";

const KiB = 1024;
/** A member may use a quarter. */
const quotaBytes = 400 * KiB;

function open(name: string, quota = quotaBytes): State {
  return new State({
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
  const [batch] = state.write([{ namespace: "default", entries, ...options }], wallMs);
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

test("nor can it fill disks with deletions", () => {
  const [hostile, a] = [open("hostile"), open("a")];
  for (let count = 0; count < 10; count++) {
    const entries = Array.from({ length: 100 }, (_, index) => register(`${count} ${index}`));
    write(hostile, entries);
  }
  expect(copyAll(hostile, a)).toBeGreaterThan(0);
  expect(a.quota.usage().deletions).toBeLessThan(quotaBytes / 2 + 40 * KiB);
  expect(write(hostile, [register("k", "1")])).toEqual([]);
});

test("the usage of every author is exact after entries were refused in part", () => {
  const [hostile, a] = [open("hostile", 2 ** 40), open("a")];
  for (let count = 0; count < 30; count++) {
    write(hostile, [large(`${count}`), register(`deleted ${count}`)]);
  }
  expect(copyAll(hostile, a)).toBeGreaterThan(0);
  checkTables(a.store, []);
});

test("statements about members are sent and accepted, whoever wrote them", () => {
  const [hog, a] = [open("hog", 2 ** 40), open("a")];
  for (let count = 0; count < 30; count++) write(hog, [large(`${count}`)]);
  copyAll(hog, a);
  const grant = statementEntry(grantTo("newcomer", ranks.member, root));
  hog.write([{ namespace: "roster", entries: [grant] }], wallMs);

  const replica = new LocalReplica(hog, (error) => expect.fail(error.message));
  const refusals = new Set(a.quota.refusals().map(refusalName));
  const sentOf = (shard: string): Uint8Array[] => {
    return replica.stream(shard, startBound, endBound, 2 ** 30, refusals).bundles;
  };
  expect(sentOf(shardOf("default"))).toEqual([]);
  const results = sentOf("roster").map((bundle) => a.ingest(bundle, somePeer, wallMs));
  expect(results).toMatchObject([{ applied: 1, refused: 0 }]);
});
