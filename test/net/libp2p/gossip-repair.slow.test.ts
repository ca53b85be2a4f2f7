import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { join } from "node:path";
import type { Connection } from "@libp2p/interface";
import { multiaddr } from "@multiformats/multiaddr";
import { describe, expect, test, vi } from "vitest";
import { decodeUtf8, encodeUtf8 } from "../../../src/core/codec.ts";
import { settledWithin } from "../../../src/core/concurrency.ts";
import type { Clock } from "../../../src/core/ports.ts";
import { onTick } from "../../../src/core/ticks.ts";
import type { PingableConnection } from "../../../src/net/libp2p/libp2p.ts";
import { type GossipRouter, gossipsubProtocol } from "../../../src/net/libp2p/gossipsub.ts";
import { startNet } from "../../../src/net/network.ts";
import { systemClock } from "../../../src/host/system.ts";
import { buildRelease, lastRelease } from "../../../harness/releases/build.ts";
import { bySuite, slowTest } from "../../../harness/suite.ts";
import { insideOf, node, testNetwork, type TestNode, until } from "../fixture.ts";

const topic = "coterie/test";

const routerOf = (each: TestNode): GossipRouter => insideOf(each).services.gossip;
const repairsOf = (each: TestNode): number => each.metrics.read()["gossip.streams_repaired"] ?? 0;

type TickClock = Clock & { tick(): void };

/** Returns a real clock, except that periodic work runs only on `tick`. */
function tickClock(): TickClock {
  let next = (): void => {};
  const after = vi.fn<Clock["after"]>((delayMs, run) => systemClock.after(delayMs, run));
  const hold: Clock["after"] = (_delayMs, run) => {
    next = run;
    return () => {};
  };
  const runTick = (): void => {
    after.mockImplementationOnce(hold); // A tick first sets the timer of the next.
    next();
  };
  // A starved node skips repairs, so the load of this machine would change the counts of ticks.
  const clock = { ...systemClock, after, slowdown: () => 1, tick: runTick };
  after.mockImplementationOnce(hold);
  onTick(clock, () => {});
  return clock;
}

/** Runs ticks, and lets the peers answer after each. */
async function tick(each: TestNode, count: number): Promise<void> {
  for (let done = 0; done < count; done++) {
    (each.options.clock as TickClock).tick();
    const connections = insideOf(each).getConnections();
    await Promise.all(connections.map(untilAnsweredOrClosed));
  }
}

/** A connection that only verifies an address can close at any time. */
async function untilAnsweredOrClosed(connection: Connection): Promise<void> {
  const answer = (connection as PingableConnection).muxer.ping({});
  while (connection.status === "open") if (await settledWithin(systemClock, 100, answer)) return;
  answer.catch(() => undefined);
}

async function pair(release = "this build"): Promise<[TestNode, TestNode]> {
  const network = testNetwork("repair");
  const first = await node(network, { clock: tickClock() });
  first.pubsub.subscribe(topic);
  const second = await node(network, { clock: tickClock() }, await startNetOf(release));
  second.pubsub.subscribe(topic);
  await connect(first, second);
  await expectGossip(first, second);
  return [first, second];
}

async function startNetOf(release: string): Promise<typeof startNet> {
  if (release === "this build") return startNet;
  return (await import(join(buildRelease(release), "src/net/network.ts"))).startNet;
}

/** Opens another connection, and waits until both ends have identified it. */
async function connect(from: TestNode, to: TestNode): Promise<Connection> {
  const identified = [from, to].map((each) => once(insideOf(each), "peer:identify"));
  const connection = await insideOf(from).dial(multiaddr(to.addresses()[0]), { force: true });
  await Promise.all(identified);
  return connection;
}

async function expectDelivery(
  from: TestNode,
  receivers: readonly TestNode[],
  reach?: "mesh",
): Promise<void> {
  const prefix = randomUUID();
  const reached = new Set<TestNode>();
  for (const each of receivers) {
    each.pubsub.onMessage((_topic, data) => {
      if (decodeUtf8(data).startsWith(prefix)) reached.add(each);
      return "accept";
    });
  }
  const publish = async (): Promise<number> => {
    await from.pubsub.publish(topic, encodeUtf8(prefix + randomUUID()), reach);
    return reached.size;
  };
  await expect.poll(publish, { timeout: 8_000, interval: 20 }).toBe(receivers.length);
}

async function expectGossip(first: TestNode, second: TestNode): Promise<void> {
  await expectDelivery(first, [second]);
  await expectDelivery(second, [first]);
}

/** Makes one end of a connection send nothing more, not even its reset. */
function silence(connection: Connection): void {
  Object.assign((connection as Connection & { maConn: object }).maConn, {
    sendData: (data: Uint8Array) => ({ sentBytes: data.byteLength, canSendMore: true }),
    sendReset: () => {},
  });
}

