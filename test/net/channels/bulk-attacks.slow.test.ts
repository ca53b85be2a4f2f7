import { once } from "node:events";
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from "node:net";
import { connect as connectTls, createServer as createTlsServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import type { BulkChannel } from "../../../src/core/ports.ts";
import {
  BulkKeys,
  bulkProtocol,
  type BulkResponse,
  decodeBulkRequest,
  decodeBulkResponse,
  encodeBulkRequest,
  encodeBulkResponse,
  fallBackFrame,
  type PresharedKey,
  readBulkFrame,
} from "../../../src/net/channels/bulk-handshake.ts";
import { Libp2pByteStream } from "../../../src/net/channels/byte-stream.ts";
import { netLimits } from "../../../src/net/limits.ts";
import { systemRandom } from "../../../src/host/system.ts";
import {
  chain,
  connectedAll,
  insideOf,
  manualClock,
  testNetwork,
  type TestNode,
  until,
} from "../fixture.ts";
import { certificate, certificateKey } from "../../support/certificate.ts";

type Offer = Extract<BulkResponse, { kind: "socket" }>;
const signal = (): AbortSignal => AbortSignal.timeout(20_000);
const tlsOptions = { minVersion: "TLSv1.3", ciphers: "TLS_AES_128_GCM_SHA256:PSK" } as const;

async function pair(name: string): Promise<[TestNode, TestNode]> {
  const nodes = (await chain(2, testNetwork(name))) as [TestNode, TestNode];
  await until("both are connected", () => connectedAll(nodes));
  return nodes;
}

/** Two nodes; the first accepts channels for `test`, and `request` asks it for a socket by hand, from the second. */
async function server(name: string) {
  const [first, second] = await pair(name);
  const accepted: BulkChannel[] = [];
  first.bulk.on("test", { handle: (channel) => accepted.push(channel) });
  const request = async () => {
    const [connection] = insideOf(second).getConnections();
    const stream = new Libp2pByteStream(
      await connection!.newStream([bulkProtocol], { signal: signal() }),
    );
    await stream.write(encodeBulkRequest({ purpose: "test", hosts: ["127.0.0.1"] }));
    return { stream, offer: decodeBulkResponse(await readBulkFrame(stream.queue)) as Offer };
  };
  const refused = (): number => first.metrics.read()["bulk.sockets_refused"] ?? 0;
  return { first, second, accepted, request, refused };
}

/** Connects with this key, or without any, and returns what the server sent before the end. */
async function present(port: number, psk?: PresharedKey): Promise<Buffer> {
  const socket = connectTls({
    host: "127.0.0.1",
    port,
    rejectUnauthorized: false,
    ...(psk && { ...tlsOptions, pskCallback: () => ({ psk: psk.key, identity: psk.identity }) }),
  });
  const chunks: Buffer[] = [];
  socket.on("data", (chunk: Buffer) => chunks.push(chunk)).on("error", () => undefined);
  socket.on("secureConnect", () => socket.write(Uint8Array.of(1)));
  const closed = new Promise((resolve) => socket.on("close", resolve));
  const answered = new Promise((resolve) => socket.once("data", resolve));
  await Promise.race([closed, answered]);
  socket.destroy();
  return Buffer.concat(chunks);
}

/** The first message of the TLS handshake with this key, as an onlooker on the network sees it. */
async function clientHello({ key, identity }: PresharedKey): Promise<Buffer> {
  const recorder = createTcpServer().listen(0, "127.0.0.1");
  onTestFinished(() => void recorder.close());
  await once(recorder, "listening");
  const { port } = recorder.address() as AddressInfo;
  const client = connectTls({
    ...tlsOptions,
    host: "127.0.0.1",
    port,
    pskCallback: () => ({ psk: key, identity }),
  });
  client.on("error", () => undefined);
  const [socket] = (await once(recorder, "connection")) as [Socket];
  const [hello] = (await once(socket, "data")) as [Buffer];
  socket.destroy();
  return hello;
}

const nothing = Buffer.alloc(0);

test("only the issued key opens a channel, and only once", async () => {
  const { first, second, accepted, request, refused } = await server("keys");
  const { offer } = await request();
  expect(offer.kind).toBe("socket");
  const { port, psk } = offer;
  const key = systemRandom.bytes(32);
  expect(await present(port)).toEqual(nothing);
  expect(await present(port, { identity: "aa".repeat(16), key })).toEqual(nothing);
  expect(await present(port, { identity: psk.identity, key })).toEqual(nothing);
  expect(accepted).toEqual([]);
  expect(await present(port, psk)).toEqual(Buffer.of(1));
  expect(accepted.map(({ peer, transport }) => [peer, transport])).toEqual([
    [second.self, "direct"],
  ]);
  expect(await present(port, psk)).toEqual(nothing);
  expect(accepted).toHaveLength(1);
  expect(refused()).toBe(4);
  expect(first.metrics.read()["bulk.channels_direct"]).toBe(1);
});

test("an onlooker who repeats the client's first message gets no channel and does not use the key up", async () => {
  const { accepted, request } = await server("onlooker");
  const { port, psk } = (await request()).offer;
  const onlooker = connect(port, "127.0.0.1").on("error", () => undefined);
  onTestFinished(() => void onlooker.destroy());
  onlooker.write(await clientHello(psk));
  // the server continues the handshake, which the onlooker cannot finish
  await once(onlooker, "data");
  onlooker.write(Buffer.alloc(64, 1));
  expect(accepted).toEqual([]);
  expect(await present(port, psk)).toEqual(Buffer.of(1));
  expect(accepted).toHaveLength(1);
});

test("of two sockets with one key only one becomes a channel", async () => {
  const { accepted, request } = await server("twice");
  const { port, psk } = (await request()).offer;
  const answers = await Promise.all([present(port, psk), present(port, psk)]);
  expect(Buffer.concat(answers)).toEqual(Buffer.of(1));
  expect(accepted).toHaveLength(1);
});

test("a key is revoked when the stream of its handshake or the connection is lost", async () => {
  const { first, second, accepted, request } = await server("revoked");
  const left = await request();
  left.stream.abort(new Error("gone"));
  const { port } = left.offer;
  const kept = await request();
  const [connection] = insideOf(first).getConnections();
  const handshakes = () => connection!.streams.filter(({ protocol }) => protocol === bulkProtocol);
  await until("the server noticed", () => handshakes().length === 1);
  await first.setBlocked([second.self]);
  expect(await present(port, kept.offer.psk)).toEqual(nothing);
  expect(await present(port, left.offer.psk)).toEqual(nothing);
  expect(accepted).toEqual([]);
});

test("keys expire, and are bounded for a peer and for all", () => {
  const clock = manualClock();
  const keys = new BulkKeys(clock, systemRandom);
  const issue = (peer: string) => keys.issue({ peer, purpose: "test" });
  const first = issue("a")!;
  const second = issue("a")!;
  clock.pass(netLimits.bulkKeyMs - 1);
  expect(keys.keyOf(first.identity)).toEqual(first.key);
  expect(keys.redeem(first.identity)?.peer).toBe("a");
  expect(keys.keyOf(first.identity)).toBeUndefined();
  clock.pass(1);
  expect(keys.keyOf(second.identity)).toBeUndefined();
  expect(keys.redeem(second.identity)).toBeUndefined();
  const many = Array.from({ length: netLimits.bulkKeysPerPeerMax + 1 }, () => issue("a"));
  expect(many.filter((key) => key === undefined)).toHaveLength(1);
  expect(issue("b")).toBeDefined();
  keys.revokePeer("a");
  expect(keys.redeem(many[0]!.identity)).toBeUndefined();
  const all = Array.from({ length: netLimits.bulkKeysMax }, (_, index) => issue(`peer ${index}`));
  expect(all.filter((key) => key === undefined)).toHaveLength(1);
  clock.pass(netLimits.bulkKeyMs);
  expect(issue("a")).toBeDefined();
});

test("silent sockets are closed in time, a flood of them is bounded, and the peer gets its channel", async () => {
  const { first, second, request } = await server("flood");
  const { offer } = await request();
  const sockets: Socket[] = [];
  let closed = 0;
  for (let index = 0; index < netLimits.bulkPendingMax + 20; index++) {
    const socket = connect(offer.port, "127.0.0.1").on("error", () => undefined);
    socket.on("close", () => closed++).resume();
    sockets.push(socket);
  }
  onTestFinished(() => sockets.forEach((socket) => socket.destroy()));
  await until(
    "the rest is turned away",
    () => first.metrics.read()["pool_full.transfer_handshakes"]! >= 20,
  );
  // the flood comes from the peer's own IP, which is the worst case: its channel goes over libp2p
  const channel = await second.bulk.open(first.self, "test", signal());
  expect(channel.transport).toBe("libp2p");
  await until("all are closed", () => closed === sockets.length, netLimits.bulkPendingMs + 5_000);
});

test("a malformed handshake resets the stream, and is counted", async () => {
  const { first, second } = await server("frames");
  const [connection] = insideOf(second).getConnections();
  for (const bytes of [
    [0, 1, 9],
    [255, 255],
    [0, 3, 1, 2, 255],
  ]) {
    const stream = await connection!.newStream([bulkProtocol], { signal: signal() });
    stream.send(Uint8Array.from(bytes));
    await until("it is reset", () => stream.status === "reset");
  }
  expect(first.metrics.read()["bulk.bad_frames"]).toBe(3);
});

/** The second node opens a channel to the first, which offers a socket at `port`; resolves with the next frame. */
const psk: PresharedKey = { identity: "bb".repeat(16), key: new Uint8Array(32).fill(0xcc) };

async function misled(name: string, port: number) {
  const [first, second] = await pair(name);
  const frame = Promise.withResolvers<Uint8Array>();
  await insideOf(first).unhandle(bulkProtocol);
  await insideOf(first).handle(bulkProtocol, async (stream) => {
    const bytes = new Libp2pByteStream(stream);
    const { hosts } = decodeBulkRequest(await readBulkFrame(bytes.queue));
    if (hosts.length === 0) {
      await bytes.write(encodeBulkResponse({ kind: "stream" }));
      return;
    }
    await bytes.write(encodeBulkResponse({ kind: "socket", host: 0, port, psk }));
    frame.resolve(await bytes.queue.take(fallBackFrame.length));
  });
  const channel = await second.bulk.open(first.self, "test", signal());
  return { first, second, channel, frame: await frame.promise };
}

test("a server that has a certificate but not the key gets no data, and is not tried again soon", async () => {
  const received: Buffer[] = [];
  const middle = createTlsServer({ cert: certificate, key: certificateKey }, (socket) => {
    socket.on("data", (chunk: Buffer) => received.push(chunk)).on("error", () => undefined);
  });
  middle.on("tlsClientError", () => undefined).listen(0, "127.0.0.1");
  onTestFinished(() => void middle.close());
  await once(middle, "listening");
  let connections = 0;
  middle.on("connection", () => connections++);
  const { port } = middle.address() as AddressInfo;
  const { first, second, channel, frame } = await misled("middle", port);
  expect(channel.transport).toBe("libp2p");
  expect(frame).toEqual(fallBackFrame);
  expect((await second.bulk.open(first.self, "test", signal())).transport).toBe("libp2p");
  expect(connections).toBe(1);
  expect(received).toEqual([]);
  expect(second.metrics.read()["bulk.direct_failed"]).toBe(1);
});

test.each(["refuses", "is silent"])("a socket that %s is given up for libp2p", async (how) => {
  const silent = createTcpServer((socket) => void socket.on("error", () => undefined).resume());
  silent.listen(0, "127.0.0.1");
  await once(silent, "listening");
  const { port } = silent.address() as AddressInfo;
  if (how === "refuses") silent.close();
  else onTestFinished(() => void silent.close());
  const { channel, frame } = await misled(how, port);
  expect(frame).toEqual(fallBackFrame);
  expect(channel.transport).toBe("libp2p");
});
