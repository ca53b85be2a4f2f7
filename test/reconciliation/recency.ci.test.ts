/** Sessions after deletions were collected: with hostile and released peers, and with more writers than a hello can list. */
import { expect, test, vi } from "vitest";
import { limits } from "../../src/core/limits.ts";
import { getRegister } from "../../src/crdt/register.ts";
import { systemClock } from "../../src/host/system.ts";
import {
  expiredDeletions,
  moveHorizon,
  oldestDeletions,
} from "../../src/state/storage/deletions.ts";
import { emptyIngestResult } from "../../src/state/acceptance.ts";
import { readConfirmation } from "../../src/state/deletions/confirmations.ts";
import { encodeVersion, versionKey } from "../../src/state/deletions/version-vector.ts";
import type { SyncInput } from "../../src/reconciliation/effects.ts";
import { decodeFrame, encodeFrame, type Frame } from "../../src/reconciliation/frames.ts";
import { decodeLastSync, saveRecency } from "../../src/reconciliation/last-sync.ts";
import { LocalReplica } from "../../src/reconciliation/local-replica.ts";
import { Recency, unknownRecency } from "../../src/reconciliation/recency.ts";
import { Sync } from "../../src/reconciliation/sync.ts";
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
import { seededRandom } from "../../harness/seeded-random.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { slowTest } from "../../harness/suite.ts";

const returnMs = wallMs + 2 * limits.gracePeriodMs;
const { identity } = testWriter("many");
const writers = Array.from({ length: 10_000 }, (_, at) => {
  return { identity, nonce: Uint8Array.of(0, 0, 0, 0, 0, 0, at >> 8, at & 0xff) };
});
const values = writers
  .slice(0, 2_000)
  .map((writer, at) => makeBatch({ writer, entries: [register(`${at}`, "old")] }).bundle());

type Peer = ReturnType<typeof newPeer>;

/** It was last in sync at `equalMs`, and has so many writers in its version vector. */
function newPeer(name: string, equalMs = 0, known = 0) {
  const store = memoryStore();
  const state = openState(store, { writer: testWriter(name) });
  saveRecency(store, { lastSync: decodeLastSync(equalMs) });
  store.transaction((tx) => {
    for (const writer of writers.slice(0, known)) {
      tx.put(versionKey(writerBytesOf(writer)), encodeVersion(stampOf(wallMs)));
    }
  });
  const saved: string[] = [];
  const disk = { isFull: false };
  /** What it does between sessions. */
  const timers: (() => void)[] = [];
  const recency = new Recency({
    clock: {
      ...systemClock,
      after: (_, run) => (timers.push(run), () => {}),
      sleep: async () => {},
    },
    log: silentLog,
    store,
    state,
    collector: {
      follow: (horizon) => {
        moveHorizon(store, horizon, stampOf(returnMs));
        state.remove(expiredDeletions(store, Infinity));
      },
    },
    replication: {
      write: async (namespace, entries) =>
        state.author.write([{ namespace, entries }], returnMs)[0]!.stamp,
    },
    saveDropped: async (dropped) => {
      if (disk.isFull) throw new Error("the disk is full");
      saved.push(...dropped.map(({ entry }) => entry.key));
    },
    reconcile: () => {},
    gracePeriodMs: () => limits.gracePeriodMs,
    onCommitResult: (error) => expect(error).toBeUndefined(),
  });
  return { name, store, state, recency, saved, disk, timers };
}

/** While one node was away, the other deleted all values but the first. Two more values never reached that one. */
function afterAbsence(count: number, awayEqualMs = wallMs): { stayed: Peer; away: Peer } {
  const [stayed, away] = [newPeer("stayed", returnMs, count), newPeer("away", awayEqualMs, count)];
  away.state.ingestAll(values.slice(0, count), somePeer, wallMs);
  stayed.state.ingestAll(values.slice(0, 1), somePeer, wallMs);
  const horizon = stampOf(returnMs - limits.gracePeriodMs);
  moveHorizon(stayed.store, horizon, horizon);
  const unsent = [writers[7]!, testWriter("unknown")].map((writer, at) => {
    const entries = [register(`unsent ${at}`, "kept")];
    return makeBatch({
      writer,
      entries,
      seq: 3n,
      prev: new Uint8Array(32).fill(1),
      stamp: stampOf(wallMs + 1),
    }).bundle();
  });
  away.state.ingestAll(unsent, somePeer, wallMs);
  expect(away.state.valueCount("default")).toBe(count + 2);
  return { stayed, away };
}

