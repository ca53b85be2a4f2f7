/** Web addresses as paths, between nodes in this process. */
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { multiaddr } from "@multiformats/multiaddr";
import { expect, test } from "vitest";
import { directAddress, isWeb, relayedAddress } from "../../../src/net/addresses.ts";
import type { NetDeps } from "../../../src/net/types.ts";
import { freePort } from "../../support/free-port.ts";
import { slowTest } from "../../../harness/suite.ts";
import { proxyAddress } from "../../support/tcp-proxy.ts";
import {
  connectedAll,
  insideOf,
  node,
  testIdentity,
  testNetwork,
  type TestNode,
  until,
} from "../fixture.ts";

const network = testNetwork("web paths");
const { signal } = new AbortController();

async function webSettings() {
  const port = await freePort();
  return { websocket: { host: "127.0.0.1", port }, announce: [`/ip4/127.0.0.1/tcp/${port}/ws`] };
}

/** A node without a TCP port. */
function hidden(changes: Partial<NetDeps> = {}): Promise<TestNode> {
  return node(network, { listen: [], proxy: () => "none", ...changes });
}

function untilPath(from: TestNode, to: TestNode, kind: string): Promise<number> {
  return until(`the path is ${kind}`, () =>
    from.peers().some((each) => each.peerId === to.self && (each.transport ?? each.path) === kind),
  );
}

slowTest("a node falls back to a WebSocket when TCP falls silent, and returns to TCP", async () => {
  const { websocket, announce } = await webSettings();
  const identity = testIdentity();
  const listen = [`/ip4/127.0.0.1/tcp/${await freePort()}`];
  const established = new Set<Socket>();
  let isBlocked = false;
  const firewall = () =>
    proxyAddress(`${listen[0]}/p2p/${identity.peer}`, (bytes, into) => {
      if (!isBlocked) {
        established.add(into);
        into.write(bytes);
      } else if (!established.has(into)) into.destroy();
    });
  // The server advertises no more than eight addresses, so these hide its real port.
  const bootstrap = await Promise.all(Array.from({ length: 7 }, firewall));
  announce.push(...bootstrap.map((address) => directAddress(address)!));
  const server = await hidden({ identity, websocket, listen, announce });
  const laptop = await hidden({ bootstrap });
  await untilPath(laptop, server, "direct");

  isBlocked = true;
  await laptop.ping(server.self, signal).catch(() => undefined); // The traffic reveals the silence.
  await untilPath(laptop, server, "websocket");
  await until("a search for TCP has failed", () => laptop.failedPaths(server.self).length > 0);
  for (const socket of established) socket.destroy();

  isBlocked = false;
  await until("only TCP is left", () => {
    const connections = insideOf(laptop).getConnections();
    return connections.length > 0 && !connections.some(({ remoteAddr }) => isWeb(remoteAddr));
  });
});

test("a relay that is not connected is dialled at its web address", async () => {
  const server = await hidden(await webSettings());
  const bootstrap = server.ticketAddresses();
  const one = await hidden({ bootstrap });
  await untilPath(server, one, "websocket");
  const other = await hidden();
  const certified = (address: string) => ({
    addresses: [{ multiaddr: multiaddr(address), isCertified: true }],
  });
  const { peerStore } = insideOf(other);
  await peerStore.merge(insideOf(server).peerId, certified(bootstrap[0]!));
  await peerStore.merge(insideOf(one).peerId, certified(relayedAddress(server.self)));
  await other.ping(one.self, signal);
  await untilPath(other, one, "relayed");
});

test("laptops meet through a server without TCP, by the ticket of one of them", async () => {
  const server = await hidden(await webSettings());
  const one = await hidden({ bootstrap: server.ticketAddresses() });
  await until("it has a relay", () => one.reachability().relays.includes(server.self));
  expect(one.ticketAddresses()).toEqual(server.addresses());
  const other = await hidden({ bootstrap: one.ticketAddresses() });
  await untilPath(other, server, "websocket");
  other.setPresence(one.self, "live");
  await other.ping(one.self, signal);
  await untilPath(other, one, "relayed");
  expect(server.reachability()).toMatchObject({ isReachable: true, relays: [] });
});

test("a web address is remembered outside the address book, until it is withdrawn", async () => {
  const web = await webSettings();
  let server = await node(network, web);
  let laptop = await hidden({ bootstrap: server.ticketAddresses().slice(0, 1) });
  await untilPath(laptop, server, "direct");
  await laptop.stop();
  server = await server.restart({ listen: [] });
  laptop = await laptop.restart({ bootstrap: [] });
  await untilPath(laptop, server, "websocket");
  expect(laptop.webAddresses()).toEqual(new Map([[server.self, web.announce]]));
  await laptop.stop();
  expect(readFileSync(laptop.options.addressBookFile, "utf8")).not.toContain("/ws");

  const ticket = server.ticketAddresses();
  await server.restart({ announce: [], listen: ["/ip4/127.0.0.1/tcp/0"] });
  laptop = await laptop.restart({ bootstrap: ticket });
  await until("the address is forgotten", () => laptop.webAddresses().size === 0);
});

test("a web address is dialled for the user but not for a claim, and again after a restart", async () => {
  const server = await hidden(await webSettings());
  const laptop = await hidden();
  const claimed = server.addresses().map((address) => multiaddr(address));
  await expect(insideOf(laptop).dial(claimed)).rejects.toThrow("gater denied");
  const hanging = await proxyAddress(server.addresses()[0]!.replace("/ws", ""), () => undefined);
  await Promise.all([1, 2].map(() => laptop.dial([hanging, ...server.addresses()], signal)));
  await until("they are connected", () => connectedAll([server, laptop]));
  await laptop.dial(server.addresses(), signal);
  expect(insideOf(laptop).getConnections()).toHaveLength(1);
  await untilPath(await laptop.restart(), server, "websocket");
});

test("the error of a web address, with its hint, outranks those of TCP", async () => {
  const server = await node(network, await webSettings());
  const bootstrap = server.ticketAddresses();
  await server.stop();
  const laptop = await hidden({ bootstrap });
  const hint = expect.stringContaining("check the address") as unknown;
  await expect(laptop.dial(bootstrap, signal)).rejects.toMatchObject({ hint });
  await expect(laptop.ping(server.self, signal)).rejects.toMatchObject({ hint });
  const address = server.options.announce?.[0];
  expect(laptop.failedPaths(server.self)).toMatchObject([{ address, hint }]);
});
