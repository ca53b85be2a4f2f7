import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { encodeUtf8 } from "../../../src/core/codec.ts";
import type { Entry } from "../../../src/state/format/entry.ts";
import type { Write } from "../../../src/state/write.ts";
import { counterAdd } from "../../../src/crdt/counter.ts";
import { logAppend } from "../../../src/crdt/log.ts";
import { multiValueWrite } from "../../../src/crdt/multi-value.ts";
import { setAdd, setRemove } from "../../../src/crdt/set.ts";
import { makeBatch, register, stampOf, testWriter, wallMs } from "../../../harness/state.ts";
import { ForkingNode, ns, settle } from "../forking-node.ts";

const text = (value: string) => ({ kind: "text" as const, bytes: encodeUtf8(value) });
const add = (node: ForkingNode, element: string): Write => setAdd(node.state, ns, "s", element);
const put = (node: ForkingNode, value: string): Write =>
  multiValueWrite(node.state, ns, "m", text(value));
const item = (value: string): Write => logAppend("l", text(value));

describe("no nonce is minted", () => {
  test("when peers send the node's own headers again, live or long dead", () => {
    const node = new ForkingNode("a");
    for (let ms = 0; ms < 20; ms++) node.write(ms, register("k", `${ms}`), counterAdd("c", 1n));
    const { writer } = node;
    node.take(...node.wrote, ...node.wrote);
    const again = new ForkingNode("a", node.store);
    again.take(...node.wrote);
    again.write(30, register("k", "x"));
    again.take(...node.wrote, ...again.wrote);
    expect([again.writer, node.closed, again.closed]).toEqual([writer, [], []]);
    expect(again.due).toEqual([]);
  });

  test("when the process dies between flush and publish, and the batch comes back from others", () => {
    const node = new ForkingNode("a");
    node.write(0, register("k", "1"));
    const again = new ForkingNode("a", node.store);
    const peer = new ForkingNode("b");
    peer.take(...again.gives());
    again.write(1, register("l", "2"));
    settle(again, peer);
    expect([again.writer, again.closed]).toEqual([node.writer, []]);
    expect(peer.registers()).toEqual({ k: "1", l: "2" });
  });

  test("when the clock stepped back", () => {
    const [node, peer] = [new ForkingNode("a"), new ForkingNode("b")];
    node.write(50_000, register("k", "1"));
    settle(node, peer);
    const again = new ForkingNode("a", node.store);
    again.write(0, register("k", "2"));
    settle(again, peer);
    expect([again.writer, again.closed]).toEqual([node.writer, []]);
    expect(peer.registers()).toEqual({ k: "2" });
  });

  test("when others claim to have seen more of the writer than it wrote", () => {
    const node = new ForkingNode("a");
    node.write(0, put(node, "mine"));
    const context = [{ writer: node.state.author.writer, stamp: stampOf(wallMs + 5) }];
    const entry = { class: 2, type: "multi", key: "m", body: Uint8Array.of(1, 120), context };
    const stamp = stampOf(wallMs + 10);
    node.take(makeBatch({ writer: testWriter("b"), stamp, entries: [entry as Entry] }).bundle());
    expect([node.multi(), node.closed, node.due]).toEqual([["x"], [], []]);
  });
});

describe("a store copied elsewhere", () => {
  test("and running twice is two writers, and no fork", () => {
    const [here, judge] = [new ForkingNode("a"), new ForkingNode("b")];
    here.write(0, register("before", "1"), counterAdd("c", 1n));
    const there = new ForkingNode("a", here.copy(), "there");
    here.write(1, register("here", "1"), counterAdd("c", 10n));
    there.write(1, register("there", "1"), counterAdd("c", 100n));
    settle(here, there, judge);
    for (const node of [here, there, judge]) {
      expect(node.registers()).toEqual({ before: "1", here: "1", there: "1" });
      expect([node.count(), node.fork("a"), node.state.commits.forks]).toEqual([
        111n,
        undefined,
        0,
      ]);
    }
    expect(here.closed).toEqual([]);
  });
});

/** A node whose store is restored in place from an older copy, and a peer that has everything it wrote since. */
function restoredInPlace(
  before: (node: ForkingNode) => readonly Write[],
  since: (node: ForkingNode) => readonly Write[],
): { node: ForkingNode; peer: ForkingNode; lost: ForkingNode } {
  const lost = new ForkingNode("a");
  const peer = new ForkingNode("b");
  for (const [at, write] of before(lost).entries()) lost.write(at, write);
  const copy = lost.copy();
  for (const [at, write] of since(lost).entries()) lost.write(100 + at, write);
  peer.take(...lost.gives());
  return { node: new ForkingNode("a", copy), peer, lost };
}

