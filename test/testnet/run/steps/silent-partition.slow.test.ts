import { expect, test } from "vitest";
import type { LiveNode } from "../../../../testnet/lab/processes/nodes.ts";
import { patient, startTestnet } from "../../../support/testnet.ts";

const polling = { timeout: 120_000, interval: 250 };
const timedOut: unknown = expect.stringMatching(/in time|no answer/);

async function membersWith({ client }: LiveNode, status: "alive" | "failed"): Promise<string[]> {
  const { members } = await client.request("GET /v1/members");
  return members.flatMap((member) => (member.status === status ? member.name : [])).toSorted();
}

async function peersOf({ client }: LiveNode): Promise<(string | null)[]> {
  const { peers } = await client.request("GET /v1/peers");
  return peers.map(({ name }) => name);
}

/** Pings in vain, and returns why each kind of path failed. */
async function failedPaths(
  { client }: LiveNode,
  { node }: LiveNode,
): Promise<Record<string, string>> {
  const member = node.name;
  await expect(
    client.request("POST /v1/ping", { json: { member }, timeoutMs: 60_000 }),
  ).rejects.toBeInstanceOf(Error);
  const reply = await client.request("GET /v1/failed-paths", { query: { member } });
  return Object.fromEntries(reply.failedPaths.map(({ path, reason }) => [path, reason]));
}

/** Dials without the peer id, with which the dial could join one through a relay. */
async function expectTimeout({ client }: LiveNode, { node }: LiveNode): Promise<void> {
  const address = node.addresses[0]!.replace(/\/p2p\/.*/, "");
  const dial = client.request("POST /v1/dial", {
    json: { addresses: [address] },
    timeoutMs: 60_000,
  });
  await expect(dial, address).rejects.toMatchObject({ code: "TIMEOUT" });
}

async function untilAllAlive(nodes: readonly LiveNode[]): Promise<void> {
  for (const node of nodes) {
    await expect.poll(() => membersWith(node, "alive"), polling).toHaveLength(nodes.length);
  }
}

test(
  "a silent partition hides a crash, lets dials time out, and survives a restart",
  patient,
  async () => {
    const testnet = await startTestnet(3);
    const [first, bridge, last] = testnet.live() as [LiveNode, LiveNode, LiveNode];
    await expect.poll(() => peersOf(first), polling).toContain("node-2");

    await testnet.json("partition", "--silent", "0-1", "1-2");
    process.kill(last.node.process!.pid, "SIGKILL");
    await expect.poll(() => peersOf(bridge), polling).not.toContain("node-2");
    expect(await peersOf(first)).toContain("node-2");
    await expect.poll(() => peersOf(first), polling).not.toContain("node-2");
    await expect.poll(() => failedPaths(first, last), polling).toMatchObject({ direct: timedOut });

    await testnet.json("start", "2");
    const returned = testnet.live()[2]!;
    await expect.poll(() => peersOf(returned), polling).toEqual(["node-1"]);
    await expectTimeout(returned, first);
    await expect
      .poll(() => failedPaths(returned, first), polling)
      .toMatchObject({ direct: timedOut, relayed: timedOut });
    expect(await peersOf(first)).toEqual(["node-1"]);
    expect((await testnet.run("status")).err).toContain("partition: 0-1 | 1-2 (silent)");

    await testnet.json("heal");
    await expect.poll(() => peersOf(first), polling).toContain("node-2");
    await untilAllAlive(testnet.live());
    expect(await testnet.json("status")).not.toHaveProperty("silent");

    await testnet.json("partition", "0", "--silent");
    await testnet.json("partition", "0");
    expect(await peersOf(first)).toEqual([]);
  },
);
