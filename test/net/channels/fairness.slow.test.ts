/** A few peers or strangers that hold all they can get do not keep the others out. */
import { once } from "node:events";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { BulkChannel } from "../../../src/core/ports.ts";
import {
  bulkProtocol,
  decodeBulkResponse,
  encodeBulkRequest,
  readBulkFrame,
} from "../../../src/net/channels/bulk-handshake.ts";
import { createMetrics } from "../../../src/host/observability/metrics.ts";
import { hostOf } from "../../../src/net/addresses.ts";
import { FairPool } from "../../../src/net/channels/fair-pool.ts";
import { needsLoopbackRange } from "../../support/skipping.ts";
import { Libp2pByteStream } from "../../../src/net/channels/byte-stream.ts";
import { netLimits } from "../../../src/net/limits.ts";
import {
  chain,
  connectedAll,
  insideOf,
  manualClock,
  node,
  testNetwork,
  type TestNode,
  until,
} from "../fixture.ts";
import { slowTest } from "../../../harness/suite.ts";

test("a full pool closes the oldest item of the user with the most, or one that is stale", () => {
  const clock = manualClock();
  const metrics = createMetrics();
  const closed: number[] = [];
  const pool = new FairPool<number>({
    name: "test",
    itemsMax: 4,
    itemsPerUserMax: 3,
    staleMs: 1_000,
    clock,
    metrics,
    close: (item) => closed.push(item),
  });
  const add = (user: string, ...items: number[]) => items.map((item) => pool.add(user, item));
  expect(add("a", 1, 2, 3, 4)).toEqual([true, true, true, false]);
  expect(add("b", 10)).toEqual([true]);
  expect([add("c", 20), closed]).toEqual([[true], [1]]);
  // it would have as many as the user with the most
  expect([add("b", 11), closed]).toEqual([[false], [1]]);
  expect(pool.hasRoom("d")).toBe(true);
  clock.pass(1_001);
  expect([add("b", 12), closed]).toEqual([[true], [1, 2]]);
  pool.delete("a", 3);
  expect(add("d", 30)).toEqual([true]);
  expect(pool.items().toSorted((x, y) => x - y)).toEqual([10, 12, 20, 30]);
  expect(metrics.read()).toEqual({ "pool_full.test": 3 });
});

test("a user that holds the whole pool gets a place once its oldest item is stale", () => {
  const clock = manualClock();
  const closed: number[] = [];
  const close = (item: number) => closed.push(item);
  const options = { name: "test", itemsMax: 2, staleMs: 1_000, clock, metrics: createMetrics() };
  const pool = new FairPool<number>({ ...options, close });
  expect([1, 2, 3].map((item) => pool.add("a", item))).toEqual([true, true, false]);
  clock.pass(1_001);
  expect([pool.add("a", 4), closed]).toEqual([true, [1]]);
});

test.each([
  ["192.0.2.7", "192.0.2.7"],
  ["2001:db8:0:1::7", "2001:db8:0:1::/64"],
  ["2001:DB8::1:2:3:4:5", "2001:db8:0:1::/64"],
  ["2001:0db8:0000:0001:a:b:c:d", "2001:db8:0:1::/64"],
  ["::1", "0:0:0:0::/64"],
])("%s belongs to the host %s", (ip, host) => expect(hostOf(ip)).toBe(host));

const signal = (): AbortSignal => AbortSignal.timeout(10_000);

/** Opens channels that stay idle, until one is refused or there are `count`. */
async function hold(from: TestNode, to: TestNode, purpose: string, count: number) {
  const opened: BulkChannel[] = [];
  for (let index = 0; index < count; index++) {
    const channel = await from.bulk
      .open(to.self, purpose, signal(), "libp2p")
      .catch(() => undefined);
    if (channel === undefined) break;
    opened.push(channel);
  }
  return opened;
}

/** Resolves when the peer has answered on a new channel. */
async function useChannel(from: TestNode, to: TestNode, purpose: string): Promise<void> {
  const channel = await from.bulk.open(to.self, purpose, signal());
  for await (const chunk of channel.chunks) {
    expect(chunk).toEqual(Uint8Array.of(1));
    break;
  }
}

