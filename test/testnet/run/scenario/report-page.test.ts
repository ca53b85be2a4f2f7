import { expect, test } from "vitest";
import type { OperationSpan } from "../../../../testnet/run/scenario/operations.ts";
import type { Lane, ScenarioReport } from "../../../../testnet/run/scenario/recorder.ts";
import { reportPage } from "../../../../testnet/run/scenario/report-page.ts";
import { figuresOf } from "../../../../testnet/run/scenario/write-report.ts";
import { countByType } from "../../../../testnet/judge/model/key-load.ts";

function read(
  process: string,
  toMs: number,
  outcome: OperationSpan["outcome"] = "ok",
): OperationSpan {
  return {
    process,
    client: process,
    name: "read",
    label: "",
    text: "",
    outcome,
    isWrong: false,
    fromMs: toMs - 20,
    toMs,
  };
}

function lane(node: number): Lane {
  const shown = { state: "answers", digest: "", entries: 0 } as const;
  const alone = { ...shown, fromMs: 0, toMs: 3_250, group: String(node) };
  return { node, stretches: [alone, { ...shown, fromMs: 3_250, toMs: 9_000, group: "0-1" }] };
}

const report: ScenarioReport = {
  title: "test",
  file: "test.toml",
  ok: true,
  nodes: 2,
  net: "loopback",
  tookMs: 9_000,
  upMs: 0,
  steps: [],
  history: null,
  logs: [],
  writes: countByType([]),
  lanes: [lane(0), lane(1)],
  faults: [
    { kind: "partition", label: "partition 0 | 1", fromMs: 2_000, toMs: 3_000 },
    { kind: "pause", label: "pause 1", fromMs: 5_000, toMs: 6_000 },
    { kind: "kill", label: "kill 1", fromMs: 8_000, toMs: 9_000 },
  ],
  operations: [
    read("<setup>", 100),
    read("0", 3_100),
    read("1-a", 3_200, "fail"),
    read("1-b", 3_700),
    read("0", 6_100),
    read("1-a", 6_200, "unknown"),
  ],
};

test("a recovery lasts until every node that still has clients succeeds", () => {
  expect(figuresOf(report).recoveries).toMatchObject([
    { state: "recovered", recoveryMs: 700, during: [] },
    { state: "not-seen", recoveryMs: null, during: ["kill 1"] },
    { state: "ongoing", recoveryMs: null },
  ]);
  expect(reportPage(report)).toContain("<td>0.7 s</td>");
});

test("a leader that stays needs no recovery, and daemons recover when they agree", () => {
  const operations = [{ ...read("0", 9_000), name: "lead", fromMs: 0 }];
  expect(figuresOf({ ...report, operations }).recoveries[0]?.recoveryMs).toBe(0);
  expect(figuresOf({ ...report, operations: [] }).recoveries[0]?.recoveryMs).toBe(250);
});

test("successes and latencies are counted and plotted per node", () => {
  expect(figuresOf(report).activity.at(-1)).toEqual({
    name: "node 1",
    ok: 1,
    failed: 1,
    unknown: 1,
    medianMs: 20,
    maxMs: 20,
  });
  expect(reportPage(report).match(/the slowest in 20 ms/g)).toHaveLength(4);
});

test("an inconclusive run says why, and the user's text stays text", () => {
  const page = reportPage({ ...report, inconclusive: "<setup> crashed" });
  expect(page).toMatch(/Inconclusive.*&lt;setup&gt; crashed/);
  expect(page).not.toMatch(/All checks held|<setup>/);
});
