import { expect, test } from "vitest";
import { simulateEarlySends } from "../../sim/sync/early-sends.ts";
import { simulateSync } from "../../sim/sync/simulation.ts";

test.each([1, 2, 12])("a node that has synced can be destroyed: seed %i", async (seed) => {
  const { violations, syncs } = await simulateSync(seed);
  expect(violations).toEqual([]);
  expect(syncs).toBeGreaterThan(0);
});

test("a node can be destroyed after a put with one copy", async () => {
  const { violations, syncs } = await simulateSync(2, { copies: true });
  expect(violations).toEqual([]);
  expect(syncs).toBeGreaterThan(0);
});

test("puts that leave before their flush survive power failures and clock steps", async () => {
  const outcomes = [];
  for (const seed of [1, 3, 5]) outcomes.push(await simulateEarlySends(seed));
  expect(outcomes.flatMap(({ violations }) => violations)).toEqual([]);
  expect(outcomes.some(({ happened }) => happened!["puts that only others have"]! > 0)).toBe(true);
});

test("a write whose timestamp is corrected during its flush spreads only once", async () => {
  expect((await simulateEarlySends(104_000_379)).violations).toEqual([]);
});

test("a success before the flush is found", async () => {
  const { violations } = await simulateSync(1, { flushesEarly: true });
  expect(violations.join()).toContain("could lose entries");
});
