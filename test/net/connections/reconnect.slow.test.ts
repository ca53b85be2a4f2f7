import { expect, test } from "vitest";
import { ReconnectQueue, type ReconnectQueueDeps } from "../../../src/net/connections/reconnect.ts";
import { netLimits } from "../../../src/net/limits.ts";
import { virtualClock } from "../fixture.ts";

/** A `ReconnectQueue` in a world where nobody answers but those in `alive`, with what it dialled. */
function lonely(changes: Partial<ReconnectQueueDeps> = {}) {
  const clock = virtualClock();
  const world = {
    clock,
    up: new Set<string>(),
    alive: new Set<string>(),
    blocked: new Set<string>(),
    dialled: [] as string[],
  };
  const dial = async (target: string): Promise<void> => {
    world.dialled.push(target);
    if (!world.alive.has(target)) throw new Error("nobody there");
    world.up.add(target);
    redial.peerConnected(target);
  };
  const redial: ReconnectQueue = new ReconnectQueue({
    clock,
    random: { bytes: () => new Uint8Array(0), float: () => 0.5 },
    self: "me",
    connectionsWanted: 20,
    connectionsMax: 100,
    connected: () => world.up.size,
    isUp: (peer) => world.up.has(peer),
    isBlocked: (peer) => world.blocked.has(peer),
    ipsOf: (peer) => [peer.split("@")[1] ?? "10.0.0.1"],
    isRendezvousReached: () => false,
    dialPeer: dial,
    dialRendezvous: undefined,
    ...changes,
  });
  return { redial, ...world };
}

const peers = (count: number): string[] =>
  Array.from({ length: count }, (_, index) => `peer${index}`);
const take = (dialled: string[]): string[] => dialled.splice(0);

test("a lost peer is dialled within a second, every 2 s for ten minutes, then every 5 minutes", async () => {
  const { redial, clock, dialled, up } = lonely();
  up.add("friend");
  redial.start();
  redial.peerLost("peer");
  await clock.pass(1_000);
  expect(take(dialled).length).toBeGreaterThanOrEqual(1);
  await clock.pass(60_000);
  const soon = take(dialled).length;
  expect(soon).toBeGreaterThanOrEqual(60_000 / netLimits.reconnectBackoffSoonMs);
  expect(soon).toBeLessThan(60);
  await clock.pass(netLimits.reconnectSoonForMs);
  take(dialled);
  await clock.pass(24 * 3_600_000);
  expect(take(dialled).length).toBeGreaterThanOrEqual(24 * 12);
  await clock.pass(24 * 3_600_000);
  expect(take(dialled).length).toBeGreaterThanOrEqual(24 * 12);
});

test("a thousand dead peers share a rate limit, and each is dialled within a minute", async () => {
  const { redial, clock, dialled } = lonely();
  for (const peer of peers(1_000)) redial.add(peer);
  redial.start();
  await clock.pass(60_000);
  const tried = take(dialled);
  expect(new Set(tried).size).toBe(1_000);
  expect(tried.length).toBeLessThanOrEqual(
    netLimits.reconnectsBurstMax + 60 * netLimits.reconnectsPerSecondMax,
  );
});

test("known peers are dialled only while connections are wanted, lost ones always", async () => {
  const { redial, clock, dialled, up } = lonely();
  for (const peer of peers(20)) up.add(`up ${peer}`);
  redial.add("known");
  redial.start();
  redial.peerLost("lost");
  await clock.pass(60_000);
  expect(new Set(take(dialled))).toEqual(new Set(["lost"]));
  up.delete("up peer0");
  await clock.pass(3_000);
  expect(take(dialled)).toContain("known");
});

test("a blocked peer is not dialled until it is unblocked, and then immediately", async () => {
  const { redial, clock, dialled, blocked, alive, up } = lonely();
  redial.start();
  blocked.add("peer");
  redial.peerLost("peer");
  await clock.pass(30_000);
  expect(dialled).toEqual([]);
  blocked.delete("peer");
  alive.add("peer");
  redial.resetBackOff(["peer"]);
  await clock.pass(500);
  expect([...up]).toEqual(["peer"]);
  await clock.pass(60_000);
  expect(dialled).toEqual(["peer"]);
});

test("after a lost connection the peer with the smaller id dials first", async () => {
  const firstDialMs = async (self: string): Promise<number> => {
    const { redial, clock, dialled } = lonely({ self });
    redial.start();
    redial.peerLost("m");
    const startedAt = clock.monotonicMs();
    while (dialled.length === 0) await clock.pass(10);
    return clock.monotonicMs() - startedAt;
  };
  expect(await firstDialMs("a")).toBeLessThan((await firstDialMs("z")) - 200);
});

test("the rendezvous port of an IP is dialled once for all its peers, until a member is connected there", async () => {
  const met = new Set<string>();
  const dialled: string[] = [];
  const { redial, clock } = lonely({
    isRendezvousReached: (ip) => met.has(ip),
    dialRendezvous: async (ip) => {
      dialled.push(ip);
      if (dialled.length < 3) throw new Error("nobody there");
      met.add(ip);
    },
  });
  for (const peer of peers(30)) redial.add(`${peer}@10.0.0.7`);
  redial.start();
  await clock.pass(30_000);
  expect(dialled).toEqual(["10.0.0.7", "10.0.0.7", "10.0.0.7"]);
  met.clear();
  await clock.pass(5_000);
  expect(dialled.length).toBeGreaterThan(3);
});

test("spare peers take turns until they are forgotten, and wanted ones do not wait", async () => {
  const { redial, clock, dialled, up } = lonely({ isSpare: () => true });
  up.add("friend");
  for (const peer of peers(8)) redial.peerLost(peer);
  redial.setWanted(["peer7"]);
  await clock.pass(200);
  expect(dialled).toEqual(["peer0", "peer7"]);
  await clock.pass(7_000);
  expect(new Set(take(dialled)).size).toBe(8);
  for (const peer of peers(8)) redial.forget(peer);
  await clock.pass(10_000);
  expect(new Set(dialled)).toEqual(new Set(["peer7"]));
});

test.each(["is alone", "has moved"])("a node that %s dials spare peers at once", async (how) => {
  const { redial, clock, dialled, up } = lonely({ isSpare: () => true });
  for (const peer of peers(8)) redial.peerLost(peer);
  if (how === "has moved") {
    up.add("friend");
    redial.restart();
  }
  await clock.pass(200);
  expect(dialled).toEqual(peers(8));
});

test("after a restart all peers are dialled at once, also by the one that usually waits", async () => {
  const { redial, clock, dialled } = lonely({ self: "zoe" });
  redial.start();
  redial.peerLost("away");
  await clock.pass(3_600_000);
  take(dialled);
  redial.restart();
  redial.peerLost("just lost");
  await clock.pass(200);
  expect(take(dialled).toSorted()).toEqual(["away", "just lost"]);
});
