/** What a session claims about the two states. A private copy counts as filled after a `complete` one. */
import { expect, test } from "vitest";
import { epochMs, type Node, World } from "./memory-network.ts";
import { stampOf } from "./reference-replica.ts";

const refuseNew = ({ replica }: Node) => (replica.refuse = ({ key }) => key.startsWith("new"));

/** Both nodes have the same old entries, and each has a new one. Returns the reports of the sessions that the first has opened. */
function reportsAfter(prepare: (opener: Node, other: Node) => unknown) {
  const world = new World(1, 2);
  const [opener, other] = [world.node(0), world.node(1)];
  for (const node of world.nodes) {
    for (let index = 0; index < 20; index++)
      node.replica.write("main", `old ${index}`, stampOf(epochMs - 1_000 - index));
    world.write(node, "main", `new ${node.name}`);
  }
  prepare(opener, other);
  world.connect(opener, other);
  world.run(60_000);
  const reports = opener.seen("sessionEnded").map(({ report }) => report);
  return { world, reports: reports.filter(({ opened }) => opened) };
}

test.each<[string, object, (opener: Node, other: Node) => unknown]>([
  ["both take everything", { equal: true, complete: true }, () => undefined],
  ["the opener refuses an entry", { equal: false, complete: false }, refuseNew],
  ["the other refuses one", { equal: false, complete: true }, (_, other) => refuseNew(other)],
])("if %s, each session reports %o", (_, outcome, prepare) => {
  const { reports } = reportsAfter(prepare);
  expect(reports.length).toBeGreaterThan(1);
  for (const report of reports) expect(report).toMatchObject({ ...outcome, code: undefined });
});

test("a session that leaves a difference closes without an error on either side", () => {
  const { world } = reportsAfter(refuseNew);
  const reasons = world.sent.flatMap(({ frame }) => (frame.kind === "close" ? frame.reason : []));
  expect(new Set(reasons)).toEqual(new Set(["different"]));
  expect(world.nodes.flatMap((node) => node.seen("abort"))).toEqual([]);
});
