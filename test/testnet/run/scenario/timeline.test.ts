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

test("under writes, nodes agree that were seen in the same states shortly after each other", () => {
  const lanes = groupByDigest([
    lane(0, 250, "a", "b", "c", "d"),
    lane(1, 250, "x", "a", "y", "z"),
    lane(2, 250, "z", "u", "v", "w"),
    lane(3, 250, "r", "s", "t", "q"),
  ]);
  const groups = lanes.map(({ stretches }) => new Set(stretches.map(({ group }) => group)));
  expect(groups).toEqual([["0-2"], ["0-2"], ["0-2"], ["3"]].map((group) => new Set(group)));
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
