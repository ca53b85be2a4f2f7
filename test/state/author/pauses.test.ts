import { expect, test } from "vitest";
import { encodeUtf8 } from "../../../src/core/codec.ts";
import { multiValueWrite } from "../../../src/crdt/multi-value.ts";
import { wallMs } from "../../../harness/state.ts";
import { ForkingNode, ns, settle } from "../forking-node.ts";

const monthMs = 30 * 86_400_000;

function save(node: ForkingNode, atMs: number, text: string): void {
  node.write(
    atMs,
    multiValueWrite(node.state, ns, "m", { kind: "bytes", bytes: encodeUtf8(text) }),
  );
}

test("last month's snapshot does not replace a value that it has forgotten", () => {
  const original = new ForkingNode("ann");
  const bob = new ForkingNode("bob");
  save(original, -monthMs, "draft");
  const image = original.copy();
  save(original, -1_000, "forgotten");
  settle(original, bob);
  const ann = new ForkingNode("ann", image);
  ann.state.author.onStart(wallMs);
  save(ann, 1, "first");
  save(ann, 2, "new");
  settle(ann, bob);
  expect(bob.multi()).toEqual(["forgotten", "new"]);
});