type Link = { readonly atMs?: number; readonly alter?: (frame: Frame) => Frame };

/** Runs one session, and returns the frames that were sent. */
function session(from: Peer, to: Peer, { atMs = returnMs, alter }: Link = {}): Frame[] {
  const machines = [from, to].map(({ state, recency }) => {
    return new Sync({
      self: "",
      replica: new LocalReplica(state, () => expect.unreachable()),
      recency,
      random: seededRandom(1),
      countEntries: () => 1,
      recentlyHeard: () => [],
      isReady: () => true,
      intervalMs: () => limits.syncIntervalMs,
    });
  });
  const frames: Frame[] = [];
  const inputs: [side: number, SyncInput][] = [
    [0, { kind: "peer", peer: to.name, up: true }],
    [1, { kind: "accepted", session: 1, peer: from.name }],
    [0, { kind: "opened", session: 1 }],
  ];
  for (const [side, input] of inputs) {
    for (const effect of machines[side]!.handle(input, { wallMs: atMs, monotonicMs: 0 })) {
      if (effect.kind === "abort") throw new Error(effect.reason);
      if (effect.kind === "wakeup" && effect.atMs <= 0) inputs.push([side, { kind: "wakeup" }]);
      if (effect.kind !== "send") continue;
      const frame = decodeFrame(effect.frame);
      frames.push(frame);
      const bytes = encodeFrame(alter?.(frame) ?? frame);
      inputs.push([1 - side, { kind: "frame", session: 1, bytes }]);
    }
  }
  return frames;
}

/** Releases up to 4a53f3e neither ask for the whole vector nor see the request. */
function asReleased(frame: Frame): Frame {
  expect(frame.kind).not.toBe("versions");
  return frame.kind === "hello" ? { ...frame, refusals: [] } : frame;
}

function expectKept({ state }: Peer): void {
  for (const key of ["0", "unsent 0", "unsent 1"]) {
    expect(getRegister(state, "default", key)).toBeDefined();
  }
}

/** Runs sessions, and after each what it has left to do. */
async function sessions(count: number, from: Peer, to: Peer, link?: Link): Promise<void> {
  for (let left = count; left > 0; left--) {
    session(from, to, link);
    for (const { timers } of [from, to]) for (const run of timers.splice(0)) run();
    await new Promise(setImmediate); // That work waits only for promises.
  }
}

async function expectReturn(away: Peer, recent: Peer, link?: Link): Promise<void> {
  await sessions(3, away, recent, link);
  for (const peer of [away, recent]) {
    expect(peer.state.valueCount("default")).toBe(3);
    expectKept(peer);
  }
  expect(away.recency.isOutdated(returnMs)).toBe(false);
}

slowTest("with 2,000 writers, a long absence resurrects nothing and loses nothing", async () => {
  const { stayed, away } = afterAbsence(2_000);
  await expectReturn(away, stayed);
  expect([away.saved.length, stayed.saved.length]).toEqual([1_999, 0]);
});

test.each(["opened", "accepted"])(
  "a newcomer that %s one session knows what was deleted",
  async (how) => {
    const { stayed, away } = afterAbsence(600);
    const newcomer = newPeer("newcomer");
    if (how === "opened") session(newcomer, stayed);
    else session(stayed, newcomer);
    await expectReturn(away, newcomer);
  },
);

slowTest("a node that has returned has the versions of all 10,000 writers", () => {
  const returned = newPeer("returned", wallMs);
  session(returned, newPeer("stayed", returnMs, 10_000));
  expect(unknownTo(returned)).toBe(0);
});

function unknownTo({ store }: Peer, some = writers): number {
  return some.filter((one) => store.get(versionKey(writerBytesOf(one))) === undefined).length;
}

