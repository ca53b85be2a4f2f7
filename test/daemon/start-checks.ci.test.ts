import { once } from "node:events";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openStore } from "../../src/host/store/store.ts";
import { openState } from "../../src/daemon/open-state.ts";
import { configSet, initNode, loadNode } from "../../src/daemon/setup.ts";
import { offlineDoctor } from "../../src/daemon/start-checks.ts";
import { metaKeys } from "../../src/state/storage/metadata.ts";
import { startChild } from "../support/child-process.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { slowTest } from "../../harness/suite.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { setMode } from "../support/file-mode.ts";
import { howToEnd } from "../../src/host/platform/shell.ts";

/** A node whose daemon has run and is stopped. */
async function stoppedNode(): Promise<string> {
  const dataDir = join(temporaryFolder(), "node");
  await initNode({ dataDir });
  await openState(await loadNode(dataDir)).store.close();
  return dataDir;
}

async function failures(dataDir: string): Promise<Record<string, string>> {
  const { checks } = await offlineDoctor(dataDir);
  const failed = checks.filter(({ verdict }) => verdict === "fail");
  return Object.fromEntries(failed.map((each) => [each.name, `${each.detail}; ${each.remedy}`]));
}

async function usedPort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

test("a daemon that can be started is only not running, and the checks leave nothing behind", async () => {
  const dataDir = await stoppedNode();
  const before = readdirSync(dataDir);
  expect(await failures(dataDir)).toEqual({ socket: expect.stringContaining("coterie up") });
  expect(readdirSync(dataDir).filter((name) => name !== "lock")).toEqual(
    before.filter((name) => name !== "lock"),
  );
});

const causes: Record<string, readonly [string, (dataDir: string) => unknown, RegExp]> = {
  "a wrong setting": [
    "config",
    (dataDir) => writeFileSync(join(dataDir, "config.toml"), "[network]\nlisten = true\n"),
    /config.toml:2: network.listen must be/,
  ],
  "a plugin that is not there": [
    "config",
    (dataDir) => configSet(dataDir, "plugins", "./none.js"),
    /cannot load the plugin .*; correct its path/,
  ],
  "a damaged key": [
    "store",
    (dataDir) => writeFileSync(join(dataDir, "identity.key"), "rubbish"),
    /identity.key: .*backup/,
  ],
  "a folder that others may enter": ["store", (dataDir) => setMode(dataDir, 0o755), /chmod 700/],
  "the store of another version": [
    "store",
    async (dataDir) => {
      const store = openStore(join(dataDir, "store"));
      store.transaction((tx) => tx.put(metaKeys.schema, Uint8Array.of(0, 99)));
      await store.close();
    },
    /schema version 99.*; run the version/,
  ],
  "a port that another program uses": [
    "ports",
    async (dataDir) =>
      configSet(dataDir, "network.listen", `/ip4/127.0.0.1/tcp/${await usedPort()}`),
    /cannot listen on .*EADDRINUSE.*; choose another/,
  ],
};
test.each(Object.keys(causes))("doctor names what prevents a start: %s", async (what) => {
  const [check, harm, says] = causes[what]!;
  const dataDir = await stoppedNode();
  await harm(dataDir);
  expect((await failures(dataDir))[check]).toMatch(says);
});

test("doctor names the process that has the data directory but does not answer", async () => {
  const dataDir = await stoppedNode();
  const daemon = startChild("host/data-dir/lock-child.ts", [dataDir]);
  daemon.say("go");
  await daemon.line((line) => line === "held");
  expect(await failures(dataDir)).toMatchObject({
    lock: expect.stringContaining(howToEnd(daemon.pid)),
  });
});

test("doctor in a folder that does not exist says that the first start creates it", async () => {
  const dataDir = join(temporaryFolder(), "none");
  rmSync(dataDir, { force: true });
  expect((await failures(dataDir))["data-dir"]).toContain("coterie up");
});

slowTest("restart leaves the daemon running until it could start again", async () => {
  const dataDir = await stoppedNode();
  const run = (...words: string[]) => coterie(words, { dataDir, endsWithinMs: 90_000 });
  const plugin = join(dataDir, "own.mjs");
  expect(await run("config", "set", "plugins", plugin)).toMatchObject({ code: 2 });
  writeFileSync(plugin, 'export const feature = { name: "own", start: () => ({}) };');
  await run("config", "set", "plugins", plugin);
  const { info } = await daemonOfTest({ dataDir });

  writeFileSync(plugin, "export const feature = {");
  expect((await run("restart")).err).toContain("keeps running: cannot load the plugin");
  await configSet(dataDir, "plugins", "");
  await configSet(dataDir, "network.websocket", String(await usedPort()));
  expect((await run("restart")).err).toContain("keeps running: cannot listen");

  // The daemon's own port is no obstacle.
  await configSet(dataDir, "network.websocket", info.addresses[0]?.split("/")[4] ?? "");
  expect((await run("restart")).err).not.toContain("keeps running");
});
