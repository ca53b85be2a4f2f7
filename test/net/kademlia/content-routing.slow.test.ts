import { CID } from "multiformats/cid";
import { decode } from "multiformats/hashes/digest";
import { expect, test } from "vitest";
import { concatBytes } from "../../../src/core/codec.ts";
import { sha256 } from "../../../src/core/identity.ts";
import { codedError } from "../../support/coded-error.ts";
import {
  chain,
  connectedAll,
  insideOf,
  node,
  testNetwork,
  type TestNode,
  until,
} from "../fixture.ts";

const signal = (): AbortSignal => AbortSignal.timeout(20_000);

function hashOf(content: number): Uint8Array {
  return concatBytes(Uint8Array.of(0x12, 0x20), sha256(Uint8Array.of(content)));
}

const keyOf = (content: number): CID => CID.createV1(0x55, decode(hashOf(content)));

function recordsAt(keeper: TestNode, content: number): Promise<unknown[]> {
  const { providers } = insideOf(keeper).services.dht as unknown as {
    readonly providers: { getProviders(key: CID): Promise<unknown[]> };
  };
  return providers.getProviders(keyOf(content));
}

async function found(by: TestNode, hash: Uint8Array): Promise<string[]> {
  const names: string[] = [];
  for await (const peer of by.providers.find(hash, signal())) names.push(peer);
  return names.toSorted();
}

test("a provider is found by the others, not by itself, and can be reached without a connection", async () => {
  const nodes = await chain(4, testNetwork("provide"), () => ({ connectionsWanted: 2 }));
  await until("all have peers", () => connectedAll(nodes, 1));
  const [first, second, third, last] = nodes as [TestNode, TestNode, TestNode, TestNode];
  const known = (): boolean => nodes.every((each) => each.dht().routingTableSize > 0);
  await until("the DHT knows somebody", known);
  await first.providers.provide(hashOf(1), signal());
  await second.providers.provide(hashOf(1), signal());
  const finds = (by: TestNode) => expect.poll(() => found(by, hashOf(1)), { timeout: 20_000 });
  await finds(third).toEqual([first.self, second.self].toSorted());
  await finds(first).toEqual([second.self]);
  expect(await found(third, hashOf(2))).toEqual([]);
  // whoever was only heard of is dialled
  first.bulk.on("test", { handle: (channel) => void channel.end() });
  await finds(last).toContain(first.self);
  for (const connection of insideOf(last).getConnections()) {
    if (connection.remotePeer.toString() === first.self) await connection.close();
  }
  await until("they are apart", () => !last.connected().includes(first.self), 5_000);
  expect((await last.bulk.open(first.self, "test", signal())).transport).toBe("direct");
  await codedError(() => found(last, Uint8Array.of(1, 2)), "BAD_FORMAT");
});

test("the DHT has no record left to publish again of what was withdrawn", async () => {
  const nodes = await chain(2, testNetwork("withdraw"));
  const [first] = nodes as [TestNode];
  await until("the DHT knows somebody", () => first.dht().routingTableSize > 0);
  const records = () => recordsAt(first, 1);
  await first.providers.provide(hashOf(1), signal());
  expect(await records()).toHaveLength(1);
  first.providers.withdraw(hashOf(1));
  await expect.poll(records).toEqual([]);

  const providing = first.providers.provide(hashOf(1), signal());
  first.providers.withdraw(hashOf(1));
  await providing;
  await expect.poll(records).toEqual([]);
});

test("a record goes to four members at most, and the lookup of older releases finds it", async () => {
  const nodes = await chain(7, testNetwork("few"));
  await until("all are connected", () => connectedAll(nodes, 6));
  const [first, ...others] = nodes as [TestNode, ...TestNode[]];
  const audiences = [
    ["closest", 4],
    ["neighbours", 4],
    ["nobody", 0],
  ] as const;
  for (const [index, [audience, copies]] of audiences.entries()) {
    // A new mesh still closes duplicate connections, and a record may go down with one.
    const records = async () => {
      await first.providers.provide(hashOf(index), signal(), audience);
      return (await Promise.all(others.map((each) => recordsAt(each, index)))).flat();
    };
    await expect.poll(records).toHaveLength(copies);
    const { contentRouting } = insideOf(others[0]!);
    const lookup = () => contentRouting.findProviders(keyOf(index), { signal: signal() });
    await expect
      .poll(() => Array.fromAsync(lookup(), ({ id }) => id.toString()))
      .toEqual([first.self]);
  }
});

test("dials that libp2p makes by itself are counted, and a reused connection is not", async () => {
  const network = testNetwork("counted");
  const first = await node(network);
  const second = await node(network);
  let opened = 0;
  insideOf(first).addEventListener("connection:open", ({ detail }) => {
    if (detail.direction === "outbound") opened++;
  });
  await first.dial(second.addresses(), signal());
  await first.dial(second.addresses(), signal());
  await expect.poll(() => (first.metrics.read()["net.dials_ok"] ?? 0) - opened).toBe(0);
  await insideOf(first).dial(insideOf(second).peerId, { force: true });
  await expect.poll(() => (first.metrics.read()["net.dials_ok"] ?? 0) - opened).toBe(0);
});
