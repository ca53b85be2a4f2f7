import { valueBody } from "../../../../src/api/client/client.ts";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { waitUntil } from "../../../../src/host/wait.ts";
import type { LiveNode } from "../../../../testnet/lab/processes/nodes.ts";
import { leaveStartFaults } from "../../../../testnet/lab/faults/faults.ts";
import { readRecord } from "../../../../testnet/lab/record/testnet.ts";
import { launchDaemon } from "../../../../harness/daemon-process.ts";
import { patient, startTestnet } from "../../../support/testnet.ts";

const namespace = "default";

const put = ({ client }: LiveNode, key: string): Promise<unknown> =>
  client.request("PUT /v1/kv/{ns}/{key}", {
    ns: namespace,
    key,
    ...valueBody({ kind: "text", bytes: Buffer.from("v") }),
  });

const has = ({ client }: LiveNode, key: string): Promise<boolean> =>
  client.request("GET /v1/kv/{ns}/{key}", { ns: namespace, key }).then(
    () => true,
    () => false,
  );

const arrives = (node: LiveNode, key: string): Promise<boolean> =>
  waitUntil(() => has(node, key), { timeoutMs: 10_000 });

test(
  "a bridge reaches both sides, a one-way cut lets one direction through, and after heal all agree",
  patient,
  async () => {
    const testnet = await startTestnet(3);
    const [first, second, third] = testnet.live() as [LiveNode, LiveNode, LiveNode];

    await testnet.json("partition", "0-1", "1-2");
    expect((await first.client.request("GET /v1/faults")).blockedPeers).toEqual([
      third.node.peerId,
    ]);
    expect((await second.client.request("GET /v1/faults")).blockedPeers).toEqual([]);
    await put(first, "over the bridge");
    expect(await arrives(third, "over the bridge")).toBe(true);
    await testnet.json("heal");
    await testnet.json("converge");

    await testnet.json("partition", "0>1-2");
    await put(first, "unheard");
    await put(second, "heard");
    expect(await arrives(first, "heard")).toBe(true);
    expect(await arrives(third, "heard")).toBe(true);
    expect(await has(second, "unheard")).toBe(false);
    expect(await has(third, "unheard")).toBe(false);

    await testnet.json(
      "link",
      "0",
      "1",
      "--latency",
      "50ms",
      "--jitter",
      "10ms",
      "--rate",
      "1mbit",
    );
    const slow = { latencyMs: 50, jitterMs: 10, bitsPerSecond: 1e6 };
    const [one, two] = [first, second].map(({ node }) => node.peerId);
    expect((await first.client.request("GET /v1/faults")).links).toEqual([
      { peerId: two, ...slow },
    ]);
    expect((await second.client.request("GET /v1/faults")).links).toEqual([
      { peerId: one, stall: true },
    ]);
    await testnet.json("kill", "1");
    // the start fails unless the testnet replaces this file
    writeFileSync(join(second.node.dataDir, "start-faults.json"), "{");
    await testnet.json("start", "1");
    const returned = testnet.live()[1]!;
    await put(third, "after the restart");
    expect(await arrives(returned, "after the restart")).toBe(true);
    expect(await has(returned, "unheard")).toBe(false);
    expect((await returned.client.request("GET /v1/faults")).links).toEqual([
      { peerId: one, stall: true },
    ]);

    await testnet.json("heal");
    expect((await returned.client.request("GET /v1/faults")).links).toEqual([
      { peerId: one, ...slow },
    ]);
    await testnet.json("converge", "--timeout", "30s");
    for (const node of testnet.live()) expect(await has(node, "unheard")).toBe(true);
    expect((await testnet.run("status")).err).toContain("link 0 > 1: latency 50 ms");
    expect(await testnet.json("link", "--clear")).toEqual({ links: [] });
    expect((await first.client.request("GET /v1/faults")).links).toEqual([]);
  },
);

test("a daemon starts with the faults that were left for it", patient, async () => {
  const testnet = await startTestnet(2);
  const [first, second] = testnet.live() as [LiveNode, LiveNode];
  await testnet.json("partition", "0>1");
  await testnet.json("kill", "1");
  leaveStartFaults(second.node, readRecord(testnet.dir).record);
  const daemon = await launchDaemon({ dataDir: second.node.dataDir, words: ["--enable-faults"] });
  onTestFinished(() => daemon.kill());
  expect((await daemon.client.request("GET /v1/faults")).links).toEqual([
    { peerId: first.node.peerId, stall: true },
  ]);
  expect(existsSync(join(second.node.dataDir, "start-faults.json"))).toBe(false);
});
