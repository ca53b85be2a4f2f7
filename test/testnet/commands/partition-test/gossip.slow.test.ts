import { expect, test } from "vitest";
import { checkGossip } from "../../../../testnet/judge/traffic/gossip-check.ts";
import { coterieJson } from "../../../../harness/coterie-command.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { patient, startTestnet, Testnet } from "../../../support/testnet.ts";

test("the check after the last heal fails until gossip reaches every node", patient, async () => {
  const testnet = await startTestnet(2);
  await testnet.json("partition", "1");
  const failures = await checkGossip(testnet.live(), 2_000);
  expect(failures).toEqual([
    expect.stringMatching(/^event 0>1/),
    expect.stringMatching(/^put 0>1/),
  ]);
  await testnet.json("heal");
  expect(await checkGossip(testnet.live())).toEqual([]);
});

test("with --keep, the nodes outlive the command and still gossip", patient, async () => {
  const words = "testnet partition-test --split 1-1 --rounds 1 --for 1s --plain --keep".split(" ");
  words.push("--report", temporaryFolder());
  const { dir } = await coterieJson<{ dir: string }>(words, { dataDir: temporaryFolder() });
  const testnet = new Testnet(dir);
  expect(await checkGossip(testnet.live())).toEqual([]);
  expect(await testnet.json("down")).toMatchObject({ stopped: 2 });
});
