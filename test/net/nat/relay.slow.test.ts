/** Nodes that listen nowhere stand for those behind routers. */
import { expect, onTestFinished, test, vi } from "vitest";
import { encodeUtf8 } from "../../../src/core/codec.ts";
import { limits } from "../../../src/core/limits.ts";
import type { BulkChannel } from "../../../src/core/ports.ts";
import { netLimits } from "../../../src/net/limits.ts";
import { systemClock } from "../../../src/host/system.ts";
import { Libp2pByteStream } from "../../../src/net/channels/byte-stream.ts";
import { ConnectionMaintenance } from "../../../src/net/connections/maintenance.ts";
import { punchProtocol } from "../../../src/net/nat/hole-punching.ts";
import {
  encodeRelayRequest,
  framesOf,
  relayProtocol,
  sendFirstFrame,
} from "../../../src/net/nat/messages.ts";
import { relayRates } from "../../../src/net/nat/relay-service.ts";
import { silentLog } from "../../../harness/silent-log.ts";
import { insideOf, node, testNetwork, type TestNode, until } from "../fixture.ts";

const { signal } = new AbortController();

/** Two nodes that nobody can reach, with `count` members that everybody can reach. */
async function hiddenPair(
  name: string,
  count: number,
): Promise<{ relays: TestNode[]; a: TestNode; b: TestNode }> {
  const network = testNetwork(name);
  const first = await node(network, { relayRates: () => relayRates("auto", true) });
  const relays = [first];
  while (relays.length < count) relays.push(await node(network, { bootstrap: first.addresses() }));
  const options = { listen: [], bootstrap: relays.flatMap((relay) => relay.addresses()) };
  const [a, b] = [await node(network, options), await node(network, options)];
  await until(
    "they are connected",
    () => relayBetween(a, b) !== undefined && relayBetween(b, a) !== undefined,
  );
  return { relays, a, b };
}

/** The relay of the connection, null if it is direct, undefined if there is none. */
function relayBetween(from: TestNode, to: TestNode): string | null | undefined {
  return from.peers().find(({ peerId }) => peerId === to.self)?.relay;
}

test("members that nobody can reach are connected through one that can be reached", async () => {
  const { relays, a, b } = await hiddenPair("relay", 1);
  const [relay] = relays as [TestNode];
  expect([relayBetween(a, b), relayBetween(b, a)]).toEqual([relay.self, relay.self]);
  expect(relayBetween(a, relay)).toBeNull();
  // b may have announced the relay first
  await until("a announces it too", () => a.reachability().relays.length === 1);
  expect(a.reachability()).toEqual({ isReachable: false, relays: [relay.self] });
  expect(relay.reachability()).toEqual({ isReachable: true, relays: [] });

  // a metered relay slows the member down, but does not cut it off as libp2p's would
  const [connection] = insideOf(a).getConnections(insideOf(b).peerId);
  const [sender, dialler] = connection!.direction === "inbound" ? [a, b] : [b, a];
  const bytesSent = 4_500_000; // more than libp2p's reader of frames keeps
  const received = Promise.withResolvers<number>();
  const count = async ({ chunks }: BulkChannel): Promise<void> => {
    let bytes = 0;
    for await (const chunk of chunks) bytes += chunk.length;
    received.resolve(bytes);
  };
  dialler.bulk.on("test", { handle: (channel) => void count(channel) });
  const startedMs = performance.now();
  const channel = await sender.bulk.open(dialler.self, "test", signal);
  for (let sent = 0; sent < bytesSent; sent += 50_000) await channel.write(new Uint8Array(50_000));
  await channel.end();
  expect(await received.promise).toBe(bytesSent);
  const fastestMs = (bytesSent * 1_000) / netLimits.relayedBytesPerPeerPerSecond;
  expect(performance.now() - startedMs).toBeGreaterThan(fastestMs - limits.budgetBurstMs - 50);

  // every half minute, libp2p is told of all addresses again
  const [peers, log, metrics] = [{ names: () => [] }, silentLog, a.metrics];
  const upkeep = new ConnectionMaintenance({
    gossip: { tick: () => undefined },
    node: insideOf(a),
    peers,
    clock: systemClock,
    log,
    metrics,
  } as never);
  upkeep.start();
  upkeep.stop();
});

test("when a relay dies, another one takes over", async () => {
  const { relays, a, b } = await hiddenPair("takeover", 2);
  const used = relays.find(({ self }) => self === relayBetween(a, b))!;
  const other = relays.find((relay) => relay !== used)!;
  await used.stop();
  await until("the other one relays", () => relayBetween(a, b) === other.self);
  expect(a.reachability().relays).toEqual([other.self]);
});

