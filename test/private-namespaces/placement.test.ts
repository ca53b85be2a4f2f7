import { expect, test } from "vitest";
import { simulateSharded } from "../../sim/scopes/sharded.ts";
import { systemClock } from "../../src/host/system.ts";
import { byRendezvous } from "../../src/private-namespaces/placement.ts";
import { Receipts } from "../../src/private-namespaces/flush-receipts.ts";

const peers = (count: number) => Array.from({ length: count }, (_, index) => `peer ${index}`);
const scopes = Array.from({ length: 500 }, (_, index) => index.toString(16).padStart(64, "0"));

test("a new member takes about its share of the copies, and no other copy moves", () => {
  const gained = scopes.flatMap((scope) => {
    const before = byRendezvous(scope, peers(12)).slice(0, 3);
    return byRendezvous(scope, peers(13).toReversed())
      .slice(0, 3)
      .filter((peer) => !before.includes(peer));
  });
  expect(new Set(gained)).toEqual(new Set(["peer 12"]));
  expect(gained.length / (3 * scopes.length)).toBeCloseTo(1 / 13, 1);
});

test("no receipt rests on an earlier session, or comes from a copy that began to leave", async () => {
  let stays = true;
  const receipts = new Receipts({
    clock: systemClock,
    mayGive: () => stays,
    ingest: async () => true,
    syncWith: () => undefined,
    flushed: async () => void (stays = false),
  });
  const earlierMs = systemClock.monotonicMs() - 1;
  const given = receipts.give("ann", undefined);
  receipts.onComplete("ann", earlierMs);
  expect(receipts.isAwaited("ann")).toBe(true);
  receipts.onComplete("ann", systemClock.monotonicMs());
  expect(await given).toBe(false);
});

test("copies move in the simulator, and nothing is lost", async () => {
  const { violations, handoffs } = await simulateSharded(6);
  expect(violations).toEqual([]);
  expect(handoffs).toBeGreaterThan(0);
});
