/** The undo of logs, counters and sets, whose writes add to each other. */
import { describe, expect, test } from "vitest";
import {
  counterAdd,
  counterDelete,
  counterKeyRef,
  encodeCounterSums,
  sumMax,
} from "../../../../src/crdt/counter.ts";
import { itemsOf, logAppend, logDelete, logKeyRef } from "../../../../src/crdt/log.ts";
import { logAppendAll } from "../../../../src/crdt/log-bulk.ts";
import { notRestored } from "../../../../src/crdt/log-restore.ts";
import { setAdd, setRemove } from "../../../../src/crdt/set.ts";
import { counterRestore } from "../../../../src/features/data/erasures/types/counter.ts";
import { itemWrites } from "../../../../src/features/data/export/item-writes.ts";
import { subjectOf } from "../../../../src/history/marks.ts";
import { restoredSourcesOf, withRestoredSources } from "../../../../src/state/format/extensions.ts";
import { somePeer, wallMs } from "../../../../harness/state.ts";
import { meet, ns, text } from "../../../crdt/writing-node.ts";
import { type Member, members } from "./member.ts";

const numbers = (count: number, from = 0): string[] =>
  Array.from({ length: count }, (_, at) => `${from + at}`);

describe("a log", () => {
  const append = (member: Member, lines: readonly string[]): void =>
    member.write(...logAppendAll("k", lines.map(text)).map(({ write }) => write));

  test("is described by its first items, and counts each once", async () => {
    const [ann, bob] = members();
    for (const [at, each] of [bob, ann, bob].entries()) {
      append(each, numbers(30, 30 * at));
      meet(ann, bob);
    }
    ann.write(logDelete("k"));
    bob.take(ann);
    const content = `90 items: ${numbers(20).join(", ")}…`;
    expect([await ann.undo("log", { dryRun: true }), ann.log()]).toMatchObject([
      { action: "restore", content },
      [],
    ]);
    for (const each of [ann, bob]) await each.undo("log");
    meet(ann, bob);
    expect(await ann.undo("log", { dryRun: true })).toMatchObject({ action: "none" });
    ann.write(logDelete("k"));
    expect([await ann.undo("log"), ann.log()]).toMatchObject([{ content }, numbers(90)]);
  });

  test("reports its progress, stops if it is deleted again, and continues later", async () => {
    const [ann] = members();
    append(
      ann,
      numbers(40).map((line) => line.padEnd(20_000)),
    );
    ann.write(logDelete("k"));
    const [to] = await ann.stamps("log");
    ann.beforeWrite = () => ann.write(logAppend("k", text("x")), logDelete("k"));
    await expect(ann.undo("log")).rejects.toThrow("deleted again");
    await ann.undo("log", { to: to! });
    expect([ann.log().length, ann.progress.slice(-3)]).toEqual([
      40,
      [
        [16, 40],
        [32, 40],
        [40, 40],
      ],
    ]);
  });

  test("is followed without repeats, whoever restores it", async () => {
    const [ann, bob] = members();
    append(ann, numbers(2));
    ann.write(logDelete("k"));
    bob.take(ann);
    for (const each of [ann, bob]) await each.undo("log");
    ann.take(bob);
    const keyRef = logKeyRef(ns, "k");
    const copies = [...ann.state.live(keyRef, { rows: "checkpoints" })].toSorted((a, b) =>
      Number(a.revision - b.revision),
    );
    expect(
      copies.map((row) => notRestored(ann.state, keyRef, itemsOf(row), row.revision).length),
    ).toEqual([2, 0]);
  });

  test("gets back an item that an earlier undo had missed between two others", async () => {
    const [ann, bob] = members();
    append(ann, numbers(3));
    for (const at of [0, 2]) bob.state.ingest(ann.bundles[at]!, somePeer, bob.nowMs);
    bob.write(logDelete("k"));
    await bob.undo("log");
    ann.take(bob);
    await ann.undo("log");
    expect(ann.log()).toEqual(numbers(3));
  });

  test("comes back whole from two undos at once", async () => {
    const [ann] = members();
    append(ann, numbers(3));
    ann.write(logDelete("k"));
    let other: Promise<unknown> | undefined;
    ann.beforeWrite = () => void (other = ann.undo("log"));
    await ann.undo("log");
    await other;
    expect(ann.log()).toEqual(numbers(3));
  });
});

