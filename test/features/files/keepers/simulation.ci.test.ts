import { expect, test } from "vitest";
import { simulateKeepers } from "../../../../sim/keepers/simulation.ts";
import { bySuite } from "../../../../harness/suite.ts";

test.each(
  bySuite(
    [2, 16, 224],
    [
      1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 16, 224, 7000028, 7000668, 7000772, 8000909, 9000179, 9000380,
      10000757, 11000102,
    ],
  ),
)("seed %i keeps the invariants", async (seed) => {
  const { violations, happened } = await simulateKeepers(seed);
  expect(violations).toEqual([]);
  expect(happened?.["recoveries"] ?? happened?.["disasters"]).toBe(1);
});

test("a seed has one course", async () => {
  expect((await simulateKeepers(2)).hash).toBe((await simulateKeepers(2)).hash);
});
