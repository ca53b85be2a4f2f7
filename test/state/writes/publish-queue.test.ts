import { describe, expect, test } from "vitest";
import { Prng } from "../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../sim/engine/virtual-clock.ts";
import type { LocalBatch } from "../../../src/state/author/author.ts";
import { stateLimits } from "../../../src/state/limits.ts";
import { PublishQueue } from "../../../src/state/writes/publish-queue.ts";

test("only a run of delivered batches waits, and any other batch ends the wait", async () => {
  const time = new VirtualTime(new Prng(1));
  const published: bigint[] = [];
  const queue = new PublishQueue({
    clock: new ProcessClock(time, () => 0),
    publish: ({ stamp }) => published.push(stamp),
  });
  const add = (stamp: bigint, isDelivered: boolean): void =>
    queue.add({ stamp } as LocalBatch, isDelivered);
  for (const stamp of [1n, 2n, 3n]) add(stamp, true);
  expect(published).toEqual([1n]);
  add(4n, false);
  add(5n, true);
  expect(published).toEqual([1n, 2n, 3n, 4n]);
  await time.runUntil(stateLimits.openBatchMs + 1);
  add(6n, true);
  expect(published).toEqual([1n, 2n, 3n, 4n, 5n, 6n]);
});

describe("single writes", () => {
  const { openBatchMs, putGapMs, putRun } = stateLimits;

  /** Returns how long each write has waited, given the pause after it. */
  async function delaysOf(pausesMs: readonly number[]): Promise<number[]> {
    const time = new VirtualTime(new Prng(1));
    const delays: number[] = [];
    const queue = new PublishQueue({
      clock: new ProcessClock(time, () => 0),
      publish: ({ stamp }) => delays.push(time.nowMs - Number(stamp)),
    });
    let nowMs = 0;
    for (const pauseMs of pausesMs) {
      queue.joinRun()({ stamp: BigInt(nowMs) } as LocalBatch);
      await time.runUntil((nowMs += pauseMs));
    }
    return delays.map(Math.round);
  }
  const repeated = (length: number, ms: number): number[] => Array.from({ length }, () => ms);

  test("leave at once unless they follow closely", async () => {
    expect(await delaysOf(repeated(10, putGapMs + 1))).toEqual(repeated(10, 0));
  });

  test("in a run leave together, when it pauses", async () => {
    const delays = await delaysOf([...repeated(putRun.min + 2, 1), 100]);
    expect(delays).toEqual([...repeated(putRun.min, 0), putGapMs + 2, putGapMs + 1, putGapMs]);
  });

  test("in a run without a pause wait no longer than an open batch", async () => {
    expect(Math.max(...(await delaysOf(repeated(100, 2))))).toBe(openBatchMs);
  });

  test("need a longer run after two have waited alone, until a run has paid off", async () => {
    const [lengths, waits] = [
      [5, 5, 5, 12, 5, 5],
      [1, 1, 0, 4, 1, 1],
    ];
    const delays = await delaysOf(lengths.flatMap((length) => [...repeated(length - 1, 1), 100]));
    expect(lengths.map((length) => delays.splice(0, length).filter(Boolean).length)).toEqual(waits);
  });

  test("rarely wait if the client awaits each one's arrival", async () => {
    const time = new VirtualTime(new Prng(1));
    const clock = new ProcessClock(time, () => 0);
    let [left, waited] = [100, 0];
    const write = (): void =>
      queue.joinRun()({ stamp: BigInt(Math.round(time.nowMs)) } as LocalBatch);
    const queue: PublishQueue = new PublishQueue({
      clock,
      publish: ({ stamp }) => {
        if (time.nowMs - Number(stamp) > 1) waited++;
        if (--left > 0) clock.after(1, write);
      },
    });
    write();
    await time.runUntil(10_000);
    expect([left, waited]).toEqual([0, 5]);
  });
});
