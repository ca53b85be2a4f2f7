import { expect, test } from "vitest";
import { Prng } from "../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../sim/engine/virtual-clock.ts";
import { HeapShrinker } from "../../../src/host/process/heap-shrinker.ts";

class Daemon {
  readonly time = new VirtualTime(new Prng(1));
  liveMiB = 20;
  heapMiB = 20;
  busyMs = 0;
  shrinks = 0;
  readonly shrinker = new HeapShrinker({
    clock: new ProcessClock(this.time, () => 0),
    heapBytes: () => this.heapMiB * 2 ** 20,
    busyMs: () => this.busyMs,
    shrink: () => {
      this.shrinks++;
      this.heapMiB = this.liveMiB;
    },
  });

  async work(seconds: number, heapMiB: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      this.heapMiB = heapMiB;
      this.busyMs += 200;
      this.shrinker.onCollection();
      await this.rest(1);
    }
  }

  rest(seconds: number): Promise<void> {
    return this.time.runUntil(this.time.nowMs + seconds * 1_000);
  }
}

test("the heap shrinks soon after a load, and not during it", async () => {
  const daemon = new Daemon();
  await daemon.work(62, 70);
  expect(daemon.shrinks).toBe(0);
  await daemon.rest(10);
  expect(daemon.shrinks).toBe(1);
});

test("a heap that stays large is shrunk once, and then needs no timer", async () => {
  const daemon = new Daemon();
  daemon.liveMiB = 60;
  await daemon.work(5, 70);
  await daemon.rest(10);
  const { events } = daemon.time;
  await daemon.work(5, 70);
  await daemon.rest(3_600);
  expect(daemon.shrinks).toBe(1);
  expect(daemon.time.events).toBe(events);
});

test("a periodic load causes few pauses, and its memory returns in the end", async () => {
  const daemon = new Daemon();
  for (let period = 0; period < 10; period++) {
    await daemon.work(5, 70);
    await daemon.rest(15);
  }
  expect(daemon.shrinks).toBe(3);
  await daemon.rest(300);
  expect(daemon.heapMiB).toBe(20);
});

test("a heap that would need a long pause is left alone", async () => {
  const daemon = new Daemon();
  await daemon.work(5, 70);
  await daemon.work(5, 1_000);
  await daemon.rest(60);
  expect(daemon.shrinks).toBe(0);
});

test("nothing shrinks after a stop", async () => {
  const daemon = new Daemon();
  await daemon.work(5, 70);
  daemon.shrinker.stop();
  await daemon.rest(60);
  expect(daemon.shrinks).toBe(0);
});