describe("a store restored in place from an older copy", () => {
  const all = (node: ForkingNode, name: string): Write[] => [
    register(name, "1"),
    add(node, name),
    item(name),
    counterAdd("c", 1n),
  ];

  test("gets a new nonce as soon as it meets what it wrote since, and loses nothing", () => {
    const { node, peer, lost } = restoredInPlace(
      (at) => all(at, "before"),
      (at) => all(at, "since"),
    );
    expect(node.writer).toBe(lost.writer);
    settle(node, peer);
    expect(node.closed).toEqual([lost.writer]);
    expect(new ForkingNode("a", node.store).writer).toBe(node.writer);
    for (const [at, write] of all(node, "after").entries()) node.write(200 + at, write);
    settle(node, peer);
    for (const each of [node, peer]) {
      expect(each.registers()).toEqual({ before: "1", since: "1", after: "1" });
      expect([each.members(), each.log().length, each.count()]).toEqual([
        ["after", "before", "since"],
        3,
        3n,
      ]);
      expect([each.fork("a"), each.proofs()]).toEqual(["forked", []]);
    }
  });

  test("that writes before it meets anybody is proven to have forked, and its entries of other keys live", () => {
    const { node, peer } = restoredInPlace(
      (at) => all(at, "before").slice(0, 3),
      (at) => all(at, "since").slice(0, 3),
    );
    for (const [at, write] of all(node, "after").slice(0, 3).entries()) node.write(200 + at, write);
    settle(node, peer);
    for (const each of [node, peer]) {
      expect(each.registers()).toEqual({ before: "1", since: "1", after: "1" });
      expect([each.members(), each.log()]).toEqual([
        ["after", "before", "since"],
        ["before", "since", "after"],
      ]);
      expect([each.fork("a"), each.proofs().length]).toEqual(["forked", 1]);
      expect(each.state.commits.forks).toBeGreaterThan(0);
    }
    const third = new ForkingNode("c");
    settle(third, peer, node);
    expect(third.fork("a")).toBe("forked");
  });

  test("retires its former writer even when the process dies before that is written", () => {
    const { node, peer } = restoredInPlace(
      () => [register("k", "1")],
      () => [register("k", "2")],
    );
    node.write(200, register("k", "3"));
    node.take(...peer.gives());
    expect(node.due).toHaveLength(2);
    const again = new ForkingNode("a", node.store);
    expect([again.writer, again.due]).toEqual([node.writer, []]);
    settle(again, peer);
    expect([again.fork("a"), peer.fork("a")]).toEqual(["forked", "forked"]);
  });

  test("retires it at the next start when only the proof was written", () => {
    const { node, peer } = restoredInPlace(
      () => [register("k", "1")],
      () => [register("k", "2")],
    );
    const written = node.write(200, register("k", "3"));
    peer.take(written);
    peer.recordForks();
    node.take(...peer.gives());
    const again = new ForkingNode("a", node.store);
    expect([again.fork("a"), again.due.length]).toEqual(["equivocator", 1]);
    again.recordForks();
    expect(again.fork("a")).toBe("forked");
  });
});

/** Two that run at the same time under one nonce, as clones of a virtual machine do. */
function clones(...before: readonly Write[]): [one: ForkingNode, other: ForkingNode] {
  const one = new ForkingNode("a");
  before.forEach((write, at) => one.write(at, write));
  return [one, new ForkingNode("a", one.copy())];
}

describe("clones that run at the same time", () => {
  test("get new nonces when one of them learns only that its writer was retired", () => {
    const [one, other] = clones();
    const peer = new ForkingNode("b");
    one.write(1, register("k", "1"));
    other.write(2, register("k", "2"));
    one.take(...other.gives());
    one.recordForks();
    one.write(3, register("k", "3"));
    peer.take(...one.gives());
    other.take(...peer.gives());
    expect(other.closed).toHaveLength(1);
    expect(new Set([one.writer, other.writer, ...other.closed]).size).toBe(3);
  });

  test("never end as equivocators, and keep what neither overwrote, however they meet", async () => {
    const step = fc.record({
      who: fc.nat(2),
      what: fc.constantFrom("add", "append", "meet", "remove", "record"),
      whom: fc.nat(2),
    });
    const property = fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const nodes = [...clones(item("before")), new ForkingNode("b")];
      const written: string[] = [];
      for (const [at, { who, what, whom }] of steps.entries()) {
        const node = nodes[who]!;
        if (what === "add") node.write(at, add(node, `${at}`));
        if (what === "remove") node.write(at, setRemove(node.state, ns, "s", "absent"));
        if (what === "append") node.write(at, item(`${at}`));
        if (what === "meet" && who !== whom) node.take(...nodes[whom]!.gives());
        if (what === "record") node.recordForks();
        if (what === "add" || what === "append") written.push(`${what} ${at}`);
      }
      settle(...nodes);
      for (const node of nodes) {
        const held = [
          ...node.members().map((element) => `add ${element}`),
          ...node.log().map((each) => `append ${each}`),
        ];
        expect(held).toEqual(expect.arrayContaining(written));
        expect(["forked", undefined]).toContain(node.fork("a"));
        expect(node.fork("b")).toBeUndefined();
      }
    });
    await fc.assert(property, { numRuns: 60 });
  });
});

// In one store of 32, the replaced entry begins a page of the range index, which the transaction removes at once.
test.for([
  { replaced: "the forgotten write", key: "first" },
  { replaced: "its neighbour in the index", key: "second" },
])("a rollback is proven by a write that replaces $replaced", ({ key }) => {
  for (let run = 0; run < 100; run++) {
    const { node, peer } = restoredInPlace(
      () => [],
      () => [counterAdd("first", 1n), counterAdd("second", 1n)],
    );
    peer.take(node.write(200, counterAdd(key, 1n)));
    expect(peer.due, `run ${run}`).toHaveLength(1);
  }
});
