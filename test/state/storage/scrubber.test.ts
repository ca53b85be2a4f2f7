import { expect, test } from "vitest";
import type { Store } from "../../../src/core/ports.ts";
import { stateLimits } from "../../../src/state/limits.ts";
import { Scrubber } from "../../../src/state/storage/scrubber.ts";
import { virtualClock } from "../../net/fixture.ts";
import { memoryStore } from "../../../harness/memory-store.ts";
import { silentLog } from "../../../harness/silent-log.ts";

test("the whole store is read once a day, a little at a time, also after an error", async () => {
  const store = memoryStore();
  const rowBytes = stateLimits.scrubBytes / 4;
  store.transaction((tx) => {
    for (let row = 1; row <= 100; row++) tx.put(Uint8Array.of(row), new Uint8Array(rowBytes));
  });
  const reads: number[] = [];
  let isFailing = false;
  const watched: Store = {
    ...store,
    *range(options) {
      if (isFailing) throw new Error("input/output error");
      reads.push(0);
      for (const row of store.range(options)) {
        reads[reads.length - 1]!++;
        yield row;
      }
    },
  };
  const errors: string[] = [];
  const log = { ...silentLog, error: (message: string) => void errors.push(message) };
  const clock = virtualClock();
  const scrubber = new Scrubber({ store: watched, clock, log });
  scrubber.start();
  const rowsRead = (): number => reads.reduce((sum, rows) => sum + rows, 0);
  const nextDay = () => clock.pass(stateLimits.scrubIntervalMs + 100 * stateLimits.scrubPauseMs);

  await nextDay();
  expect(rowsRead()).toBe(100);
  expect(Math.max(...reads)).toBeLessThanOrEqual(5);
  isFailing = true;
  await nextDay();
  expect([rowsRead(), errors]).toEqual([100, ["could not check the store"]]);
  isFailing = false;
  await nextDay();
  expect(rowsRead()).toBe(200);
  scrubber.stop();
  await nextDay();
  expect(rowsRead()).toBe(200);
});
