/** One seed of each kind of history. histories.ci.test.ts runs more. */
import { expect, test } from "vitest";
import { runHistory } from "./histories.ts";
import { runLeaseHistory } from "./leases/lease-histories.ts";
import { runLife } from "./lives.ts";

test("a history with faults and new voters is linearizable", async () => {
  const { operations, problem, voterChanges } = await runHistory({ seed: 1 });
  expect(problem).toBeUndefined();
  const done = operations.filter(({ outcome }) => outcome === "ok").length;
  expect(done).toBeGreaterThan(operations.length / 4);
  expect(voterChanges).toBeGreaterThan(0);
});

test("programs take turns under a lease while machines fail", async () => {
  const { lost, problem, runs } = await runLeaseHistory(1);
  expect(problem).toBeUndefined();
  expect(runs).toBeGreaterThan(lost);
});

test("a council outlives a restored voter and a recovery", async () => {
  const { happened, problem } = await runLife(3);
  expect(problem).toBeUndefined();
  expect(Object.keys(happened)).toEqual(expect.arrayContaining(["restored", "recovered"]));
});
