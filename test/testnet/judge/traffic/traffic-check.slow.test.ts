import { expect, onTestFinished, test } from "vitest";
import type { LiveNode } from "../../../../testnet/lab/processes/nodes.ts";
import { probePut } from "../../../../testnet/judge/traffic/gossip-probes.ts";
import { PairProbes } from "../../../../testnet/judge/traffic/pair-probes.ts";
import {
  allProbes,
  checkTraffic,
  gossipProbes,
  trafficFailures,
} from "../../../../testnet/judge/traffic/traffic-check.ts";
import { startTestnet } from "../../../support/testnet.ts";

test(
  "a third member carries nothing but gossip for two that refuse each other",
  { timeout: 240_000 },
  async () => {
    const testnet = await startTestnet(3);
    const pairs = new PairProbes();
    onTestFinished(() => pairs.close());
    const directions = [{ from: testnet.live()[0]!, to: testnet.live()[1]! }];
    expect(trafficFailures(await checkTraffic(allProbes(pairs), directions, 60_000))).toEqual([]);

    await testnet.json("partition", "0,2", "1,2");
    expect(trafficFailures(await checkTraffic(gossipProbes, directions, 60_000))).toEqual([]);
    const results = await checkTraffic(allProbes(pairs), directions, 5_000);
    const failed = results.filter(({ failure }) => failure !== null).map(({ kind }) => kind);
    expect(failed).toEqual(expect.arrayContaining(["private", "folder", "share", "service"]));
  },
);

test("a put that arrives by reconciliation does not count", async () => {
  const deadline = new AbortController();
  const request = (route: string): Promise<unknown> => {
    if (route.startsWith("GET /v1/trace")) deadline.abort();
    return Promise.resolve({ members: [{ peerId: "peer", via: "reconciliation" }] });
  };
  const node = { node: { peerId: "peer" }, client: { request } } as unknown as LiveNode;
  await expect(probePut({ from: node, to: node }, deadline.signal)).rejects.toThrow(
    "one by reconciliation",
  );
});
