/** Undo on members that have missed writes. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { BinaryWriter } from "../../src/core/codec.ts";
import { peerIdOf } from "../../src/core/ids.ts";
import { registerEntry, registerKeyRef } from "../../src/crdt/register.ts";
import { planUndo } from "../../src/features/data/kv/history/history.ts";
import { StateWithHistory } from "../../src/history/state-with-history.ts";
import { moveHorizon } from "../../src/state/storage/deletions.ts";
import { timestampAt } from "../../src/state/hybrid-clock.ts";
import { State } from "../../src/state/state.ts";
import { tables } from "../../src/state/storage/tables.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { testWriter } from "../../harness/state.ts";

const namespace = "default";
const timeOf = (minute: number): number => Date.UTC(2026, 0, 1, 0, minute);
const entryOf = (key: string, text: string | undefined) =>
  registerEntry(key, text === undefined ? text : { kind: "text", bytes: Buffer.from(text) });

/** Without a history, it writes the same entries as release 4a53f3e. */
function member(name: string, { hasHistory = true, store = memoryStore(), start = 0 } = {}) {
  const { identity } = testWriter(name);
  const deps = { identity, store, network: new Uint8Array(32), origin: "here" };
  const state = new StateWithHistory({ ...deps, random: seededRandom(1) });
  if (hasHistory) state.keepHistory({ ageMs: 1e9, bytes: 1e9 }, timeOf(start));
  const receive = (bundle: Uint8Array, minute: number) =>
    state.ingest(bundle, peerIdOf(identity.publicKey), timeOf(minute));
  return {
    state,
    store,
    receive,
    put: (key: string, text: string | undefined, minute: number, isShared = true) =>
      state.author.write(
        [{ namespace, entries: [entryOf(key, text)] }],
        timeOf(minute),
        isShared,
      )[0]!.bundle,
    catchUp(other: { readonly state: State }, minute: number) {
      for (const { bundle } of other.state.batchRecordsAfter(0, 1e9)) receive(bundle, minute);
    },
    /** The value that the key would get, or "unknown". */
    undo(key: string, minute?: number) {
      const since = minute === undefined ? undefined : timeOf(minute);
      const { action, version } = planUndo({ state, namespace }, key, { since });
      if (action === "unknown") return action;
      return version?.body && Buffer.from(version.body.subarray(1)).toString();
    },
  };
}

describe.each([true, false])("the writer keeps a history: %s", (hasHistory) => {
  test("a key whose good value was missed is neither deleted nor rolled back too far", () => {
    const [ann, bob] = [member("ann", { hasHistory }), member("bob")];
    bob.receive(ann.put("old", "ancient", 1), 1);
    for (const key of ["old", "new"]) ann.put(key, "good", 2);
    for (const key of ["old", "new"]) bob.receive(ann.put(key, "bad", 4), 4);
    for (const key of ["old", "new"]) {
      expect([bob.undo(key), bob.undo(key, 3)]).toEqual(["unknown", "unknown"]);
    }
  });

  test("nor if another member wrote the good value", () => {
    const [ann, bob, carl] = [member("ann", { hasHistory }), member("bob"), member("carl")];
    ann.receive(carl.put("k", "good", 1), 1);
    ann.put("k", "bad", 2);
    bob.catchUp(ann, 3);
    expect(bob.undo("k")).toBe("unknown");
  });

  test("a restart in which nothing was missed changes nothing", () => {
    const [ann, before] = [member("ann", { hasHistory }), member("bob")];
    before.receive(ann.put("k", "good", 1), 1);
    const bob = member("bob", { store: before.store, start: 2 });
    bob.receive(ann.put("k", "bad", 3), 3);
    expect([bob.undo("k"), bob.undo("k", 1)]).toEqual(["good", undefined]);
  });
});

