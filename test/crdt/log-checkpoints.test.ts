/** Which items of a log get a checkpoint. log.test.ts checks that none is lost. */
import { expect, test } from "vitest";
import { crdtLimits } from "../../src/crdt/limits.ts";
import { logAppend, logCompact, logKeyRef } from "../../src/crdt/log.ts";
import { Node, ns, text } from "./writing-node.ts";

const { logCheckpointBytesMax: bytesMax, logCheckpointItemsMin: itemsMin } = crdtLimits;

test.each([
  ["enough small items", itemsMin, 1, 1],
  ["too few items", itemsMin - 1, 1, itemsMin - 1],
  ["more bytes than a checkpoint takes", itemsMin, bytesMax / itemsMin, itemsMin],
])("a batch with %s is compacted only if that pays and fits", (_, count, bytes, entries) => {
  const node = new Node("ann");
  node.writeBatch(...Array.from({ length: count }, () => logAppend("k", text("x".repeat(bytes)))));
  node.write(logCompact("k"));
  expect([node.log().length, node.live(logKeyRef(ns, "k")).length]).toEqual([count, entries]);
});