describe.each(bySuite(["this build"], ["this build", lastRelease]))(
  "with a peer of %s",
  (release) => {
    test.each([
      ["abort", 0],
      ["abort", 1],
      ["close", 0],
      ["close", 1],
    ] as const)(
      "gossip moves to the other connection after %s at end %i",
      async (how, end) => {
        const nodes = await pair(release);
        const carrier = insideOf(nodes[end]).getConnections()[0]!;
        await connect(...nodes);
        if (how === "abort") carrier.abort(new Error("test"));
        else await carrier.close();
        await expectGossip(...nodes);
      },
      300_000,
    );

    test("gossip survives when the peer notices a dead connection late", async () => {
      const [laptop, desk] = await pair(release);
      const atLaptop = insideOf(laptop).getConnections()[0]!;
      const atDesk = insideOf(desk).getConnections()[0]!;
      silence(atLaptop);
      silence(atDesk);
      atLaptop.abort(new Error("the address has changed"));
      await connect(laptop, desk);
      await expectGossip(laptop, desk);
      atDesk.abort(new Error("no answer to a ping"));
      await expectGossip(laptop, desk);
    });

    test.each([
      ["subscriptions", (router: GossipRouter) => (router.topics as Map<string, unknown>).clear()],
      ["streams", (router: GossipRouter) => router.streamsOutbound.clear()],
    ])("lost %s return within three ticks, on the same connection", async (_what, lose) => {
      const [first, second] = await pair(release);
      const [connection] = insideOf(first).getConnections();
      await tick(first, 4);
      expect(repairsOf(first)).toBe(0);
      lose(routerOf(first));
      await tick(first, 3);
      await expectGossip(first, second);
      expect(connection?.status).toBe("open");
    });
  },
);

test("a peer that disconnects is forgotten, and needs no repair", async () => {
  const [first, second] = await pair();
  await insideOf(second).hangUp(insideOf(first).peerId);
  await second.setBlocked([first.self]);
  await until("it is forgotten", () => routerOf(first).peers.size === 0);
  expect(first.pubsub.topics()).toEqual([{ topic, meshPeers: 0, subscribers: 0 }]);
  expect([first, second].map(repairsOf)).toEqual([0, 0]);
});

test("a server relays to more members than its mesh holds, if they have no other neighbour", async () => {
  const network = testNetwork("star");
  const server = await node(network, { clock: tickClock() });
  const leaves = await Promise.all(
    Array.from({ length: 10 }, () => node(network, { clock: tickClock() })),
  );
  server.pubsub.subscribe(topic);
  server.pubsub.onMessage(() => "accept");
  for (const leaf of leaves) {
    await leaf.setBlocked(leaves.filter((other) => other !== leaf).map(({ self }) => self));
    leaf.pubsub.subscribe(topic);
    await connect(leaf, server);
    await until("the server is a subscriber", () => routerOf(leaf).topics.has(topic));
    await tick(leaf, 6);
  }
  await tick(server, 2);
  await expectDelivery(leaves[0]!, leaves.slice(1));
});

slowTest("two halves whose meshes filled up during a partition relay to each other", async () => {
  const network = testNetwork("halves");
  const all = await Promise.all(
    Array.from({ length: 10 }, () => node(network, { clock: tickClock() })),
  );
  const connectAll = async (group: TestNode[]): Promise<void> => {
    for (const [index, each] of group.entries()) {
      for (const other of group.slice(0, index))
        await each.dial(other.addresses(), AbortSignal.timeout(20_000));
    }
    await until("all are subscribed", () =>
      group.every((each) => each.pubsub.topics()[0]?.subscribers === group.length - 1),
    );
    for (const each of group) await tick(each, 6);
  };
  for (const each of all) {
    // A node that happens to have dialled nobody in its half would graft across by itself.
    Object.assign(routerOf(each).opts, { Dout: 0 });
    each.pubsub.subscribe(topic);
    each.pubsub.onMessage(() => "accept");
  }
  await connectAll(all.slice(0, 5));
  await connectAll(all.slice(5));
  // A sender with fewer than four mesh peers would add random others.
  const sender = all.find((each) => each.pubsub.meshPeers(topic).length === 4)!;
  await connectAll(all);
  await expectDelivery(
    sender,
    all.filter((each) => each !== sender),
    "mesh",
  );
});

test("gossip that stays broken is reported across a reconnect, which is the last resort", async () => {
  const [first, second] = await pair();
  const [connection] = insideOf(first).getConnections();
  const mute = vi.spyOn(routerOf(second), "sendSubscriptions").mockReturnValue();
  (routerOf(first).topics as Map<string, unknown>).clear();
  await tick(first, 9);
  expect(first.linkFaults().withoutGossip).toEqual([]);
  await tick(first, 20);
  expect(first.linkFaults().withoutGossip).toEqual([second.self]);
  expect(connection?.status).toBe("open");
  await tick(first, 1);
  expect(connection?.status).toBe("aborted");
  await until("they reconnect", () => first.connected().length === 1);
  expect(first.linkFaults().withoutGossip).toEqual([second.self]);
  mute.mockRestore();
  await tick(first, 15);
  await expectGossip(first, second);
  await tick(first, 1);
  expect(first.linkFaults().withoutGossip).toEqual([]);
});

test("a peer that refuses every stream causes few attempts", async () => {
  const [first, second] = await pair();
  await insideOf(second).unhandle(gossipsubProtocol);
  routerOf(first).streamsOutbound.get(second.self)?.rawStream.abort(new Error("test"));
  await until(
    "it gives up",
    () => repairsOf(first) > 1 && routerOf(first).streamsOutbound.size === 0,
  );
  expect(repairsOf(first)).toBeLessThan(20);
});
