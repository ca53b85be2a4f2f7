/** Members that probe each other. In a group of up to four, all do. */
import { expect, test } from "vitest";
import { limits } from "../../src/core/limits.ts";
import { decodeProbeFrame } from "../../src/membership/messages.ts";
import { Cluster, sees, suspicions } from "./memory-cluster.ts";

function settled(count: number, { clocksApartMs = 370, delayMs = 5 } = {}): Cluster {
  const cluster = new Cluster(count, { clocksApartMs });
  cluster.delayMs = delayMs;
  cluster.run(20_000);
  for (const one of cluster.all) one.frames = one.wakeups = 0;
  return cluster;
}

test.each([
  { clocksApartMs: 0, delayMs: 5 },
  { clocksApartMs: 370, delayMs: 5 },
  { clocksApartMs: 370, delayMs: 500 },
])("a round takes one ping and ack per pair, and at most one wakeup per node: %o", (options) => {
  const cluster = settled(4, options);
  cluster.run(10 * limits.probeIntervalMs);
  for (const { frames, wakeups } of cluster.all) {
    expect(frames).toBe(30);
    expect(wakeups).toBeLessThanOrEqual(10);
  }
});

test.each([0, 1])("member %i of two is failed within 5.7 s, whenever it freezes", (index) => {
  for (let phaseMs = 20; phaseMs < limits.probeIntervalMs; phaseMs += 255) {
    const cluster = settled(2, { clocksApartMs: 0 });
    const victim = cluster.at(index);
    cluster.run(phaseMs);
    cluster.pause(victim);
    expect(cluster.until((one) => sees(one, victim) === "failed", 9_000)).toBeLessThan(5_700);
  }
});

test.each([
  [0, 1],
  [1, 0],
])("both ends notice that frames from %i to %i are lost, and ask others", (sender, receiver) => {
  const cluster = settled(4);
  const asking = new Set<string>();
  cluster.drops = (from, to, frame) => {
    if (decodeProbeFrame(frame).kind === "indirectPing") asking.add(from.name);
    return from === cluster.at(sender) && to === cluster.at(receiver);
  };
  cluster.run(5_100);
  expect(asking).toEqual(new Set(["n0", "n1"]));
  expect(suspicions(cluster)).toBe(0);
});

test.each([0, 1, 2, 3])("member %i is failed if it can send but not receive", (index) => {
  const cluster = settled(4, { clocksApartMs: 0 });
  const victim = cluster.at(index);
  victim.deaf = true;
  cluster.drops = (_from, to) => to === victim;
  const tookMs = cluster.until((one) => one === victim || sees(one, victim) === "failed", 20_000);
  expect(tookMs).toBeLessThan(8_700);
});

test.each([0, 1])("member %i leaves the pings to its partner while it is on battery", (index) => {
  const cluster = settled(2);
  const laptop = cluster.at(index);
  laptop.probeIntervalMs = limits.probeIntervalOnBatteryMs;
  cluster.run(20_000);
  laptop.wakeups = laptop.frames = 0;
  cluster.run(10 * limits.probeIntervalMs);
  expect([laptop.wakeups, laptop.frames, suspicions(cluster)]).toEqual([0, 10, 0]);
});
