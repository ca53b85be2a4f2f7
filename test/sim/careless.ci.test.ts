import { expect, test } from "vitest";
import { simulateCareless } from "../../sim/careless/simulation.ts";

test("careless users get back what they were promised", async () => {
  const happened = new Set<string>();
  // The large seeds mix the deletions, imports and undos with rollbacks.
  for (const seed of [
    ...Array.from({ length: 30 }, (_, at) => at + 1),
    62000276,
    64001068,
    65000689,
    66003559,
    67002403,
    68000765,
    69000815,
    70001456,
  ]) {
    const outcome = await simulateCareless(seed);
    expect(outcome.violations, `seed ${seed}`).toEqual([]);
    for (const [event, times] of Object.entries(outcome.happened!))
      if (times > 0) happened.add(event);
  }
  expect([...happened]).toEqual(
    expect.arrayContaining([
      "rolled back",
      "imported",
      "brought back by a notice",
      "brought back from history",
    ]),
  );
});
