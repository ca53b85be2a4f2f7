/** The handshake of this build with the real programs of earlier releases. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { decodeTicket, encodeTicket } from "../../src/core/ticket.ts";
import { coterieJson } from "../support/coterie-command.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { connected, joining } from "../support/daemon-pair.ts";
import { type DaemonProcess, root, until } from "../support/daemon-process.ts";
import { namespacesRefusal } from "../support/namespaces.ts";
import { distantAddress } from "../support/tcp-proxy.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { Testnet } from "../support/testnet.ts";
import { buildRelease } from "./build.ts";
import { untilEqual } from "./network.ts";

vi.setConfig({ testTimeout: 600_000 });

async function handshakeCheck({ client }: DaemonProcess) {
  const { checks } = await client.request("GET /v1/doctor");
  return checks.find(({ name }) => name === "handshake")!.detail;
}

describe.each(["94175fe", "4a53f3e"])("%s", (release) => {
  test("joins and is joined over a link with a round trip of a second", async () => {
    const builds = [buildRelease(release), root];
    const joinOver = async ([first, second]: string[]) => {
      const host = await daemonOfTest({ build: first!, dataDir: temporaryFolder() });
      const ticket = decodeTicket((await host.client.invite()).ticket);
      const address = await distantAddress(ticket.addresses[0]!, 500);
      const words = ["--join", encodeTicket({ ...ticket, addresses: [address] })];
      const guest = await daemonOfTest({ build: second!, dataDir: temporaryFolder(), words });
      await untilEqual([host, guest]);
      expect((await guest.client.request("GET /v1/peers")).peers).toMatchObject([{ address }]);
    };
    await Promise.all([joinOver(builds), joinOver(builds.toReversed())]);
  });

  test("reconnects after an upgrade and a rollback, and once upgraded where legacy is off", async () => {
    const [build, dataDir] = [buildRelease(release), temporaryFolder()];
    let host = await daemonOfTest({ dataDir: temporaryFolder() });
    await untilEqual([host, await daemonOfTest({ build, dataDir, words: await joining(host) })]);
    const stop = () => coterieJson(["down"], { dataDir });
    await stop();
    expect(await handshakeCheck(host)).toBe("no downgrade has been detected");

    await connected(host, await daemonOfTest({ dataDir }));
    await expect
      .poll(() => handshakeCheck(host), { timeout: 30_000 })
      .toContain("support the standard handshake");
    await stop();
    if (release === "4a53f3e") await coterieJson(["downgrade", "0.2.0"], { dataDir });
    else cpSync(join(dataDir, "originals/schema-4"), dataDir, { recursive: true });
    await connected(host, await daemonOfTest({ build, dataDir }));

    await coterieJson(["config", "set", "network.handshake", "standard"], host.info);
    await coterieJson(["down"], host.info);
    host = await daemonOfTest({
      dataDir: host.info.dataDir,
      words: ["--listen", host.info.addresses[0]!.split("/p2p/")[0]!],
    });
    await until(
      "a dial has failed",
      async () => "net.dials_failed" in (await host.client.status()).counters,
    );
    expect((await host.client.status()).connections).toBe(0);
    await stop();
    await connected(host, await daemonOfTest({ dataDir }));
  });

  test("is reached through a relay and through a punched hole", async ({ skip }) => {
    const reason = await namespacesRefusal();
    skip(reason !== undefined, reason);
    const [testnet, build] = [new Testnet(), buildRelease(release)];
    const up = "testnet up -n 4 --net netns --nat none,easy,easy,hard --dir".split(" ");
    await coterieJson([...up, testnet.dir], { build, endsWithinMs: 120_000 });
    await testnet.json("kill", "1");
    await testnet.json("start", "1");
    const paths = async () => {
      const { peers } = await testnet.live()[1]!.client.request("GET /v1/peers");
      return Object.fromEntries(peers.map(({ name, path }) => [name, path]));
    };
    await expect
      .poll(paths, { timeout: 120_000, interval: 500 })
      .toEqual({ "node-0": "direct", "node-2": "punched", "node-3": "relayed" });
  });
});
