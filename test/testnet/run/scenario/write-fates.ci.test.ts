import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseLogLine } from "../../../../src/cli/log-line.ts";
import { checkHistory } from "../../../../testnet/judge/checkers/check.ts";
import { type Operation, parseHistory } from "../../../../testnet/judge/checkers/history.ts";
import { countWrites, noProof } from "../../../../testnet/judge/checkers/write-counts.ts";
import { logPath } from "../../../../testnet/lab/processes/launch.ts";
import { lastLogLine } from "../../../../testnet/lab/processes/log-end.ts";
import type { TestnetRecord } from "../../../../testnet/lab/record/schema.ts";
import { markLogs } from "../../../../testnet/run/scenario/log-marks.ts";
import { operationSpans } from "../../../../testnet/run/scenario/operations.ts";
import { Settling } from "../../../../testnet/run/scenario/settle.ts";
import { timeOfDay, withTimesOfDay } from "../../../../testnet/run/scenario/time-of-day.ts";
import { writeFates, writeFatesText } from "../../../../testnet/run/scenario/write-fates.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

type Step = readonly [process: number, f: string, value: unknown, type?: string];

function historyOf(steps: readonly Step[]): string {
  const events = steps.flatMap(([process, f, value, type = "ok"]) => [
    { process, type: "invoke", f, value: f === "read" ? null : value },
    { process, type, f, value },
  ]);
  return events.map((event) => `${JSON.stringify(event)}\n`).join("");
}

const parsed = (...steps: Step[]): Operation[] => parseHistory(historyOf(steps));

function inZone(zone: string): void {
  vi.stubEnv("TZ", zone);
  onTestFinished(() => void vi.unstubAllEnvs());
}

const start = "2026-03-01T12:00:00.000Z";
/** Each side of a cut has acknowledged a write that the other lacks. */
const split: Step[] = [
  [0, "add", 1],
  [1, "add", 2],
  [0, "read", [1]],
  [1, "read", [2]],
];
const bothRead = (value: number[]): Step[] => [
  [0, "read", value],
  [1, "read", value],
];

test("each acknowledged write has one fate", () => {
  const all = parsed(
    ...[1, 2, 3, 4, 5].map((value): Step => [0, "add", value]),
    [0, "add", 6, "info"],
    [0, "remove", 5],
    [1, "read", [1, 3]],
    [0, "read", [1, 1, 2, 4]],
    [1, "read", [1, 2]],
    [0, "add", 7],
  );
  const { counts, writes } = countWrites(all, "set");
  expect(writes.map(({ fate }) => fate)).toEqual([
    "timely",
    "late",
    "lost",
    "undecided",
    undefined,
    "unread",
  ]);
  expect(counts).toMatchObject({ attempted: 6, acknowledged: 5, lost: 1, duplicated: 1 });
});

test("a log may repeat an item as often as it was appended, and keys are apart", () => {
  const one = parsed(
    [0, "append", "a", "info"],
    [0, "append", "a"],
    [0, "append", "b"],
    [0, "read", ["a", "a", "b", "b"]],
    [0, "read", []],
  );
  const all = one.with(4, { ...one[4]!, key: "other" });
  expect(countWrites(all, "log").counts).toMatchObject({ timely: 2, lost: 0, duplicated: 1 });
});

test.each([
  ["all clients have read again", { readsFrom: 4 }, 1],
  ["one client has not", { readsFrom: 5 }, 0],
  ["the write may be on its way", { writesUntil: 0 }, 0],
])("a loss needs proof: %s", (_name, proof, lost) => {
  const { counts } = countWrites(parsed(...split, ...bothRead([2])), "set", { nodes: 2, ...proof });
  expect(counts).toMatchObject({ lost, undecided: 1 - lost, late: 1 });
});

test("counting does not visit every write for every read", () => {
  const adds = Array.from({ length: 15_000 }, (_, at): Step => [0, "add", at]);
  const all = parsed(...adds.flatMap((add): Step[] => [add, [1, "read", []]]));
  const before = process.cpuUsage();
  expect(countWrites(all, "set").counts.lost).toBe(15_000);
  expect(process.cpuUsage(before).user).toBeLessThan(1_500_000);
});

