/** The picture is read by machines too: what it says in numbers and texts is looked at here, its looks by people. */
import { expect, test } from "vitest";
import { groupByDigest } from "../../../../testnet/run/scenario/agreement.ts";
import { operationSpans } from "../../../../testnet/run/scenario/operations.ts";
import { packRows } from "../../../../testnet/run/scenario/picture/bars.ts";
import { textWidth } from "../../../../testnet/run/scenario/picture/svg.ts";
import type { FaultSpan, Lane } from "../../../../testnet/run/scenario/recorder.ts";
import { type TimelineReport, timelineSvg } from "../../../../testnet/run/scenario/timeline.ts";

/** A node that shows one digest after the other, each for a time. */
function lane(node: number, stretchMs: number, ...digests: readonly (string | null)[]): Lane {
  const stretches = digests.map((digest, at) => ({
    fromMs: at * stretchMs,
    toMs: (at + 1) * stretchMs,
    state: digest === null ? ("silent" as const) : ("answers" as const),
    digest,
    entries: digest === null ? null : at,
    group: null,
  }));
  return { node, stretches };
}

function cut(label: string, fromMs: number, toMs: number): FaultSpan {
  return { kind: "partition", label, fromMs, toMs };
}

const history = [
  '{"process":"a","type":"invoke","f":"write","value":"<1>"}',
  '{"process":"a","type":"ok","f":"write","value":"<1>"}',
  '{"process":"b","type":"invoke","f":"read"}',
  '{"process":"b","type":"ok","f":"read","value":2}',
].join("\n");

const report: TimelineReport = {
  tookMs: 9_000,
  lanes: groupByDigest([
    lane(0, 3_000, "a", "b", "d"),
    lane(1, 3_000, "a", "b", "d"),
    lane(2, 3_000, "a", null, "d"),
  ]),
  faults: [cut("partition 0 | <1>", 900, 2_100), cut("a cut late in the picture", 8_900, 9_000)],
  operations: operationSpans(
    history,
    [
      { atMs: 0, bytes: 0 },
      { atMs: 8_000, bytes: history.length + 1 },
    ],
    ["process b read 2 (lines 3-4): nobody wrote it"],
  ),
  steps: [
    { line: 7, kind: "expect", text: "expect x", fromMs: 0, toMs: 500, ok: true, seen: "x > 1" },
    { line: 9, kind: "exec", text: "kv get y", fromMs: 500, toMs: 600, ok: false, seen: "no y" },
  ],
};

const svg = timelineSvg(report);

function allOf(pattern: RegExp): string[] {
  return [...svg.matchAll(pattern)].map(([, found = ""]) => found);
}

test("every tag is closed, and what others named is escaped", () => {
  const open: string[] = [];
  for (const [, slash, name = "", self] of svg.matchAll(/<(\/?)([a-z]+)[^<>]*?(\/?)>/g)) {
    if (slash === "/") expect(open.pop()).toBe(name);
    else if (self !== "/") open.push(name);
  }
  expect(open).toEqual([]);
  expect(svg.replace(/<[^<>]*>/g, "")).not.toMatch(/[<>]/);
});

test("it says in words what it shows", () => {
  const [words = ""] = allOf(/<desc[^>]*>([^<]*)/g);
  expect(words).toContain("partition 0 | &lt;1&gt;, 0.9 s to 2.1 s");
  expect(words).toContain("kv get y: failed at 0.6 s");
});

test("nodes that agree share a colour, and a node that does not answer is grey", () => {
  const fills = allOf(/<rect[^>]*fill="([^"]*)"[^>]*><title>node/g);
  const [all, pair, , , , , , silent] = fills;
  expect(fills).toEqual([all, pair, all, all, pair, all, all, silent, all]);
  expect(new Set([all, pair, silent]).size).toBe(3);
});

