import { expect, test } from "vitest";
import { checkGossip, requireGossip } from "../../../testnet/partition-test/gossip.ts";
import { patient, startTestnet } from "../../support/testnet.ts";

test("the check after the last heal fails until gossip reaches every node", patient, async () => {
  const testnet = await startTestnet(2);
  await testnet.json("partition", "1");
  const failures = await checkGossip(testnet.live(), 2_000);
  expect(failures).toEqual([
    expect.stringMatching(/^event 0>1/),
    expect.stringMatching(/^put 0>1/),
  ]);
  expect(() => requireGossip(failures)).toThrow("gossip does not work after the last heal");
  await testnet.json("heal");
  expect(await checkGossip(testnet.live())).toEqual([]);
});
