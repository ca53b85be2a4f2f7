/** A record that a client wrote wrongly is an error that names its line, and never a verdict on the program. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import {
  checkHistory,
  type ModelName,
  modelNames,
} from "../../../../testnet/judge/checkers/check.ts";

type Event = Record<string, unknown>;
type Step = [f: string, input: unknown, output: unknown];

const none = undefined;
const correct: Record<ModelName, Step[]> = {
  register: [
    ["write", 1, 1],
    ["cas", [1, 2], [1, 2]],
    ["read", none, 2],
  ],
  counter: [
    ["add", 2, 2],
    ["read", none, 2],
  ],
  set: [
    ["add", 1, 1],
    ["add", 2, 2],
    ["remove", 1, 1],
    ["read", none, [2]],
  ],
  log: [
    ["append", "a", "a"],
    ["read", none, ["a"]],
  ],
  leader: [["lead", none, none]],
  echo: [["echo", "a", "a"]],
  "unique-ids": [
    ["generate", none, 1],
    ["generate", none, 2],
  ],
  kafka: [
    ["send", [["send", "k", 7]], [["send", "k", [0, 7]]]],
    ["assign", ["k"], none],
    ["poll", none, [["poll", { k: [[0, 7]] }]]],
  ],
  "txn-rw-register": [
    ["txn", [["w", "x", 1]], [["w", "x", 1]]],
    ["txn", [["r", "x", null]], [["r", "x", 1]]],
  ],
  "txn-list-append": [
    ["txn", [["append", "x", 1]], [["append", "x", 1]]],
    ["txn", [["r", "x", null]], [["r", "x", [1]]]],
  ],
};

function eventsOf(steps: readonly Step[]): Event[] {
  return steps.flatMap(([f, input, output], process) => [
    { process, type: "invoke", f, key: "k", value: input },
    { process, type: "ok", f, key: "k", value: output },
  ]);
}

/** Returns "passed", the verdict, or the error. */
function outcomeOf(model: ModelName, events: readonly Event[], independent = false): string {
  try {
    const history = events.map((each) => JSON.stringify(each)).join("\n");
    const { problems, inconclusive } = checkHistory(history, model, { independent });
    return problems[0] ?? inconclusive ?? "passed";
  } catch (error) {
    if (!(error instanceof CoterieError)) throw error;
    return `${error.code}: ${error.message}`;
  }
}

test.each(modelNames)("a correct %s is not blamed for fields that are left out", async (model) => {
  const events = eventsOf(correct[model]);
  expect(outcomeOf(model, events)).toBe("passed");
  const omission = fc.tuple(fc.nat(events.length - 1), fc.constantFrom("value", "key"));
  await fc.assert(
    fc.property(fc.array(omission, { minLength: 1, maxLength: 2 }), (omissions) => {
      // An operation with no key in either event is one on another key.
      fc.pre(omissions.filter(([, field]) => field === "key").length < 2);
      const damaged = omissions.reduce(
        (all, [at, field]) => all.with(at, { ...all[at], [field]: undefined }),
        events,
      );
      expect(outcomeOf(model, damaged)).toMatch(/^passed$|^BAD_REQUEST: line \d/);
    }),
  );
});

test.each<[ModelName, number, Event, string]>([
  ["register", 1, { value: none }, 'line 1 of the history: "write" has no "value" in its "invoke"'],
  [
    "register",
    1,
    { value: null },
    'line 2 of the history: "write" ends with the "value" 1, but began with null in line 1',
  ],
  ["register", 4, { value: false }, 'line 4 of the history: "cas" ends with the "value" false'],
  ["register", 6, { value: none }, 'line 6 of the history: "read" has no "value" in its "ok"'],
  ["register", 6, { key: "other" }, 'line 6 of the history: "read" ends with another "key"'],
  [
    "register",
    5,
    { key: none, Key: "k" },
    'line 5 of the history: "read" has no "key"; rename "Key"',
  ],
  ["counter", 2, { value: 3 }, 'line 2 of the history: "add" ends with the "value" 3'],
  ["set", 1, { value: none }, 'line 1 of the history: "add" has no "value"'],
  ["set", 6, { value: 2 }, 'line 6 of the history: "remove" ends with the "value" 2'],
  ["log", 1, { value: none }, 'line 1 of the history: "append" has no "value"'],
  ["echo", 2, { value: none }, 'line 2 of the history: "echo" has no "value" in its "ok"'],
  ["unique-ids", 4, { value: none }, 'line 4 of the history: "generate" has no "value"'],
  ["kafka", 2, { value: [["send", "k", [0, 8]]] }, "with the key and message of line 1"],
  ["kafka", 2, { value: [["send", "j", [0, 7]]] }, "with the key and message of line 1"],
  ["txn-rw-register", 2, { value: [] }, "must repeat the steps of line 1"],
  ["txn-rw-register", 2, { value: [["w", "x", 2]] }, "must repeat the steps of line 1"],
  ["txn-list-append", 4, { value: [["r", "x", 1]] }, "must repeat the steps of line 3"],
])("a %s whose line %i has %j is refused", (model, line, change, message) => {
  const events = eventsOf(correct[model]);
  const damaged = events.with(line - 1, { ...events[line - 1], ...change });
  expect(outcomeOf(model, damaged)).toContain(message);
});

test("reads without the key of the writes are refused", () => {
  const events = eventsOf(correct.register).map((each) =>
    each["f"] === "read" ? { ...each, key: none } : each,
  );
  expect(outcomeOf("register", events)).toContain('line 5 of the history: no "read" has a "key"');
});

test("an independent outcome must have the key of its invocation", () => {
  const events = eventsOf([
    ["write", ["x", 1], ["x", 1]],
    ["read", ["y", null], ["x", 1]],
  ]);
  expect(outcomeOf("register", events, true)).toMatch(/line 4 .* with the key of line 3/);
});

test("a read without a value is null where that fits, and excuses no other read", () => {
  const start: Step[] = [
    ["read", none, none],
    ["write", 1, none],
  ];
  expect(outcomeOf("register", eventsOf([...start, ["read", none, 1]]))).toBe("passed");
  expect(outcomeOf("register", eventsOf([...start, ["read", none, 2]]))).toContain(
    "nobody had written",
  );
});

test("an item that a client appended twice is not blamed on the log", () => {
  const twice: Step[] = [
    ["append", 1, 1],
    ["append", 1, 1],
  ];
  expect(outcomeOf("log", eventsOf([...twice, ["read", none, [1, 1]]]))).toContain(
    "line 3 of the history: this item was already appended in line 1",
  );
  expect(outcomeOf("log", eventsOf([twice[0]!, ["read", none, [1, 1]]]))).toContain(
    "in the log twice",
  );
});
