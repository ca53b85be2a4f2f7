import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { Server } from "node:http";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { noise } from "@libp2p/noise";
import { webSockets } from "@libp2p/websockets";
import { yamux } from "@libp2p/yamux";
import { multiaddr } from "@multiformats/multiaddr";
import { createLibp2p } from "libp2p";
import { expect, onTestFinished, test, vi } from "vitest";
import { type WebSocket, WebSocketServer } from "ws";
import { isWeb } from "../../../src/net/addresses.ts";
import { noisePrologue } from "../../../src/net/libp2p/encryption.ts";
import { netLimits } from "../../../src/net/limits.ts";
import { connectWeb } from "../../../src/net/web/connect.ts";
import { WebConnection, webSocketOptions } from "../../../src/net/web/connection.ts";
import { listenWeb } from "../../../src/net/web/listener.ts";
import { proxyOf } from "../../../src/net/web/transport.ts";
import { createMetrics } from "../../../src/host/observability/metrics.ts";
import { silentLog } from "../../../harness/silent-log.ts";
import { insideOf, node, testNetwork, until, virtualClock } from "../fixture.ts";
import { httpProxy, ignore, serve } from "./mock-servers.ts";

const network = testNetwork("websockets");
const anyPort = { host: "127.0.0.1", port: 0 };
const { signal } = new AbortController();

/** Finds the port that the listener chose, which it tells nobody. */
async function withPort<T>(start: () => Promise<T>): Promise<{ started: T; port: number }> {
  const listen = vi.spyOn(Server.prototype, "listen");
  const started = await start();
  const server = listen.mock.contexts.find((each) => each instanceof Server) as Server;
  listen.mockRestore();
  return { started, port: (server.address() as AddressInfo).port };
}

async function webNode() {
  const { started, port } = await withPort(() => node(network, { listen: [], websocket: anyPort }));
  return { server: started, port, address: `/ip4/127.0.0.1/tcp/${port}/ws/p2p/${started.self}` };
}

async function openWebSocket(port: number): Promise<WebSocket> {
  return (await connectWeb(new URL(`ws://127.0.0.1:${port}`), "none", signal)).websocket;
}

async function idleSocket(port: number): Promise<Socket> {
  const socket = connect(port, "127.0.0.1").on("error", ignore).resume();
  await once(socket, "connect");
  return socket;
}

test("nodes connect through a proxy on any path, with counted bytes and injected faults", async () => {
  const { server, port } = await webNode();
  const proxy = `http://127.0.0.1:${(await httpProxy(port)).port}`;
  const laptop = await node(network, { listen: [], proxy: () => proxy });
  await laptop.dial([`/dns/home.test/tcp/80/ws/http-path/a%2Fb/p2p/${server.self}`], signal);
  await until("the server has the laptop", () => server.peers().length === 1);
  expect(insideOf(laptop).getConnections().map(proxyOf)).toContain(proxy);
  expect(server.addresses().filter(isWeb)).toEqual([]);
  for (const near of [laptop, server]) {
    expect(
      insideOf(near)
        .getConnections()
        .every(({ remoteAddr }) => isWeb(remoteAddr)),
    ).toBe(true);
    expect(near.peers()[0]?.bytesIn).toBeGreaterThan(500);
    expect(near.peers()[0]?.bytesOut).toBeGreaterThan(500);
  }
  const [connection] = insideOf(laptop).getConnections();
  server.setShapes(new Map([[laptop.self, { resetPerSecond: 1 }]]));
  await until("the fault resets it", () => connection?.status !== "open");
});

test("a stock libp2p node reaches the Noise handshake, and passes it only with the secret", async () => {
  const { server, address } = await webNode();
  const dial = async (prologueBytes: Uint8Array): Promise<string> => {
    const stock = await createLibp2p({
      transports: [webSockets()],
      connectionEncrypters: [noise({ prologueBytes })],
      streamMuxers: [yamux()],
    });
    onTestFinished(() => stock.stop());
    return (await stock.dial(multiaddr(address))).remotePeer.toString();
  };
  expect(await dial(noisePrologue(network))).toBe(server.self);
  await expect(dial(new Uint8Array())).rejects.toThrow(/handshake stage 1/);
});

