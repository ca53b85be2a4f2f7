import { expect, test } from "vitest";
import { simulateUntrusted } from "../../sim/untrusted/simulation.ts";

test("no user data reaches an untrusted member, and none is dropped or brought back", async () => {
  const happened = new Set<string>();
  for (let seed = 1; seed <= 12; seed++) {
    const outcome = await simulateUntrusted(seed);
    expect(outcome.violations, `seed ${seed}`).toEqual([]);
    for (const event of Object.keys(outcome.happened!)) happened.add(event);
  }
  expect([...happened]).toEqual(
    expect.arrayContaining(["handovers", "recoveries", "stores rebuilt", "sync: timeout"]),
  );
});
