import { expect, test } from "vitest";
import { expectationOf } from "../../harness/roaming/oracle.ts";
import { planOf } from "../../harness/roaming/plan.ts";
import { afterStep } from "../../harness/roaming/steps.ts";
import { allPairs, isInOffice, officeOf } from "../../harness/roaming/world.ts";

const plans = Array.from({ length: 40 }, (_, seed) => planOf(seed, 5));

test("a seed always gives the same plan", () => {
  expect(planOf(7, 5)).toEqual(plans[7]);
  expect(plans[10]).not.toEqual(plans[7]);
});

test("forty seeds cover every size, role and kind of step", () => {
  expect(new Set(plans.map(({ world }) => world.members.length))).toEqual(new Set([2, 3, 5]));
  expect(new Set(plans.map(({ world }) => world.members[0]!.role)).size).toBe(5);
  expect(new Set(plans.flatMap(({ steps }) => steps.map(({ kind }) => kind))).size).toBe(14);
});

test("laptops join in the office and move there, unless the builds know no proxies", () => {
  expect(plans.some(({ world }) => isInOffice(world, 1))).toBe(true);
  const seed = plans.findIndex(({ world, steps }) =>
    steps.some((step) => step.kind === "move" && step.place === officeOf(world)),
  );
  expect(plans[seed]?.world.website).toBeDefined();
  expect(planOf(seed, 5, { allowsOffice: false }).world.website).toBeUndefined();
});

test("a plan requires all pairs at first, and some after every second step and the last", () => {
  for (const plan of plans) {
    let { world } = plan;
    let expected = expectationOf(world);
    expect(expected.working).toEqual(allPairs(world));
    for (const step of plan.steps) {
      const before = expected.working.length;
      world = afterStep(world, step);
      expected = expectationOf(world, expected);
      expect(before + expected.working.length).toBeGreaterThan(0);
    }
    expect(expected.working).not.toEqual([]);
  }
});
