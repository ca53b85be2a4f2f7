import { expect, test } from "vitest";
import { meet, startNode, type TestNode, until } from "../support/test-node.ts";

async function startPair() {
  const [ann, nas] = [startNode("ann"), startNode("nas-")];
  for (const { node } of [ann, nas]) await node.membership.join("a node", "1", {});
  await meet(ann, nas);
  const statusAt = ({ members }: TestNode) => members.status(nas.identity.peer);
  await ann.clock.sleep(30_000); // By then, the two no longer compare their member tables.
  expect(statusAt(ann)).toBe("alive");
  return { ann, nas, statusAt };
}

test.each(["nas", "ann"] as const)(
  "a member returns while the disk of %s is full, and is alive until it crashes",
  async (full) => {
    const pair = await startPair();
    const { ann, nas, statusAt } = pair;
    await nas.node.membership.goOffline();
    await until(() => ann.members.metadata(nas.identity.peer)?.offline === true);
    expect([ann, nas].map(statusAt)).toEqual(["offline", "offline"]);
    pair[full].store.failAfter(0);
    nas.node.membership.onInterrupted(true);
    await until(() => [ann, nas].every((each) => statusAt(each) === "alive"));
    expect(ann.members.present()).toContain(nas.identity.peer);
    nas.node.stop();
    await until(() => statusAt(ann) === "failed", 30_000);
  },
);

test("a member whose offline record is lost is offline all the same, until a later record arrives", async () => {
  const { ann, nas, statusAt } = await startPair();
  const { membership } = ann.node;
  const receive = membership.receive.bind(membership);
  membership.receive = () => "ignore";
  await nas.node.membership.goOffline();
  await until(() => statusAt(ann) === "offline");
  membership.receive = receive;
  nas.store.failAfter(0);
  nas.node.membership.onInterrupted(true);
  await until(() => statusAt(ann) === "alive", 1_000);
});