test("nodes are in one group only while they were seen in the same state", () => {
  const groupsOf = (...all: Lane[]) =>
    groupByDigest(all).map(({ stretches }) => stretches.map(({ group }) => group).join(" "));
  expect(groupsOf(lane(0, 250, "a", "b"), lane(1, 250, "x", "a"), lane(2, 250, "a", "y"))).toEqual([
    "0,2 0",
    "1 1",
    "0,2 2",
  ]);
  // After a cut, nodes 1 and 2 were slow to answer again.
  const [stale, next] = lane(0, 2_000, "a", "b").stretches;
  const slow = (node: number): Lane => ({
    node,
    stretches: [
      { ...stale!, seenMs: 1_000 },
      { ...next!, digest: `side of ${node}` },
    ],
  });
  expect(groupsOf(lane(0, 1_000, "a", "c", "d", "e"), slow(1), slow(2))).toEqual([
    "0-2 0 0 0",
    "0-2 1 1",
    "0-2 2 2",
  ]);
});

test("the preparation is drawn, and the legend has each colour once and no other", () => {
  // Each pair of 14 nodes agrees, which makes more groups than there are colours.
  const pairs = Array.from({ length: 14 }, (_, node) =>
    lane(node, 3_000, "a", `${node >> 1}`, null),
  );
  const kinds = ["partition", "link", "clock", "kill", "pause", "ended"] as const;
  const load = { ...report.steps[0]!, kind: "load" };
  const picture = timelineSvg({
    ...report,
    lanes: groupByDigest(pairs),
    faults: kinds.map((kind) => ({ ...cut(kind, 0, 100), kind })),
    steps: [...report.steps, { ...load, text: "load prepare" }, { ...load, text: "load start" }],
  });
  expect(picture).toContain("<title>preparation, 0 s to 0.5 s</title>");
  const [drawn = [], explained = []] = picture
    .split('class="legend"')
    .map((part) =>
      Array.from(part.matchAll(/<(?:rect|circle)[^>]* fill="(#\w+)"/g), ([, fill]) => fill),
    );
  // The plots have a legend of their own.
  const ofPlots = ["#7cc08f", "#3b2f7a"];
  expect(new Set(drawn).difference(new Set(ofPlots))).toEqual(new Set(explained));
  expect(explained).toHaveLength(new Set(explained).size);
});

test("a node that stays as it is stops agreeing with one whose private data moves on", () => {
  const [before, after] = lane(1, 4_000, "a", "a").stretches;
  const lanes = groupByDigest([
    lane(0, 8_000, "a"),
    { node: 1, stretches: [before!, { ...after!, version: "b" }] },
  ]);
  expect(lanes.map(({ stretches }) => stretches.map(({ group }) => group))).toEqual([
    ["0-1", "0"],
    ["0-1", "1"],
  ]);
});

test("operations are placed by the growth of the history, and contradictions are marked", () => {
  const [write, read] = report.operations;
  expect(write).toMatchObject({ label: 'write "<1>"', isWrong: false });
  expect(read).toMatchObject({ label: "read 2", isWrong: true, toMs: 8_000 });
  expect(read!.fromMs).toBeGreaterThan(write!.toMs);
  expect(allOf(/<rect[^>]*fill="#cf222e"[^>]*><title>([^<]*)/g)).toEqual([
    expect.stringContaining("process b read 2"),
  ]);
});

test("no text runs out of the picture", () => {
  const texts = [...svg.matchAll(/<text x="([\d.]+)"([^>]*)>([^<]*)/g)];
  expect(texts.length).toBeGreaterThan(20);
  for (const [, x, attributes = "", content = ""] of texts) {
    const size = Number(/font-size="(\d+)"/.exec(attributes)?.[1]);
    const width = textWidth(content, size);
    const share = attributes.includes('"end"') ? 1 : attributes.includes('"middle"') ? 0.5 : 0;
    const left = Number(x) - share * width;
    expect(left, content).toBeGreaterThanOrEqual(0);
    expect(left + width, content).toBeLessThanOrEqual(1_200);
  }
});

test("what overlaps gets rows of its own", () => {
  const extents = [
    { fromPx: 0, toPx: 100 },
    { fromPx: 50, toPx: 80 },
    { fromPx: 120, toPx: 130 },
    { fromPx: 90, toPx: 95 },
  ];
  expect(packRows(extents)).toEqual([0, 1, 0, 1]);
});