test("under any schedule, undo is right, and refuses only if a version that matters was missed", async () => {
  const step = fc.record({
    writer: fc.nat(1),
    key: fc.constantFrom("a", "ab"),
    text: fc.constantFrom("1", "2", "3", undefined),
    arrives: fc.constantFrom("now", "late", "never"),
    restarts: fc.boolean(),
  });
  const law = fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
    const writers = [member("ann"), member("carl")];
    let bob = member("bob");
    const late: Uint8Array[] = [];
    for (const [at, { writer, key, text, arrives, restarts }] of steps.entries()) {
      const bundle = writers[writer]!.put(key, text, at);
      writers[1 - writer]!.receive(bundle, at);
      if (restarts) bob = member("bob", { store: bob.store, start: at });
      if (arrives === "now") bob.receive(bundle, at);
      if (arrives === "late") late.unshift(bundle);
    }
    bob.catchUp(writers[0]!, 20);
    for (const bundle of late) bob.receive(bundle, 20);
    for (const [at, { key, arrives }] of steps.entries()) {
      const had = steps.slice(0, at).findLast((other) => other.key === key);
      const mayRefuse = arrives === "never" || had?.arrives === "never";
      expect(mayRefuse ? [had?.text, "unknown"] : [had?.text]).toContain(bob.undo(key, at));
    }
  });
  await fc.assert(law, { numRuns: 30 });
});

test("a value from the other side of a partition counts, although it arrives replaced", () => {
  const [ann, bob] = [member("ann"), member("bob")];
  ann.put("k", "good", 1);
  bob.put("k", "bad", 3);
  bob.catchUp(ann, 4);
  expect(bob.undo("k", 2)).toBe("good");
});

test("a store that was filled from an old backup knows which keys have gaps", () => {
  const [ann, backup] = [member("ann"), member("bob", { hasHistory: false })];
  for (const key of ["gap", "whole"]) backup.receive(ann.put(key, "first", 1), 1);
  ann.put("gap", "good", 2);
  for (const key of ["gap", "whole"]) ann.put(key, "bad", 3);
  const bob = member("bob", { store: backup.store, start: 4 });
  bob.catchUp(ann, 4);
  expect([bob.undo("gap"), bob.undo("whole")]).toEqual(["unknown", "first"]);
});

test("a history of release 4a53f3e is trusted only about what the node replaced itself", () => {
  const { store } = member("bob");
  const old = member("bob", { store, hasHistory: false });
  old.put("own", "bad", 2);
  old.receive(member("ann", { hasHistory: false }).put("other", "bad", 2), 2);
  for (const key of ["own", "other"]) {
    const name = new BinaryWriter().u8(tables.history).text(`${namespace}\0${key}\0`).u48(0);
    const row = new BinaryWriter()
      .bytes(new Uint8Array(32))
      .u64(timestampAt(timeOf(1)))
      .u8(0);
    store.transaction((tx) =>
      tx.put(name.finish(), row.bytes(entryOf(key, "good").body!).finish()),
    );
  }
  const bob = member("bob", { store, start: 3 });
  bob.put("own", "worse", 4);
  expect([bob.undo("own"), bob.undo("own", 2), bob.undo("other")]).toEqual([
    "bad",
    "good",
    "unknown",
  ]);
});

test("a collected deletion does not bring back what it deleted", () => {
  const { state, store, put, undo } = member("ann");
  put("k", "deleted", 1);
  put("k", undefined, 2);
  moveHorizon(store, timestampAt(timeOf(3)), timestampAt(timeOf(3)));
  state.remove([...state.live(registerKeyRef(namespace, "k"))]);
  expect(undo("k", 3)).toBeUndefined();
  put("k", "new", 4);
  expect(undo("k")).toBe("unknown");
});

test("versions stay in order when a clock that was ahead is corrected", () => {
  const { state, put, undo } = member("ann");
  put("k", "first", 1);
  put("k", "second", 102, false);
  put("k", "third", 104, false);
  state.author.unshared.move({ aheadMs: timeOf(100) - timeOf(0), nowMs: timeOf(5) });
  put("k", "fourth", 200);
  expect([undo("k"), undo("k", 3), undo("k", 2)]).toEqual(["third", "second", "first"]);
});
