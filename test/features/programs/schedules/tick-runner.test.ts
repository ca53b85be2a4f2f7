import { expect, test } from "vitest";
import { CoterieError } from "../../../../src/core/errors.ts";
import type { CatchUp } from "../../../../src/features/programs/schedules/routes.ts";
import { TickRunner } from "../../../../src/features/programs/schedules/tick-runner.ts";
import { openTicks } from "../../../../src/features/programs/schedules/ticks.ts";
import { Prng } from "../../../../sim/engine/prng.ts";
import { ProcessClock, VirtualTime } from "../../../../sim/engine/virtual-clock.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const startMs = Date.parse("2026-12-17T00:30Z");

/** One machine with a schedule. Times are in hours after midnight. */
class Scene {
  readonly ran: number[] = [];
  readonly notRun = new Set<string>();
  readonly time = new VirtualTime(new Prng(1));
  readonly clock = new ProcessClock(this.time, () => startMs + this.time.nowMs + this.aheadMs);
  aheadMs = 0;
  hasMajority = true;
  commandMs = 0;

  async start(catchUp: CatchUp, everyMs = hourMs): Promise<void> {
    const runner = new TickRunner({
      clock: this.clock,
      ticks: await openTicks({ everyMs }),
      catchUp,
      claims: [{ from: 0, to: startMs }],
      saveClaims: async () => undefined,
      take: async () => {
        if (!this.hasMajority) throw new CoterieError("NO_QUORUM", "too few voters answer");
        return true;
      },
      run: (tick) => {
        this.ran.push((tick - startMs) / hourMs + 0.5);
        return this.clock.sleep(this.commandMs);
      },
      onNotRun: (_tick, reason) => this.notRun.add(reason),
    });
    runner.start();
  }

  until(hours: number): Promise<void> {
    return this.time.runUntil((hours - 0.5) * hourMs);
  }
}

const asleep = (scene: Scene): void => scene.clock.pause();
const awake = (scene: Scene): void => scene.clock.resume();
const cutOff = (scene: Scene): void => void (scene.hasMajority = false);
const connected = (scene: Scene): void => void (scene.hasMajority = true);

test.each([
  ["none", "slept", asleep, awake, [1, 5]],
  ["last", "slept", asleep, awake, [1, 4, 5]],
  ["all", "slept", asleep, awake, [1, 2, 3, 4, 5]],
  ["none", "had no majority", cutOff, connected, [1, 5]],
  ["last", "had no majority", cutOff, connected, [1, 4, 5]],
  ["all", "had no majority", cutOff, connected, [1, 2, 3, 4, 5]],
] as const)("with --catch-up %s, a machine that %s runs its ticks", async (...given) => {
  const [catchUp, , begin, end, ran] = given;
  const scene = new Scene();
  await scene.start(catchUp);
  await scene.until(1.5);
  begin(scene);
  await scene.until(4.5);
  end(scene);
  await scene.until(5.5);
  expect(scene.ran).toEqual(ran);
  if (begin === cutOff) expect(scene.notRun).toContain("too few voters answer");
});

test("a command that runs longer than its interval delays the next run, and never runs twice at once", async () => {
  const scene = new Scene();
  scene.commandMs = 2.5 * hourMs;
  await scene.start("last");
  await scene.until(8.4);
  expect(scene.ran).toEqual([1, 3, 6]);
});

test("no tick runs twice when the clock is set back, and none is lost after a clock that was years ahead", async () => {
  const scene = new Scene();
  await scene.start("all", minuteMs);
  await scene.until(1);
  scene.aheadMs = 30_000 * hourMs;
  await scene.until(2);
  scene.aheadMs = -0.5 * hourMs;
  await scene.until(4);
  const ticks = scene.ran.filter((tick) => tick < 24);
  expect(new Set(ticks).size).toBe(ticks.length);
  const minutes = ticks.map((tick) => Math.round(tick * 60));
  // from the first one until 03:30, which is the time of the clock now
  expect(minutes).toEqual(Array.from({ length: 180 }, (_, index) => 31 + index));
  expect(scene.ran.length).toBeGreaterThan(ticks.length + 60);
});
