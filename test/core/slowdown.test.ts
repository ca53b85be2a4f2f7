import { expect, test } from "vitest";
import { Slowdown } from "../../src/core/slowdown.ts";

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
  expect(after(...times(3, 150))).toBeGreaterThan(3);
  expect(after(...times(100, 5_000))).toBe(6);
  expect(after(...times(100, 5_000), ...times(25, 1))).toBe(1);
});

test("a night's sleep counts no more than one short stall", () => {
  expect(after(30_000_000)).toBe(after(400));
  expect(after(30_000_000, ...times(12, 1))).toBe(1);
});

test("a burst of work defers other work, but is no lasting load", () => {
  const slowdown = new Slowdown();
  for (let second = 1; second <= 10; second++) slowdown.onTimer(200, 1_000 * second);
  expect(slowdown.factor).toBe(6);
  expect(slowdown.lastingFactor).toBeLessThan(1.5);
  for (let second = 11; second <= 40; second++) slowdown.onTimer(1_000, 1_000 * second);
  expect(slowdown.lastingFactor).toBe(6);
});

test.each([0, Number.NaN])("a timer at the time %s, after later ones, spoils nothing", (nowMs) => {
  const slowdown = new Slowdown();
  slowdown.onTimer(1, 86_400_000);
  slowdown.onTimer(0, nowMs);
  expect(slowdown.factor).toBe(1);
  for (let second = 1; second <= 30; second++) slowdown.onTimer(90, 1_000 * second);
  expect(slowdown.factor).toBeCloseTo(3);
});
