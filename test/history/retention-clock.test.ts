import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { RetentionClock } from "../../src/history/retention-clock.ts";
import { memoryStore } from "../../harness/memory-store.ts";
import { wallMs } from "../../harness/state.ts";

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];
const yearMs = 365 * dayMs;

class Laptop {
  readonly store = memoryStore();
  trueMs = wallMs;
  monotonicMs = 0;
  /** By how much its clock and those of its neighbours are wrong. */
  errorMs = 0;
  neighbours: readonly number[] = [];
  clock = this.#open();

  #open() {
    const clock = new RetentionClock({
      clock: { wallMs: () => this.trueMs + this.errorMs, monotonicMs: () => this.monotonicMs },
      store: this.store,
      offsets: () => new Map(this.neighbours.map((ms, at) => [`${at}`, ms - this.errorMs])),
      writtenMs: this.trueMs + this.errorMs,
    });
    clock.nowMs();
    return clock;
  }

  get lagMs() {
    return this.trueMs - this.clock.nowMs();
  }

  /** Returns the smallest lag meanwhile. */
  run(ms: number) {
    let lagMs = this.lagMs;
    for (let leftMs = ms; leftMs > 0; leftMs -= 10 * minuteMs) {
      this.sleep(Math.min(leftMs, 10 * minuteMs), true);
      lagMs = Math.min(lagMs, this.lagMs);
    }
    return lagMs;
  }

  sleep(ms: number, isCounted = false) {
    this.trueMs += ms;
    if (isCounted) this.monotonicMs += ms;
  }

  crash() {
    this.monotonicMs = 0;
    this.clock = this.#open();
  }
}

const errors = [0, 0, yearMs, 9 * dayMs, -yearMs];
const sitting = fc.record({
  errorMs: fc.constantFrom(...errors),
  /** One of any neighbours is right. */
  neighbours: fc.constantFrom([], [], [], [0], [yearMs, 0], [0, -yearMs]),
  offMs: fc.constantFrom(0, 8 * hourMs, 40 * dayMs),
  off: fc.constantFrom("asleep", "asleep and counted", "crashed"),
  runMs: fc.constantFrom(minuteMs, hourMs, 8 * hourMs, 23 * hourMs),
});

test("it is never early unless a wrong clock lasts for a day of running, and catches up in the end", async () => {
  const property = fc.property(fc.array(sitting, { maxLength: 12 }), (life) => {
    const ann = new Laptop();
    let wrongMs = 0;
    for (const { errorMs, neighbours, offMs, off, runMs } of life) {
      // Falling asleep may take a little running time.
      wrongMs = errorMs > 0 && neighbours.length === 0 ? wrongMs + runMs + 20 * minuteMs : 0;
      if (wrongMs >= dayMs) break;
      ann.sleep(offMs, off === "asleep and counted");
      Object.assign(ann, { errorMs, neighbours });
      if (off === "crashed") ann.crash();
      expect(ann.run(runMs)).toBeGreaterThanOrEqual(0);
    }
    Object.assign(ann, { errorMs: 0, neighbours: [] });
    ann.run(2 * dayMs + hourMs);
    expect(ann.lagMs).toBe(0);
  });
  await fc.assert(property, { seed: 1, numRuns: 500 });
});

test("a neighbour confirms a gap at once, but only as far as its own clock goes", () => {
  const ann = new Laptop();
  ann.sleep(40 * dayMs);
  expect(ann.lagMs).toBe(40 * dayMs);
  ann.neighbours = [0, -dayMs];
  expect(ann.lagMs).toBe(dayMs);
});

test("a lone laptop that is switched off every night still lets its history expire", () => {
  const ann = new Laptop();
  for (let day = 0; day < 60; day++) {
    ann.run(4 * hourMs);
    ann.sleep(20 * hourMs);
    ann.crash();
    expect(ann.lagMs).toBeLessThan(14 * dayMs);
  }
});

test("a gap that was taken back just before a crash begins its day anew", () => {
  const ann = new Laptop();
  ann.sleep(hourMs);
  ann.errorMs = yearMs;
  ann.run(23 * hourMs);
  ann.errorMs = 0;
  ann.run(minuteMs);
  ann.errorMs = yearMs;
  ann.crash();
  expect(ann.run(23 * hourMs)).toBeGreaterThanOrEqual(0);
});

test("a day in a drawer is no day of running, even if the system counts it", () => {
  const ann = new Laptop();
  ann.errorMs = yearMs;
  ann.run(minuteMs);
  ann.sleep(2 * dayMs, true);
  expect(ann.lagMs).toBe(0);
});

test("a node that runs all day writes the row only four times", () => {
  const ann = new Laptop();
  const transaction = vi.spyOn(ann.store, "transaction");
  ann.run(dayMs);
  expect(transaction).toHaveBeenCalledTimes(4);
});

test("what a clock that was far behind has dated gets its days from the correction", () => {
  const ann = new Laptop();
  const ageOf = (datedMs: number): number => ann.clock.nowMs() - ann.clock.startOf(datedMs);
  const earlier = ann.trueMs;
  const dates: number[] = [];
  // Its battery is dead, so the second start is as far back as the first.
  for (const runMs of [3 * dayMs, minuteMs]) {
    ann.sleep(40 * dayMs);
    ann.errorMs = wallMs - yearMs - ann.trueMs;
    ann.crash();
    ann.run(runMs);
    dates.push(ann.trueMs + ann.errorMs);
  }
  ann.errorMs = 0;
  ann.crash();
  ann.run(hourMs);
  const later = ann.trueMs;
  ann.neighbours = [0];
  ann.run(2 * dayMs);
  ann.crash();
  expect([...dates, later].map(ageOf)).toEqual([2 * dayMs, 2 * dayMs, 2 * dayMs]);
  expect([earlier, ann.trueMs - hourMs].map(ageOf)).toEqual([ann.trueMs - earlier, hourMs]);
});

test("neither a neighbour that is behind nor a small step back moves a date", () => {
  const ann = new Laptop();
  for (const [errorMs, neighbour] of [
    [0, -yearMs],
    [0, 0],
    [-20 * hourMs, 0],
    [0, 0],
  ] as const) {
    Object.assign(ann, { errorMs, neighbours: [neighbour] });
    ann.run(hourMs);
  }
  expect(ann.clock.startOf(wallMs - 2 * yearMs)).toBe(wallMs - 2 * yearMs);
});

test("a clock that stays behind lets its own dates age, and writes seldom", () => {
  const ann = new Laptop();
  ann.errorMs = -yearMs;
  const datedMs = ann.trueMs + ann.errorMs;
  ann.run(minuteMs);
  const transaction = vi.spyOn(ann.store, "transaction");
  ann.run(dayMs);
  expect(ann.clock.nowMs() - ann.clock.startOf(datedMs)).toBe(dayMs + minuteMs);
  expect(transaction.mock.calls.length).toBeLessThanOrEqual(8);
});

test("a clock that falls back to the same day again is noticed again", () => {
  const ann = new Laptop();
  const datedMs = wallMs - yearMs;
  for (let turn = 0; turn < 2; turn++) {
    Object.assign(ann, { errorMs: datedMs - ann.trueMs, neighbours: [] });
    ann.run(minuteMs);
    Object.assign(ann, { errorMs: 0, neighbours: [0] });
    ann.run(10 * dayMs);
    expect(ann.clock.nowMs() - ann.clock.startOf(datedMs)).toBe(10 * dayMs);
  }
});
