import { expect, test } from "vitest";
import { isStarved, Slowdown } from "../../src/core/slowdown.ts";

/** One timer fires each second, with these delays. */
function after(...delaysMs: number[]): number {
  const slowdown = new Slowdown();
  for (const [second, lateMs] of delaysMs.entries()) slowdown.onTimer(lateMs, 1_000 * (second + 1));
  return slowdown.factor;
}

const times = (count: number, lateMs: number): number[] => Array(count).fill(lateMs);

test("coarse timers, as on Windows, are no sign of load", () => {
  expect(after(...times(100, 16))).toBe(1);
});

test("lasting load is noticed within seconds, has a limit, and is forgotten", () => {
  expect(after(...times(4, 300))).toBeGreaterThan(3);
  expect(after(...times(100, 5_000))).toBe(6);
  expect(after(...times(100, 5_000), ...times(25, 1))).toBe(1);
});

test("a night's sleep counts no more than one short stall", () => {
  expect(after(30_000_000)).toBe(after(400));
  expect(isStarved(after(400))).toBe(false);
  expect(after(30_000_000, ...times(2, 1))).toBe(1);
});

test.each([0, Number.NaN])(
  "a timer at the time %s, after later ones, does not spoil the mean",
  (nowMs) => {
    const slowdown = new Slowdown();
    slowdown.onTimer(1, 86_400_000);
    slowdown.onTimer(0, nowMs);
    expect(slowdown.factor).toBe(1);
    for (let second = 1; second <= 100; second++) slowdown.onTimer(90, 1_000 * second);
    expect(slowdown.factor).toBeCloseTo(3);
  },
);