test("the wait outlasts a deposed primary, and counts what it took after the repair", () => {
  const settling = new Settling("set", 2, split.length);
  const deposed: Step[] = [...split, [0, "add", 3], [0, "read", [1, 3]], [1, "read", [2]]];
  expect(settling.judge(parsed(...deposed), 19_000)).toBeUndefined();
  const all = parsed(...deposed, ...bothRead([2]));
  for (const ms of [20_000, 20_100, 24_000]) expect(settling.judge(all, ms)).toBeUndefined();
  expect(countWrites(all, "set", settling.judge(all, 25_000)).counts.lost).toBe(2);
});

test("the wait ends at once if nothing is missing", () => {
  const settling = new Settling("set", 2, split.length);
  const all = parsed(...split, ...bothRead([1, 2]));
  settling.judge(all, 0);
  expect(settling.judge(all, 100)).toEqual({ readsFrom: 4, writesUntil: 6 });
});

test.each([
  [[...split, ...split.slice(2)], 30_000, "had not all read the same"],
  [split, 15_000, "stopped reading"],
])("clients that never agree prove nothing (%#)", (steps, ms, doubt) => {
  const settled = new Settling("set", 2, split.length).judge(parsed(...steps), ms);
  expect(settled).toEqual({ ...noProof, doubt: expect.stringContaining(doubt) });
});

test("the summary names the fault and the time of day of each group", () => {
  inZone("Asia/Kolkata");
  const history = historyOf([...split, ...bothRead([2])]);
  const operations = operationSpans(history, [], []).map((span, at) => ({
    ...span,
    toMs: 1_000 * at,
  }));
  const faults = [
    { kind: "partition", label: "partition 0 | 1", fromMs: 500, toMs: 3_500 },
  ] as const;
  const run = { nodes: 2, startedAt: start, faults, operations };
  const fates = writeFates(parseHistory(history), "set", { readsFrom: 4, writesUntil: 4 }, run);
  expect(writeFatesText(fates).split("\n")).toEqual([
    "2 of 2 writes acknowledged: 1 lost, 1 only late, 0 duplicated",
    "  1 lost, acknowledged before partition 0 | 1, at 17:30:00.000 UTC+05:30",
    "  1 only late, acknowledged during partition 0 | 1, at 17:30:01.000 UTC+05:30",
  ]);
  const unproven = writeFatesText(writeFates(parseHistory(history), "set", noProof, run));
  expect(unproven).toMatch(/none proven lost.*cannot tell what became of 1 write/s);
});

test("a time of day is local, and names its zone", () => {
  inZone("America/St_Johns");
  expect(timeOfDay(Date.parse(start))).toBe("2026-03-01T08:30:00.000-03:30");
});

test.each([
  ["JSON", historyOf(split)],
  ["indented JSON", historyOf(split).replaceAll(",", ",\n ")],
  [
    "EDN",
    historyOf(split)
      .replaceAll(/"(\w+)":/g, ":$1 ")
      .replaceAll("null", "nil"),
  ],
])("a history in %s gets times of day, and keeps its verdict and its lines", (_name, history) => {
  inZone("UTC");
  const timed = withTimesOfDay(history, start, [250]);
  expect(timed.match(/time-of-day/g)).toHaveLength(8);
  expect(timed).toContain('"2026-03-01T12:00:00.250+00:00"}');
  expect(checkHistory(timed, "set", { order: "auto" })).toEqual(checkHistory(history, "set"));
});

test.each([true, false])(
  "a mark has its own line, and is not the program's last word (alone: %s)",
  (isAlone) => {
    inZone("UTC");
    const node = { dataDir: join(temporaryFolder(), "n0") };
    mkdirSync(node.dataDir);
    writeFileSync(logPath(node.dataDir), "out of memory");
    const record = { nodes: [node], program: { isAlone } } as unknown as TestnetRecord;
    markLogs(record, "begins", "partition 0 | 1", Date.parse(start));
    const [, mark = ""] = readFileSync(logPath(node.dataDir), "utf8").split("\n");
    if (isAlone)
      expect(mark).toBe("=== testnet 2026-03-01T12:00:00.000+00:00 fault begins: partition 0 | 1");
    else expect(parseLogLine(mark).record?.message).toBe("fault begins: partition 0 | 1");
    expect(lastLogLine(node)).toBe("out of memory");
  },
);
