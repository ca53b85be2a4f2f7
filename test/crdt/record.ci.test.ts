import * as fc from "fast-check";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { decodeUtf8, encodeUtf8 } from "../../src/core/codec.ts";
import { limits } from "../../src/core/limits.ts";
import { crdtLimits } from "../../src/crdt/limits.ts";
import { encodeFields, fieldsOf } from "../../src/state/format/record-fields.ts";
import { stateLimits } from "../../src/state/limits.ts";
import { horizonAt, moveHorizon } from "../../src/state/storage/deletions.ts";
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import {
  getRecord,
  listRecords,
  recordChange,
  recordDelete,
  recordKeyRef,
} from "../../src/crdt/record.ts";
import { testWriter, wallMs } from "../../harness/state.ts";
import { codedError } from "../support/coded-error.ts";
import { meet, Node, ns, text, twoNodes } from "./writing-node.ts";

const key = "task/1";

type Fields = Readonly<Record<string, string | undefined>>;

/** Undefined removes a field. */
function change(node: Node, fields: Fields, name = key): void {
  const changes = Object.entries(fields).map(([field, value]) => {
    return { name: field, value: value === undefined ? undefined : text(value) };
  });
  node.write(recordChange(node.state, ns, name, changes));
}

function read({ state }: Node, name = key): Fields | undefined {
  const fields = getRecord(state, ns, name)?.fields;
  return fields && Object.fromEntries(fields.map((one) => [one.name, decodeUtf8(one.value.bytes)]));
}

/** A write of a field, in the epoch that its writer knew. */
type Edit = {
  readonly epoch: number;
  readonly name?: string;
  readonly value?: string;
  readonly at: number;
};

/** What these writes make, in whatever order they arrived. */
function modelOf(edits: readonly Edit[]): { epoch: number; current: Edit[]; fields: Fields } {
  const epoch = Math.max(0, ...edits.map((edit) => edit.epoch));
  const current = edits.filter((edit) => edit.epoch === epoch && edit.name !== undefined);
  const fields: Record<string, string> = {};
  for (const { name, value } of current.toSorted((a, b) => a.at - b.at)) {
    delete fields[name!];
    if (value !== undefined) fields[name!] = value;
  }
  return { epoch, current, fields };
}

