import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { logAppendAll } from "../../src/crdt/log-bulk.ts";
import { logAppend, logAppends, logCompact, logDelete } from "../../src/crdt/log.ts";
import { Batch } from "../../src/features/files/keepers/holder/items.ts";
import { wallMs } from "../../harness/state.ts";
import { scaled } from "../../harness/suite.ts";
import { Node, ns, text, twoNodes } from "./writing-node.ts";

const appendAll = (lines: readonly string[]) => logAppendAll("k", lines.map(text));
const writesOf = (lines: readonly string[]) => appendAll(lines).map(({ write }) => write);
const numbered = (count: number, name = "") =>
  Array.from({ length: count }, (_, at) => `${name}${at}`);

test("every member reads all lines in their order, whatever their sizes and number", async () => {
  const sizes = fc.record({
    count: fc.constantFrom(1, 15, 63, 64, 128, 129, 150),
    every: fc.constantFrom(1, 20, 999),
    bytes: fc.constantFrom(0, 400, 3_100, 60_000),
  });
  const property = fc.property(fc.array(sizes, { maxLength: 3 }), (requests) => {
    const [alice, bob] = twoNodes();
    alice.write(logAppend("k", text("deleted")), logDelete("k"));
    const all: string[] = [];
    for (const { count, every, bytes } of requests) {
      const isLong = (at: number) => at % every === 0 && at * bytes < 1e6;
      const lines = numbered(count, `${all.length} `).map((line, at) =>
        line.padEnd(isLong(at) ? bytes : 0),
      );
      expect(appendAll(lines).reduce((sum, { items }) => sum + items, 0)).toBe(count);
      alice.write(...writesOf(lines), logCompact("k"));
      all.push(...lines);
    }
    bob.take(alice);
    expect([alice.log(), bob.log()]).toEqual([all, all]);
  });
  await fc.assert(property, { numRuns: scaled(25) });
});

test("short lines take one entry for each 128, and earlier single items are compacted first", () => {
  const node = new Node("alice");
  node.write(...numbered(30).flatMap((line) => writesOf([line])), ...writesOf(numbered(1_024)));
  expect(node.state.valueCount(ns)).toBe(1 + 8);
});

test("lines that are moved back as far as possible replace no earlier item", () => {
  const node = new Node("alice");
  node.write(logAppend("k", text("first")));
  const [checkpoint] = writesOf(numbered(100)).slice(-1);
  node.state.author.write([{ namespace: ns, entries: [checkpoint!] }], wallMs + 1e9, false);
  expect(node.state.author.unshared.move({ aheadMs: 2e9, nowMs: wallMs })).toHaveLength(1);
  expect(node.log()).toEqual(["first", ...numbered(100)]);
});

test.for([
  { lines: numbered(63), writes: 63 },
  { lines: numbered(64), writes: 1 + 1 },
  { lines: numbered(128 + 15), writes: 1 + 1 + 15 },
  { lines: numbered(64, "v".repeat(4_000)), writes: 64 },
])("few or long lines stay single items: $writes writes", ({ lines, writes }) => {
  expect(appendAll(lines)).toHaveLength(writes);
});

test("a full quota and a full keeper take a compaction of the preceding batch, but no new lines", () => {
  const node = new Node("alice");
  const [checkpoint] = writesOf(numbered(100)).slice(-1);
  const isRemoval = () => new Batch(node.bundles.at(-1)!).items().map((item) => item.isRemoval);
  node.write(checkpoint!);
  expect(isRemoval()).toEqual([false]);

  node.writeBatch(...logAppends("k", numbered(30).map(text)));
  vi.spyOn(node.state.quota, "stateBytes", "get").mockReturnValue(4);
  node.write(logCompact("k"));
  expect(isRemoval()).toEqual([true]);
  expect(() => node.write(checkpoint!)).toThrow("quota");
});
