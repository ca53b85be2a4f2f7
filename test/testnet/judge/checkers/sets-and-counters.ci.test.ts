/** The checks of sets and counters, against searches that try everything. */
import { expect, test } from "vitest";
import { checkCounter } from "../../../../testnet/judge/checkers/counter.ts";
import {
  isAnswer,
  type Operation,
  parseHistory,
} from "../../../../testnet/judge/checkers/history.ts";
import { findImpossible } from "../../../../testnet/judge/checkers/linearize.ts";
import { PossibleSums } from "../../../../testnet/judge/checkers/possible-sums.ts";
import { checkSet } from "../../../../testnet/judge/checkers/set.ts";
import { seededRandom } from "../../../../harness/seeded-random.ts";
import { historyOf } from "./history-of.ts";

type Pick = <Item>(items: readonly Item[]) => Item;
type Change = readonly [f: string, value: number];

/** Three clients use a store that applies each request at some moment. Some reads return an older state, and some lack a change. */
function randomHistory(
  seed: number,
  changes: readonly Change[],
  stateAfter: (applied: readonly Change[]) => unknown,
): Operation[] {
  const random = seededRandom(seed);
  const pick: Pick = (items) => items[Math.floor(random.float() * items.length)]!;
  const lines: string[] = [];
  const applied: Change[] = [];
  function* client(process: number): Generator<void> {
    for (;;) {
      const change = random.float() < 0.4 ? pick(changes) : undefined;
      const [f, value] = change ?? ["read", null];
      lines.push(`${process} invoke ${f} ${value}`);
      yield;
      const outcome = pick(["ok", "ok", "ok", "ok", "info", "fail"]);
      if (change && (outcome === "ok" || (outcome === "info" && random.float() < 0.7)))
        applied.push(change);
      const isFaulty = random.float() < 0.2;
      const seen = isFaulty ? applied.filter(() => random.float() < 0.6) : applied;
      const output = JSON.stringify(
        isFaulty && random.float() < 0.2 ? stateAfter([...seen, pick(changes)]) : stateAfter(seen),
      );
      yield;
      lines.push(`${process} ${outcome} ${f} ${output}`);
      yield;
    }
  }
  const clients = [0, 1, 2].map(client);
  for (let steps = 0; steps < 45; steps++) pick(clients).next();
  return parseHistory(historyOf(lines.join(";")));
}

const seeds = Array.from({ length: 1_500 }, (_, at) => at + 1);

test.each([
  ["only grows", ["add"]],
  ["has removals", ["add", "remove"]],
])("a set that %s passes exactly if each element is linearizable", (_name, names) => {
  const changes = names.flatMap((f) => [1, 2].map((value): Change => [f, value]));
  const stateAfter = (applied: readonly Change[]) =>
    [1, 2].filter((element) => applied.findLast(([, value]) => value === element)?.[0] === "add");
  const verdicts = seeds.map((seed) => {
    const all = randomHistory(seed, changes, stateAfter);
    const isRight = [1, 2].every((element) => {
      const steps = all.flatMap((each) => {
        if (isAnswer(each))
          return { ...each, output: (each.output as number[]).includes(element) || null };
        if (each.input !== element) return [];
        return { ...each, name: "write", input: each.name === "add" || null };
      });
      return findImpossible(steps) === undefined;
    });
    expect(checkSet(all) === undefined, `seed ${seed}`).toBe(isRight);
    return isRight;
  });
  expect(new Set(verdicts).size).toBe(2);
});

const sumOf = (amounts: readonly number[]): number => amounts.reduce((sum, each) => sum + each, 0);
const subsetSums = (amounts: readonly number[]): number[] =>
  amounts.reduce((sums, amount) => [...sums, ...sums.map((sum) => sum + amount)], [0]);