test.each([
  ["log", logAppend("k", text("x")), logDelete("k")],
  ["counter", counterAdd("k", 1n), counterDelete("k")],
] as const)(
  "a restored %s that another member deletes unseen is not held",
  async (type, write, deletion) => {
    const [ann, bob] = members();
    ann.write(write, deletion);
    bob.take(ann);
    for (const each of [ann, bob]) await each.undo(type);
    ann.write(deletion);
    bob.take(ann);
    expect(bob.holds).toBe(0);
  },
);

describe("a counter", () => {
  const add = (member: Member, amount: bigint): void => member.write(counterAdd("k", amount));
  const setByImport = (member: Member, value: bigint): void =>
    member.write(
      ...itemWrites(member.place("counter"), { type: "counter", key: "k", value }, () => false),
    );

  /** 0.9.0 restores under its own writer, and lists no totals. */
  function undoAsLastRelease(member: Member): void {
    const [erasure] = member.state.erasures.of(counterKeyRef(ns, "k"));
    const write = counterRestore("k", [...erasure!.entries()]);
    const make: typeof write.make = (live, at) => {
      const entry = write.make(live, at)!;
      return withRestoredSources({ ...entry, extensions: undefined }, restoredSourcesOf(entry));
    };
    member.write({ ...write, make, spareWriter: 99 });
  }

  test.each(["none", "before", "after"])(
    "counts each addition once, with an undo of 0.9.0 (%s)",
    async (old) => {
      const [ann, bob, cat] = members();
      add(bob, 25n);
      add(ann, -7n);
      meet(ann, bob, cat);
      add(bob, 3n);
      cat.take(bob);
      add(bob, 2n);
      ann.write(counterDelete("k"));
      add(ann, 1_000n);
      if (old === "before") undoAsLastRelease(ann);
      meet(ann, bob, cat);
      expect(await bob.undo("counter", { dryRun: true })).toMatchObject({
        action: "restore",
        content: "a count of 23",
      });
      if (old !== "before") await ann.undo("counter");
      await cat.undo("counter");
      if (old === "after") meet(ann, bob, cat);
      await (old === "after" ? undoAsLastRelease(bob) : bob.undo("counter"));
      meet(ann, bob, cat);
      expect([ann.count(), await ann.undo("counter")]).toMatchObject([1_023n, { action: "none" }]);
      ann.write(counterDelete("k"));
      await ann.undo("counter", { since: 0 });
      expect(ann.count()).toBe(1_023n);
    },
  );

  test("leaves out the old writers that 0.9.0 has restored together", async () => {
    const [ann] = members();
    add(ann, 5n);
    const upTo = [
      ((subjectOf(new Uint8Array(0), "0") & ~3) | 2) >>> 0,
      ann.state.clock.last,
    ] as const;
    ann.state.author.renewWriter();
    add(ann, 20n);
    ann.write(counterDelete("k"));
    const write = counterAdd("k", 5n);
    const body = encodeCounterSums({ added: 5n, taken: 0n });
    ann.write({
      ...write,
      make: (live, at) => withRestoredSources({ ...write.make(live, at)!, body }, [[4, 5n], upTo]),
    });
    await ann.undo("counter");
    expect(ann.count()).toBe(25n);
    ann.write(counterDelete("k"));
    await ann.undo("counter", { since: 0 });
    expect(ann.count()).toBe(25n);
  });

  test("comes back once from two undos at once, of this deletion and of another", async () => {
    const [ann] = members();
    for (const amount of [1n, 10n]) ann.write(counterAdd("k", amount), counterDelete("k"));
    const [last, first] = await ann.stamps("counter");
    const [erasure] = ann.state.erasures.of(counterKeyRef(ns, "k"));
    const taking = (spareWriter: number) => () =>
      ann.write({ ...counterRestore("k", [...erasure!.entries()]), spareWriter });
    ann.beforeWrite = taking(0);
    await ann.undo("counter", { to: first! });
    const written = ann.bundles.length;
    taking(5)();
    expect([
      ann.count(),
      ann.bundles.length,
      await ann.undo("counter", { to: last! }),
    ]).toMatchObject([11n, written, { action: "none" }]);
    ann.write(counterDelete("k"));
    await ann.undo("counter", { to: first! });
    expect([await ann.undo("counter", { since: 0 }), ann.count()]).toMatchObject([
      { action: "restore" },
      11n,
    ]);
  });

  test("shows only a part of a count while an earlier undo has not arrived", async () => {
    const [ann, bob, cat] = members();
    add(bob, 25n);
    ann.take(bob);
    add(bob, 5n);
    ann.write(counterDelete("k"));
    await ann.undo("counter");
    bob.take(ann);
    await bob.undo("counter");
    cat.state.ingest(bob.bundles.at(-1)!, somePeer, cat.nowMs);
    expect(cat.count()).toBe(5n);
  });

  test("comes back although its sums do not fit in one entry", async () => {
    const [ann, bob] = members();
    for (const each of [ann, bob]) add(each, sumMax);
    ann.take(bob);
    const malformed = counterAdd("k", 0n);
    ann.write({
      ...malformed,
      spareWriter: 9,
      make: (live, at) => ({ ...malformed.make(live, at)!, body: Uint8Array.of(1) }),
    });
    ann.write(counterDelete("k"));
    await ann.undo("counter");
    expect(ann.count()).toBe(2n * sumMax);
  });

  test("that was imported and then deleted gets both back, and no other deletion", async () => {
    const [ann] = members();
    add(ann, 1n);
    setByImport(ann, 100n);
    ann.write(counterDelete("k"));
    add(ann, 3n);
    setByImport(ann, 10n);
    ann.write(counterDelete("k"));
    const to = (await ann.stamps("counter"))[1]!;
    await ann.undo("counter", { to });
    expect([ann.count(), await ann.undo("counter", { to })]).toMatchObject([
      3n,
      { action: "none" },
    ]);
  });
});

