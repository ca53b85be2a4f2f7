import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { checkHistory } from "../../../../../testnet/judge/checkers/check.ts";
import { citedLines } from "../../../../../testnet/judge/checkers/contradiction.ts";
import { parseHistory } from "../../../../../testnet/judge/checkers/history.ts";
import { isObservation } from "../../../../../testnet/judge/checkers/inconclusive.ts";
import {
  consistencyModelNames,
  impliedBy,
  parseConsistencyModels,
} from "../../../../../testnet/judge/checkers/transactions/consistency-models.ts";
import { shortestCycle } from "../../../../../testnet/judge/checkers/transactions/graph.ts";
import { whyUnproven } from "../../../../../testnet/run/scenario/unproven.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { runMain } from "../../../run-command.ts";
import { historyOf } from "../history-of.ts";

const registers = "txn-rw-register";
const lists = "txn-list-append";

/** In `wx1 ry; ax2 rx[1,2] fail`, two transactions run in turn. A step is a write, read or append, with its key and value. */
function transactions(text: string): string {
  const lines = text.split("; ").map((transaction, process) => {
    const steps = [...transaction.matchAll(/\b([rwa])([xyz])(\S*)/g)].map(([, f, key, value]) => {
      return `["${f === "a" ? "append" : f}","${key}",${value || "null"}]`;
    });
    const outcome = /fail|info/.exec(transaction)?.[0] ?? "ok";
    return `${process} invoke txn [${steps.join()}]; ${process} ${outcome} txn [${steps.join()}]`;
  });
  return historyOf(lines.join("\n"));
}

test.each([
  [registers, "(G0)", "read-uncommitted", "rx2 wx1; rx1 wx2", [1, 3]],
  [registers, "(G0)", "read-uncommitted", "wx1 ry1 wy2; wy1 rx1 wx2", [1, 3]],
  [registers, "(G1a)", "read-committed", "wx1 fail; rx1", [1, 3]],
  [registers, "(G1b)", "read-committed", "wx1 wx2 info; rx1", [1, 3]],
  [registers, "(G1c)", "read-committed", "wx1 ry1; wy1 rx1", [1, 3]],
  [registers, "internal", "snapshot-isolation", "wx1; rx rx1", [3]],
  [registers, "lost update", "snapshot-isolation", "wx1; rx1 wx2; rx1 wx3", [3, 5]],
  [registers, "(G-single)", "snapshot-isolation", "wx1 wy1; rx1 ry", [1, 3]],
  [registers, "(G2-item)", "serializable", "rx wy1; ry wx1", [1, 3]],
  [registers, "(G-single-realtime)", "strict-serializable", "wx1; wy1; wz1; rx", [1, 7]],
  [registers, "(G1c-realtime)", "strict-serializable", "rx1; wx1", [1, 3]],
  [registers, "(G-single-realtime)", "strict-serializable", "wx1; wx2; rx1", [1, 3, 5]],
  [
    registers,
    "(G-single-realtime)",
    "strict-serializable",
    "wx1; wx2 info; rx2; rx1",
    [1, 3, 5, 7],
  ],
  [registers, "(G-single)", "snapshot-isolation", "wx1 wy1 info; rx1 ry", [1, 3]],
  [registers, "(G0)", "read-uncommitted", "wx1 rx2 wx3; wx2 rx3 wx4", [1, 3]],
  [registers, "nobody wrote", "read-uncommitted", "wx1; rx7", [3]],
  [registers, "own later write", "read-uncommitted", "rx1 wx1", [1]],
  [lists, "reorders", "read-uncommitted", "ax1 ax2; ax3; rx[2,1,3]", [1, 5]],
  [lists, "nobody wrote", "read-uncommitted", 'ax1; rx["1"]', [3]],
  [lists, "duplicate", "read-uncommitted", "ax1; rx[1,1]", [1, 3]],
  [lists, "(G0)", "read-uncommitted", "ax1 ay1; ax2 ay2; rx[1,2] ry[2,1]", [1, 3]],
  [lists, "(G1a)", "read-committed", "ax1 fail; ax2; rx[1,2]", [1, 5]],
  [lists, "(G1b)", "read-committed", "ax1 ax2; rx[1]", [1, 3]],
  [lists, "(G1c)", "read-committed", "ax1 ry[1]; ay1 rx[1]", [1, 3]],
  [lists, "own later write", "read-uncommitted", "rx[1] ax1", [1]],
  [lists, "incompatible", "read-committed", "ax1; ax2; rx[1,2]; rx[2]", [5, 7]],
  [lists, "lost update", "snapshot-isolation", "rx ax1; rx[] ax2", [1, 3]],
  [lists, "(G-single)", "snapshot-isolation", "ax1 ay1 info; rx[1] ry", [1, 3]],
  [lists, "(G-nonadjacent)", "snapshot-isolation", "ax1; rx[1] ry; ay1; ry[1] rx", [1, 3, 5, 7]],
  [lists, "(G2-item)", "serializable", "rx ay1; ry az1; rz ax1; rx[1] rz[1] ry[1] az2", [1, 3, 5]],
  [lists, "(G0-realtime)", "strict-serializable", "ax1; ax2; rx[2,1]", [1, 3]],
] as const)("%s: %s is forbidden from %s on, in %s", (model, name, weakest, text, lines) => {
  for (const consistency of consistencyModelNames) {
    const { problems } = checkHistory(transactions(text), model, {
      consistencyModels: [consistency],
    });
    const found = problems.map((problem) => [problem.split("\n")[0], citedLines(problem)]);
    const isForbidden = impliedBy(consistency).includes(weakest);
    expect(found).toEqual(isForbidden ? [[expect.stringContaining(name), lines]] : []);
  }
});