function isPossibleSum(read: Operation, all: readonly Operation[]): boolean {
  const begun = all.filter(({ name, outcome, startedAt }) => {
    return name === "add" && outcome !== "fail" && startedAt < read.endedAt;
  });
  const { certain = [], optional = [] } = Object.groupBy(begun, ({ outcome, endedAt }) =>
    outcome === "ok" && endedAt < read.startedAt ? "certain" : "optional",
  );
  const amountsOf = (some: Operation[]) => some.map(({ input }) => Number(input));
  return subsetSums(amountsOf(optional)).includes(Number(read.output) - sumOf(amountsOf(certain)));
}

/** Tries every order of the operations that real time allows. */
function isLinearizable(left: readonly Operation[], sum = 0): boolean {
  const firstEnd = Math.min(
    ...left.map((each) => (each.outcome === "ok" ? each.endedAt : Infinity)),
  );
  if (firstEnd === Infinity) return true;
  const candidates = left.filter(({ startedAt }) => startedAt < firstEnd);
  const without = (next: Operation) => left.filter((each) => each !== next);
  const read = candidates.find(({ name, output }) => name === "read" && output === sum);
  if (read !== undefined) return isLinearizable(without(read), sum);
  return candidates.some(
    (next) => next.name === "add" && isLinearizable(without(next), sum + Number(next.input)),
  );
}

test.each([[[1]], [[1, 10, 37]], [[-7, -1, 0, 2, 500]]])(
  "a counter with the amounts %j passes if it is linearizable, and fails with an impossible sum",
  (amounts) => {
    const changes = amounts.map((amount): Change => ["add", amount]);
    const kinds = seeds.map((seed) => {
      const all = randomHistory(seed, changes, (applied) => sumOf(applied.map(([, by]) => by)));
      const problem = checkCounter(all);
      const hasOnlySums = all.filter(isAnswer).every((read) => isPossibleSum(read, all));
      expect(/made a sum|no choice/.test(problem ?? ""), `seed ${seed}`).toBe(!hasOnlySums);
      if (!hasOnlySums) return "impossible sum";
      if (problem === undefined) return "passed";
      const relevant = all.filter(
        (each) => isAnswer(each) || (each.name === "add" && each.outcome !== "fail"),
      );
      expect(isLinearizable(relevant), `seed ${seed}`).toBe(false);
      return "setback";
    });
    expect(new Set(kinds).size).toBe(3);
  },
);

const add = (amount: number, outcome = "ok") => `a invoke add ${amount}; a ${outcome} add`;
const read = (value: number) => `b invoke read; b ok read ${value}`;
const problemOf = (...steps: string[]) => checkCounter(parseHistory(historyOf(steps.join(";"))));

test.each([
  ["is no sum", [add(1_000), add(37), add(500, "info"), read(1_500)], "no choice"],
  ["falls", [add(1), add(1, "info"), read(2), read(1)], "earlier read of 2"],
  ["falls while additions are open", ["c invoke add 1", read(1), read(0), "c ok add"], "read of 1"],
  ["rises", [add(-1, "info"), read(-1), read(0)], "earlier read of -1"],
  ["stands still", [add(1, "info"), read(1), add(1), read(1)], "earlier read of 1"],
  ["lacks a fraction", [add(0.1), add(0.2), read(0.2)], "too low"],
])("a count that %s fails", (_name, steps, problem) => {
  expect(problemOf(...steps)).toContain(problem);
});

test("fractions may be summed in any order", () => {
  expect(problemOf(add(0.1), add(0.2), add(0.3), read(0.3 + 0.2 + 0.1))).toBeUndefined();
});

test("too many sums are rounded outwards", () => {
  const amounts = [3, 1_000, -77, 2 ** 40, 12_345, 9, -50_000];
  const sums = new PossibleSums(4);
  for (const amount of amounts) sums.add(amount);
  const canMake = (total: number): boolean => sums.canMake(total, new PossibleSums(1));
  expect(subsetSums(amounts).every(canMake)).toBe(true);
  expect(canMake(2 ** 39)).toBe(false);
});
