/** Deposits between real daemons. `COTERIE_TEST_ROUNDS` sets how many authors are destroyed. */
import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { NodeClient } from "../../../src/client/node-client.ts";
import { loadNode } from "../../../src/daemon/setup.ts";
import { buildRelease } from "../../releases/build.ts";
import { untilEqual } from "../../releases/network.ts";
import { daemonOfTest } from "../../support/daemon-of-test.ts";
import { connected, joining } from "../../support/daemon-pair.ts";
import { type DaemonProcess, root, until } from "../../support/daemon-process.ts";
import { freePort } from "../../support/free-port.ts";
import { leaveDeposit } from "../../support/left-deposit.ts";
import { namedDaemons } from "../../support/named-daemons.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const rounds = Number(process.env["COTERIE_TEST_ROUNDS"] ?? 100);

const put = ({ client }: DaemonProcess, key: string, value: string, copies = 1) =>
  new NodeClient(client).put("default", key, value, { copies });
const get = ({ client }: DaemonProcess, key: string) => new NodeClient(client).get("default", key);
const countOf = async ({ client }: DaemonProcess, outcome: "confirmed" | "failed" | "redeemed") =>
  (await client.status()).counters[`durability.deposits_${outcome}`] ?? 0;

async function untilDeposited(author: DaemonProcess): Promise<void> {
  await until("a deposit is confirmed", async () => {
    await put(author, "probe", "v");
    return (await countOf(author, "confirmed")) > 0;
  });
}

/** A member whose data directory can be replaced by one from before all puts. */
async function startMember(words: string[] = []) {
  const dataDir = temporaryFolder();
  const empty = temporaryFolder();
  const plugins = [join(root, "test/support/withhold-gossip.ts")];
  writeFileSync(join(dataDir, "config.toml"), `plugins = ${JSON.stringify(plugins)}`, {
    mode: 0o600,
  });
  const listen = ["--listen", `/ip4/127.0.0.1/tcp/${await freePort()}`];
  return {
    daemon: await daemonOfTest({ dataDir, words: [...listen, ...words] }),
    async restart() {
      this.daemon = await daemonOfTest({ dataDir, words: listen });
    },
    async stopAndSave() {
      this.daemon.askToStop();
      await this.daemon.ended;
      cpSync(dataDir, empty, { recursive: true });
    },
    destroy() {
      rmSync(dataDir, { recursive: true });
      mkdirSync(dataDir, { mode: 0o700 });
      cpSync(empty, dataDir, { recursive: true });
    },
  };
}

test(
  "a put with one copy outlives a kill of both daemons and the loss of its author",
  { timeout: (rounds + 2) * 60_000 },
  async () => {
    let author = await startMember();
    let holder = await startMember(await joining(author.daemon));
    await untilEqual([author.daemon, holder.daemon]);
    await Promise.all([author.stopAndSave(), holder.stopAndSave()]);
    await Promise.all([author.restart(), holder.restart()]);
    let redeemingRounds = 0;
    for (let round = 0; round < rounds; round++) {
      await connected(author.daemon, holder.daemon);
      await untilDeposited(author.daemon);
      await untilEqual([author.daemon, holder.daemon]);
      // A lone put has its own batch, and a run shares an open one. In every third round, gossip races the kill.
      const keys = Array.from({ length: round % 2 === 0 ? 1 : 12 }, (_, at) => `${round}/${at}`);
      const value = round % 3 === 2 ? "gossiped" : "withheld";
      for (const key of keys) await put(author.daemon, key, value);
      await Promise.all([author.daemon.kill(), holder.daemon.kill()]);
      author.destroy();
      await Promise.all([author.restart(), holder.restart()]);
      if ((await countOf(holder.daemon, "redeemed")) > 0) redeemingRounds++;
      for (const key of keys) expect(await get(holder.daemon, key), key).toBe(value);
      // A node that has just redeemed takes no deposits for a while.
      [author, holder] = [holder, author];
    }
    console.info(`deposits were redeemed in ${redeemingRounds} of ${rounds} rounds`);
    expect(redeemingRounds).toBeGreaterThanOrEqual(rounds / 3);
  },
);

test("a 0.6.0 member accepts a redeemed deposit, and its group converges without new ones", async () => {
  const group = await namedDaemons(["ann", "bob"], { old: buildRelease("65b09879") });
  const { daemons, folder, output, run, start, stop } = group;
  const ann = daemons.get("ann")!;
  await untilDeposited(ann);
  await stop("bob");
  const { identity } = await loadNode(join(folder, "ann"));
  await leaveDeposit(await loadNode(join(folder, "bob")), identity);
  expect(await output("bob", "downgrade 0.6.0")).toContain("crashed");
  await start("bob");
  expect(await countOf(daemons.get("bob")!, "redeemed")).toBe(1);
  await run("bob", "downgrade 0.6.0");

  await start("old", await joining(ann));
  const all = [...daemons.values()];
  await untilEqual(all);
  expect(await get(daemons.get("old")!, "held")).toBe("v");
  const counts = () =>
    Promise.all(all.flatMap((each) => [countOf(each, "confirmed"), countOf(each, "failed")]));
  const before = await counts();
  for (const [name, author] of daemons) {
    await put(author, name, "one copy");
    await put(author, name, "two copies", 2);
    for (const each of all) expect(await get(each, name)).toBe("two copies");
  }
  await untilEqual(all);
  expect(await counts()).toEqual(before);
  for (const { client } of all)
    expect((await client.status()).counters).not.toHaveProperty(["peers.penalized"]);
});
