import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { encodeUtf8 } from "../../src/core/codec.ts";
import { keyProblem } from "../../src/core/ids.ts";
import { decodeValue, encodeValue } from "../../src/core/value.ts";
import { mergeClasses } from "../../src/state/format/entry.ts";
import type { State } from "../../src/state/state.ts";
import { getRegister, listRegisters, registerEntry } from "../../src/crdt/register.ts";
import {
  makeBatch,
  openState,
  register,
  somePeer,
  testWriter,
  wallMs,
} from "../../harness/state.ts";
import { memoryStore } from "../../harness/memory-store.ts";

const alice = testWriter("alice");

function open(): State {
  return openState(memoryStore());
}

const kind = fc.constantFrom("bytes" as const, "text" as const, "json" as const);

describe("a value", () => {
  test("comes back with its kind and bytes", async () => {
    const property = fc.property(kind, fc.uint8Array({ maxLength: 50 }), (name, bytes) => {
      const value = decodeValue(encodeValue({ kind: name, bytes }));
      expect([value.kind, [...value.bytes]]).toEqual([name, [...bytes]]);
    });
    await fc.assert(property, { numRuns: 100 });
  });

  test("of a kind of tomorrow, or of none, is bytes", () => {
    expect(decodeValue(Uint8Array.of(9, 1, 2))).toEqual({
      kind: "bytes",
      bytes: Uint8Array.of(9, 1, 2),
    });
    expect(decodeValue(new Uint8Array(0))).toEqual({ kind: "bytes", bytes: new Uint8Array(0) });
  });
});

describe("a register", () => {
  test("is the latest write, with its author and stamp; a deleted one is none", () => {
    const state = open();
    state.author.write([{ namespace: "n", entries: [register("k", "1")] }], wallMs);
    const record = getRegister(state, "n", "k")!;
    expect(Buffer.from(record.value.bytes).toString()).toBe("1");
    expect(record.author).toBe(testWriter("here").identity.peer);
    const stamp = record.stamp + 1n;
    const theirs = makeBatch({
      writer: alice,
      namespace: "n",
      stamp,
      entries: [register("k", "2")],
    });
    state.ingest(theirs.bundle(), somePeer, wallMs);
    expect(getRegister(state, "n", "k")).toMatchObject({
      stamp,
      author: alice.identity.peer,
    });
    state.author.write([{ namespace: "n", entries: [registerEntry("k", undefined)] }], wallMs);
    expect(getRegister(state, "n", "k")).toBeUndefined();
    expect(getRegister(state, "other", "k")).toBeUndefined();
    state.ingest(theirs.bundle(), somePeer, wallMs);
    expect(getRegister(state, "n", "k")).toBeUndefined();
  });

  test("is another thing than an entry of another type or class under the same key", () => {
    const state = open();
    const entries = [
      { ...register("k", "1"), type: "tuple" },
      { ...register("k", "2"), class: mergeClasses.multiValue },
    ];
    state.author.write([{ namespace: "n", entries }], wallMs);
    expect(state.valueCount("n")).toBe(2);
    expect(getRegister(state, "n", "k")).toBeUndefined();
    expect(listRegisters(state, "n", { prefix: "", limit: 10 }).items).toEqual([]);
  });
});

const key = fc
  .oneof(
    fc.string({
      unit: fc.constantFrom("a", "b", "\u0001", "é", "ÿ", "\u{1f600}", "\uffff"),
      minLength: 1,
      maxLength: 4,
    }),
    fc.string({ unit: "binary", minLength: 1, maxLength: 5 }),
  )
  .filter((text) => keyProblem(text) === undefined);

describe("a listing", () => {
  test("gives the keys that live, in bytewise order, by prefix and after a key, page by page", async () => {
    const state = open();
    let runs = 0;
    const property = fc.property(
      fc.uniqueArray(fc.tuple(key, fc.constantFrom("lives", "lives", "deleted")), {
        maxLength: 40,
        selector: ([text]) => text,
      }),
      fc.oneof(fc.constant(""), key),
      fc.option(key, { nil: undefined }),
      fc.integer({ min: 1, max: 7 }),
      (list, prefix, after, limit) => {
        const namespace = `n${runs++}`;
        const entries = list.map(([text, fate]) => {
          return fate === "deleted" ? register(text) : register(text, text);
        });
        if (entries.length > 0) state.author.write([{ namespace, entries }], wallMs);
        const wanted = list
          .filter(([, fate]) => fate === "lives")
          .map(([text]) => text)
          .filter((text) => text.startsWith(prefix))
          .filter(
            (text) =>
              after === undefined || Buffer.compare(encodeUtf8(text), encodeUtf8(after)) > 0,
          )
          .toSorted((a, b) => Buffer.compare(encodeUtf8(a), encodeUtf8(b)));
        const found: string[] = [];
        let from = after;
        for (let pages = 0; pages <= 40; pages++) {
          const page = listRegisters(state, namespace, { prefix, after: from, limit });
          expect(page.items.length).toBeLessThanOrEqual(limit);
          for (const item of page.items) {
            found.push(item.key);
            expect(Buffer.from(item.value.bytes).toString()).toBe(item.key);
          }
          if (page.next === undefined) break;
          from = page.next;
        }
        expect(found).toEqual(wanted);
      },
    );
    await fc.assert(property, { numRuns: 150 });
  });

  test("gets past thousands of deleted keys in its first page", () => {
    const state = open();
    const count = 5_200;
    for (let at = 0; at < count; at += 104) {
      const batches = [0, 1].map((half) => ({
        namespace: "n",
        entries: Array.from({ length: 52 }, (_, index) => {
          const number = at + half * 52 + index;
          return register(
            String(number).padStart(5, "0"),
            number === count - 1 ? "last" : undefined,
          );
        }),
      }));
      state.author.write(batches, wallMs);
    }
    const first = listRegisters(state, "n", { prefix: "", limit: 10 });
    expect(first.items.map((item) => item.key)).toEqual(["05199"]);
    expect(first.next).toBeUndefined();
  });
});
