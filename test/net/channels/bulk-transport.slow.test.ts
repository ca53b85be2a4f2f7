import { createHash } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { CoterieError } from "../../../src/core/errors.ts";
import type { BulkChannel, BulkHandler } from "../../../src/core/ports.ts";
import { ConnectedPeers } from "../../../src/net/connections/connections.ts";
import { netLimits } from "../../../src/net/limits.ts";
import type { NetDeps } from "../../../src/net/network.ts";
import { codedError } from "../../support/coded-error.ts";
import { chain, connectedAll, testNetwork, type TestNode, until } from "../fixture.ts";
import { slowTest } from "../../../harness/suite.ts";

const signal = (): AbortSignal => AbortSignal.timeout(20_000);
const transports = ["direct", "libp2p"] as const;

async function pair(
  name: string,
  changes?: (index: number) => Partial<NetDeps>,
): Promise<[TestNode, TestNode]> {
  const nodes = (await chain(2, testNetwork(name), changes)) as [TestNode, TestNode];
  await until("both are connected", () => connectedAll(nodes));
  return nodes;
}

/** A channel from the second node to the first, seen from both. */
async function channels(
  [first, second]: readonly [TestNode, TestNode],
  transport: BulkChannel["transport"],
): Promise<{ near: BulkChannel; far: BulkChannel }> {
  const accepted = Promise.withResolvers<BulkChannel>();
  first.bulk.on("test", { handle: (channel) => accepted.resolve(channel) });
  const wanted = transport === "libp2p" ? transport : undefined;
  const near = await second.bulk.open(first.self, "test", signal(), wanted);
  return { near, far: await accepted.promise };
}

async function digest(channel: BulkChannel): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of channel.chunks) hash.update(chunk);
  return hash.digest("hex");
}

test.each(transports)(
  "%s carries bytes in both directions, and each side ends separately",
  async (transport) => {
    const { near, far } = await channels(await pair(`both ways ${transport}`), transport);
    expect([near.transport, far.transport, near.purpose, far.purpose]).toEqual([
      transport,
      transport,
      "test",
      "test",
    ]);
    const bytes = new Uint8Array(5_000_000).map((_, index) => index * 7 + (index >> 8));
    const wanted = createHash("sha256").update(bytes).digest("hex");
    const received = digest(far);
    for (let at = 0; at < bytes.length; at += 700_000)
      await near.write(bytes.subarray(at, at + 700_000));
    await near.end();
    expect(await received).toBe(wanted);
    // the other direction is still open
    const closed = Promise.all(
      [near, far].map((each) => new Promise<void>((done) => each.onClose(done))),
    );
    const back = digest(near);
    await far.write(bytes);
    await far.end();
    expect(await back).toBe(wanted);
    await closed;
    expect([near.bytesOut, far.bytesIn, far.bytesOut, near.bytesIn]).toEqual(
      Array(4).fill(bytes.length),
    );
  },
);

slowTest.each([...transports, "an accepted socket"] as const)(
  "a writer over %s waits for a slow reader, which buffers little",
  async (way) => {
    const ends = await channels(await pair(`slow ${way}`), way === "libp2p" ? way : "direct");
    const { near, far } = way === "an accepted socket" ? { near: ends.far, far: ends.near } : ends;
    const chunk = new Uint8Array(256 * 1024).fill(3);
    const count = 256;
    let written = 0;
    const writing = (async () => {
      for (; written < count; written++) await near.write(chunk);
      await near.end();
    })();
    let last = -1;
    let since = performance.now();
    await until("nothing moves any more", () => {
      if (written !== last) since = performance.now();
      last = written;
      return performance.now() - since > 300;
    });
    expect(written).toBeLessThan(count / 2);
    expect(far.bytesIn).toBeLessThan(
      netLimits.bulkReadAheadBytesMax + 2 * netLimits.streamWindowBytesMax,
    );
    let received = 0;
    for await (const { length } of far.chunks) received += length;
    await writing;
    expect(received).toBe(count * chunk.length);
  },
);

test.each(transports)(
  "the peer sees an abort over %s as a lost channel, not as an end",
  async (transport) => {
    const { near, far } = await channels(await pair(`abort ${transport}`), transport);
    await far.write(new Uint8Array(10));
    const lost = codedError(() => digest(far), "UNREACHABLE");
    near.abort(new CoterieError("TIMEOUT", "too slow"));
    await lost;
    await codedError(() => digest(near), "TIMEOUT");
    await codedError(() => near.write(new Uint8Array(1)), "TIMEOUT");
  },
);

test.each([
  ["near", "far"],
  ["far", "near"],
] as const)("a socket that its %s side aborts while ending it is closed", async (side, peer) => {
  const ends = await channels(await pair(`ending ${side}`), "direct");
  await ends[side].write(Uint8Array.of(1));
  await until("it has arrived", () => ends[peer].bytesIn === 1);
  void ends[side].end();
  process.nextTick(() => ends[side].abort(new CoterieError("ABORTED", "cancelled")));
  await expect
    .poll(() => ends[peer].write(Uint8Array.of(2)).catch((error: unknown) => error))
    .toMatchObject({ code: "UNREACHABLE" });
});

