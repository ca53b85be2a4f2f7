/** The record of a testnet claims no fault that a command failed to apply. */
import { mkdirSync } from "node:fs";
import { expect, test } from "vitest";
import { identify } from "../../../../src/host/process/process-tree.ts";
import { changeClocks, wrongClocks } from "../../../../testnet/lab/processes/clock.ts";
import {
  changeNodes,
  changeRecord,
  nodeDir,
  readRecord,
} from "../../../../testnet/lab/record/testnet.ts";
import { runMain } from "../../run-command.ts";
import { stoppedTestnet } from "../../stopped-testnet.ts";

/** A daemon on record that runs, but does not answer. */
const deafDaemon = { process: identify(process.pid)!, socketPath: "none" };

test.for(["partition 1", "partition 1>0 --silent", "link 1 2 --stall", "link --clear", "heal"])(
  "%s leaves the earlier faults if a daemon does not apply it",
  async (words) => {
    const dir = stoppedTestnet();
    await runMain(["partition", "0", "--dir", dir]);
    await runMain(["link", "0", "1", "--stall", "--dir", dir]);
    const before = changeNodes(dir, [0], { ...deafDaemon, addresses: ["/ip4/127.0.0.1/tcp/1"] });
    await expect(runMain([...words.split(" "), "--dir", dir])).rejects.toMatchObject({
      code: "PARTIAL",
    });
    expect(readRecord(dir).record).toEqual(before);
  },
);

test("a daemon that is still starting does not fail a partition", async () => {
  const dir = stoppedTestnet(2);
  changeNodes(dir, [0], deafDaemon);
  await runMain(["partition", "0", "--dir", dir]);
  expect(readRecord(dir).record.partition).toEqual([[0], [1]]);
});

test("a node keeps its address if it cannot roam", async () => {
  const dir = stoppedTestnet();
  const gone = { pid: 2 ** 30, startedAt: "1" };
  const before = changeRecord(dir, (record) => ({
    ...record,
    netns: { holder: gone, cutBy: "nft" },
  }));
  await expect(runMain(["roam", "0", "--dir", dir])).rejects.toThrow("nsenter");
  expect(readRecord(dir).record).toEqual(before);
});

test("only the clocks that were changed are on record", async () => {
  const dir = stoppedTestnet();
  mkdirSync(nodeDir(dir, 0));
  await expect(changeClocks(dir, [0, 1], 5_000)).rejects.toThrow("ENOENT");
  expect(wrongClocks(readRecord(dir).record)).toEqual(["clock 0: +5s"]);
});
