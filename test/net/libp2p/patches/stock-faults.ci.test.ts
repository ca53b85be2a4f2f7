/**
 * Each test shows, in the unpatched library, the fault that a patch corrects. When one fails after
 * an update, the library has fixed that fault: delete the patch and the test.
 */
import { once } from "node:events";
import os from "node:os";
import { setImmediate as nextTurn } from "node:timers/promises";
import { gossipsub, type GossipsubOpts } from "@chainsafe/libp2p-gossipsub";
import { generateKeyPair } from "@libp2p/crypto/keys";
import { identify } from "@libp2p/identify";
import { noise } from "@libp2p/noise";
import { peerIdFromPrivateKey } from "@libp2p/peer-id";
import { tcp } from "@libp2p/tcp";
import { getThinWaistAddresses } from "@libp2p/utils";
import { yamux } from "@libp2p/yamux";
import { multiaddr } from "@multiformats/multiaddr";
import { createLibp2p } from "libp2p";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import type { GossipRouter } from "../../../../src/net/libp2p/gossipsub.ts";
import { until } from "../../fixture.ts";
import { LineEnd } from "./line-end.ts";

afterEach(() => vi.restoreAllMocks());

function muxerOn(direction: "inbound" | "outbound") {
  const line = new LineEnd(direction);
  const muxer = yamux({ enableKeepAlive: false })().createStreamMuxer(line);
  const take = () => Buffer.concat(line.sent.splice(0).map((data) => data.subarray()));
  return { line, take, muxer: muxer as typeof muxer & { ping(options?: object): Promise<number> } };
}

const muxers = () => ({ near: muxerOn("outbound"), far: muxerOn("inbound") });