function serve(each: TestNode): void {
  for (const purpose of ["tunnels", "files"]) {
    each.bulk.on(purpose, {
      handle: (channel) => void channel.write(Uint8Array.of(1)).catch(() => undefined),
    });
  }
}

test("open tunnels leave room for files between the same members", async () => {
  const [first, second] = (await chain(2, testNetwork("purposes"))) as [TestNode, TestNode];
  await until("both are connected", () => connectedAll([first, second]));
  serve(first);
  serve(second);
  const held = await hold(second, first, "tunnels", 200);
  expect(held.length).toBeGreaterThan(100);
  await useChannel(second, first, "files");
  await useChannel(first, second, "tunnels");
});

slowTest("four peers with idle tunnels leave room for a fifth", async () => {
  const network = testNetwork("idle");
  const victim = await node(network);
  serve(victim);
  const join = () => node(network, { bootstrap: victim.addresses(), connectionsWanted: 1 });
  const greedy = await Promise.all([join(), join(), join(), join()]);
  const honest = await join();
  await until("all are connected", () => victim.connected().length === 5);
  await Promise.all(greedy.map((each) => hold(each, victim, "tunnels", 128)));
  await useChannel(honest, victim, "tunnels");
  await useChannel(honest, victim, "files");
});

/** Connects from these loopback addresses in turn, and sends nothing. */
async function stayIdle(port: number, count: number, ips: readonly string[]) {
  const opened = Array.from({ length: count }, async (_, index) => {
    const localAddress = ips[index % ips.length]!;
    const socket = connect({ port, host: "127.0.0.1", localAddress }).on("error", () => undefined);
    onTestFinished(() => void socket.destroy());
    socket.resume();
    await once(socket, "connect");
    return socket;
  });
  return await Promise.all(opened);
}

test.for([
  ["97 silent connections from two addresses", 97, ["127.0.0.2", "127.0.0.3"]],
  ["150 idle sockets from three addresses", 150, ["127.0.0.2", "127.0.0.3", "127.0.0.4"]],
] as const)("%s let a member in", async ([_what, count, ips], context) => {
  needsLoopbackRange(context);
  const victim = await node(testNetwork("silent"));
  const idle = await stayIdle(Number(victim.addresses()[0]!.split("/")[4]), count, ips);
  const honest = await node(victim.options.network, { bootstrap: victim.addresses() });
  await until("the member is connected", () => connectedAll([victim, honest]));
  expect(
    idle.some((socket) => !socket.closed),
    "it got in before they timed out",
  ).toBe(true);
});

test("150 idle sockets from four addresses leave room for a transfer", async (context) => {
  needsLoopbackRange(context);
  const [first, second] = (await chain(2, testNetwork("sockets"))) as [TestNode, TestNode];
  await until("both are connected", () => connectedAll([first, second]));
  serve(first);
  const stream = new Libp2pByteStream(
    await insideOf(second).getConnections()[0]!.newStream([bulkProtocol]),
  );
  await stream.write(encodeBulkRequest({ purpose: "files", hosts: ["127.0.0.1"] }));
  const offer = decodeBulkResponse(await readBulkFrame(stream.queue));
  if (offer.kind !== "socket") throw new Error("no socket was offered");
  await stayIdle(offer.port, 150, ["127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.5"]);
  expect((await second.bulk.open(first.self, "files", signal())).transport).toBe("direct");
});

slowTest("one member with many silent connections leaves room for others", async () => {
  const network = testNetwork("many");
  const victim = await node(network);
  const greedy = await node(network, { bootstrap: victim.addresses() });
  await until("it is connected", () => connectedAll([victim, greedy]));
  const [connection] = insideOf(greedy).getConnections();
  for (let index = 0; index < 97; index++) {
    await insideOf(greedy)
      .dial(connection!.remoteAddr, { force: true })
      .catch(() => undefined);
  }
  expect(insideOf(victim).getConnections().length).toBeLessThanOrEqual(
    netLimits.connectionsPerPeerMax,
  );
  const honest = await node(network, { bootstrap: victim.addresses(), connectionsWanted: 1 });
  await until("the other is connected", () => honest.connected().includes(victim.self), 3_000);
});
