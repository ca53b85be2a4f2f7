import { expect, test } from "vitest";
import { concatBytes } from "../../../src/core/codec.ts";
import { sha256 } from "../../../src/core/identity.ts";
import { framesOf } from "../../../src/net/nat/messages.ts";
import { partProtocol } from "../../../src/net/protocol-ids.ts";
import type { NetDeps } from "../../../src/net/network.ts";
import {
  chain,
  connectedAll,
  insideOf,
  node,
  testIdentity,
  testNetwork,
  type TestNode,
  until,
} from "../fixture.ts";

const signal = (): AbortSignal => AbortSignal.timeout(20_000);
const large = { connectionsWanted: 0, roster: { size: () => 100, isJoining: () => false } };
const isLinked = (a: TestNode, b: TestNode): boolean => a.connected().includes(b.self);

function introduce(nodes: readonly TestNode[]): void {
  for (const each of nodes) for (const { self } of nodes) each.setPresence(self, "live");
}

/** Nodes that seek no connection beyond the one to `hub`. */
async function guests(
  hub: TestNode,
  length: number,
  changes: Partial<NetDeps> = {},
): Promise<TestNode[]> {
  const options = { bootstrap: hub.addresses(), connectionsWanted: 1, ...changes };
  return Promise.all(Array.from({ length }, () => node(hub.options.network, options)));
}

async function ask(from: TestNode, to: TestNode, ...request: number[]): Promise<number> {
  const frames = framesOf(await insideOf(from).dialProtocol(insideOf(to).peerId, partProtocol));
  await frames.write(Uint8Array.from(request));
  const answer = (await frames.read()).get(0);
  await frames.unwrap().close();
  return answer;
}

test("the founder of a large group sheds links by agreement, and all can still find and reach each other", async () => {
  const founder = await node(testNetwork("sparse"), large);
  const downs: unknown[] = [];
  const others = await guests(founder, 13, large);
  const all = [founder, ...others];
  await until("all have joined", () => founder.connected().length === 13);
  for (const each of all) each.onPeer((_peer, up, isAgreed) => void (up || downs.push(isAgreed)));
  introduce(all);
  await until("the founder has few links", () => founder.connected().length <= 8, 60_000);
  expect(new Set(downs)).toEqual(new Set([true]));

  const far = others.find((each) => !isLinked(founder, each))!;
  far.onSync((channel) => void channel.close());
  await founder.openSync(far.self, signal());
  const hash = concatBytes(Uint8Array.of(0x12, 0x20), sha256(Uint8Array.of(1)));
  const seeker = others.find((each) => each !== far && !isLinked(far, each))!;
  await far.providers.provide(hash, signal());
  await expect
    .poll(() => Array.fromAsync(seeker.providers.find(hash, signal())), { timeout: 20_000 })
    .toEqual([far.self]);
});

test("a connection that arrives after the agreement and closes last is no failure", async () => {
  const hub = await node(testNetwork("latecomer"), { connectionsWanted: 1 });
  const [leaving] = (await guests(hub, 3)) as [TestNode];
  await until("all have joined", () => hub.connected().length === 3);
  const downs: unknown[] = [];
  hub.onPeer((_peer, up, isAgreed) => void (up || downs.push(isAgreed)));
  const atHub = () => insideOf(hub).getConnections(insideOf(leaving).peerId);
  await expect.poll(() => ask(leaving, hub, 0)).toBe(1);
  const agreed = [...insideOf(leaving).getConnections(insideOf(hub).peerId)];
  const agreedAtHub = [...atHub()];

  const latecomer = await insideOf(leaving).dial(insideOf(hub).getMultiaddrs(), { force: true });
  await until("the hub has it", () => atHub().some((each) => !agreedAtHub.includes(each)));
  await Promise.all(agreed.map((each) => each.close()));
  await until("it is the last", () => !atHub().some((each) => agreedAtHub.includes(each)));
  await latecomer.close();
  await expect.poll(() => downs[0]).toBe(true);
});

test("a node agrees to close only a link that it can spare", async () => {
  const hub = await node(testNetwork("spare"), { connectionsWanted: 1 });
  const [kept, busy, idle] = (await guests(hub, 3)) as [TestNode, TestNode, TestNode];
  await until(
    "all have joined",
    () => hub.connected().length === 3 && connectedAll([kept, busy, idle], 1),
  );
  hub.keepConnected([kept.self], "voters");
  hub.bulk.on("test", { handle: () => undefined });
  await busy.bulk.open(hub.self, "test", signal());
  await expect(ask(idle, hub, 2)).rejects.toThrow(/reset|EOF/);
  expect(await ask(hub, idle, 1), "its only link").toBe(0);
  await expect.poll(() => ask(idle, hub, 0), { timeout: 20_000 }).toBe(1);
  expect([await ask(kept, hub, 1), await ask(busy, hub, 1)]).toEqual([0, 0]);
});

test("a full node lets a newcomer in and refers it to another member", async () => {
  const hub = await node(testNetwork("full"), { connectionsWanted: 1, connectionsMax: 10 });
  const members = await guests(hub, 9);
  hub.keepConnected(members.map(({ self }) => self));
  await until("it is full", () => hub.connected().length === 9);
  const [newcomer] = (await guests(hub, 1)) as [TestNode];
  await until("the newcomer is in", () => isLinked(newcomer, hub));
  for (const { self } of members) newcomer.setPresence(self, "live");
  await until("it has moved on", () => newcomer.metrics.read()["net.parted"] === 1);
  expect(members.some((each) => isLinked(newcomer, each))).toBe(true);
});

test("a member that moved is found several hops away", async () => {
  const nodes = await chain(4, testNetwork("moved"), () => ({ connectionsWanted: 1 }));
  const [first, last] = [nodes[0]!, nodes[3]!];
  const [member] = (await guests(first, 1)) as [TestNode];
  await until("it has joined", () => isLinked(first, member));
  await member.stop();
  const [moved] = (await guests(last, 1, { identity: member.options.identity })) as [TestNode];
  await until("it is back", () => isLinked(last, moved));
  await until("each knows the next", () =>
    nodes.slice(1).every((each) => each.dht().routingTableSize >= 2),
  );
  introduce([...nodes, moved]);
  await first.ping(moved.self, signal());
  expect(isLinked(first, moved)).toBe(true);
});

test("a failed member is dialled although no link to it was lost", async () => {
  const hub = await node(testNetwork("absent"), { connectionsWanted: 1 });
  const [one, other] = (await guests(hub, 2)) as [TestNode, TestNode];
  await until("both have joined", () => hub.connected().length === 2 && isLinked(one, hub));
  for (let count = 0; count < 11; count++) one.setPresence(testIdentity().peer, "live");
  one.setPresence(other.self, "absent");
  await until("they are connected", () => isLinked(one, other));
});
