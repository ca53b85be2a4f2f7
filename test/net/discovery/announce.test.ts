import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { addressAt, portOf } from "../../../src/net/addresses.ts";
import { connectedAll, insideOf, node, testNetwork, type TestNode, until } from "../fixture.ts";

/** Forwards a port of its own, as a router does, to the port that `target` returns. */
async function startRouter(target: () => number): Promise<string> {
  const server = createServer((inbound) => {
    const outbound = connect(target(), "127.0.0.1");
    inbound.on("error", () => outbound.destroy()).pipe(outbound);
    outbound.on("error", () => inbound.destroy()).pipe(inbound);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  return addressAt("127.0.0.1", (server.address() as AddressInfo).port);
}

test("an announced address is the first in tickets, and others learn it", async () => {
  const network = testNetwork("announce");
  const router = await startRouter(() => portOf(home.addresses()[1]!));
  const home: TestNode = await node(network, { announce: [router] });
  const [first = ""] = home.ticketAddresses();
  expect(first).toBe(`${router}/p2p/${home.self}`);
  const server = await node(network, { bootstrap: [first] });
  await until("they are connected", () => connectedAll([home, server]));
  const peer = insideOf(server).getPeers()[0]!;
  await expect
    .poll(async () => {
      const { addresses } = await insideOf(server).peerStore.get(peer);
      return addresses
        .filter(({ isCertified }) => isCertified)
        .map(({ multiaddr }) => multiaddr.toString());
    })
    .toContain(router);
});

test("a name that a member announces is remembered across a restart, though it was never dialled", async () => {
  const network = testNetwork("remembered");
  const listenerOf = (each: TestNode) => each.addresses().find((it) => it.startsWith("/ip4"))!;
  const router = await startRouter(() => portOf(listenerOf(home)));
  let home = await node(network, { announce: [`/dns4/localhost/tcp/${portOf(router)}`] });
  const laptop = await node(network, { listen: [], bootstrap: [listenerOf(home)] });
  await until("they are connected", () => connectedAll([home, laptop]));
  await laptop.stop();
  home = await home.restart();
  const elsewhere = await laptop.restart();
  await expect.poll(() => elsewhere.peers()[0]?.address).toBe(`${router}/p2p/${home.self}`);
});