async function stockNode(options: Partial<GossipsubOpts> = {}) {
  const node = await createLibp2p({
    addresses: { listen: ["/ip4/127.0.0.1/tcp/0"] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: { identify: identify(), pubsub: gossipsub({ heartbeatInterval: 20, ...options }) },
  });
  onTestFinished(async () => node.stop());
  const router = node.services.pubsub as GossipRouter;
  router.subscribe("topic");
  return { node, router, id: node.peerId.toString() };
}

/** `stream` carries the gossip of `near`, which has dialled `far`. */
async function gossipPair(optionsOfFar: Partial<GossipsubOpts> = {}) {
  const [near, far] = [await stockNode(), await stockNode(optionsOfFar)];
  // A late identification would open another stream.
  const identified = [near, far].map(({ node }) => once(node, "peer:identify"));
  await Promise.all([near.node.dial(far.node.getMultiaddrs()), ...identified]);
  await until("both are subscribed", () =>
    [near, far].every(({ router }) => router.getSubscribers("topic").length === 1),
  );
  return { near, far, stream: near.router.streamsOutbound.get(far.id)!.rawStream };
}

describe("yamux.ts", () => {
  test("a new stream on a dying connection throws where nobody can catch it", async () => {
    const { line, muxer } = muxerOn("outbound");
    const queued = vi.spyOn(globalThis, "queueMicrotask").mockImplementationOnce(() => undefined);
    await muxer.createStream();
    line.writeStatus = "closed";
    expect(queued.mock.calls[0]![0]).toThrow(expect.objectContaining({ name: "StreamStateError" }));
  });

  test("a burst of streams is accepted in one turn, and no rate is too high", async () => {
    const { near, far } = muxers();
    const accepted = vi.fn<() => void>();
    far.muxer.addEventListener("stream", accepted);
    for (let count = 0; count < 2_000; count++) {
      const stream = await near.muxer.createStream();
      stream.abort(new Error("done"));
    }
    far.line.onData(near.take());
    expect(accepted).toHaveBeenCalledTimes(2_000);
  });

  test("any number of pings is answered", () => {
    const { near, far } = muxers();
    void near.muxer.ping();
    const ping = near.take();
    for (let count = 0; count < 2_000; count++) far.line.onData(ping);
    expect(far.line.sent).toHaveLength(2_000);
  });

  test("a late answer to an aborted ping closes the connection", async () => {
    const { near, far } = muxers();
    await expect(near.muxer.ping({ signal: AbortSignal.abort() })).rejects.toThrow(/abort/);
    far.line.onData(near.take());
    near.line.onData(far.take());
    expect(near.muxer.status).toBe("closed");
  });

  test("each stream puts a whole window in front of a ping", async () => {
    const { muxer, take } = muxerOn("outbound");
    for (let count = 0; count < 8; count++)
      (await muxer.createStream()).send(Buffer.alloc(2 ** 18));
    expect(take().length).toBeGreaterThan(8 * 2 ** 18);
  });
});

test("responding-upgrader.ts: two ends that have both dialled cannot open a stream", async () => {
  const [near, far] = [muxerOn("outbound"), muxerOn("outbound")];
  await near.muxer.createStream();
  far.line.onData(near.take());
  expect(far.muxer.status).toBe("closed");
});

test("tcp.ts: a link-local address is not advertised", () => {
  const eth0 = ["169.254.7.7", "10.0.0.7"].map((address) => ({ address, family: "IPv4" }));
  vi.spyOn(os, "networkInterfaces").mockReturnValue({ eth0 } as never);
  const advertised = getThinWaistAddresses(multiaddr("/ip4/0.0.0.0/tcp/1"));
  expect(advertised.map(String)).toEqual(["/ip4/10.0.0.7/tcp/1"]);
});

test("peer-records.ts: a peer's record can have any size", async () => {
  const { node } = await stockNode();
  const peer = peerIdFromPrivateKey(await generateKeyPair("Ed25519"));
  const multiaddrs = [multiaddr(`/dns4/${"x".repeat(2 ** 20)}/tcp/1`)];
  await node.peerStore.merge(peer, { multiaddrs });
  const { addresses } = await node.peerStore.get(peer);
  expect(addresses[0]?.multiaddr.bytes.length).toBeGreaterThan(2 ** 20);
});

test("library-streams.ts: gossipsub handles all buffered frames in one turn", async () => {
  const { far, stream } = await gossipPair();
  const handled = vi.spyOn(far.router, "handleReceivedRpc");
  stream.send(Buffer.alloc(1_000)); // Each zero is an empty frame.
  for (let turn = 0; turn < 1e6 && handled.mock.calls.length < 10; turn++) await nextTurn();
  expect(handled.mock.calls.length).toBeGreaterThanOrEqual(1_000);
});

describe("gossipsub.ts", () => {
  test("a malformed message costs its sender nothing", async () => {
    const { near, far, stream } = await gossipPair();
    stream.send(Uint8Array.of(1, 0xff));
    near.router.subscribe("later");
    await until("the next message arrives", () => far.router.getSubscribers("later").length > 0);
    expect(far.router.getScore(near.id)).toBeGreaterThanOrEqual(0);
  });

  test("after an oversized frame, a connected peer is forgotten and goes on writing", async () => {
    const { far, stream } = await gossipPair({ maxInboundDataLength: 100 });
    stream.send(Uint8Array.of(101));
    await until("its subscription is gone", () => far.router.getSubscribers("topic").length === 0);
    expect([far.node.getPeers().length, stream.writeStatus]).toEqual([1, "writable"]);
  });
});

test("gossip-streams.ts: a stream that ends is not replaced", async () => {
  const { near, far, stream } = await gossipPair();
  stream.abort(new Error("lost"));
  for (let beat = 0; beat < 5; beat++) await once(near.router, "gossipsub:heartbeat");
  expect([near.node.getPeers().length, near.router.streamsOutbound.has(far.id)]).toEqual([
    1,
    false,
  ]);
});

test("graft-requests.ts: a full mesh shuts out a peer that has no other neighbour", async () => {
  const { near, far } = await gossipPair({ D: 0, Dlo: 0, Dhi: 0, Dout: 0, Dscore: 0 });
  await until("it is pruned", () => near.router.backoff.get("topic")?.has(far.id) === true);
  expect(near.router.getMeshPeers("topic")).toEqual([]);
});
