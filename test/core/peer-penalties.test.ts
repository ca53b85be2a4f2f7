/** What costs a peer its connection, and for how long. */
import { expect, test } from "vitest";
import { limits } from "../../src/core/limits.ts";
import { PeerPenalties } from "../../src/core/peer-penalties.ts";
import type { Clock } from "../../src/core/ports.ts";
import { createMetrics } from "../../src/host/observability/metrics.ts";
import { DenyList } from "../../src/net/connections/connection-gater.ts";
import { manualClock } from "../net/fixture.ts";
import { TestNet } from "../support/test-net.ts";
import { silentLog } from "../../harness/silent-log.ts";

const proven = { code: "BAD_FORMAT", reason: "test" } as const;
const habit = { code: "REFUSED", reason: "test" } as const;

function bench(): {
  clock: Clock & { pass(ms: number): void };
  net: TestNet;
  conducts: PeerPenalties;
} {
  const clock = manualClock();
  const net = new TestNet("self");
  const parts = { clock, net, log: silentLog, metrics: createMetrics() };
  return { clock, net, conducts: new PeerPenalties(parts) };
}

test("a fault that the bytes prove bans at once, and longer each time", () => {
  const { net, conducts } = bench();
  const bans = Array.from({ length: 9 }, () => {
    conducts.penalize("peer", proven);
    return net.banned.get("peer");
  });
  expect(bans.slice(0, 3)).toEqual([60_000, 120_000, 240_000]);
  expect(bans.at(-1)).toBe(limits.banMsMax);
});

test("what could be a mistake bans as a habit only", () => {
  const { clock, net, conducts } = bench();
  for (let strike = 1; strike < limits.penaltyPointsMax; strike++) conducts.penalize("peer", habit);
  expect(net.banned.size).toBe(0);
  clock.pass(limits.penaltyWindowMs + 1);
  for (let strike = 1; strike < limits.penaltyPointsMax; strike++) conducts.penalize("peer", habit);
  expect(net.banned.size).toBe(0);
  conducts.penalize("peer", habit);
  expect(net.banned.size).toBe(1);
});

test("a ban ends, and of too many the first does sooner", () => {
  const clock = manualClock();
  const bans = new DenyList(clock);
  bans.add("peer", 1_000);
  expect([bans.has("peer"), bans.has("other")]).toEqual([true, false]);
  clock.pass(1_000);
  expect(bans.has("peer")).toBe(false);
  for (let index = 0; index <= limits.penalizedPeersMax; index++) bans.add(`${index}`, 1_000);
  expect([bans.has("0"), bans.has("1")]).toEqual([false, true]);
});
