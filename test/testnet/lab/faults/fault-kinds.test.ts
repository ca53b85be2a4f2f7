import { hash } from "node:crypto";
import { beforeAll, expect, test, vi } from "vitest";
import { hasSignals } from "../../../../src/host/process/process-tree.ts";
import {
  leftOutText,
  parseFaultKinds,
  untriedKinds,
  usualFaultKinds,
} from "../../../../testnet/lab/faults/fault-kinds.ts";
import { parsePartition, partitionedFrom } from "../../../../testnet/lab/record/partition.ts";
import {
  faultCommandText,
  faultCommandWords,
  randomFaults,
} from "../../../../testnet/lab/faults/random-faults.ts";
import * as unflushed from "../../../../testnet/lab/faults/unflushed.ts";
import { codedError } from "../../../support/coded-error.ts";
import { needsUnix } from "../../../support/skipping.ts";

beforeAll(() => {
  const obstacle = vi
    .spyOn(unflushed, "powerObstacle")
    .mockImplementation((folder) => (folder === "tmpfs" ? "no extents" : undefined));
  return () => obstacle.mockRestore();
});

const usual = { seed: 1, nodes: 3, forMs: 30_000, perMinute: 30 };
const long = { ...usual, forMs: 600_000 };

test("seeds keep the faults that they had in 0.3.0", () => {
  needsUnix("signals");
  const lists = [
    undefined,
    ...["kill,link", "bridge,one-way", "partition,clock"].map(parseFaultKinds),
  ];
  const drawn = lists.flatMap((kinds) =>
    [2, 3, 5, 8].flatMap((nodes) =>
      [1, 7, 42].map((seed) => randomFaults({ ...long, seed, nodes, kinds })),
    ),
  );
  expect(hash("sha256", JSON.stringify(drawn)).slice(0, 16)).toBe("177b20d910e15893");
});

test("with all kinds, each seed cuts the power of all nodes, and then leaves them in peace", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const faults = randomFaults({ ...usual, seed, kinds: ["all"] });
    const lines = faults.map(({ command }) => faultCommandText(command));
    expect(lines).toContain("kill 0-2 --power");
    const [start, next] = faults.slice(lines.indexOf("start 0-2"));
    expect((next?.atMs ?? usual.forMs) - start!.atMs).toBeGreaterThanOrEqual(3_000);
  }
});

test("all tries what works in a place, and names the rest", () => {
  const untried = (nodes: number, dir: string) => {
    const faults = randomFaults({ ...long, nodes, dir, kinds: ["all"] });
    const kinds = untriedKinds(
      faults.map(({ command }) => faultCommandWords(command)),
      nodes,
    );
    return kinds.filter((kind) => hasSignals || kind !== "pause");
  };
  expect(untried(5, "ext4")).toEqual(["clock"]);
  expect(untried(2, "tmpfs")).toEqual(["bridge", "power", "ring", "clock"]);
  expect(leftOutText(["all"], { nodes: 3, dir: "tmpfs" })).toContain(
    "power (no extents), ring (a ring needs at least four nodes), clock",
  );
  expect(leftOutText(usualFaultKinds, usual)).toBeUndefined();
});

test("a named kind that cannot work is refused", async () => {
  await codedError(() => randomFaults({ ...usual, kinds: ["all", "ring"] }), "USAGE");
  await codedError(() => randomFaults({ ...usual, kinds: ["power"], dir: "tmpfs" }), "REFUSED");
});

test("an outage is a majority that is down at the same time", () => {
  const untried = (...lines: string[]) =>
    untriedKinds(
      lines.map((line) => line.split(" ")),
      5,
    );
  expect(untried("kill 0-1", "start 0", "kill 2")).toContain("outage");
  expect(untried("kill 0-1", "kill 2")).not.toContain("outage");
  for (const { command } of randomFaults({ ...long, nodes: 5, kinds: ["outage"] })) {
    if (command.verb === "kill") expect(untried(faultCommandText(command))).not.toContain("outage");
  }
});

test.each([4, 5, 6, 9])("in a ring of %i, each node reaches a different majority", (nodes) => {
  const [first] = randomFaults({ ...usual, nodes, kinds: ["ring"] });
  const { partition } = parsePartition(first!.command.args, nodes);
  const unreached = Array.from({ length: nodes }, (_, node) => partitionedFrom(partition, node));
  expect(new Set(unreached.map(String)).size).toBe(nodes);
  for (const { length } of unreached) expect(length).toBeLessThan(nodes / 2);
});