test.each([
  [true, "refused"],
  [false, "answered"],
])("a hello whose flag outdated is %s is %s", (outdated) => {
  const { stayed, away } = afterAbsence(20);
  const alter = (frame: Frame): Frame =>
    frame.kind === "hello" ? { ...frame, recency: { ...frame.recency, outdated } } : frame;
  const frames = session(away, stayed, { alter });
  expect(frames.filter(({ kind }) => kind === "hello")).toHaveLength(outdated ? 1 : 2);
});

test("a value is not dropped while its successor is on the way", async () => {
  const { stayed, away } = afterAbsence(2);
  const overwrite = () =>
    stayed.state.author.write(
      [{ namespace: "default", entries: [register("1", "new")] }],
      returnMs,
    );
  overwrite();
  // The successor is overwritten in turn after it was listed, so this session does not bring it.
  const alter = (frame: Frame): Frame => {
    if (frame.kind === "want") overwrite();
    return frame;
  };
  await sessions(1, away, stayed, { alter });
  expectKept(stayed);
  expect(away.saved).toEqual([]);
});

test.each(["takes", "refuses"])(
  "a session that %s a new entry still drops the deleted ones",
  async (how) => {
    const { stayed, away } = afterAbsence(2);
    put(stayed, "new");
    const refusal = { result: { ...emptyIngestResult, refused: 1 }, accepted: undefined };
    if (how === "refuses") vi.spyOn(away.state, "validate").mockReturnValue(refusal);
    await sessions(1, away, stayed);
    expect(away.saved).toEqual(["1"]);
  },
);

test("a node that has dropped a value does not take back the one before it", async () => {
  const { stayed, away } = afterAbsence(2);
  await expectReturn(away, stayed);
  const third = newPeer("third", returnMs);
  third.state.author.write(
    [{ namespace: "default", entries: [register("1", "older")] }],
    wallMs - 1,
  );
  await expectReturn(third, away);
});

test("nothing is dropped that could not be saved", async () => {
  const { stayed, away } = afterAbsence(20);
  away.disk.isFull = true;
  await sessions(3, away, stayed);
  expect([away, stayed].map(({ state }) => state.valueCount("default"))).toEqual([22, 3]);
  away.disk.isFull = false;
  await expectReturn(away, stayed);
});

test("a node that is not outdated drops nothing, whatever a member claims", async () => {
  const { stayed: hostile, away: recent } = afterAbsence(20, returnMs - limits.gracePeriodMs / 3);
  const horizon = stampOf(returnMs - 1);
  const alter = (frame: Frame): Frame =>
    frame.kind === "hello" ? { ...frame, recency: { ...frame.recency, horizon } } : frame;
  hostile.recency.sieve = () => () => [];
  await sessions(3, recent, hostile, { alter });
  expect([recent.state.valueCount("default"), recent.saved]).toEqual([22, []]);
});

/** The holder of the deleted value was in sync lately, so only the other node's archive shows that it is stale. */
function afterArchiving(): { stayed: Peer; away: Peer } {
  const { stayed, away } = afterAbsence(2, returnMs);
  moveHorizon(stayed.store, 0n, 0n);
  stayed.state.author.write([{ namespace: "default", entries: [register("1")] }], wallMs + 5);
  moveHorizon(stayed.store, stampOf(wallMs + 6), stampOf(returnMs));
  stayed.state.remove(oldestDeletions(stayed.store, 1));
  return { stayed, away };
}

test("a value that returns through a recent node is deleted again by one that archived its deletion", async () => {
  const { stayed, away } = afterArchiving();
  await expectReturn(away, stayed);
  expect([...away.saved, ...stayed.saved]).toEqual([]);
});

test("a node that has no room for more deletions still takes no deleted value back", async () => {
  const { stayed, away } = afterArchiving();
  const { quota } = stayed.state;
  const usage = vi
    .spyOn(quota, "usage")
    .mockReturnValue({ values: 0, deletions: 6 * quota.memberBytes });
  await sessions(3, away, stayed);
  expect([away, stayed].map(({ state }) => state.valueCount("default"))).toEqual([4, 3]);
  usage.mockRestore();
  await expectReturn(away, stayed);
});

