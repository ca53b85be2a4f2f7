import { expect, test } from "vitest";
import { simulateCarelessUser } from "../../../../sim/folders/careless-user.ts";
import { simulatePackSeals } from "../../../../sim/folders/pack-seals.ts";
import { simulateFolder } from "../../../../sim/folders/simulation.ts";
import { simulateStoreSeals } from "../../../../sim/folders/store-seals.ts";
import { simulateWorkdays } from "../../../../sim/folders/workdays.ts";
import { simulateFolderRot } from "../../../../sim/rot/folders.ts";
import { bySuite } from "../../../../harness/suite.ts";

test.each(bySuite([2], [1, 2, 3, 4, 5, 6, 7, 8]))("seed %i keeps the invariants", async (seed) => {
  expect((await simulateFolder(seed)).violations).toEqual([]);
});

// A seed's course changes with the simulator, so waiting-paths.ci.test.ts has these as schedules too.
test.each([91229123, 91230367, 88310195, 88320376, 79600740, 79611440, 79620801])(
  "seed %i brings no old version back",
  async (seed) => {
    expect((await simulateFolder(seed)).violations).toEqual([]);
  },
);

test.each([79510148, 79500355, 79610578])("seed %i loses nothing in a collection", async (seed) => {
  expect((await simulateFolder(seed)).violations).toEqual([]);
});

test.each(bySuite([5], [5, 10, 15, 30, 40, 50]))(
  "seed %i keeps damage where it happened",
  async (seed) => {
    expect((await simulateFolderRot(seed)).violations).toEqual([]);
  },
);

test("a seed takes the same course twice", async () => {
  expect((await simulateFolder(9)).hash).toBe((await simulateFolder(9)).hash);
});

test.each([3, 6])("seed %i loses nothing that sync has confirmed", async (seed) => {
  const { violations, syncs } = await simulateFolder(seed, { sync: true });
  expect(violations).toEqual([]);
  expect(syncs).toBeGreaterThan(0);
});

test("a story of workdays gives each of the folder's shortcuts something to prove", async () => {
  const { violations, happened } = await simulateWorkdays(4);
  expect(violations).toEqual([]);
  expect(Object.keys(happened)).toEqual(
    expect.arrayContaining([
      "cached stat data checked with a mark",
      "gaps checked in the gap rows",
      "directories checked without live children",
      "dirty files checked against a write-back",
      "scrubs awaited after a stop",
      "prunings awaited after a crash",
    ]),
  );
});

test("the stories of the seals let starts skip their checks", async () => {
  expect((await simulateStoreSeals(6)).happened).toHaveProperty("store seals checked");
  expect((await simulatePackSeals(7)).happened).toHaveProperty("pack seals checked");
});

test("a pack seal does not fit again once a later pack is lost and collected", async () => {
  expect((await simulatePackSeals(91229089)).violations).toEqual([]);
});

test("a careless user gets deleted files back, and joins with files that were deleted", async () => {
  const results = [await simulateCarelessUser(4), await simulateCarelessUser(8)];
  expect(results).toMatchObject([
    { violations: [], happened: { "files demanded back": expect.any(Number) } },
    { violations: [], happened: { "deleted files in a joining directory": expect.any(Number) } },
  ]);
});
