import { setImmediate as settle } from "node:timers/promises";
import { expect, test } from "vitest";
import { BackgroundTask } from "../../src/core/background-task.ts";
import { virtualClock } from "../net/fixture.ts";
import { seededRandom } from "../../harness/seeded-random.ts";
import { silentLog } from "../../harness/silent-log.ts";

/** Makes random calls, and after each millisecond compares the task with the requests that no run has served yet. */
async function checkLaws(seed: number): Promise<void> {
  const random = seededRandom(seed);
  const below = (limit: number): number => Math.floor(random.float() * limit);
  const clock = virtualClock();
  const repeatMs = seed % 2 === 0 ? 7 : Infinity;
  const actual = { begun: 0, warnings: 0, resolved: 0 };
  const expected = { ...actual };
  let run: PromiseWithResolvers<void> | undefined;
  let unserved = { callers: 0, deadlines: [] as number[], backoffEndMs: 0 };
  let waitingForEnd = 0;
  let isStopped = false;
  const log = { ...silentLog, warn: () => void actual.warnings++ };
  const work = (): Promise<void> => {
    actual.begun++;
    run = Promise.withResolvers();
    return run.promise;
  };
  const task = new BackgroundTask({ clock, log }, { failure: "failed", repeatMs, work });
  const stopMs = 40 + below(30);

  for (let nowMs = 0; nowMs < 80; nowMs++) {
    const choice = below(12);
    const delayMs = below(10);
    if (nowMs === stopMs) {
      void task.stop().then(() => actual.resolved++);
      isStopped = true;
      waitingForEnd++;
    } else if (choice === 0) {
      void task.run().then(() => actual.resolved++);
      unserved.callers++;
    } else if (choice < 4) {
      task.within(delayMs);
      unserved.deadlines.push(nowMs + delayMs);
    } else if (choice < 7 && run !== undefined) {
      if (below(2) === 0) {
        task.backOff(delayMs);
        unserved.backoffEndMs = nowMs + delayMs;
        unserved.deadlines.push(nowMs + delayMs);
      }
      if (choice === 4) run.reject(new Error("no space"));
      else run.resolve();
      if (choice === 4 && !isStopped) expected.warnings++;
      unserved.deadlines.push(nowMs + repeatMs);
      run = undefined;
    }
    expect(actual.begun, `seed ${seed}: began inside a call`).toBe(expected.begun);

    if (run === undefined) {
      expected.resolved += waitingForEnd + (isStopped ? unserved.callers : 0);
      waitingForEnd = isStopped ? 0 : unserved.callers;
      const dueMs = Math.max(unserved.backoffEndMs, Math.min(...unserved.deadlines));
      if (unserved.callers > 0 || dueMs <= nowMs + 1) {
        if (!isStopped) expected.begun++;
        unserved = { callers: 0, deadlines: [], backoffEndMs: 0 };
      }
    }
    await settle();
    await clock.pass(1);
    expect(actual, `seed ${seed} at ${nowMs} ms`).toEqual(expected);
    expect(task.signal.aborted).toBe(isStopped);
    const isDue = unserved.deadlines.some((atMs) => atMs <= nowMs + 1);
    if (!isStopped) expect(task.isBusy).toBe(run !== undefined || isDue);
  }
}

test("runs begin exactly when they are due, one at a time, until the task stops", async () => {
  for (let seed = 1; seed <= 60; seed++) await checkLaws(seed);
});

test("work can request its next run, and can stop its own task", async () => {
  let runs = 0;
  const clock = virtualClock();
  const work = async (): Promise<void> => {
    if (++runs < 10) void task.run();
    if (runs === 3) void task.stop();
  };
  const task = new BackgroundTask({ clock, log: silentLog }, { failure: "failed", work });
  task.within(0);
  await clock.pass(1);
  await task.stop();
  expect(runs).toBe(3);
});
