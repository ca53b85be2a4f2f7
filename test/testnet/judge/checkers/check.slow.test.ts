import { describe, expect, test } from "vitest";
import { checkHistory, type ModelName } from "../../../../testnet/judge/checkers/check.ts";
import { historyOf } from "./history-of.ts";

function problemsOf(model: ModelName, lines: string, options = {}): readonly string[] {
  return checkHistory(historyOf(lines), model, options).problems;
}

describe("a register", () => {
  test("may take effect at any moment of an operation", () => {
    const overlapping = `
      a invoke write 1
      b invoke read
      b ok read 1
      c invoke read
      c ok read
      a ok write 1`;
    expect(problemsOf("register", overlapping)).toEqual([
      expect.stringContaining("process c read null (lines 4-5): began after"),
    ]);
    expect(problemsOf("register", overlapping.replace("c ok read", "c ok read 1"))).toEqual([]);
  });

  test("has no value that was overwritten before the read began, and the problem names its writer", () => {
    const stale = `
      a invoke write 1
      a ok write 1
      a invoke cas [1, 2]
      a ok cas [1, 2]
      b invoke read
      b ok read 1`;
    expect(problemsOf("register", stale)).toEqual([
      `stale read: the value had already been replaced
  process a write 1 (lines 1-2): wrote the old value
  process a cas [1,2] (lines 3-4): replaced the old value
  process b read 1 (lines 5-6): began after that, but found the old value`,
    ]);
  });

  test("may have a write without an outcome at any later time, or never; not one that failed", () => {
    const late = (outcome: string): string => `
      a invoke write 1
      a ${outcome} write 1
      b invoke read
      b ok read
      b invoke read
      b ok read 1`;
    expect(problemsOf("register", late("info"))).toEqual([]);
    expect(problemsOf("register", late("fail"))).toEqual([
      expect.stringMatching(/process a write 1 \(lines 1-2\): ended with "fail"; .* is "info"/),
    ]);
  });

  test("is null after a write of null", () => {
    const events = [
      { process: 0, type: "invoke", f: "write", value: 1 },
      { process: 0, type: "ok", f: "write" },
      { process: 0, type: "invoke", f: "write", value: null },
      { process: 0, type: "ok", f: "write" },
      { process: 0, type: "invoke", f: "read" },
      { process: 0, type: "ok", f: "read", value: null },
    ];
    const text = events.map((event) => JSON.stringify(event)).join("\n");
    expect(checkHistory(text, "register").problems).toEqual([]);
  });

  test("is checked with a hundred writes without an outcome", () => {
    const writes = Array.from({ length: 100 }, (_, index) => {
      return `c${index} invoke write ${index % 10}\nr invoke read\nr ok read ${index % 10}`;
    });
    expect(problemsOf("register", writes.join("\n"))).toEqual([]);
    expect(problemsOf("register", `${writes.join("\n")}\nr invoke read\nr ok read 11`)).toEqual([
      expect.stringMatching(/nobody had written\n  process r read 11 .*$/),
    ]);
  });

  test("has no verdict after some seconds if too many explanations are possible", () => {
    const unknown = Array.from({ length: 40 }, (_, index) => {
      const cas = `[${index % 5}, ${(index + 1) % 5}]`;
      return `c${index} invoke cas ${cas}\nw${index} invoke write ${index % 7}`;
    });
    const reads = Array.from({ length: 40 }, (_, index) => {
      return `r invoke read\nr ok read ${(index * 3) % 5}`;
    });
    expect(() => problemsOf("register", [...unknown, ...reads].join("\n"))).toThrow(
      "too many concurrent operations",
    );
  }, 60_000);
});

test("a counter is between the least and the greatest sum", () => {
  const sum = (value: number): string => `
    a invoke add 5
    a ok add 5
    b invoke add 2
    c invoke add -1
    d invoke read
    d ok read ${value}`;
  for (const value of [4, 5, 6, 7]) expect(problemsOf("counter", sum(value))).toEqual([]);
  expect(problemsOf("counter", sum(8))).toEqual([
    "wrong count: 3 additions made a sum from 4 to 7\n  process d read 8 (lines 5-6): 1 too high",
  ]);
});