describe("a record", () => {
  test("has the latest write of each field since its last deletion, whatever a node has heard of", async () => {
    const step = fc.record({
      node: fc.nat({ max: 2 }),
      name: fc.constantFrom("a", "b"),
      what: fc.constantFrom("set", "set", "set", "set", "take", "take", "take", "unset", "delete"),
    });
    const property = fc.property(fc.array(step, { maxLength: 40, size: "max" }), (steps) => {
      const nodes = [new Node("a"), new Node("b"), new Node("c")];
      const sent: Edit[][] = nodes.map(() => []);
      const known: Set<Edit>[] = nodes.map(() => new Set());
      for (const [at, { node: index, name, what }] of steps.entries()) {
        const node = nodes[index]!;
        for (const one of nodes) one.nowMs = wallMs + at;
        const { epoch, current, fields } = modelOf([...known[index]!]);
        const edit = (made: Edit): void => {
          sent[index]!.push(made);
          known[index]!.add(made);
        };
        if (what === "take") {
          const from = (index + 1) % 3;
          node.take(nodes[from]!);
          known[index] = new Set([...known[index]!, ...sent[from]!]);
        } else if (what === "delete") {
          node.write(recordDelete(key));
          if (current.length > 0) edit({ epoch: at + 1, at });
        } else {
          const value = what === "set" ? String(at) : undefined;
          change(node, { [name]: value });
          if (value !== undefined) edit({ epoch, name, value, at });
          else if (name in fields) edit({ epoch, name, at });
        }
        const now = modelOf([...known[index]!]).fields;
        expect(read(node) ?? {}).toEqual(now);
      }
      meet(...nodes);
      const { fields } = modelOf(sent.flat());
      for (const node of nodes) expect(read(node) ?? {}).toEqual(fields);
      expect(new Set(nodes.map(({ state }) => stateHash(state).digest)).size).toBe(1);
    });
    await fc.assert(property, { numRuns: 20 });
  });

  test("that is deleted loses what others edited meanwhile, and begins again without the old fields", () => {
    const [a, b] = twoNodes();
    change(a, { title: "Buy paint", done: "no" });
    meet(a, b);
    a.write(recordDelete(key));
    change(b, { title: "Buy red paint" });
    change(b, { note: "later" });
    meet(a, b);
    expect([read(a), read(b)]).toEqual([undefined, undefined]);
    change(b, { title: "Paint" });
    meet(a, b);
    expect([read(a), read(b)]).toEqual([{ title: "Paint" }, { title: "Paint" }]);
  });

  test("keeps a field while the write that overwrote it is still under way", () => {
    const [a, b] = twoNodes();
    const c = new Node("carol");
    change(a, { title: "Buy paint" });
    for (const node of [a, b, c]) node.nowMs++;
    change(b, { title: "Buy red paint" });
    a.take(b);
    change(a, { done: "no" });
    c.take(a);
    expect(read(c)).toEqual({ title: "Buy paint", done: "no" });
    c.take(b);
    expect(read(c)).toEqual({ title: "Buy red paint", done: "no" });
  });

  test("names the author and time of each field, and those of its latest change", () => {
    const [a, b] = twoNodes();
    change(a, { title: "Buy paint", done: "no" });
    meet(a, b);
    change(b, { done: "yes", title: undefined });
    change(a, { title: "Buy red paint" }, "task/2");
    meet(a, b);
    const [alice, bob] = ["alice", "bob"].map((name) => testWriter(name).identity.peer);
    expect(getRecord(a.state, ns, key)).toMatchObject({ author: bob, fields: [{ author: bob }] });
    const { items, next } = listRecords(a.state, ns, { prefix: "task/", limit: 10 });
    expect(items.map((item) => [item.key, item.author])).toEqual([
      [key, bob],
      ["task/2", alice],
    ]);
    expect(next).toBeUndefined();
  });

  test("forgets removed fields after the grace period, but not while they hide values of others", () => {
    const [a, b] = twoNodes();
    change(a, { mine: "1", both: "a" });
    meet(a, b);
    change(b, { own: "1", both: "b" });
    change(b, { own: undefined, both: undefined });
    const hour = 3_600_000;
    b.nowMs += 31 * 24 * hour;
    const store = b.state.signed as Parameters<typeof moveHorizon>[0];
    moveHorizon(store, horizonAt(b.nowMs, limits.gracePeriodMs), horizonAt(b.nowMs, 1));
    change(b, { last: "1" });
    const [row] = b.state.live(recordKeyRef(ns, key), {
      rows: "items",
      writer: b.state.author.writer,
    });
    expect(fieldsOf(row!).map(({ name }) => name)).toEqual(["both", "last"]);
    expect(read(b)).toEqual({ last: "1", mine: "1" });
  });

  test("has a largest size, over which fields can only be removed", async () => {
    const [a, b] = twoNodes();
    const large = "x".repeat(stateLimits.recordBytesMax / 2);
    change(a, { a1: large });
    change(b, { b1: large });
    await codedError(() => change(a, { a2: large }), "TOO_LARGE");
    meet(a, b);
    expect(Object.keys(read(a)!)).toEqual(["a1", "b1"]);
    await codedError(() => change(a, { a2: "" }), "TOO_LARGE");
    change(a, { b1: undefined });
    change(a, { a2: "" });
    const many = Array.from({ length: crdtLimits.recordFieldsMax }, (_, n) => [`f${n}`, ""]);
    change(a, Object.fromEntries(many) as Fields, "many");
    await codedError(() => change(a, { more: "" }, "many"), "TOO_LARGE");
  });

  test("is encoded as docs/reference/formats/state.md shows", () => {
    const body = encodeFields([
      { name: "done", value: encodeUtf8("\u0002false"), stamp: 0x1_0002n },
      { name: "old", value: new Uint8Array(0), stamp: 0x1_0003n },
      { name: "title", value: encodeUtf8("\u0001Buy paint"), stamp: 0x1_0002n },
    ]);
    const page = readFileSync(
      join(import.meta.dirname, "../../docs/reference/formats/state.md"),
      "utf8",
    );
    expect(page).toContain(`\`${body.toHex()}\``);
  });
});
