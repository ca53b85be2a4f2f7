import { once } from "node:events";
import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { NetworkKeys } from "../../../src/core/ports.ts";
import type { NetDeps } from "../../../src/net/network.ts";
import { rendezvousPortOf } from "../../../src/net/discovery/rendezvous-port.ts";
import {
  chain,
  connectedAll,
  hastyClock,
  node,
  testNetwork,
  type TestNode,
  until,
} from "../fixture.ts";

/** A network whose rendezvous port is below the ephemeral range, where no connection of another test can occupy it. */
function lowPortNetwork(name: string): NetworkKeys {
  const network = testNetwork(name);
  return rendezvousPortOf(network) < 32_768 ? network : lowPortNetwork(`${name}+`);
}

/** All stopped, then all started again on new ports, with nothing but their address books. */
async function restartAll(nodes: readonly TestNode[]): Promise<TestNode[]> {
  const before = nodes.flatMap((each) => each.addresses());
  await Promise.all(nodes.map((each) => each.stop()));
  const after = await Promise.all(nodes.map((each) => each.restart({ bootstrap: [] })));
  // the kernel may hand out the same port again
  return after.some((each) => before.includes(each.addresses()[0]!)) ? restartAll(after) : after;
}

async function wholeAgain(
  network: NetworkKeys,
  listenOf: (index: number) => string,
): Promise<void> {
  const nodes = await chain(5, network, (index) => ({
    listen: [listenOf(index)],
    rendezvousPort: true,
  }));
  await until("all know all", () => connectedAll(nodes));
  const after = await restartAll(nodes);
  await until("whole again", () => connectedAll(after));
}

test("five nodes on five addresses restart on new ports and find each other", async () => {
  await wholeAgain(testNetwork("addresses"), (index) => `/ip4/127.0.${index + 1}.5/tcp/0`);
});

test("five nodes on one address restart on new ports and find each other", async () => {
  await wholeAgain(testNetwork("ports"), () => "/ip4/127.0.0.1/tcp/0");
});

test("nodes find each other although another program has the rendezvous port", async () => {
  const network = lowPortNetwork("taken");
  const program = createServer((socket) => socket.destroy());
  onTestFinished(() => void program.close());
  await once(program.listen(rendezvousPortOf(network), "127.0.0.1"), "listening");
  await wholeAgain(network, () => "/ip4/127.0.0.1/tcp/0");
});

test("the first node on the rendezvous port keeps it, and another takes over when it stops", async () => {
  const network = lowPortNetwork("take over");
  const first = await holder(network);
  const second = await node(network, { rendezvousPort: true, clock: hastyClock(10) });
  expect(isHolder(second)).toBe(false);
  await first.stop();
  await until("the second took it", () => isHolder(second));
});

test("a ticket with the rendezvous port connects to the node that holds it now", async () => {
  const network = lowPortNetwork("ticket");
  const first = await holder(network);
  const [rendezvous] = first.ticketAddresses();
  expect(rendezvous).toContain(`/tcp/${rendezvousPortOf(network)}/p2p/${first.self}`);
  await first.stop();
  const second = await holder(network);
  const third = await node(network, { rendezvousPort: true, bootstrap: [rendezvous!] });
  await until("they met", () => connectedAll([second, third]));
  const fourth = await node(network, { rendezvousPort: true });
  await fourth.dial([rendezvous!], AbortSignal.timeout(5_000));
  expect(fourth.connected()).toContain(second.self);
});

/** A node that got the rendezvous port. */
async function holder(network: NetworkKeys): Promise<TestNode> {
  const each = await node(network, { rendezvousPort: true, clock: hastyClock(10) });
  await until("it holds the rendezvous port", () => isHolder(each));
  return each;
}

function isHolder(each: TestNode): boolean {
  const port = rendezvousPortOf(each.options.network);
  return each.addresses().some((address) => address.includes(`/tcp/${port}/`));
}

test("the rendezvous port follows from the network id and stays clear of low ports", () => {
  const ports = Array.from({ length: 200 }, (_, index) =>
    rendezvousPortOf(testNetwork("port", { id: new Uint8Array(32).fill(index) })),
  );
  expect(Math.min(...ports)).toBeGreaterThanOrEqual(20_000);
  expect(Math.max(...ports)).toBeLessThan(60_000);
  expect(new Set(ports).size).toBeGreaterThan(195);
});

test("a lost peer that comes back is connected within the back-off", async () => {
  const network = testNetwork("back");
  const [first, second] = (await chain(2, network)) as [TestNode, TestNode];
  await until("both are connected", () => connectedAll([first, second]));
  const port = /\/tcp\/(\d+)/.exec(first.addresses()[0]!)?.[1];
  await first.stop();
  await until("it is missed", () => second.connected().length === 0);
  const again = await first.restart({ listen: [`/ip4/127.0.0.1/tcp/${port}`], bootstrap: [] });
  await until("it is back", () => connectedAll([again, second]), 10_000);
});

test("a node that was only dialled verifies and stores the addresses of its peers", async () => {
  const network = testNetwork("inbound");
  const [first, second] = (await chain(2, network)) as [TestNode, TestNode];
  await until("the caller's address is proven", () => first.ticketAddresses().length === 2);
  expect(first.ticketAddresses()[1]).toBe(second.addresses()[0]);
  expect(first.peers()).toMatchObject([{ peerId: second.self, direction: "inbound" }]);
  const again = await first.restart();
  await until("it calls by itself", () => again.connected().length === 1);
});

test("a node that stops right after it was dialled stores the address of its peer", async () => {
  const network = testNetwork("early");
  const [first, second] = (await chain(2, network)) as [TestNode, TestNode];
  await until("both are connected", () => connectedAll([first, second]));
  const [again] = (await restartAll([first])) as [TestNode];
  await until("it calls by itself", () => again.connected().length === 1);
  expect(again.peers()).toMatchObject([{ peerId: second.self, direction: "outbound" }]);
});

test("a member without a known address is searched at this machine's rendezvous port", async () => {
  const network = lowPortNetwork("nowhere");
  const first = await holder(network);
  const second = await node(network, { rendezvousPort: true });
  second.keepConnected([first.self]);
  await until("they met", () => connectedAll([first, second]));
});

test("ticket addresses are bounded and begin with the own ones", async () => {
  const nodes = await chain(4, testNetwork("tickets"));
  await until("all know all", () => connectedAll(nodes));
  const last = nodes.at(-1)!;
  await until("others are proven", () => last.ticketAddresses().length === 4);
  expect(last.ticketAddresses()[0]).toBe(last.addresses()[0]);
});

test("the wanted and the largest number of connections are respected", async () => {
  const few: Partial<NetDeps> = { connectionsMax: 2 };
  const hub = await node(testNetwork("limit"), few);
  const network = hub.options.network;
  const bootstrap = hub.addresses();
  const guests = await Promise.all(
    Array.from({ length: 4 }, () => node(network, { bootstrap, connectionsWanted: 1 })),
  );
  await until("the hub is full", () => hub.connected().length === 2);
  await until("the others were refused", () =>
    guests.some((guest) => (guest.metrics.read()["net.dials_failed"] ?? 0) > 1),
  );
  expect(hub.connected().length).toBeLessThanOrEqual(2);
});