test("an ordinary HTTP request gets a short refusal", async () => {
  const response = await fetch(`http://127.0.0.1:${(await webNode()).port}/v1/status`);
  expect(response.status).toBe(426);
  expect(await response.text()).toBe("This address accepts only WebSocket connections.\n");
});

test("a port that is taken fails the start and names the setting", async () => {
  const port = await serve(createServer());
  await expect(node(network, { websocket: { ...anyPort, port } })).rejects.toMatchObject({
    code: "NO_ADDRESS",
    message: expect.stringContaining(`in use 127.0.0.1:${port}`),
    hint: expect.stringContaining("network.websocket"),
  });
});

test.each([
  ["sockets", idleSocket],
  ["WebSockets", openWebSocket],
])("idle %s from the reverse proxy's IP do not keep a member out", async (_kind, open) => {
  const { server, port, address } = await webNode();
  const laptop = await node(network, { listen: [], proxy: () => "none" });
  for (let count = 0; count < netLimits.webPendingMax; count++) await open(port);
  await laptop.dial([address], signal);
  expect(laptop.connected()).toEqual([server.self]);
});

test("sockets are limited in number and time until they are accepted", async () => {
  const clock = virtualClock();
  const deps = { clock, log: silentLog, metrics: createMetrics(), accept: () => Promise.resolve() };
  const { started: stop, port } = await withPort(() => listenWeb(anyPort, deps));
  onTestFinished(stop);
  const member = await openWebSocket(port);
  onTestFinished(() => member.terminate());
  const idle: Socket[] = [];
  while (idle.length <= netLimits.webPendingMax) idle.push(await idleSocket(port));
  await until("the oldest is closed", () => idle[0]?.closed === true);
  expect(idle.filter(({ closed }) => closed)).toHaveLength(1);
  await clock.pass(netLimits.webRequestMs);
  await until("all are closed", () => idle.every(({ closed }) => closed));
  member.ping();
  await once(member, "pong");
});

async function connectionPair() {
  const server = new Server();
  const accepted = once(new WebSocketServer({ server, ...webSocketOptions }), "connection");
  const opened = await connectWeb(new URL(`ws://127.0.0.1:${await serve(server)}`), "none", signal);
  const [websocket, { socket }] = await accepted;
  const log = Object.assign(() => undefined, { trace: ignore, error: ignore }) as never;
  const init = { remoteAddr: multiaddr("/ws"), direction: "inbound", log } as const;
  const client = new WebConnection(opened, init);
  return { client, server: new WebConnection({ websocket, socket }, init), raw: opened.websocket };
}

test.each([
  ["text", "hello"],
  ["oversized", Buffer.alloc(netLimits.webMessageBytesMax + 1)],
])("one %s message ends the connection", async (_kind, message) => {
  const { server, raw } = await connectionPair();
  raw.send(message);
  await until("it is aborted", () => server.status === "aborted");
});

test.each([
  ["client", "server"],
  ["server", "client"],
] as const)("the %s waits for a paused %s, and loses nothing by closing", async (from, to) => {
  const { [from]: writer, [to]: reader } = await connectionPair();
  const content = randomBytes(16 * 2 ** 20);
  reader.pause();
  expect(writer.send(content)).toBe(false);
  await until("the socket holds data back", () => reader.socket.readableLength > 0);
  expect(reader.readBufferLength).toBe(0);
  expect(writer.socket.writableLength).toBeLessThan(2 * netLimits.webMessageBytesMax);
  const received = Array.fromAsync(reader, (data) => data.subarray());
  reader.resume();
  await writer.close();
  expect(Buffer.concat(await received).equals(content)).toBe(true);
});