test("a set loses no element, and none comes back", () => {
  const read = (elements: string): string => `
    a invoke add "x"
    a ok add "x"
    a invoke add "y"
    a ok add "y"
    a invoke remove "x"
    a ok remove "x"
    b invoke read
    b ok read ${elements}`;
  expect(problemsOf("set", read('["y"]'))).toEqual([]);
  expect(problemsOf("set", read('["x", "y"]'))).toEqual([expect.stringContaining('element "x"')]);
  expect(problemsOf("set", read("[]"))).toEqual([
    `element "y" is missing from what process b read
  process a add "y" (lines 3-4)
  process b read [] (lines 7-8): lacks it`,
  ]);
  expect(problemsOf("set", read('["y", "z"]'))).toEqual([expect.stringContaining('element "z"')]);
});

describe("a log", () => {
  const appends = `
    a invoke append 1
    a ok append 1
    b invoke append 2
    b ok append 2
    c invoke append 3`;
  const read = (...lists: string[]): string =>
    appends + lists.map((list) => `\nd invoke read\nd ok read ${list}`).join("");

  test("has one order", () => {
    expect(problemsOf("log", read("[1,2]", "[1,2,3]"))).toEqual([]);
    expect(problemsOf("log", read("[1,2]", "[1,3,2]"))).toEqual([
      expect.stringContaining("two reads disagree about position 1 of the log: 2 or 3"),
    ]);
    expect(problemsOf("log", read("[2,1]"))).toEqual([expect.stringContaining("out of order")]);
  });

  test("may get the item of a killed client late", () => {
    const late = `
      a invoke append 1
      a info killed
      b invoke append 2
      b ok append 2
      b invoke read
      b ok read [2,1]`;
    expect(problemsOf("log", late)).toEqual([]);
  });

  test("has every item once", () => {
    expect(problemsOf("log", read("[1]"))).toEqual([
      expect.stringContaining("item 2 is missing from the log\n  process b"),
    ]);
    expect(problemsOf("log", read("[1,2,2]"))).toEqual([expect.stringContaining("twice")]);
    expect(problemsOf("log", read("[1,2,4]"))).toEqual([expect.stringContaining("nobody")]);
  });
});

test("there is one leader at a time, until it stops or is killed", () => {
  const then = (line: string): string => `a invoke lead\n${line}\nb invoke lead`;
  expect(problemsOf("leader", then("a ok lead"))).toEqual([]);
  expect(problemsOf("leader", then("a info killed"))).toEqual([]);
  expect(problemsOf("leader", then("c invoke lead\nc fail lead"))).toEqual([
    expect.stringContaining("process a lead null (line 1): had not stepped down\n  process b"),
  ]);
});

test("keys are checked by themselves, and only the last reads if that is wanted", () => {
  const event = (process: number, type: string, f: string, key: string, value?: unknown): string =>
    JSON.stringify({ process, type, f, key, value });
  const text = [
    event(0, "invoke", "write", "x", 1),
    event(0, "ok", "write", "x"),
    event(1, "invoke", "read", "x"),
    event(1, "ok", "read", "x", null),
    event(1, "invoke", "read", "y"),
    event(1, "ok", "read", "y"),
  ];
  expect(checkHistory(text.join("\n"), "register").problems).toEqual([
    expect.stringContaining("key x: stale read"),
  ]);
  const later = [...text, event(1, "invoke", "read", "x"), event(1, "ok", "read", "x", 1)];
  expect(checkHistory(later.join("\n"), "register", { lastReads: true }).problems).toEqual([]);
});

test.each([
  ["{", "line 2 of the history: this is not JSON"],
  ['{"process": 1, "type": "begin", "f": "read"}', '"type" must be'],
  ['{"type": "invoke", "f": "read"}', '"process" must be'],
  ['{"process": 1, "type": "ok", "f": "read"}', "which it has not begun"],
  [
    '{"process": 1, "type": "invoke", "f": "increment"}',
    "not an operation of the register model: read, write",
  ],
  ['{"process": 1, "type": "invoke", "f": "cas", "value": 3}', "must be a pair"],
])("a line that is no event of the model is refused: %s", (line, problem) => {
  expect(() => checkHistory(`\n${line}`, "register")).toThrow(problem);
});