test("a cycle is explained step by step", () => {
  expect(checkHistory(transactions("wx1 wy2; rx1 ry"), registers).problems[0]?.split("\n")).toEqual(
    [
      "read skew (G-single) violates snapshot-isolation, and so strict-serializable",
      `  T1 precedes T2: T2 saw T1's write of 1 to key "x"`,
      `  but T2 precedes T1: T2 read null from key "y", and so missed T1's write of 2`,
      '  process 0 txn [["w","x",1],["w","y",2]] (lines 1-2): T1',
      '  process 1 txn [["r","x",1],["r","y",null]] (lines 3-4): T2',
    ],
  );
});

test("a very long cycle is found, and a shorter one is preferred", () => {
  const length = 30_000;
  const ring = Array.from({ length }, (_, at) => [{ to: (at + 1) % length, label: at }]);
  expect(shortestCycle(ring)).toHaveLength(length);
  ring[6]!.push({ to: 5, label: 6 });
  expect(shortestCycle(ring)).toEqual([5, 6]);
});

test.each([
  [registers, "wx1; rx1", "anomalies can go unnoticed"],
  [registers, "wx1 info; wx2; rx2; rx1", "anomalies can go unnoticed"],
  [lists, "ax1 info; rx; rx[]; rx[1]", "checked for strict-serializable"],
] as const)("%s passes %s, and notes: %s", (model, text, note) => {
  expect(checkHistory(transactions(text), model)).toMatchObject({
    problems: [],
    inconclusive: null,
    note: expect.stringContaining(note),
  });
});

test.each([
  [registers, "wx1; wx2 rx1", "dirty write"],
  [registers, "wx1 rx2 wx3; wx2", "dirty write"],
  [registers, "wx1 rx", "misses the transaction's own write"],
  [lists, "ax1 rx", "misses the transaction's own write"],
  [lists, "ax1 rx[1,2]; ax2", "dirty write"],
] as const)("no model of %s permits %s", (model, text, name) => {
  const problems = consistencyModelNames.map((consistency) => {
    return checkHistory(transactions(text), model, { consistencyModels: [consistency] }).problems;
  });
  expect(problems[0]).toEqual([expect.stringContaining(name)]);
  expect(problems.flat()).toHaveLength(consistencyModelNames.length);
});

test("a register that begins with 0 earns a warning", () => {
  expect(checkHistory(transactions("rx0 wx1; rx1"), registers)).toMatchObject({
    problems: [],
    warnings: [expect.stringContaining("should read as null")],
  });
});

test.each(["wx1 fail", "wx1; wx2", "rx; wx1 rx1", "rx0; wx1"])("%s is inconclusive", (text) => {
  expect(checkHistory(transactions(text), registers).inconclusive).toMatch(/^no /);
});

test("a test of several nodes needs a read of another client's write", () => {
  const shared = parseHistory(transactions("wx1; rx1"));
  const alone = parseHistory(transactions("wx1; rx1").replaceAll('"1"', '"0"'));
  const stage = { nodes: 2, countAtFault: 0, drivesClients: false };
  expect(shared.map(isObservation)).toEqual([false, true]);
  expect(whyUnproven(shared, registers, stage)).toBeUndefined();
  expect(whyUnproven(alone, registers, stage)).toContain("nobody read another's write");
});

test.each([
  ["wx1 fail; wx1", /line 3 .* already written to key "x" in line 1/],
  ["wx", /null stands for a missing key/],
  ["ax1", /must be a list of/],
])("the requests %s are refused", (text, message) => {
  expect(() => checkHistory(transactions(text), registers)).toThrow(
    expect.objectContaining({ code: "BAD_REQUEST", message: expect.stringMatching(message) }),
  );
});

test("a list of unknown elements is a contradiction", () => {
  const history = transactions("ax1; rx[null,{}]");
  expect(checkHistory(history, lists).problems[0]).toContain("nobody wrote");
});

test("models have Elle's aliases, and others are refused by name", () => {
  expect(parseConsistencyModels("PL-2, strong-serializable")).toEqual([
    "read-committed",
    "strict-serializable",
  ]);
  expect(() => parseConsistencyModels("serializable,causal")).toThrow(
    expect.objectContaining({ code: "USAGE", message: expect.stringContaining('"causal"') }),
  );
});

test('testnet check applies the strongest of the given models, even to a history without "f"', async () => {
  const file = join(temporaryFolder(), "history.jsonl");
  writeFileSync(file, transactions("wx1; rx; rx1").replaceAll('"f":"txn",', ""));
  const check = async (...words: string[]): Promise<unknown> =>
    (await runMain(["check", ...words, file])).code;
  expect(await check(registers)).toBe(1);
  expect(await check(registers, "--consistency-models", "serializable")).toBe(0);
  expect(await check(registers, "--consistency-models", "PL-SS,PL-1")).toBe(1);
  await expect(check("set", "--consistency-models", "PL-1")).rejects.toThrow("does not apply");
  await expect(check(lists, "--last-reads")).rejects.toThrow("does not apply");
});

test("lists whose reads diverge prove no cycle of writes", () => {
  const history = transactions("ax1 ay1; ax2 ay2; rx[1] ry[2]; rx[2] ry[1]");
  const problems = (model: "read-uncommitted" | "read-committed") =>
    checkHistory(history, lists, { consistencyModels: [model] }).problems;
  expect(problems("read-uncommitted")).toEqual([]);
  expect(problems("read-committed")[0]).toContain("incompatible order");
});
