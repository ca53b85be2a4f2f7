import { expect, test } from "vitest";
import { plotPage } from "../../../../testnet/commands/soak/plot.ts";
import { failures, type SoakResult } from "../../../../testnet/commands/soak/report.ts";
import type { StepResult } from "../../../../testnet/run/scenario/recorder.ts";

test("a page has a panel for each quantity, a line for each node, and a gap where there is no value", () => {
  const points = [
    { seconds: 0, y: 1 },
    { seconds: 10, y: null },
    { seconds: 20, y: 2 },
  ];
  const lines = [
    { name: "node 0", points },
    { name: "node <1>", points: [] },
  ];
  const panels = ["memory", "store"].map((title) => ({ title, unit: "MiB", lines }));
  const page = plotPage("a soak", panels, 20_000);
  expect(page.match(/<g /g)).toHaveLength(2);
  expect(page).toContain("memory, MiB");
  expect(page).toContain("node &lt;1&gt;");
  expect(page).toMatch(/d="M0 [\d.]+M840 [\d.]+"/);
});

test("a soak of some days has a page, too", () => {
  const points = Array.from({ length: 300_000 }, (_, at) => ({ seconds: 5 * at, y: at % 7 }));
  const panel = { title: "memory", unit: "MiB", lines: [{ name: "node 0", points }] };
  expect(plotPage("a soak", [panel], 1_500_000_000)).toContain("memory, MiB");
});

test("a soak fails if a node could not be checked, or if it had too few faults", () => {
  const result = {
    forMs: 3_600_000,
    perHourWanted: 0,
    faults: [],
    leftProcesses: [],
  } as unknown as SoakResult;
  const stop = { kind: "load", text: "load stop", ok: true } as StepResult;
  const unread = { ...stop, kind: "expect", text: "expect healed", ok: false, seen: "no answer" };
  expect(failures(result, [stop])).toEqual([]);
  expect(failures(result, [stop, unread])).toEqual(["expect healed: no answer"]);
  expect(failures({ ...result, perHourWanted: 1 }, [stop])).toEqual(["only 0 faults an hour"]);
});
