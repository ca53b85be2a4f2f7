import { expect, test } from "vitest";
import { waitForLease } from "../../../../../src/features/data/council/leases/lease-holder.ts";

test("a lease that arrives when most of its time is over is not used", async () => {
  const now = { ms: 0 };
  const delaysMs = [3_000, 10];
  const reasons: string[] = [];
  const deps = {
    nowMs: () => now.ms,
    sleep: async (delayMs: number) => void (now.ms += delayMs),
    acquire: async () => {
      now.ms += delaysMs.shift()!; // the machine slept
      return { token: "t", fence: 3 - delaysMs.length, ttlMs: 4_000 };
    },
    renew: async () => undefined,
  };
  const { signal } = new AbortController();
  const lease = await waitForLease(deps, ({ message }) => reasons.push(message), signal);
  expect(lease).toMatchObject({ fence: 3, sinceMs: 4_000 });
  expect(reasons).toEqual(["the lease was granted too late to be used"]);
});
