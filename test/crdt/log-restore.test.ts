import * as fc from "fast-check";
import { expect, test } from "vitest";
import { limits } from "../../src/core/limits.ts";
import {
  compareItems,
  formatPosition,
  itemsOf,
  logAppends,
  logCompact,
  logDelete,
  logKeyRef,
  logPages,
} from "../../src/crdt/log.ts";
import { logAppendAll } from "../../src/crdt/log-bulk.ts";
import { logRestores, notRestored, runsOf } from "../../src/crdt/log-restore.ts";
import { hasNewItems } from "../../src/state/format/extensions.ts";
import type { Write } from "../../src/state/write.ts";
import { meet, Node, ns, text } from "./writing-node.ts";
import { wallMs } from "../../harness/state.ts";

const keyRef = logKeyRef(ns, "k");

function member(name: string): Node {
  const node = new Node(name);
  node.state.keepHistory({ ageMs: 86_400_000, bytes: 2 ** 24 }, wallMs - 1);
  return node;
}

const itemsIn = ({ state }: Node): string[] =>
  [...logPages(state, keyRef, { items: 7, bytes: 1e6 })]
    .flat()
    .map((item) => `${formatPosition(item)} ${item.body.length}`);

/** Restores the first runs of all erasures, and returns the number of writes. */
function undo(node: Node, runsMax = Infinity): number {
  const { state } = node;
  const items = [...state.erasures.of(keyRef)].flatMap((erasure) =>
    [...erasure.entries()].flatMap(itemsOf),
  );
  const runs = [...runsOf(items).take(runsMax)].map((run) => notRestored(state, keyRef, run));
  let accepted = 0;
  const writes = logRestores(
    state,
    keyRef,
    runs.filter(({ length }) => length > 0),
    () => accepted++,
  );
  node.write(...writes);
  expect(accepted).toBe(writes.length);
  return accepted;
}

test("every item comes back once and in its place, whoever restores which part, and whenever", async () => {
  const step = fc.tuple(
    fc.nat(2),
    fc.constantFrom("append", "append", "bulk", "compact", "delete", "undo", "undo", "meet"),
    fc.nat(3),
  );
  const property = fc.property(fc.array(step, { maxLength: 14, size: "max" }), (steps) => {
    const all = ["ann", "bob", "cat"].map(member);
    const written = new Set<string>();
    for (const [at, action, size] of steps) {
      const node = all[at]!;
      const lines = (count: number) => Array.from({ length: count }, () => text("coffee"));
      if (action === "append") node.writeBatch(...logAppends("k", lines(1 + 6 * size)));
      else if (action === "bulk")
        node.write(...logAppendAll("k", lines(64)).map(({ write }) => write));
      else if (action === "compact") node.write(logCompact("k"));
      else if (action === "delete") node.write(logDelete("k"));
      else if (action === "undo") undo(node, size || Infinity);
      else meet(...all);
      for (const item of itemsIn(node)) written.add(item);
    }
    meet(...all);
    for (const node of all) undo(node);
    meet(...all);
    for (const node of all) {
      expect([itemsIn(node), undo(node)]).toEqual([[...written].toSorted(), 0]);
      expect(node.log()).toHaveLength(written.size);
    }
  });
  await fc.assert(property, { seed: 150, numRuns: 25 });
});

test("items of the largest size come back, also several of one batch", () => {
  const ann = member("ann");
  const sizes = [limits.valueBytesMax, limits.valueBytesMax - 5, 30_000, 30_000];
  ann.writeBatch(
    ...logAppends(
      "k",
      sizes.slice(0, 1).map((size) => text("x".repeat(size))),
    ),
  );
  ann.writeBatch(
    ...logAppends(
      "k",
      sizes.slice(1).map((size) => text("x".repeat(size))),
    ),
  );
  const before = itemsIn(ann);
  ann.write(logDelete("k"));
  expect([undo(ann), itemsIn(ann)]).toEqual([4, before]);
  const restored = ann.live(keyRef).filter(({ body }) => body);
  expect(restored.map((entry) => hasNewItems(entry, 0n))).toEqual([true, true, true, true]);
});

test("a write whose spare writer another undo has taken replaces nothing", () => {
  const ann = member("ann");
  ann.writeBatch(...logAppends("k", [text("a"), text("b")]));
  const [first, second] = [...ann.state.live(keyRef)].flatMap(itemsOf).toSorted(compareItems);
  ann.write(logDelete("k"));
  ann.write(
    ...[first!, second!].flatMap((item) => logRestores(ann.state, keyRef, [[item]], () => {})),
  );
  expect([ann.log(), undo(ann), ann.log()]).toEqual([["a"], 1, ["a", "b"]]);
});

test("items that were written and deleted while the clock was ahead come back once after its correction", () => {
  const ann = member("ann");
  const aheadMs = 365 * 86_400_000;
  const write = (entries: Write[]) =>
    ann.state.author.write([{ namespace: ns, entries }], wallMs + aheadMs, false);
  write(logAppends("k", [text("a"), text("b")]));
  write([logDelete("k")]);
  const [item] = [...ann.state.erasures.of(keyRef)][0]!.entries().flatMap(itemsOf);
  write(logRestores(ann.state, keyRef, [[item!]], () => {}));
  ann.state.author.unshared.move({ aheadMs, nowMs: wallMs });
  expect([undo(ann), ann.log()]).toEqual([1, ["a", "b"]]);
  expect(() => ann.write(...logRestores(ann.state, keyRef, [[item!]], () => {}))).toThrow("future");
});
