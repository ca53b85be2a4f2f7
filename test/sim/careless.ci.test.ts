import { expect, test } from "vitest";
import { simulateCareless } from "../../sim/careless/simulation.ts";

test("careless users get back what they were promised", async () => {
  const happened = new Set<string>();
  for (let seed = 1; seed <= 30; seed++) {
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