describe("a set", () => {
  const change = (member: Member, write: typeof setAdd, elements: readonly string[]): void =>
    member.writeBatch(...elements.map((element) => write(member.state, ns, "k", element)));

  test("takes the full batches that one member writes in a row for one removal", async () => {
    const [ann, bob] = members();
    const batches = [0, 1, 2, 3, 4, 5].map((at) =>
      numbers(at === 0 || at === 4 ? 2 : 70, 100 * at),
    );
    for (const batch of batches) change(ann, setAdd, batch);
    for (const [at, batch] of batches.entries()) {
      meet(ann, bob);
      if (at === 2) ann.nowMs += 3_000;
      change(at === 5 ? bob : ann, setRemove, batch);
    }
    meet(ann, bob);
    const stamps = await ann.stamps("set");
    expect(stamps).toHaveLength(4);
    const to = stamps[1]!;
    expect([await ann.undo("set", { to, dryRun: true }), ann.members("k")]).toMatchObject([
      { action: "restore" },
      [],
    ]);
    expect((await ann.undo("set", { to })).content).toBe(
      `142 elements: ${numbers(20, 200).join(", ")}…`,
    );
    expect([ann.members("k"), ann.progress.at(-1)]).toEqual([
      batches.slice(2, 5).flat(),
      [142, 142],
    ]);
    expect(await ann.undo("set", { to })).toMatchObject({ action: "none" });
  });

  test("separates the removals of two members, and lists an element of each", async () => {
    const [ann, bob] = members();
    change(ann, setAdd, numbers(70));
    change(ann, setRemove, numbers(70));
    bob.take(ann);
    change(bob, setAdd, ["0"]);
    change(bob, setRemove, ["0"]);
    expect((await bob.undo("set", { since: wallMs + 1 })).content).toBe("1 element: 0");
  });
});
