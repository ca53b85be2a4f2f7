import { expect, test } from "vitest";
import { simulateSilentSplits } from "../../sim/network/silent-splits.ts";
import { simulateSplit } from "../../sim/split.ts";

test("healing a split over slow links fails no member that stayed reachable", async () => {
  const outcome = await simulateSplit({ seed: 1, nodes: 12, slowdownMs: 1_500 });
  expect(outcome).toMatchObject({ violations: [], falseFailures: 0 });
  expect(outcome.healingMs).toBeLessThan(30_000);
  expect(outcome.detectionMs).toBeLessThan(7_000);
});

test("20 members notice silent splits, and fail nobody of their own side", async () => {
  const half = { size: 10, isOneWay: false };
  const cuts = [{ size: 5, isOneWay: true }, half, { ...half, outageMs: 5_000 }];
  const { violations, happened } = await simulateSilentSplits(5, {}, { members: 20, cuts });
  expect(violations).toEqual([]);
  expect(happened).toEqual({ "one-way split": 1, "silent split": 1, "silent outage": 1 });
});
