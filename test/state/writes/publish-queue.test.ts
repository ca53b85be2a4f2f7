import { expect, test } from "vitest";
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
