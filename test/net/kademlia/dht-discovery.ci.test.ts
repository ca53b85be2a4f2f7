import { generateKeyPair } from "@libp2p/crypto/keys";
import type { PeerId } from "@libp2p/interface";
import { peerIdFromPrivateKey } from "@libp2p/peer-id";
import { expect, onTestFinished, test } from "vitest";
import { DhtDiscovery } from "../../../src/net/kademlia/dht-discovery.ts";
import { systemClock, systemRandom } from "../../../src/host/system.ts";
import { Roster } from "../../../src/trust/roster.ts";
import { silentLog } from "../../../harness/silent-log.ts";
import { chain, connectedAll, insideOf, node, testNetwork, until } from "../fixture.ts";

test("ten nodes that each know only their predecessor find each other through the DHT", async () => {
  const nodes = await chain(10, testNetwork("chain"));
  await until("everyone has 5 connections", () => connectedAll(nodes, 5), 50_000);
  await until("everyone has all 9", () => connectedAll(nodes), 50_000);
  await until("the routing tables are full", () =>
    nodes.every((each) => each.dht().routingTableSize === 9),
  );
  expect(nodes.map((each) => each.dht().mode)).toEqual(nodes.map(() => "server"));
});

test("a node with enough connections only adds peers that it must keep, with addresses from others", async () => {
  const network = testNetwork("few");
  const first = await node(network, { connectionsWanted: 1 });
  const bootstrap = first.addresses();
  const far = await node(network, { bootstrap, connectionsWanted: 1 });
  const near = await node(network, { bootstrap, connectionsWanted: 1 });
  await until("both are connected to the first", () => first.peers().length === 2);
  await until("the routing table has both", () => first.dht().routingTableSize === 2);
  const key = insideOf(near).peerId.toMultihash().bytes;
  const lookup = insideOf(far).services.dht.getClosestPeers(key);
  for await (const event of lookup) if (event.name === "PATH_ENDED") break;
  expect(far.metrics.read()["net.dials_unwanted"]).toBeGreaterThan(0);
  expect([far.peers().length, near.peers().length]).toEqual([1, 1]);
  near.keepConnected([far.options.identity.peer]);
  await until("it is found", () => near.peers().length === 2, 10_000);
});

test("an address from a ticket is dialled until it answers", async () => {
  const network = testNetwork("late");
  const first = await node(network);
  const bootstrap = first.addresses();
  const listen = [bootstrap[0]!.split("/p2p/")[0]!];
  await first.stop();
  const second = await node(network, { bootstrap });
  await until("it was tried", () => (second.metrics.read()["net.dials_failed"] ?? 0) > 0);
  const late = await first.restart({ listen });
  await until("they are connected", () => connectedAll([late, second]), 10_000);
});

test("a member that names a peer with another kind of key does not end the search for others", async () => {
  const idOf = async (kind: "Ed25519" | "secp256k1"): Promise<PeerId> =>
    peerIdFromPrivateKey(await generateKeyPair(kind as "Ed25519"));
  const [self, neighbour, other] = [
    await idOf("Ed25519"),
    await idOf("Ed25519"),
    await idOf("Ed25519"),
  ];
  const named = [await idOf("secp256k1"), other].map((id) => [
    id.toString(),
    ["/ip4/127.0.0.1/tcp/1"],
  ]);
  const dialled: string[] = [];
  const roster = new Roster(new Uint8Array(32));
  const discovery = new DhtDiscovery({
    self: self.toString(),
    swarm: {
      findNode: async () => named,
      dial: async (addresses: string[]) => void dialled.push(addresses[0]!),
    },
    peers: {
      size: 1,
      names: () => [neighbour.toString()],
      isUp: () => false,
      onChange: () => undefined,
    },
    isUnwanted: (peer: string) => roster.isMember(peer),
    capacity: { sought: 5 },
    clock: systemClock,
    random: systemRandom,
    log: silentLog,
  } as never);
  onTestFinished(() => discovery.stop());
  discovery.start();
  await until(
    "the other one is dialled",
    () => dialled.some((address) => address.endsWith(other.toString())),
    3_000,
  );
});
