/** What the page of `coterie testnet ui` derives from the daemons' reports, in cases that real daemons rarely produce on demand. */
import { expect, test } from "vitest";
import type { NodeView, TestnetView } from "../../../testnet/commands/ui/messages.ts";
import { withCutLinks } from "../../../testnet/commands/ui/page/links.ts";
import { overlayOfLookup } from "../../../testnet/commands/ui/page/lookup-overlay.ts";
import { layOutRings } from "../../../testnet/commands/ui/page/ring-layout.ts";
import { inRingOrder, sidesOf } from "../../../testnet/commands/ui/page/sides.ts";
import { summarize } from "../../../testnet/commands/ui/page/summary.ts";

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

/** Four running nodes with equal data and no connections. */
function viewOf(changes: Partial<TestnetView>, ...own: Partial<NodeView>[]): TestnetView {
  const report = { alive: 4, entries: 1, digest: "d", version: "v" };
  const nodes = ["c", "a", "D", "b"].map((peerId, index): NodeView => {
    const name = `node-${index}`;
    return {
      index,
      name,
      peerId,
      state: "running",
      blockedTo: [],
      impairedTo: [],
      report,
      ...own[index],
    };
  });
  const flags = { hasDaemons: true, isPartial: false, onlyMetadataDiffers: false };
  const lists = { links: [], oneWay: [], recentKeys: [], comparison: [], faults: [] };
  return { dir: "net", nodes, partition: null, ...flags, ...lists, ...changes };
}

const blocked = (...lists: number[][]): Partial<NodeView>[] =>
  lists.map((blockedTo) => ({ blockedTo }));
const linksOf = (view: TestnetView): string[] =>
  withCutLinks(undefined, view).links.map(({ a, b, kind }) => `${a} ${b} ${kind}`);

test("the circle has the daemons' order of peer ids, in which capitals come first", () => {
  expect(inRingOrder(viewOf({}).nodes).map(({ index }) => index)).toEqual([2, 1, 3, 0]);
});

test("a one-way cut has a direction and a headline", () => {
  const view = viewOf({ oneWay: [{ from: [2], to: [0, 3] }] }, ...blocked([], [], [0, 3]));
  expect(linksOf(view)).toEqual(["2 0 one-way", "2 3 one-way"]);
  expect(summarize(view)).toEqual({
    tone: "warn",
    text: "All 4 nodes are running, but node 2 cannot send to nodes 0,3; their data is equal.",
  });
});

test("a partition whose groups overlap is one circle with each cut", () => {
  const partition = [
    [0, 1],
    [1, 2],
    [2, 3],
    [3, 0],
  ];
  const view = viewOf({ partition }, ...blocked([2], [3], [0], [1]));
  expect(sidesOf(view)).toHaveLength(1);
  expect(linksOf(view)).toEqual(["0 2 cut", "1 3 cut"]);
  expect(summarize(view).text).toContain(", but 2 pairs cannot reach each other;");
});

test("between two sides, only the connections that the page has seen are drawn as cut", () => {
  const before = withCutLinks(undefined, viewOf({ links: [{ a: 1, b: 2, inMesh: true }] }));
  const view = viewOf(
    {
      partition: [
        [0, 1],
        [2, 3],
      ],
    },
    ...blocked([2, 3], [2, 3], [0, 1], [0, 1]),
  );
  expect(withCutLinks(before, view).links).toEqual([{ a: 1, b: 2, kind: "cut" }]);
});

test("a link with a fault is drawn, and gets no all-clear", () => {
  const view = viewOf({}, { impairedTo: [1] }, { impairedTo: [0] }, {}, { impairedTo: [2] });
  expect(linksOf(view)).toEqual(["0 1 impaired", "2 3 impaired"]);
  expect(summarize(view)).toMatchObject({
    tone: "warn",
    text: expect.stringContaining("2 links have faults"),
  });
  expect(summarize(viewOf({})).tone).toBe("good");
});

test("a difference in the daemons' own entries is not called a difference of data", () => {
  const other = { report: { alive: 4, entries: 2, digest: "e", version: "w" } };
  expect(summarize(viewOf({}, other)).text).toContain("their data differs");
  expect(summarize(viewOf({ onlyMetadataDiffers: true }, other)).text).toContain(
    "only Coterie's own metadata",
  );
});

test.each([
  [true, "found", ["0>1 found"]],
  [false, "not reached", []],
])("a lookup that connected (%s) labels its target %s", (connected, text, expected) => {
  const lookup = { peerId: "b", steps: [], connected };
  const { arrows, notes } = overlayOfLookup(lookup, "id", 0, new Map([["b", 1]]));
  expect(notes.get(1)?.text).toBe(text);
  expect(arrows.map(({ from, to, kind }) => `${from}>${to} ${kind}`)).toEqual(expected);
});
