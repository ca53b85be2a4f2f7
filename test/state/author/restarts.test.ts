import { expect, test } from "vitest";
import { encodeUtf8 } from "../../../src/core/codec.ts";
import { logAppend, logCompact, logKeyRef } from "../../../src/crdt/log.ts";
import { ForkingNode, ns, settle } from "../forking-node.ts";

function append(node: ForkingNode, fromMs: number, count: number): void {
  for (let ms = fromMs; ms < fromMs + count; ms++)
    node.write(ms, logAppend("l", { kind: "bytes", bytes: encodeUtf8(`${ms}`) }));
}

test("the checkpoints of a log spare the items that a rollback made their writer forget", () => {
  const original = new ForkingNode("ann");
  const bob = new ForkingNode("bob");
  append(original, 0, 20);
  const image = original.copy();
  append(original, 100, 1);
  settle(original, bob);
  append(new ForkingNode("ann", image), 200, 20);
  const ann = new ForkingNode("ann", image);
  append(ann, 300, 20);
  for (const ms of [400, 401, 402]) ann.write(ms, logCompact("l"));
  settle(ann, bob);
  expect(bob.log()).toHaveLength(61);
  expect([...bob.state.live(logKeyRef(ns, "l"))]).toHaveLength(4);
});
