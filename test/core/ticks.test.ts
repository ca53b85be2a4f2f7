import { expect, test, vi } from "vitest";
import { onTick } from "../../src/core/ticks.ts";
import { virtualClock } from "../net/fixture.ts";

test("listeners share one timer at whole seconds, which ends with the last of them", async () => {
  const clock = virtualClock();
  const after = vi.spyOn(clock, "after");
  const calls: string[] = [];
  await clock.pass(300);
  const stopFirst = onTick(clock, () => void calls.push(`first ${clock.monotonicMs()}`));
  await clock.pass(300);
  const stopSecond = onTick(clock, () => {
    calls.push(`second ${clock.monotonicMs()}`);
    if (calls.length > 2) stopSecond();
    else stopFirst();
  });
  await clock.pass(10_000);
  expect(calls).toEqual(["first 1000", "second 1000", "second 2000"]);
  expect(after).toHaveBeenCalledTimes(3);
});
