/** The guards hook into libp2p, gossipsub and kad-dht. Each case also runs on a clear link, so an update that bypasses a hook fails here. */
import { describe, expect, test } from "vitest";
import { sha256 } from "../../src/core/identity.ts";
import type { Gate } from "../../src/core/ports.ts";
import { carelessGate } from "../../sim/trust.ts";
import { network as trustNetwork } from "../../harness/trust.ts";
import { insideOf, node, testIdentity, testNetwork, type TestNode, until } from "./fixture.ts";

const { signal } = new AbortController();

/** The server is modified: it guards nothing, so only the laptop's guards count. */
async function pair(isClear: boolean) {
  const network = testNetwork("blind", { id: trustNetwork });
  const [own, theirs] = [testIdentity(), testIdentity()];
  const gate: Gate = {
    ...carelessGate(network.id, own),
    isClear: () => isClear,
    isUntrusted: (peer) => !isClear && peer === theirs.peer,
  };
  const server = await node(network, { identity: theirs, gate: carelessGate(network.id, theirs) });
  const laptop = await node(network, { identity: own, gate, bootstrap: server.addresses() });
  await until("connected", () => laptop.connected().length + server.connected().length === 2);
  return { laptop, server, members: `/coterie/${network.id.toHex()}/members` };
}

async function reaches(from: TestNode, to: TestNode, purpose: string): Promise<boolean> {
  const stop = to.bulk.on(purpose, { handle: (channel) => void channel.end() });
  const [opened] = await Promise.allSettled([from.bulk.open(to.self, purpose, signal)]);
  stop();
  return opened.status === "fulfilled";
}

describe.each([
  ["clear", true],
  ["blind", false],
])("on a %s link", (_kind, isClear) => {
  test("a new protocol works in either direction only if it is clear", async () => {
    const { laptop, server } = await pair(isClear);
    for (const [from, to] of [
      [laptop, server],
      [server, laptop],
    ].map((ends) => ends.map(insideOf))) {
      await to!.handle("/new/1.0.0", (stream) => void stream.send(Uint8Array.of(7)));
      const read = async () => {
        const stream = await from!.dialProtocol(to!.peerId, "/new/1.0.0");
        return (await stream[Symbol.asyncIterator]().next()).done !== true;
      };
      expect(await read().catch(() => false)).toBe(isClear);
    }
  });

  test("a channel opens only for a listed purpose, and towards the listed end", async () => {
    const { laptop, server } = await pair(isClear);
    const ways = async (purpose: string) => [
      await reaches(laptop, server, purpose),
      await reaches(server, laptop, purpose),
    ];
    expect(await ways("/new/1.0.0")).toEqual([isClear, isClear]);
    expect(await ways("/coterie/keeper/1.0.0")).toEqual([true, true]);
    expect(await ways("/coterie/health/1.0.0")).toEqual([true, isClear]);
    expect(await ways("tunnel")).toEqual([isClear, true]);
  });

  test("a new topic is heard only if it is clear, and that of the members always", async () => {
    const { laptop, members, server } = await pair(isClear);
    const heard = new Map([laptop, server].map((each) => [each, [] as string[]]));
    for (const [each, topics] of heard) {
      each.pubsub.onMessage((topic) => (topics.push(topic), "accept"));
      for (const topic of ["/new", members]) each.pubsub.subscribe(topic);
    }
    const knows = (each: TestNode) =>
      each.pubsub.topics().some(({ topic, subscribers }) => topic === members && subscribers > 0);
    await until("subscribed", () => knows(laptop) && knows(server));
    const router = insideOf(laptop).services.gossip;
    const message = { topic: "/new", data: Uint8Array.of(9) };
    router.sendRpc(server.self, { subscriptions: [], messages: [message] });
    router.sendRpcInBatch(new Set([server.self]), {
      subscriptions: [],
      messages: [{ ...message, data: Uint8Array.of(10) }],
    });
    insideOf(server).services.gossip.sendRpc(laptop.self, {
      subscriptions: [],
      messages: [{ ...message, data: Uint8Array.of(11) }],
    });
    for (const [at, each] of [laptop, server].entries())
      for (const topic of ["/new", members]) await each.pubsub.publish(topic, Uint8Array.of(at));
    await until("heard", () => [...heard.values()].every((topics) => topics.includes(members)));
    const counts = [...heard.values()].map((all) => all.filter((each) => each === "/new").length);
    expect(counts).toEqual(isClear ? [2, 3] : [0, 0]);
  });

  test("the DHT has records of content only if it is clear", async () => {
    const { laptop, server } = await pair(isClear);
    const multihash = (byte: number) => Uint8Array.of(0x12, 32, ...sha256(Uint8Array.of(byte)));
    const [own, theirs] = [multihash(1), multihash(2)];
    await laptop.providers.provide(own, signal, "neighbours");
    await server.providers.provide(theirs, signal, "nobody");
    const found = async (asker: TestNode, hash: Uint8Array) =>
      (await Array.fromAsync(asker.providers.find(hash, signal))).length > 0;
    await expect
      .poll(async () => [await found(server, own), await found(laptop, theirs)])
      .toEqual([isClear, isClear]);
  });
});
