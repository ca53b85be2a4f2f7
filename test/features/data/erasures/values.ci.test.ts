/** The undo of records, multi-value keys and plain keys, whose writes replace each other. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { multiValueWrite } from "../../../../src/crdt/multi-value.ts";
import { recordChange, recordDelete, recordKeyRef } from "../../../../src/crdt/record.ts";
import {
  planUndo,
  registersAfter,
  type Target,
  undoWrite,
  versionsOf,
} from "../../../../src/features/data/kv/history/history.ts";
import { registerKeyRef } from "../../../../src/crdt/register.ts";
import { commandOf } from "../../../../src/features/data/erasures/restore.ts";
import { itemWrites } from "../../../../src/features/data/export/item-writes.ts";
import { trimArchive } from "../../../../src/state/deletions/deletion-archive.ts";
import { isRestored } from "../../../../src/history/erased-work.ts";
import { encodeEntry } from "../../../../src/state/format/entry.ts";
import { withLifetime, withOrigin } from "../../../../src/state/format/extensions.ts";
import { timestampText } from "../../../../src/state/hybrid-clock.ts";
import type { Write } from "../../../../src/state/write.ts";
import { register, somePeer, wallMs } from "../../../../harness/state.ts";
import { meet, ns, text } from "../../../crdt/writing-node.ts";
import { Member, members } from "./member.ts";

describe("a record", () => {
  test("gets back the fields that nobody has written since, and the others with replace", async () => {
    const [ann] = members();
    ann.set({ a: "1", b: "2", gone: "3" });
    ann.set({ gone: undefined });
    ann.write(recordDelete("k"));
    ann.set({ b: "later" });
    const partly = {
      action: "restore",
      content: "2 fields: a=1, b=2",
      left: "later writes have changed 1 field: b",
    };
    expect([await ann.undo("record", { dryRun: true }), ann.fields()]).toMatchObject([
      partly,
      { b: "later" },
    ]);
    expect(ann.fields()).not.toHaveProperty("a");
    expect([await ann.undo("record"), ann.fields()]).toEqual([
      { key: "k", ...partly },
      { a: "1", b: "later" },
    ]);
    expect(await ann.undo("record")).toMatchObject({ ...partly, action: "none" });
    expect(await ann.undo("record", { replace: true })).not.toHaveProperty("left");
    expect([await ann.undo("record"), ann.fields()]).toMatchObject([
      { isUndone: true },
      { b: "2" },
    ]);
    await ann.undo("record", { to: (await ann.stamps("record"))[0]! });
    expect(ann.fields()).toEqual({ a: "1", b: "later" });
  });

  test.each([
    ["overwritten", (ann: Member) => ann.set({ a: "wrong" })],
    ["deleted", (ann: Member) => ann.write(recordDelete("k"))],
  ])("keeps a write that an undo has not seen, if its field was %s", async (_, erase) => {
    const [ann, bob, cat] = members();
    ann.set({ a: "old" });
    erase(ann);
    meet(ann, bob, cat);
    ann.set({ a: "new" });
    for (const each of [bob, cat]) await each.undo("record");
    meet(bob, cat);
    expect([await bob.undo("record"), bob.fields()]).toMatchObject([
      { action: "none" },
      { a: "old" },
    ]);
    meet(ann, bob, cat);
    expect([cat.fields(), ann.holds, bob.holds, cat.holds]).toEqual([{ a: "new" }, 0, 0, 0]);
  });

  test("keeps a write that an undo has not seen, even one that is older than the unseen field", async () => {
    const [ann, bob] = members();
    ann.set({ a: "old" });
    ann.write(recordDelete("k"));
    bob.set({ a: "x".repeat(300) });
    bob.take(ann);
    ann.set({ a: "new" });
    expect((await bob.undo("record")).content).toMatch(/^1 field: a=x{198}…$/);
    meet(ann, bob);
    expect(bob.fields()).toEqual({ a: "new" });
  });

  test("is not taken for a repeated write because its origin has nine bytes", () => {
    const entry = withOrigin(recordKeyRef(ns, "k"), new Uint8Array(9));
    expect(isRestored({ encoded: encodeEntry(entry) })).toBe(true);
  });

  test("keeps a write that arrives while the undo waits for its turn", async () => {
    const [ann] = members();
    ann.set({ a: "old" });
    ann.write(recordDelete("k"));
    ann.beforeWrite = () => ann.set({ a: "new" });
    expect([await ann.undo("record"), ann.fields()]).toMatchObject([
      { action: "none" },
      { a: "new" },
    ]);
  });

  test("is not reverted by a member that has missed the undo's own entry", async () => {
    const [ann, bob] = members();
    bob.set({ a: "right", b: "1" });
    bob.set({ a: "wrong" });
    ann.take(bob);
    await ann.undo("record");
    ann.set({ b: "2" });
    bob.state.ingest(ann.bundles.at(-1)!, somePeer, bob.nowMs);
    expect([await bob.undo("record"), bob.fields()]).toMatchObject([
      { content: "1 field: b=1" },
      { a: "right", b: "1" },
    ]);
  });

  test("takes unseen fields over restored ones, but no older field of another member", async () => {
    const [ann, bob, cat] = members();
    ann.set({ a: "old", b: "old", c: "old" });
    meet(ann, bob, cat);
    ann.set({ a: "unseen" });
    bob.set({ c: "unseen" });
    cat.set({ a: "seen", b: "seen" });
    cat.write(recordDelete("k"));
    await cat.undo("record");
    for (const each of [ann, bob]) each.state.ingest(cat.bundles.at(-1)!, somePeer, cat.nowMs);
    expect((await ann.undo("record")).left).toBe("later writes have changed 1 field: b");
    await bob.undo("record");
    meet(ann, bob, cat);
    expect(ann.fields()).toEqual({ a: "unseen", b: "seen", c: "unseen" });
    expect(await ann.undo("record")).toMatchObject({ isUndone: true });
  });

  test.each([
    ["own", 1],
    ["other", 0],
  ])("whose %s field was written since has %i holds after the undo", async (name, holds) => {
    const [ann, bob] = members();
    bob.set({ other: "seen" });
    ann.take(bob);
    ann.set({ own: "unseen" });
    bob.write(recordDelete("k"));
    bob.set({ [name]: "later" });
    ann.take(bob);
    await ann.undo("record", { dryRun: true });
    expect(ann.holds).toBe(1);
    await ann.undo("record");
    expect(ann.holds).toBe(holds);
  });

  test("keeps the hold of an import while one of its fields is left", async () => {
    const [ann] = members();
    ann.set({ a: "newer" });
    const fields = [{ name: "a", value: { kind: "bytes", bytes: Uint8Array.of(1) } }] as const;
    ann.write(...itemWrites(ann.place("record"), { type: "record", key: "k", fields }, () => true));
    const [to] = await ann.stamps("record");
    ann.set({ a: "later" });
    expect([await ann.undo("record", { to: to! }), ann.holds]).toMatchObject([
      { action: "none" },
      1,
    ]);
    expect((await ann.undo("record")).content).toBe("1 field: a=(1 byte)");
  });

  test("goes back to a time, over the eraser's writes and its own, but not over a third member's", async () => {
    const [ann, bob, cat] = members();
    ann.set({ a: "right", b: "right", c: "right", d: "right" });
    ann.set({ d: "earlier" });
    bob.take(ann);
    for (const value of ["wrong", "worse"]) bob.set({ a: value, b: value, c: value });
    meet(ann, bob, cat);
    cat.set({ b: "cat" });
    await cat.undo("record", { to: (await cat.stamps("record"))[1]! });
    ann.take(cat);
    ann.set({ c: "ann" });
    await ann.undo("record", { since: wallMs + 1 });
    expect(ann.fields()).toEqual({ a: "right", b: "cat", c: "right", d: "earlier" });
    await expect(ann.undo("record", { to: "0".repeat(16) })).rejects.toMatchObject({
      hint: expect.stringContaining("coterie record history"),
    });
    expect(["register", "multi"].map((type) => commandOf(type, "undo"))).toEqual([
      "kv undo",
      "kv undo --multi",
    ]);
  });
});

describe("a multi-value key", () => {
  const put = (member: Member, value?: string): void =>
    member.write(multiValueWrite(member.state, ns, "k", value === undefined ? value : text(value)));

  test("gets its values back once, in place of the one that erased them", async () => {
    const [ann, bob, cat] = members();
    put(ann, "a");
    put(bob, "b");
    meet(ann, bob, cat);
    put(cat, "wrong");
    meet(ann, bob, cat);
    expect([await ann.undo("multi", { dryRun: true }), ann.multi()]).toMatchObject([
      { action: "restore", content: "2 values: b, a" },
      ["wrong"],
    ]);
    for (const each of [ann, bob]) await each.undo("multi");
    meet(ann, bob, cat);
    expect([await cat.undo("multi"), cat.multi()]).toMatchObject([{ isUndone: true }, ["b", "a"]]);
    const to = (await cat.stamps("multi")).at(-1)!;
    expect(await cat.undo("multi", { to, replace: true })).toMatchObject({ action: "none" });
  });

  test("gets no value back beside an equal one", async () => {
    const [ann] = members();
    for (const value of ["same", undefined, "same"]) put(ann, value);
    await ann.undo("multi");
    expect(ann.multi()).toEqual(["same"]);
  });

  test("keeps later values, unless it is told to replace them", async () => {
    const [ann] = members();
    for (const value of ["old", undefined, "new"]) put(ann, value);
    await ann.undo("multi");
    expect([await ann.undo("multi"), ann.multi()]).toMatchObject([
      { action: "none" },
      ["new", "old"],
    ]);
    await ann.undo("multi", { replace: true });
    expect(ann.multi()).toEqual(["old"]);
  });
});

describe("a plain key", () => {
  const plan = ({ state }: Member, target: Target = {}) =>
    planUndo({ state, namespace: ns }, "k", target);
  const undo = (member: Member, target?: Target): void =>
    member.write(undoWrite(member.place("log"), plan(member, target), () => {}));
  const first = ({ state }: Member): string =>
    timestampText([...versionsOf({ state, namespace: ns }, "k")].at(-1)!.stamp);

  /** A step is a member and its value. `-` deletes, and `<` undoes. Ann then goes back to the first value. */
  test.each([
    ["a1 b2", "restore", "restore"],
    ["a1 b2 a3", "restore", "restore"],
    ["a1 b2 b3", "changed", "restore"],
    ["a1 b- c3", "changed", "changed"],
    ["a1 b2 c-", "restore", "restore"],
    ["a1 b2 c3 c<", "restore", "restore"],
    ["a1 b2 c3 c4 c<", "changed", "changed"],
    ["a1 b2 c1", "none", "none"],
  ])("after %s, --to would %s and --since would %s", (steps, withTo, withSince) => {
    const all = members();
    for (const [who, value] of steps.split(" ")) {
      const member = all["abc".indexOf(who!)]!;
      if (value === "<") undo(member);
      else member.write(register("k", value === "-" ? undefined : value));
      meet(...all);
    }
    const [ann] = all;
    const targets = [{ to: first(ann) }, { since: wallMs + 1 }];
    expect(targets.map((target) => plan(ann, target).action)).toEqual([withTo, withSince]);
    expect(plan(ann, { to: first(ann), replace: true }).action).toBe(
      withTo === "none" ? "none" : "restore",
    );
    expect(plan(ann).isUndone ?? false).toBe(steps.endsWith("<"));
    expect(plan(ann).action === "changed").toBe(steps === "a1 b- c3");
    expect(plan(all[2]).action).not.toBe("changed");
  });

  test("that has expired and was written again by another member is deleted by an undo", () => {
    const [ann, bob] = members();
    ann.write(withLifetime(register("k", "brief"), 1));
    bob.take(ann);
    bob.write(register("k", "again"));
    ann.take(bob);
    expect([
      plan(ann).action,
      plan(ann, { to: timestampText(ann.state.clock.last) }).action,
    ]).toEqual(["delete", "none"]);
  });

  const collect = ({ state }: Member, key = "k", notify = false): number =>
    state.remove([...state.live(registerKeyRef(ns, key))], notify);
  const values = ({ state }: Member) =>
    Array.from(
      versionsOf({ state, namespace: ns }, "k"),
      ({ body }) => body && Buffer.from(body.subarray(1)).toString(),
    );

  test("whose deletion was collected comes back, also by its prefix", () => {
    const [ann] = members();
    for (const key of ["j", "k", "l", "m"]) ann.write(register(key, "value"));
    ann.write(recordChange(ann.state, ns, "r", [{ name: "a", value: text("1") }]));
    ann.write(recordDelete("r"), register("j"), register("k"), register("never"));
    ann.write(register("m", "dropped"));
    for (const key of ["j", "k", "never"]) collect(ann, key);
    collect(ann, "m", true);
    const place = { state: ann.state, namespace: ns };
    expect([...registersAfter(place, "", undefined)]).toEqual(["j", "k", "l"]);
    expect([...registersAfter(place, "", "j")]).toEqual(["k", "l"]);
    expect(values(ann)).toEqual([undefined, "value"]);
    undo(ann);
    expect(values(ann)).toEqual(["value", undefined, "value"]);
  });

  test("that was never written, or has changed since the plan, is left alone", () => {
    const [ann] = members();
    expect(plan(ann).action).toBe("unknown");
    ann.write(register("k", "value"), register("k"));
    const planned = undoWrite(ann.place("log"), plan(ann), () => {});
    ann.write(register("k", "later"), planned);
    expect(values(ann)).toEqual(["later", undefined, "value"]);
  });

  test("gets no version from the collected deletion of another type", () => {
    const [ann] = members();
    ann.write(register("k", "first"), register("k", "second"));
    const deletion = { ...register("k"), type: "path" };
    ann.write(deletion);
    ann.state.remove([...ann.state.live({ ...deletion, namespace: ns })], false);
    expect(values(ann)).toEqual(["second", "first"]);
    expect([...ann.state.history.versionsOf({ namespace: ns, key: "k" })]).toHaveLength(1);
  });

  test("is left alone once the archive has forgotten its collected deletion", () => {
    const [ann] = members();
    ann.write(register("k", "value"), register("k"));
    collect(ann);
    expect(trimArchive(ann.store, 0, 10)).toBe(1);
    expect(plan(ann).action).toBe("unknown");
  });

  test("that is new is deleted by an undo, and stays so if its value returns and is dropped", () => {
    const [ann] = members();
    ann.write(register("k", "value"));
    undo(ann);
    expect(values(ann)).toEqual([undefined, "value"]);
    collect(ann);
    trimArchive(ann.store, 0, 10);
    ann.state.ingest(ann.bundles[0]!, somePeer, ann.nowMs);
    expect(collect(ann, "k", true)).toBe(1);
    expect(plan(ann)).toMatchObject({ action: "unknown", current: undefined });
  });

  test("that an undo has restored is not held as unseen work when a later write wins", () => {
    const [ann, bob] = members();
    ann.write(register("k", "old"), register("k"));
    meet(ann, bob);
    undo(ann);
    bob.write(register("k", "new"));
    ann.take(bob);
    expect([values(ann)[0], ann.holds]).toEqual(["new", 0]);
  });

  test("is no longer held once a writer has seen it, although the eraser had an older one", () => {
    const [ann, bob, cat] = members();
    ann.write(register("k", "first"));
    bob.take(ann);
    bob.write(register("k", "second"));
    meet(ann, bob, cat);
    ann.write(register("k", "unseen"));
    bob.take(ann);
    cat.write(register("k", "erases"));
    ann.take(cat);
    expect(ann.holds).toBe(1);
    bob.nowMs += 5_000;
    bob.write(register("k", "knows it"));
    ann.take(bob);
    expect(ann.holds).toBe(0);
  });

  test("whose collected deletion returns from a member lists it once", () => {
    const [ann] = members();
    ann.write(register("k", "value"), register("k"));
    collect(ann);
    ann.state.ingest(ann.bundles.at(-1)!, somePeer, ann.nowMs);
    expect(values(ann)).toEqual([undefined, "value"]);
  });

  test.each([
    ["a later value was dropped", true],
    ["the deletion was an undo", false],
  ])("without a live entry is left alone if %s", (_, isDropped) => {
    const [ann] = members();
    ann.write(register("k", "first"), register("k"), register("k", "second"));
    if (!isDropped) undo(ann);
    collect(ann, "k", isDropped);
    expect(plan(ann).action).toBe("unknown");
  });

  function signAgain(member: Member): void {
    const epoch = member.state.clock.last + 1n;
    member.write({ ...register("k"), epoch });
  }

  /** Bob's steps, after he has heard of Ann's deletion and before she undoes it. */
  test.each([
    ["writes it", (bob: Member) => bob.write(register("k", "new")), "new"],
    ["undoes it too", (bob: Member) => undo(bob), "old"],
    ["restores and deletes it", (bob: Member) => (undo(bob), bob.write(register("k"))), undefined],
    ["signs the deletion again", signAgain, "old"],
    ["writes a lifetime", (bob: Member) => bob.write(withLifetime(register("k", "x"), 1e6)), "old"],
  ])("that is restored while another member %s ends with the right value", (_, steps, value) => {
    const [ann, bob] = members();
    const rewrites: Write[] = [];
    bob.state.erasures.rewrite = (_ns, write) => rewrites.push(write);
    ann.write(register("k", "old"), register("k"));
    meet(ann, bob);
    steps(bob);
    ann.nowMs += 5_000;
    undo(ann);
    meet(ann, bob);
    expect(rewrites).toHaveLength(Number(value !== "old"));
    bob.write(...rewrites);
    meet(ann, bob);
    expect([values(ann)[0], values(bob)[0], ann.holds, bob.holds]).toEqual([value, value, 0, 0]);
  });

  test("ends with the latest write, in whatever order the members meet after undos made apart", async () => {
    const who = fc.nat(2);
    const steps = fc.array(fc.tuple(who, fc.constantFrom("x", "y", undefined)), { minLength: 1 });
    const property = fc.property(steps, fc.array(fc.tuple(who, fc.nat(3))), (writes, meetings) => {
      const all = [...members(), new Member("dan")];
      const rewrites = all.map((): Write[] => []);
      for (const [at, { state }] of all.entries())
        state.erasures.rewrite = (_ns, write) => rewrites[at]!.push(write);
      let nowMs = wallMs + 10_000;
      const later = (at: number): Member => Object.assign(all[at]!, { nowMs: (nowMs += 10) });
      const hear = (at: number, from: number): void => {
        later(at).take(all[from]!);
        later(at).write(...rewrites[at]!.splice(0));
      };
      later(0).write(register("k", "old"), register("k", "oops"));
      meet(...all);
      for (const [at, value] of writes) later(at).write(register("k", value));
      undo(later(3));
      for (const [at, from] of meetings) hear(at, from);
      for (let round = 0; round < 3; round++)
        for (const at of all.keys()) for (const from of all.keys()) hear(at, from);
      expect(all.map((each) => values(each)[0])).toEqual(all.map(() => writes.at(-1)![1]));
      expect(plan(all[3]!).isUndone).toBeUndefined();
    });
    // Two repeats of Ann's write reach Bob before he has repeated his.
    const twoRepeats: [[number, "x" | "y"][], [number, number][]] = [
      [
        [2, "x"],
        [0, "y"],
        [1, "x"],
      ],
      [
        [0, 3],
        [2, 3],
      ],
    ];
    await fc.assert(property, { numRuns: 25, examples: [twoRepeats] });
  });

  test("whose repeated write loses to a later one is held like any other", () => {
    const [ann, bob, cat] = members();
    const rewrites: Write[] = [];
    bob.state.erasures.rewrite = (_ns, write) => rewrites.push(write);
    ann.write(register("k", "old"), register("k"));
    meet(ann, bob, cat);
    bob.write(register("k", "bob"));
    ann.nowMs += 1_500;
    undo(ann);
    bob.take(ann);
    bob.write(...rewrites);
    expect(bob.holds).toBe(0);
    // Cat's write is later than Bob's, but earlier than its repetition, so Cat repeats hers too.
    cat.nowMs = ann.nowMs - 100;
    cat.state.erasures.rewrite = (_ns, write) => rewrites.push(write);
    cat.write(register("k", "cat"));
    cat.take(bob);
    cat.write(rewrites[1]!);
    meet(ann, bob, cat);
    expect([values(bob)[0], ann.holds, bob.holds, cat.holds]).toEqual(["cat", 0, 1, 0]);
  });

  test("is not written again after it has lost to an ordinary write", () => {
    const [ann, bob] = members();
    const rewrites: Write[] = [];
    ann.state.erasures.rewrite = (_ns, write) => rewrites.push(write);
    ann.write(register("k", "old"));
    bob.take(ann);
    ann.write(register("k", "loses"));
    bob.write(register("k", "wins"));
    ann.take(bob);
    expect([rewrites, values(ann)[0]]).toEqual([[], "wins"]);
  });

  test("whose hold is released twice, as by two requests, counts as released once", () => {
    const [ann, bob] = members();
    ann.write(register("k", "loses"), register("other", "loses"));
    bob.write(register("k", "wins"), register("other", "wins"));
    ann.take(bob);
    const { history } = ann.state;
    const [hold] = history.unseen.list({ namespace: ns, key: "k" });
    history.release(hold!, wallMs);
    const { bytes } = history;
    history.release(hold!, wallMs);
    expect([ann.holds, history.bytes]).toEqual([1, bytes]);
  });

  test("is not written again over a later write, or after an undo that knew it", () => {
    const [ann, bob] = members();
    const rewrites: Write[] = [];
    bob.state.erasures.rewrite = (_ns, write) => rewrites.push(write);
    ann.write(register("k", "old"));
    meet(ann, bob);
    bob.write(register("k"));
    meet(ann, bob);
    collect(ann);
    undo(ann);
    meet(ann, bob);
    bob.write(register("k", "wrong"));
    meet(ann, bob);
    undo(ann);
    meet(ann, bob);
    expect([rewrites, values(bob)[0]]).toEqual([[], "old"]);
    bob.write(register("k", "new"));
    ann.nowMs += 5_000;
    undo(ann, { to: timestampText(versionsOf(ann.place("log"), "k").toArray()[1]!.stamp) });
    meet(ann, bob);
    ann.write(register("k", "latest"));
    meet(ann, bob);
    bob.write(...rewrites);
    expect([rewrites.length, values(bob)[0]]).toEqual([1, "latest"]);
  });

  test("keeps a later value even on a member that has missed the eraser's write", () => {
    const [ann, bob] = members();
    ann.write(register("k", "unseen"));
    bob.write(register("k", "erases"), register("k", "later"));
    ann.state.ingest(bob.bundles.at(-1)!, somePeer, bob.nowMs);
    expect(plan(ann, { to: first(ann) }).action).toBe("changed");
  });
});
