import { expect, test } from "vitest";
import { DhtCalls } from "../../../src/net/public-dht/calls.ts";
import { DhtError } from "../../../src/net/public-dht/causes.ts";
import { systemClock } from "../../../src/host/system.ts";
import { seededRandom } from "../../../harness/seeded-random.ts";
import { silentLog } from "../../../harness/silent-log.ts";

test.each([
  { absent: 1, callsMax: 125 },
  { absent: 32, callsMax: 900 },
])("$absent absent members cost at most $callsMax calls a day", async ({ absent, callsMax }) => {
  let nowMs = 0;
  const dialled: string[] = [];
  const calls = new DhtCalls({
    clock: { ...systemClock, monotonicMs: () => nowMs, sleep: async () => undefined },
    random: seededRandom(1),
    log: silentLog,
    canCall: () => true,
    isJoining: () => false,
    dial: async (peer) => {
      dialled.push(peer);
      throw new DhtError("absent");
    },
  });
  for (; nowMs < 86_400_000; nowMs += 60_000) {
    for (let peer = 0; peer < absent; peer++) await calls.request(String(peer), () => true);
  }
  expect(dialled.length).toBeGreaterThan(90);
  expect(dialled.splice(0).length).toBeLessThanOrEqual(callsMax);
  calls.reset();
  await calls.request("0", () => false);
  await calls.request("0", () => true);
  expect(dialled).toEqual(["0"]);
});

test("a user's call skips the back-off without changing its length", async () => {
  let nowMs = 0;
  let dials = 0;
  const calls = new DhtCalls({
    clock: { ...systemClock, monotonicMs: () => nowMs, sleep: async () => undefined },
    random: seededRandom(1),
    log: silentLog,
    canCall: () => true,
    isJoining: () => false,
    dial: async () => {
      dials++;
      throw new DhtError("punchFailed");
    },
  });
  const dialsAfter = async (pauseMs: number): Promise<number> => {
    nowMs += pauseMs;
    await calls.request("ann", () => true);
    return dials;
  };
  for (let call = 0; call < 6; call++) await dialsAfter(60_000);
  expect(await dialsAfter(10_000)).toBe(6);
  expect(calls.failures().get("ann")?.ageMs).toBe(10_000);
  for (const expected of [7, 8, 9]) {
    calls.demand("ann", () => true);
    calls.demand("ann", () => true);
    expect(await dialsAfter(0)).toBe(expected);
  }
  expect(await dialsAfter(10_000)).toBe(9);
  expect(await dialsAfter(60_000)).toBe(10);
});
