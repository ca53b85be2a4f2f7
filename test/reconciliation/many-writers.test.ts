/** Long absences in a network with more writers than a hello can list. */
import { expect, test } from "vitest";
import { limits } from "../../src/core/limits.ts";
import { getRegister } from "../../src/crdt/register.ts";
import { moveHorizon } from "../../src/state/deletions.ts";
import { encodeVersion, versionKey } from "../../src/state/version-vector.ts";
import type { SyncInput } from "../../src/reconciliation/effects.ts";
import { decodeFrame, encodeFrame, type Frame } from "../../src/reconciliation/frames.ts";
import { syncLimits } from "../../src/reconciliation/limits.ts";
import { LocalReplica } from "../../src/reconciliation/local-replica.ts";
import { Recency, saveRecency } from "../../src/reconciliation/recency.ts";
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
} from "../state/fixture.ts";
import { memoryStore } from "../support/memory-store.ts";
import { seededRandom } from "../support/seeded-random.ts";
import { silentLog } from "../support/silent-log.ts";
import { slowTest } from "../support/suite.ts";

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
  saveRecency(store, equalMs);
  store.transaction((tx) => {
    for (const writer of writers.slice(0, known)) {
      tx.put(versionKey(writerBytesOf(writer)), encodeVersion(stampOf(wallMs)));
    }
  });
  const recency = new Recency({
    log: silentLog,
    store,
    state,
    replication: { write: () => expect.unreachable() },
    gracePeriodMs: () => limits.gracePeriodMs,
    onCommitResult: (error) => expect(error).toBeUndefined(),
  });
  return { name, store, state, recency };
}

/** While one node was away, the other deleted all values but the first. Two more values never reached that one. */
function afterAbsence(count: number): { stayed: Peer; away: Peer } {
  const [stayed, away] = [newPeer("stayed", returnMs, count), newPeer("away", wallMs, count)];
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

function expectReturn(away: Peer, recent: Peer, sessions: number, link?: Link): void {
  for (let count = 0; count < sessions; count++) session(away, recent, link);
  for (const peer of [away, recent]) {
    expect(peer.state.valueCount("default")).toBe(3);
    expectKept(peer);
  }
  expect(away.recency.isOutdated(returnMs)).toBe(false);
}

slowTest("with 2,000 writers, a long absence resurrects nothing and loses nothing", () => {
  const { stayed, away } = afterAbsence(2_000);
  expectReturn(away, stayed, 2);
});

test.each(["opened", "accepted"])(
  "a newcomer that %s one session knows what was deleted",
  (how) => {
    const { stayed, away } = afterAbsence(600);
    const newcomer = newPeer("newcomer");
    if (how === "opened") session(newcomer, stayed);
    else session(stayed, newcomer);
    expectReturn(away, newcomer, 2);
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

slowTest("a released node that returns resurrects nothing and loses nothing", () => {
  const { stayed, away } = afterAbsence(2_000);
  // it takes the writers in a hello for all
  const takeOver = away.recency.takeOver.bind(away.recency);
  away.recency.takeOver = (shard, items, found, peer, atMs) =>
    takeOver(shard, items, found, { ...peer, isWhole: true }, atMs);
  expectReturn(away, stayed, 5, { alter: asReleased });
});

test("a released neighbour learns all writers from hellos", () => {
  const [stayed, released] = [newPeer("a", returnMs, 2_000), newPeer("b", returnMs)];
  for (let count = 0; count < 50; count++) session(released, stayed, { alter: asReleased });
  expect(unknownTo(released, writers.slice(0, 2_000))).toBe(0);
});

test("beside a released node, undecided entries wait for a better neighbour, but not for ever", () => {
  const { stayed, away } = afterAbsence(600);
  const versions = writers.slice(0, syncLimits.syncVersionsMax).map((writer) => {
    return { writer: writerBytesOf(writer), stamp: stampOf(wallMs) };
  });
  const alter = (frame: Frame): Frame =>
    asReleased(
      frame.kind === "hello" ? { ...frame, recency: { ...frame.recency, versions } } : frame,
    );
  const sent = session(away, stayed, { alter }).flatMap((one) =>
    one.kind === "data" ? one.parts : [],
  );
  expect(sent).toHaveLength(1);
  session(away, stayed, { alter, atMs: returnMs + syncLimits.syncUndecidedMsMax });
  expectKept(stayed);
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