test("channels without a handler, or over its limit, fail with the reason", async () => {
  const [first, second] = await pair("refused");
  const open = (): Promise<BulkChannel> => second.bulk.open(first.self, "test", signal());
  await codedError(open, "REFUSED");
  const handler: BulkHandler = { channelsMax: 0, handle: () => undefined };
  const forget = first.bulk.on("test", handler);
  await codedError(open, "OVERLOADED");
  forget();
  await codedError(open, "REFUSED");
  onTestFinished(first.bulk.on("test", { isOpen: false, handle: () => undefined }));
  await codedError(open, "REFUSED");
  expect(first.metrics.read()["bulk.refused"]).toBe(4);
  await codedError(() => second.bulk.open(second.self, "test", signal()), "UNREACHABLE");
  await codedError(() => second.bulk.open(first.self, "test", AbortSignal.abort()), "ABORTED");
});

test("the first bytes over libp2p are sent along with the request, without any answer of the peer", async () => {
  const nodes = await pair("one way");
  const [first, second] = nodes;
  const refused = await second.bulk.open(first.self, "other", signal(), "libp2p");
  await codedError(() => digest(refused), "REFUSED");
  second.setShapes(new Map([[first.self, { stall: true }]]));
  const { near, far } = await channels(nodes, "libp2p");
  await near.write(Uint8Array.of(7));
  for await (const chunk of far.chunks) {
    expect(chunk).toEqual(Uint8Array.of(7));
    break;
  }
  await far.write(Uint8Array.of(8, 9));
  await far.end();
  expect(near.bytesIn).toBe(0);
  second.setShapes(new Map());
  expect(await digest(near)).toBe(createHash("sha256").update(Uint8Array.of(8, 9)).digest("hex"));
  expect(near.bytesIn).toBe(2);
});

test("a channel can be ended before the peer has accepted it", async () => {
  const [first, second] = await pair("ended early");
  first.bulk.on("test", { handle: (far) => void digest(far).then(() => far.end()) });
  for (let count = 0; count < 20; count++) {
    const near = await second.bulk.open(first.self, "test", signal(), "libp2p");
    await near.write(Uint8Array.of(7));
    await near.end();
    expect(await Array.fromAsync(near.chunks)).toEqual([]);
  }
});

test("a peer that has dialled this node is also reached by a TLS socket", async () => {
  const [first, second] = await pair("inbound");
  const { near } = await channels([second, first], "direct");
  expect(near.transport).toBe("direct");
});

test("cancelling a transfer does not make the next ones slower", async () => {
  const nodes = await pair("cancelled");
  const cancelled = new AbortController();
  nodes[0].bulk.on("test", { handle: () => undefined });
  const connect = vi.spyOn(ConnectedPeers.prototype, "roundTripMs").mockImplementation(() => {
    cancelled.abort(); // right before the socket is opened
    return 0;
  });
  await codedError(() => nodes[1].bulk.open(nodes[0].self, "test", cancelled.signal), "ABORTED");
  connect.mockRestore();
  expect((await channels(nodes, "direct")).near.transport).toBe("direct");
});

test("if the server cannot listen, the stream of the handshake becomes the channel", async () => {
  const taken = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void taken.close());
  await once(taken, "listening");
  const { port } = taken.address() as AddressInfo;
  const nodes = await pair("no socket", (index) => (index === 0 ? { bulkPort: port } : {}));
  const accepted = Promise.withResolvers<BulkChannel>();
  nodes[0].bulk.on("test", { handle: (channel) => accepted.resolve(channel) });
  const near = await nodes[1].bulk.open(nodes[0].self, "test", signal());
  await near.write(Uint8Array.of(7));
  await near.end();
  const far = await accepted.promise;
  expect([near.transport, far.transport]).toEqual(["libp2p", "libp2p"]);
  expect(await digest(far)).toBe(createHash("sha256").update(Uint8Array.of(7)).digest("hex"));
});

test.each(transports)(
  "a partition closes channels over %s immediately and prevents new ones",
  async (transport) => {
    const nodes = await pair(`partition ${transport}`);
    const [first, second] = nodes;
    const { near, far } = await channels(nodes, transport);
    const ends = Promise.all(
      [near, far].map((each) => codedError(() => digest(each), "UNREACHABLE")),
    );
    await first.setBlocked([second.self]);
    await ends;
    await codedError(() => second.bulk.open(first.self, "test", signal()), "UNREACHABLE");
    await first.setBlocked([]);
    await until("they are back", () => connectedAll(nodes), 10_000);
    await until("and a channel can be had", () => first.connected().length === 1);
    expect((await channels(nodes, transport)).near.transport).toBe(transport);
    expect(first.bulkChannels()[transport]).toBe(1);
  },
);

test("a ban ends the channels of the peer", async () => {
  const nodes = await pair("ban");
  const { near, far } = await channels(nodes, "direct");
  const ends = Promise.all(
    [near, far].map((each) => codedError(() => digest(each), "UNREACHABLE")),
  );
  nodes[0].ban(nodes[1].self, 1_000);
  await ends;
  expect(nodes[0].bulkChannels()).toEqual({ direct: 0, libp2p: 0 });
});

test("TLS sockets are shaped like their link: a stall delays all bytes until it ends", async () => {
  const nodes = await pair("shaped");
  const [first, second] = nodes;
  const { near, far } = await channels(nodes, "direct");
  first.setShapes(new Map([[second.self, { stall: true }]]));
  await near.write(new Uint8Array(100_000));
  await near.end();
  // the other direction is not stalled
  await far.write(new Uint8Array(10));
  await until("the other direction moves", () => near.bytesIn === 10);
  expect(far.bytesIn).toBe(0);
  first.setShapes(new Map());
  let received = 0;
  for await (const { length } of far.chunks) received += length;
  expect(received).toBe(100_000);
});
