import { expect, onTestFinished, test, vi } from "vitest";
import { simulateSilentSplits } from "../../sim/network/silent-splits.ts";
import { simulateSplit } from "../../sim/split.ts";
import { ProcessClock } from "../../sim/engine/virtual-clock.ts";
import { Handshakes } from "../../src/net/connections/handshakes.ts";
import { Neighbours } from "../../src/net/neighbours/neighbours.ts";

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

test("members that stay starved heal a split, and stop deferring their dials", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(ProcessClock.prototype, "slowdown").mockReturnValue(2);
  vi.spyOn(ProcessClock.prototype, "lastingSlowdown").mockReturnValue(2);
  const { mock } = vi.spyOn(Neighbours.prototype, "isDialDeferred");
  // The second cut separates nobody, and only lets time pass.
  const cuts = [10, 0].map((size) => ({ size, isOneWay: false, outageMs: 60_000 }));
  const { violations } = await simulateSilentSplits(5, {}, { members: 20, cuts });
  expect(violations).toEqual([]);
  const deferred = [...mock.results.keys()].filter((at) => mock.results[at]!.value);
  expect(deferred.length).toBeGreaterThan(0);
  for (const at of deferred)
    expect((mock.contexts[at] as Neighbours).isDialDeferred(...mock.calls[at]!)).toBe(false);
});

test("two members that only hear the others find each other before they believe them", async () => {
  const { violations, happened } = await simulateSilentSplits(95_600_145);
  expect(violations).toEqual([]);
  expect(happened).toHaveProperty(["one-way split"]);
});

test("a canvass does not wait for the other end to dial, even after a slow handshake", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(Handshakes.prototype, "recentMs", "get").mockReturnValue(6_000);
  const cuts = [3, 4, 5].map((size) => ({ size, isOneWay: false }));
  const { violations, happened } = await simulateSilentSplits(1, {}, { members: 20, cuts });
  expect(violations).toEqual([]);
  expect(happened).toEqual({ "silent split": 3 });
});
