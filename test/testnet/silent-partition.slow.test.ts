import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { logPath } from "../../testnet/processes/launch.ts";
import type { LiveNode } from "../../testnet/processes/nodes.ts";
import { changeRecord } from "../../testnet/record/testnet.ts";
import { buildRelease } from "../releases/build.ts";
import { coterieJson } from "../support/coterie-command.ts";
import { namespacesRefusal } from "../support/namespaces.ts";
import { patient, startTestnet, Testnet } from "../support/testnet.ts";
import { Model } from "./acknowledged-writes.ts";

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

/** The log also has the failures that were too short for polling. */
function everFailed({ node }: LiveNode, sinceByte: number): string[] {
  const lines = readFileSync(logPath(node.dataDir)).subarray(sinceByte).toString().split("\n");
  const failures = lines.filter(
    (line) => /member status changed/.test(line) && /failed/.test(line),
  );
  return [...new Set(failures.flatMap((line) => line.match(/node-\d/g) ?? []))].toSorted();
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
    expect((await testnet.run("status")).err).toContain("cut: 0-1 | 1-2 (silent)");

    await testnet.json("heal");
    await expect.poll(() => peersOf(first), polling).toContain("node-2");
    await untilAllAlive(testnet.live());
    expect(await testnet.json("status")).not.toHaveProperty("silent");

    await testnet.json("partition", "0", "--silent");
    await testnet.json("partition", "0");
    expect(await peersOf(first)).toEqual([]);
  },
);

test(
  "a group mixed with 0.5.0 detects dropped packets, blames only the other side, and heals",
  patient,
  async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    const testnet = new Testnet();
    const up = ["testnet", "up", "-n", "4", "--net", "netns", "--dir", testnet.dir];
    await coterieJson(up, { build: buildRelease("db03673"), endsWithinMs: 120_000 });
    // Routes drop the packets, as on a machine without nftables.
    changeRecord(testnet.dir, (record) => ({
      ...record,
      netns: { ...record.netns!, cutBy: "route" },
    }));
    await testnet.json("kill", "1,3");
    await testnet.json("start", "1,3"); // with the current build
    const nodes = testnet.live();
    for (const node of nodes) await expect.poll(() => peersOf(node), polling).toHaveLength(3);
    await untilAllAlive(nodes);
    const logged = nodes.map(({ node }) => readFileSync(logPath(node.dataDir)).length);

    await testnet.json("partition", "0-1", "2-3", "--silent");
    const model = new Model("default");
    for (const live of nodes) await model.put(live, live.node.name, "1");
    const left = ["node-0", "node-1"];
    const right = ["node-2", "node-3"];
    const otherSides = [right, right, left, left];
    const failed = (): Promise<string[][]> =>
      Promise.all(nodes.map((node) => membersWith(node, "failed")));
    await expect.poll(failed, polling).toEqual(otherSides);
    await expect.poll(() => peersOf(nodes[1]!), polling).toEqual(["node-0"]);
    await expectTimeout(nodes[1]!, nodes[2]!);

    await testnet.json("heal");
    await untilAllAlive(nodes);
    await testnet.json("converge", "--timeout", "120s");
    for (const { client } of nodes) {
      const { items } = await client.request("GET /v1/kv/{ns}", { ns: "default" });
      expect(new Map(items.map(({ key, value }) => [key, value]))).toEqual(model.content());
    }
    expect(nodes.map((node, at) => everFailed(node, logged[at]!))).toEqual(otherSides);
  },
);
