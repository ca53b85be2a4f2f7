/** Nodes that refuse the entries of a member over its quota do not send them to each other again and again. */
import { expect, test } from "vitest";
import { register } from "../../harness/state.ts";
import { meet, startNode, type TestNode, until } from "../support/test-node.ts";

const KiB = 1024;

function bytesMoved(nodes: readonly TestNode[]): number {
  return nodes.reduce((sum, { node }) => sum + node.sync.status().bytesIn, 0);
}

async function sessionsOf(nodes: readonly TestNode[], count: number): Promise<void> {
  const sessions = (): number => nodes[0]!.node.sync.status().sessions;
  const wanted = sessions() + count;
  await until(() => sessions() >= wanted, 1_000_000);
}

test.each(["a", "b"])("when %s is the one that refuses", async (refuser) => {
  const nodes = ["a", "b"].map((name) => {
    return startNode(name, name === refuser ? { quotaBytes: 400 * KiB } : {});
  });
  const hog = nodes.find(({ state }) => state.quota.stateBytes === Number.POSITIVE_INFINITY)!;
  const honest = nodes.find((node) => node !== hog)!;
  for (let count = 0; count < 100; count++) {
    await hog.node.write("default", [register(`${count}`, "x".repeat(10 * KiB))]);
  }
  await meet(hog, honest);
  await until(() => honest.state.quota.refusals().length > 0);
  await sessionsOf(nodes, 2);

  const before = bytesMoved(nodes);
  await sessionsOf(nodes, 5);
  expect(bytesMoved(nodes) - before).toBeLessThan(5 * 20 * KiB);

  for (let count = 0; count < 95; count++) await hog.node.write("default", [register(`${count}`)]);
  await until(() => honest.state.quota.refusals().length === 0);
  await sessionsOf(nodes, 1);
  await until(() => honest.state.valueCount("default") === 5);
});
