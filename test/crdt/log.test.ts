import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { encodeUtf8 } from "../../src/core/codec.ts";
import { crdtLimits } from "../../src/crdt/limits.ts";
import { mergeClasses } from "../../src/state/format/entry.ts";
import { liveKeys } from "../../src/state/storage/list-keys.ts";
import type { KeyEntries, Write } from "../../src/state/write.ts";
import {
  encodeLogCheckpoint,
  formatPosition,
  itemHash,
  itemsOf,
  logAppend,
  logCompact,
  logDelete,
  logKeyRef,
  logPages,
  LogTail,
  logType,
  parsePosition,
  readLogTail,
} from "../../src/crdt/log.ts";
import { makeBatch, somePeer, stampOf, testWriter, wallMs } from "../../harness/state.ts";
import { codedError } from "../support/coded-error.ts";
import { meet, Node, ns, text, twoNodes } from "./writing-node.ts";
import { scaled } from "../../harness/suite.ts";
import { takeViolations } from "../support/violations.ts";

describe("a log", () => {
  test("has the items of all in the order of their stamps", () => {
    const [a, b] = twoNodes();
    a.write(logAppend("k", text("1")));
    meet(a, b);
    b.write(logAppend("k", text("2")));
    meet(a, b);
    a.writeBatch(logAppend("k", text("3")), logAppend("k", text("4")));
    meet(a, b);
    expect(a.log()).toEqual(["1", "2", "3", "4"]);
    expect(b.log()).toEqual(a.log());
    expect(b.log(2)).toEqual(["3", "4"]);
  });

  test("that is deleted begins again, without what was appended meanwhile", () => {
    const [a, b] = twoNodes();
    a.write(logAppend("k", text("old")));
    meet(a, b);
    a.write(logDelete("k"));
    b.write(logAppend("k", text("meanwhile")));
    a.write(logAppend("k", text("new")));
    meet(a, b);
    expect([a.log(), b.log()]).toEqual([["new"], ["new"]]);
    const before = a.bundles.length;
    a.write(logDelete("none"));
    expect(a.bundles).toHaveLength(before);
  });

  test("is the same after its writers have put their items into checkpoints, whoever has seen what", async () => {
    const step = fc.record({
      node: fc.nat({ max: 1 }),
      what: fc.constantFrom("one", "some", "some", "large", "compact", "take"),
    });
    const property = fc.property(fc.array(step, { maxLength: 25 }), (steps) => {
      const nodes = twoNodes();
      const all: string[] = [];
      let number = 0;
      const item = (size = 1): Write => {
        all.push(`${String(++number).padStart(4, "0")}${"x".repeat(size)}`);
        return logAppend("k", text(all.at(-1)!));
      };
      for (const { node, what } of steps) {
        const at = nodes[node]!;
        if (what === "one") at.write(item());
        if (what === "some") at.writeBatch(...Array.from({ length: 20 }, () => item(700)));
        if (what === "large") at.write(item(crdtLimits.logCheckpointBytesMax + 1));
        if (what === "compact") at.write(logCompact("k"));
        if (what === "take") at.take(nodes[1 - node]!);
      }
      meet(...nodes);
      for (const node of nodes) expect(node.log().toSorted()).toEqual(all.toSorted());
      expect(nodes[0].log()).toEqual(nodes[1].log());
    });
    await fc.assert(property, { numRuns: scaled(80) });
  });

  test("is compacted into checkpoints that fit a message, in few entries", () => {
    const [a, b] = twoNodes();
    for (let index = 0; index < 25; index++) {
      a.writeBatch(...Array.from({ length: 10 }, (_, n) => logAppend("k", text(`${index} ${n}`))));
    }
    const before = a.log();
    expect(a.live(logKeyRef(ns, "k"))).toHaveLength(250);
    a.write(logCompact("k"));
    const [entry, ...others] = a.live(logKeyRef(ns, "k"));
    expect(others).toEqual([]);
    expect(entry!.body!.length).toBeLessThanOrEqual(crdtLimits.logCheckpointBytesMax);
    expect(a.log()).toEqual(before);
    for (const bundle of a.bundles.toReversed()) b.state.ingest(bundle, somePeer, wallMs);
    expect(b.log()).toEqual(before);
    a.write(logAppend("k", text("one more")), logCompact("k"));
    expect(a.live(logKeyRef(ns, "k"))).toHaveLength(2);
    expect([
      ...liveKeys(a.state.signed, { namespace: ns, class: 4, type: logType }, { prefix: "" }),
    ]).toEqual(["k"]);
  });

  test("keeps what a checkpoint holds when items from before and after it would fit another", () => {
    const [a] = twoNodes();
    const items = (count: number, size: number): void => {
      const body = text("x".repeat(size));
      for (let index = 0; index < count; index++) a.write(logAppend("k", body));
    };
    items(11, 4_000);
    items(1, 6_000); // does not fit beside them, and with what follows makes the longer run
    items(30, 100);
    a.write(logCompact("k"));
    expect(a.live(logKeyRef(ns, "k"))).toHaveLength(12);
    items(5, 100);
    a.write(logCompact("k"));
    expect(a.log()).toHaveLength(47);
    items(20, 100);
    a.write(logCompact("k"));
    expect([a.log().length, a.live(logKeyRef(ns, "k")).length]).toEqual([67, 13]);
  });

  test("is compacted past items that are too large, a part at a time", () => {
    const [a] = twoNodes();
    let doneTo: bigint | undefined = 0n;
    const compact = (): void => a.write(logCompact("k", doneTo, (to) => (doneTo = to)));
    const large = text("x".repeat(100_000));
    for (let index = 0; index < 15; index++) a.write(logAppend("k", large));
    for (let index = 0; index < 20; index++) a.write(logAppend("k", text("small")));
    compact();
    expect([a.live(logKeyRef(ns, "k")).length, doneTo]).toEqual([35, expect.any(BigInt)]);
    compact();
    expect(a.live(logKeyRef(ns, "k"))).toHaveLength(16);
    compact();
    expect([a.log().length, doneTo]).toEqual([35, undefined]);
  });

  test("keeps its items if a bug leaves one out of a checkpoint", () => {
    const [a] = twoNodes();
    for (let index = 0; index < 20; index++) a.write(logAppend("k", text(`${index}`)));
    const compact = logCompact("k");
    const skipping = (live: KeyEntries): KeyEntries => {
      const select: KeyEntries["select"] = (filter) =>
        [...live.select(filter)].filter((_, at) => filter.to || at !== 5);
      return Object.assign({}, live, { select });
    };
    const faulty: Write = { ...compact, make: (live, at) => compact.make(skipping(live), at) };
    expect(() => a.write(faulty)).toThrow("invariant");
    expect(takeViolations()).toEqual(["a log's checkpoint lists all the items that it replaces"]);
    expect(a.live(logKeyRef(ns, "k"))).toHaveLength(20);
  });

  test("is compacted after its deletion, and after a position that a corrected clock has voided", () => {
    const [a] = twoNodes();
    a.write(logAppend("k", text("old")), logDelete("k"));
    a.writeBatch(...Array.from({ length: 20 }, () => logAppend("k", text("new"))));
    a.write(logCompact("k", stampOf(wallMs + 1_000)));
    expect([a.log().length, a.live(logKeyRef(ns, "k")).length]).toEqual([20, 2]);
  });

  test("has no checkpoint that ends within a batch, or has too many items", () => {
    const [a] = twoNodes();
    for (let batch = 0; batch < 3; batch++)
      a.writeBatch(...Array.from({ length: 100 }, () => logAppend("k", text("x"))));
    a.write(logCompact("k"));
    expect([a.log().length, a.live(logKeyRef(ns, "k")).length]).toEqual([300, 101]);
  });

  test("is listed whether its items live, stand in a checkpoint, or both", () => {
    const [a] = twoNodes();
    for (const key of ["b", "d", "e"]) {
      a.writeBatch(...Array.from({ length: 20 }, () => logAppend(key, text("x"))));
      a.write(logCompact(key));
    }
    for (const key of ["a", "c", "d", "f"]) a.write(logAppend(key, text("x")));
    const space = { namespace: ns, class: mergeClasses.appendOnly, type: logType };
    const keysOf = (options: { prefix: string; after?: string }): string =>
      [...liveKeys(a.state.signed, space, options)].join("");
    expect(keysOf({ prefix: "" })).toBe("abcdef");
    expect(keysOf({ prefix: "", after: "b" })).toBe("cdef");
    expect(keysOf({ prefix: "d" })).toBe("d");
  });

  test("counts an item once that lives and is listed too, and nothing of a checkpoint that is wrong", () => {
    const alice = testWriter("alice");
    const at = (counter: number): bigint => stampOf(wallMs - 1_000, counter);
    const item = { class: mergeClasses.appendOnly, type: logType, key: "k" };
    const list = (...items: readonly [bigint, number, string][]): Uint8Array =>
      Uint8Array.from(
        items.flatMap(([stamp, index, value]) => {
          const head = Buffer.alloc(10);
          head.writeBigUInt64BE(stamp);
          head.writeUInt16BE(index, 8);
          return [...head, value.length + 1, 1, ...encodeUtf8(value)];
        }),
      );
    const logOf = (...bodies: readonly (Uint8Array | undefined)[]): string[] => {
      const node = new Node("reader");
      const entries = bodies.map((body, index) => ({
        ...item,
        body,
        range: { from: at(2), to: at(4 + index) },
      }));
      const first = makeBatch({
        writer: alice,
        stamp: at(1),
        entries: [{ ...item, body: encodeUtf8("\u0001one") }],
      });
      node.state.ingest(first.bundle(), somePeer, wallMs);
      for (const [index, entry] of entries.entries()) {
        const batch = makeBatch({
          writer: alice,
          seq: BigInt(index + 2),
          prev: first.hash,
          stamp: at(20 + index),
          entries: [entry],
        });
        node.state.ingest(batch.bundle(), somePeer, wallMs);
      }
      return node.log();
    };
    const good = list([at(2), 0, "two"], [at(3), 0, "three"], [at(3), 1, "four"]);
    expect(logOf(good)).toEqual(["one", "two", "three", "four"]);
    expect(logOf(undefined)).toEqual(["one"]);
    for (const wrong of [
      list([at(1), 0, "before its range"]),
      list([at(5), 0, "after its range"]),
      list([at(3), 0, "b"], [at(2), 0, "a"]),
      list([at(3), 0, "twice"], [at(3), 0, "twice"]),
      list([at(3), 128, "no such index"]),
      good.subarray(0, -1),
      Uint8Array.of(1),
    ]) {
      expect(logOf(wrong)).toEqual(["one"]);
    }
    // two ranges of which none contains the other, and both list one item
    const node = new Node("reader");
    const checkpoints = [
      { ...item, range: { from: at(1), to: at(3) }, body: list([at(2), 0, "two"]) },
      {
        ...item,
        range: { from: at(2), to: at(4) },
        body: list([at(2), 0, "two"], [at(4), 0, "x"]),
      },
    ];
    const batch = makeBatch({ writer: alice, stamp: at(30), entries: checkpoints });
    node.state.ingest(batch.bundle(), somePeer, wallMs);
    expect(node.live(logKeyRef(ns, "k"))).toHaveLength(2);
    expect(node.log()).toEqual(["two", "x"]);
  });

  test("is read in pages from its end, in bounded memory", () => {
    const [a] = twoNodes();
    for (let index = 0; index < 30; index++) {
      a.writeBatch(
        ...Array.from({ length: 10 }, (_, n) => logAppend("k", text(`${index * 10 + n}`))),
      );
    }
    a.write(logCompact("k"));
    const pages: string[][] = [];
    let before: string | undefined;
    for (;;) {
      const place = before === undefined ? undefined : parsePosition(before);
      const tail = new LogTail({ limit: 70, bytesMax: 1e6, before: place });
      const read = [...readLogTail(a.state, logKeyRef(ns, "k"), tail)].length;
      expect(read).toBeLessThanOrEqual(2 * 70 + 1);
      const { items, isWhole } = tail.finish();
      pages.unshift(items.map(({ body }) => Buffer.from(body.subarray(1)).toString()));
      if (isWhole) break;
      before = formatPosition(items[0]!);
    }
    expect(pages.map((page) => page.length)).toEqual([20, 70, 70, 70, 70]);
    expect(pages.flat()).toEqual(Array.from({ length: 300 }, (_, index) => String(index)));
    const few = new LogTail({ limit: 70, bytesMax: 9 });
    for (const row of a.state.live(logKeyRef(ns, "k"))) few.add(row);
    expect(few.finish().items).toHaveLength(2);
    const none = new LogTail({ limit: 0, bytesMax: 1e6 });
    expect([...readLogTail(a.state, logKeyRef(ns, "k"), none)].length).toBeLessThanOrEqual(2);
    expect(none.finish().items).toHaveLength(0);
  });

  test("has hashes and checkpoints of these bytes", () => {
    const writer = Uint8Array.from({ length: 40 }, (_, index) => index);
    const item = { writer, stamp: 0x0102030405060708n, index: 3, body: encodeUtf8("\u0001hi") };
    // SHA-256 of 10 "coterie/log-item", 00 to 27, 0102030405060708 0003 016869
    expect(itemHash(item).toHex()).toBe(
      "c4402ceab0411a042287fef16592a76a3651a0b685074905fb59d7dd874822c6",
    );
    const items = [item, { ...item, index: 4, body: new Uint8Array(0) }];
    expect(encodeLogCheckpoint(items).toHex()).toBe(
      "01020304050607080003030168690102030405060708000400",
    );
  });

  test("a position is its item's stamp, writer and index, and nothing else is one", async () => {
    const [a] = twoNodes();
    a.write(logAppend("k", text("1")));
    const [row] = [...a.state.live(logKeyRef(ns, "k"))];
    const [item] = itemsOf(row!);
    expect(parsePosition(formatPosition(item!))).toEqual({
      stamp: item!.stamp,
      writer: item!.writer,
      index: 0,
    });
    for (const wrong of [
      "",
      "0",
      formatPosition(item!).toUpperCase(),
      `${formatPosition(item!)}0`,
    ]) {
      await codedError(() => parsePosition(wrong), "BAD_CURSOR");
    }
  });
});

test("pages of any size have each item once and in order, across writers and checkpoints", async () => {
  const [a, b] = twoNodes();
  for (let count = 0; count < 60; count++) {
    const node = count % 7 < 4 ? a : b;
    node.writeBatch(
      logAppend("k", text(`${count}`)),
      logAppend("k", text("x".repeat(count % 5 === 0 ? 100 : 1))),
    );
    if (count % 3 === 0) meet(a, b);
    if (count === 40) for (const each of [a, b]) each.write(logCompact("k"));
  }
  meet(a, b);
  const keyRef = logKeyRef(ns, "k");
  expect([...a.state.live(keyRef, { rows: "checkpoints" })]).toHaveLength(2);
  const all = a.log(1_000);
  expect(all).toHaveLength(120);
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 130 }),
      fc.integer({ min: 1, max: 999 }),
      (items, bytes) => {
        const pages = [...logPages(a.state, keyRef, { items, bytes })];
        expect(pages.flat().map(({ body }) => Buffer.from(body.subarray(1)).toString())).toEqual(
          all,
        );
        expect(Math.max(...pages.map(({ length }) => length))).toBeLessThanOrEqual(items);
      },
    ),
    { numRuns: scaled(25) },
  );
});
