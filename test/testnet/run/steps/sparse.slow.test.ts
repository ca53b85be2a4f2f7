import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { type Testnet, testnet } from "../../../../testnet/index.ts";
import { coterieJson } from "../../../../harness/coterie-command.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient } from "../../../support/testnet.ts";

const names = Array.from({ length: 16 }, (_, index) => `node-${index}`);
const soon = { timeout: 90_000, interval: 1_000 };

type Pair = { readonly from: string; readonly to: string; readonly links: number };

/** Returns two nodes with the longest of all shortest paths between them. */
function farthestPair(peersOf: ReadonlyMap<string, readonly string[]>): Pair {
  const pairs = names.flatMap((from) => {
    const reached = new Map([[from, 0]]);
    for (const [name, links] of reached)
      for (const peer of peersOf.get(name) ?? [])
        if (!reached.has(peer)) reached.set(peer, links + 1);
    return Array.from(reached, ([to, links]) => ({ from, to, links }));
  });
  return pairs.toSorted((a, b) => b.links - a.links)[0]!;
}

async function farthestPairOf(net: Testnet): Promise<Pair> {
  const gossipOf = async (name: string): Promise<[string, string[]]> => {
    const { peers } = await net.client(name).client.request("GET /v1/gossip");
    return [name, peers.map((peer) => peer.name!)];
  };
  return farthestPair(new Map(await Promise.all(names.map(gossipOf))));
}

/** A path of four links has three peers to ask. Spare links first have to close, and one set of keys in a thousand leaves no such path. */
async function wideTestnet(draws = 2): Promise<Testnet> {
  const net = await testnet({ nodes: names.length, sparse: true });
  try {
    await vi.waitUntil(async () => (await farthestPairOf(net)).links >= 4, soon);
    return net;
  } catch (error) {
    await net[Symbol.asyncDispose]();
    if (draws === 1) throw error;
    return wideTestnet(draws - 1);
  }
}

test(
  "in a sparse testnet, lookups take hops, and find members and providers",
  patient,
  async () => {
    await using net = await wideTestnet();
    const find = (from: string, member: string) =>
      net.client(from).client.request("POST /v1/dht/find", { json: { member } });

    const longestLookup = async () => {
      const pair = await farthestPairOf(net);
      return pair.links < 4 ? [] : (await find(pair.from, pair.to)).steps;
    };
    await expect
      .poll(
        async () => (await longestLookup()).find(({ addresses }) => addresses?.length)?.hop ?? 0,
        soon,
      )
      .toBeGreaterThanOrEqual(3);

    for (const [index, member] of names.entries()) {
      const { steps, connected } = await find(names[(index + 1) % names.length]!, member);
      expect(connected, member).toBe(true);
      expect(
        steps.some(({ addresses }) => addresses?.length),
        member,
      ).toBe(true);
      for (const { hop, namedBy } of steps) {
        const namer = steps.find(({ peerId }) => peerId === namedBy?.peerId);
        expect(hop).toBe((namer?.hop ?? 0) + 1);
      }
    }

    const file = join(temporaryFolder(), "note.txt");
    writeFileSync(file, "hello");
    const run = (node: number, ...words: string[]) =>
      coterieJson(words, { dataDir: net.dataDir(node) });
    await run(5, "share", "add", file, "--copies", "1");
    await net.converge();
    await run(9, "share", "get", "note.txt", "--output", `${file}.copy`);
    for (const name of names) {
      const search = () =>
        net.client(name).client.request("GET /v1/files/{what}/providers", { what: "note.txt" });
      await expect
        .poll(async () => (await search()).providers, soon)
        .toEqual(
          expect.arrayContaining([
            expect.objectContaining({ name: "node-5", isHolder: true }),
            expect.objectContaining({ name: "node-9", inDht: true, isHolder: false }),
          ]),
        );
    }
  },
);
