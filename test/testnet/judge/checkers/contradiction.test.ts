/** Compares the operations that a problem cites with a search through all orders. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { checkHistory, type ModelName } from "../../../../testnet/judge/checkers/check.ts";
import { citedLines } from "../../../../testnet/judge/checkers/contradiction.ts";
import { type Operation, parseHistory } from "../../../../testnet/judge/checkers/history.ts";
import { historyOf } from "./history-of.ts";

const small = fc.integer({ min: 0, max: 2 });
const list = fc.uniqueArray(small, { maxLength: 2 });
const register = fc.option(small);
const calls = {
  register: { read: register, write: small, cas: fc.tuple(register, small) },
  set: { read: list, add: small, remove: small },
  log: { read: list, append: small },
};

/** Each operation has its own process, and each append its own item. */
function histories(model: keyof typeof calls): fc.Arbitrary<string> {
  const kinds = Object.entries<fc.Arbitrary<unknown>>(calls[model]).map(([name, value]) => {
    const outcome = fc.constantFrom("ok", "ok", "ok", "ok", "info", "fail");
    return fc.record({
      name: fc.constant(name),
      value,
      outcome,
      from: fc.nat(12),
      length: fc.nat(6),
    });
  });
  return fc.array(fc.oneof(...kinds), { minLength: 3, maxLength: 7 }).map((all) => {
    let items = 0;
    const events = all.flatMap(({ name, value, outcome, from, length }, process) => {
      const call = `${name} ${JSON.stringify(name === "append" ? items++ : value)}`;
      const start = from + (name === "read" ? 6 : 0);
      return [
        { at: start, line: `${process} invoke ${call}` },
        { at: start + length, line: `${process} ${outcome} ${call}` },
      ];
    });
    return historyOf(
      events
        .toSorted((a, b) => a.at - b.at)
        .map(({ line }) => line)
        .join("\n"),
    );
  });
}

/** Returns undefined if the operation is impossible in this state. */
function apply(model: ModelName, state: unknown, { name, input, output }: Operation): unknown {
  if (name === "write") return input;
  if (name === "cas")
    return (input as unknown[])[0] === state ? (input as unknown[])[1] : undefined;
  if (model === "register") return output === state ? state : undefined;
  const others = (state as number[]).filter((item) => item !== input);
  if (name !== "read") return name === "remove" ? others : [...others, input];
  const text = (items: unknown): string =>
    String(model === "set" ? (items as number[]).toSorted((a, b) => a - b) : items);
  return text(output) === text(state) ? state : undefined;
}

/** True if some order has all required operations that succeeded, and any of the others. */
function isPossible(model: ModelName, all: Operation[], required: Operation[]): boolean {
  const search = (state: unknown, left: Operation[]): boolean => {
    const due = left.filter((one) => one.outcome === "ok" && required.includes(one));
    if (due.length === 0) return true;
    return left.some((next) => {
      if (due.some(({ endedAt }) => endedAt < next.startedAt)) return false;
      const after = apply(model, state, next);
      const rest = left.filter((one) => one !== next && one.endedAt > next.startedAt);
      return after !== undefined && search(after, rest);
    });
  };
  const effective = all.filter(({ name, outcome }) =>
    name === "read" ? outcome === "ok" : outcome !== "fail",
  );
  return search(model === "register" ? null : [], effective);
}

test.each(["register", "set", "log"] as const)(
  "the cited operations of a %s contradict each other, whatever became of the rest",
  async (model) => {
    const property = fc.property(histories(model), (history) => {
      const all = parseHistory(history);
      const [problem] = checkHistory(history, model).problems;
      if (model === "register") expect(problem === undefined).toBe(isPossible(model, all, all));
      if (problem === undefined) return;
      const cited = all.filter(({ startedAt }) => citedLines(problem).includes(startedAt));
      expect(problem.split("\n")).toHaveLength(cited.length + 1);
      expect(isPossible(model, all, cited), problem).toBe(false);
    });
    await fc.assert(property, { numRuns: 300 });
  },
);

test.each([
  [
    "pending writes",
    `${"c invoke write 9;".repeat(7)} a invoke write 1; a ok write; a invoke write 2; a ok write; b invoke read; b ok read 1`,
    [8, 10, 12],
  ],
  [
    "a lock taken twice",
    "c invoke read; c ok read; a invoke cas [null,1]; b invoke cas [null,2]; a ok cas; b ok cas",
    [3, 4],
  ],
  [
    "a value that looks like a place",
    'a invoke read; a ok read; b invoke read; b ok read "(line 1)"',
    [3],
  ],
])("no bystander is cited in a history with %s", (_what, lines, cited) => {
  expect(checkHistory(historyOf(lines), "register").problems.flatMap(citedLines)).toEqual(cited);
});
