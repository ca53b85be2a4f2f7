/** What the page of `coterie testnet ui` derives from the daemons' reports, in cases that real daemons rarely produce on demand. */
import { expect, test } from "vitest";
import type { Arrival, NodeView } from "../../../testnet/commands/ui/messages.ts";
import { layOutRings } from "../../../testnet/commands/ui/page/ring-layout.ts";
import { writePaths } from "../../../testnet/commands/ui/page/write-paths.ts";

test.each([
  [[30], 900],
  [[30], 340],
  [[15, 15], 900],
  [[29, 1], 900],
  [[2, 3, 25], 600],
  [Array.from({ length: 30 }, () => 1), 900],
])("groups of %j are apart and inside a map of width %i", (sizes, width) => {
  let next = 0;
  const groups = sizes.map((length) => Array.from({ length }, () => next++));
  const layout = layOutRings(groups, width);
  const seats = [...layout.seats.values()];
  expect(seats).toHaveLength(30);
  const margins = seats.flatMap(({ x, y }) => [x, y, layout.width - x, layout.height - y]);
  expect(Math.min(...margins)).toBeGreaterThan(50);
  const distances = seats.flatMap((a, at) =>
    seats.slice(at + 1).map((b) => Math.hypot(a.x - b.x, a.y - b.y)),
  );
  expect(Math.min(...distances)).toBeGreaterThan(48);
});

test("a hop is unknown if a node on the way has another write by now", () => {
  const arrivals: Arrival[] = [
    { batch: "old", via: "local", from: null, at: 100 },
    { batch: "new", via: "local", from: null, at: 500 },
    { batch: "old", via: "gossip", from: "peer-1", at: 109 },
    { batch: "old", via: "gossip", from: "peer-4", at: 104 },
    { batch: "old", via: "reconciliation", from: "peer-0", at: 102 },
  ];
  const nodes = arrivals.map((_, index) => ({ index, peerId: `peer-${index}` }) as NodeView);
  const values = arrivals.map((arrival, index) => {
    return { index, arrival, text: arrival.batch, hash: arrival.batch, colour: 0 };
  });
  const paths = writePaths(values, nodes).map(({ stops }) =>
    stops.map(({ index, hop, afterMs }) => [index, hop, afterMs]),
  );
  expect(paths).toEqual([
    [
      [0, 0, 0],
      [4, 1, 2],
      [3, 2, 4],
      [2, undefined, 9],
    ],
    [[1, 0, 0]],
  ]);
});