test("a relay cannot change what it passes on", async () => {
  const { relays, a, b } = await hiddenPair("changed", 1);
  const [connection] = insideOf(a).getConnections(insideOf(b).peerId);
  const write = Libp2pByteStream.prototype.write;
  const spy = vi.spyOn(Libp2pByteStream.prototype, "write");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementationOnce(function (this: Libp2pByteStream, bytes) {
    const changed = bytes.slice();
    changed[changed.length - 1]! ^= 1;
    return write.call(this, changed);
  });
  await until("the connection has ended", () => connection!.status !== "open");
  await until("there is another", () => relayBetween(a, b) === relays[0]!.self);
});

test("a relayed connection can be slowed down by an injected fault", async () => {
  const { a, b } = await hiddenPair("shaped", 1);
  a.setShapes(new Map([[b.self, { bitsPerSecond: 1e6, latencyMs: 50 }]]));
  await expect.poll(() => a.ping(b.self, signal)).toBeGreaterThan(40);
});

test("blocked peers are not connected through a relay either", async () => {
  const { a, b } = await hiddenPair("block", 1);
  await a.setBlocked([b.self]);
  expect(relayBetween(a, b)).toBeUndefined();
  await until("a new connection was refused", () => (a.metrics.read()["net.blocked"] ?? 0) > 0);
  expect(relayBetween(a, b)).toBeUndefined();
  await a.setBlocked([]);
  await until("they are connected again", () => relayBetween(a, b) !== undefined);
});

test("a member cannot make another dial this machine, or a name", async () => {
  const { a, b } = await hiddenPair("reflection", 1);
  const [relayed] = insideOf(a).getConnections(insideOf(b).peerId);
  for (const address of ["/ip4/127.0.0.1/tcp/22", "/ip6/::1/tcp/22", "/dns4/localhost/tcp/22"]) {
    const frames = framesOf(await relayed!.newStream([punchProtocol], { signal }));
    await frames.write(encodeUtf8(address), { signal });
    await expect(frames.read({ signal }), address).rejects.toThrow(/reset|EOF/);
  }
});

test("a member with all the relayed connections that it may have keeps its relay", async () => {
  const network = testNetwork("all places");
  const relay = await node(network);
  const member = await node(network, { bootstrap: relay.addresses() });
  await until("they are connected", () => relay.reachability().isReachable === true);
  const [connection] = insideOf(member).getConnections(insideOf(relay).peerId);
  const open = () => connection!.newStream([relayProtocol], { signal });
  for (let opened = 0; opened < netLimits.relayedConnectionsPerPeerMax; opened++) await open();
  const frames = framesOf(await open());
  await frames.write(encodeRelayRequest({ kind: "canRelay" }), { signal });
  expect([...(await frames.read({ signal })).subarray()]).toEqual([1]);
});

test("a member cannot have itself relayed to itself", async () => {
  const network = testNetwork("itself");
  const relay = await node(network);
  const member = await node(network, { bootstrap: relay.addresses() });
  await until("they are connected", () => relay.peers().length === 1);
  const [connection] = insideOf(member).getConnections(insideOf(relay).peerId);
  const stream = await connection!.newStream([relayProtocol], { signal });
  sendFirstFrame(stream, encodeRelayRequest({ kind: "connect", peer: member.self }));
  await until("the stream has ended", () => stream.status !== "open", 12_000);
  expect(relay.metrics.read()["relay.connections"]).toBeUndefined();
});

test("nonsense sent to a relay ends only its stream", async () => {
  const { relays, a } = await hiddenPair("nonsense", 1);
  const [connection] = insideOf(a).getConnections(insideOf(relays[0]!).peerId);
  for (const frame of [
    new Uint8Array(0),
    Uint8Array.of(9),
    Uint8Array.of(1, 0, 0),
    encodeUtf8("\u0003\u0004evil"),
  ]) {
    const stream = await connection!.newStream([relayProtocol], { signal });
    const frames = framesOf(stream);
    await frames.write(frame, { signal });
    await expect(frames.read({ signal })).rejects.toThrow(/reset|EOF/);
  }
  expect(connection!.status).toBe("open");
});

test.each([
  ["auto", false, {}],
  ["auto", true, { all: 16 * 2 ** 20, perPeer: 2 * 2 ** 20 }],
  ["0", true, {}],
  ["8mbit", false, { all: 1_000_000 }],
])("network.relayRate %s, metered %s", (setting, isMetered, rates) => {
  expect(relayRates(setting, isMetered)).toEqual(rates);
});