test("a node that holds back a deleted value is not taken to have that deletion", () => {
  const { stayed, away } = afterAbsence(1);
  session(away, stayed);
  const outdated = newPeer("outdated", wallMs);
  const bundles = stayed.state.batchRecordsAfter(0, Infinity).map(({ bundle }) => bundle);
  stayed.store.transaction((tx) =>
    tx.put(versionKey(writerBytesOf(writers[1]!)), encodeVersion(stampOf(wallMs))),
  );
  outdated.state.ingestAll([...bundles, values[1]!], somePeer, wallMs);
  session(outdated, stayed);
  expect([hasConfirmed(stayed, away), hasConfirmed(away, stayed)]).toEqual([true, true]);
  expect([hasConfirmed(stayed, outdated), hasConfirmed(outdated, stayed)]).toEqual([false, false]);
});

/** Only then does `by` also add the other's version vector to its own. */
const hasConfirmed = (other: Peer, by: Peer) => readConfirmation(by.store, other.name).stamp > 0n;

function put({ state }: Peer, key: string): void {
  state.author.write([{ namespace: "default", entries: [register(key, "v")] }], returnMs);
}

test.each<[string, boolean[], (opener: Peer, other: Peer) => Link | void]>([
  ["that ends equal", [true, true], () => undefined],
  ["whose opener refuses an entry", [false, false], (one) => refuseAll(one)],
  ["whose other side refuses an entry", [false, false], (_, other) => refuseAll(other)],
  [
    "whose other side writes before it closes",
    [true, false],
    (_, other) => ({ alter: (frame) => (frame.kind === "close" && put(other, "late"), frame) }),
  ],
])("each side records a confirmation only if equal, after a session %s", (_, expected, prepare) => {
  const [opener, other] = [newPeer("opener", returnMs), newPeer("other", returnMs)];
  for (const peer of [opener, other]) put(peer, peer.name);
  session(opener, other, prepare(opener, other) ?? {});
  expect([hasConfirmed(other, opener), hasConfirmed(opener, other)]).toEqual(expected);
});

function refuseAll({ recency }: Peer): void {
  recency.sieve = () => () => [];
}

test("a member cannot make a new node believe that it will never miss deletions", () => {
  const { recency } = newPeer("new");
  recency.onHello("hostile", { ...unknownRecency, equalMs: 2 ** 48 - 1, outdated: true }, wallMs);
  recency.onHello("honest", { ...unknownRecency, equalMs: wallMs }, returnMs);
  expect(recency.isOutdated(returnMs)).toBe(true);
});

test("a released neighbour learns all writers from hellos", () => {
  const [stayed, released] = [newPeer("a", returnMs, 2_000), newPeer("b", returnMs)];
  for (let count = 0; count < 50; count++) session(released, stayed, { alter: asReleased });
  expect(unknownTo(released, writers.slice(0, 2_000))).toBe(0);
});

slowTest("ordinary sessions read and send no more with 10,000 writers than with 1,000", () => {
  const [small, large] = [1_000, 10_000].map((count) => {
    const [a, b] = [newPeer("a", returnMs, count), newPeer("b", returnMs, count)];
    session(a, b);
    const cost = { rows: 0, bytes: 0 };
    const range = a.store.range.bind(a.store);
    a.store.range = (options) => {
      const rows = [...range(options)];
      cost.rows += rows.length;
      return rows;
    };
    for (let turn = 0; turn < 16; turn++) {
      for (const frame of session(a, b)) cost.bytes += encodeFrame(frame).length;
    }
    return cost;
  });
  expect(large).toEqual(small);
});

test("pages of versions are refused unless requested", () => {
  const stayed = newPeer("stayed", returnMs);
  const ordinary = newPeer("ordinary", returnMs);
  session(ordinary, stayed);
  const alter = (frame: Frame): Frame =>
    frame.kind === "hello"
      ? { ...frame, refusals: [{ author: new Uint8Array(32), deletions: false }] }
      : frame;
  expect(() => session(ordinary, stayed, { alter })).toThrow("not requested");
});
