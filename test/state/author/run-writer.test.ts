import { expect, test } from "vitest";
import { authorBytes } from "../../../src/core/ids.ts";
import { docAppend, docCheckpoint, docDelete } from "../../../src/crdt/text.ts";
import { systemClock } from "../../../src/host/system.ts";
import { stateLimits } from "../../../src/state/limits.ts";
import type { State } from "../../../src/state/state.ts";
import type { Write } from "../../../src/state/write.ts";
import { metaKey, prefixEnd, tables } from "../../../src/state/storage/tables.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { openState, register, somePeer, testWriter, wallMs } from "../../../harness/state.ts";

/** All of them have the same key and random generator, like clones of a running machine. */
const clone = () => openState(memoryStore());
const write = (state: State, entry: Write, atMs = wallMs) =>
  state.author.write([{ namespace: "default", entries: [entry] }], atMs)[0]!;
const basisOf = (state: State) => ({ epoch: 0n, writer: state.author.runWriter.bytes });
const edit = (state: State, basis = basisOf(state), atMs = wallMs) =>
  write(
    state,
    docAppend("doc", basis, Uint8Array.of(1), () => undefined),
    atMs,
  );

function checkClock({ author }: State, wall: number, monotonic: number): void {
  author.runWriter.checkClock({ ...systemClock, wallMs: () => wall, monotonicMs: () => monotonic });
}

test("a node that receives a clone's edit neither edits nor compacts under their writer id again", () => {
  const [ann, twin] = [clone(), clone()];
  const shared = basisOf(ann);
  expect(basisOf(twin)).toEqual(shared);
  const range = { from: edit(ann).stamp, to: edit(ann, shared, wallMs + 2).stamp };
  expect(ann.ingest(edit(twin, shared, wallMs + 1).bundle, somePeer, wallMs).applied).toBe(1);
  expect(write(ann, docCheckpoint("doc", shared, range, [])).entries).toBe(0);
  expect(edit(ann, shared).entries).toBe(0);
  expect(edit(ann).entries).toBe(1);
  expect(ann.author.runWriter.bytes.subarray(0, authorBytes)).toEqual(
    ann.author.writer.subarray(0, authorBytes),
  );
});

test("a temporary writer id outlasts the entries of others, and the echo of its own", () => {
  const [ann, bob] = [clone(), openState(memoryStore(), { writer: testWriter("bob") })];
  ann.ingest(write(bob, register("before the first edit", "v")).bundle, somePeer, wallMs);
  const basis = basisOf(ann);
  const results = ann.ingestAll([edit(ann).bundle, edit(bob).bundle], somePeer, wallMs);
  expect(results).toMatchObject([{ known: 1 }, { applied: 1 }]);
  expect(edit(ann, basis).entries).toBe(1);
});

test("an edit or a checkpoint from before a document's deletion is not written", () => {
  const ann = clone();
  const basis = basisOf(ann);
  const { stamp } = edit(ann);
  write(ann, docDelete("doc"));
  expect(edit(ann, basis).entries).toBe(0);
  expect(write(ann, docCheckpoint("doc", basis, { from: stamp, to: stamp }, [])).entries).toBe(0);
});

function rowsUnder({ signed }: State, from: Uint8Array): number {
  return [...signed.range({ from, to: prefixEnd(from) })].length;
}

test("runs that have ended leave rows only until their edits are shared, and none in the version vector", () => {
  const ann = clone();
  const run = (number: number, isShared: boolean): number => {
    checkClock(ann, wallMs + number * 2 * stateLimits.runClockStepMsMax, 0);
    const entries = [docAppend("doc", basisOf(ann), Uint8Array.of(1), () => undefined)];
    ann.author.write([{ namespace: "default", entries }], wallMs, isShared);
    return rowsUnder(ann, metaKey("chain/"));
  };
  write(ann, register("key", "v"));
  expect([true, true, false, false].map((isShared, at) => run(at, isShared))).toEqual([2, 2, 3, 4]);
  ann.author.unshared.share();
  expect(rowsUnder(ann, metaKey("chain/"))).toBe(2);
  edit(ann);
  write(ann, register("key", "w"));
  expect([ann.commits.forks, rowsUnder(ann, Uint8Array.of(tables.versions))]).toEqual([0, 1]);
});

test.for([
  [true, 0],
  [false, 1],
] as const)(
  "a start forgets the last run unless it may sign again; shared: %j",
  ([isShared, rows]) => {
    const store = memoryStore();
    const ann = openState(store);
    const entries = [docAppend("doc", basisOf(ann), Uint8Array.of(1), () => undefined)];
    ann.author.write([{ namespace: "default", entries }], wallMs, isShared);
    expect(rowsUnder(openState(store, { random: seededRandom(2) }), metaKey("chain/"))).toBe(rows);
  },
);

const { runClockStepMsMax: stepMs, runUncheckedMsMax: uncheckedMs } = stateLimits;

test.each([
  ["a small step of the wall clock", "stays", 1_000 + stepMs, 1_000],
  ["a step forward", "ends", 1_001 + stepMs, 1_000],
  ["a step back", "ends", 999 - stepMs, 1_000],
  ["a check that is just in time", "stays", uncheckedMs, uncheckedMs],
  ["a jump of both clocks", "ends", uncheckedMs + 1, uncheckedMs + 1],
])("after %s, a temporary writer id %s", (_, outcome, wallLaterMs, monotonicLaterMs) => {
  const ann = clone();
  checkClock(ann, wallMs, 0);
  const basis = basisOf(ann);
  checkClock(ann, wallMs + wallLaterMs, monotonicLaterMs);
  expect(edit(ann, basis).entries).toBe(outcome === "stays" ? 1 : 0);
});

test("two resumptions of one snapshot take different writer ids", () => {
  const [first, second] = [1, 2].map((hours) => {
    const ann = clone();
    checkClock(ann, wallMs + hours * 3_600_000, 0);
    return ann.author.runWriter.bytes;
  });
  expect(first).not.toEqual(second);
});
