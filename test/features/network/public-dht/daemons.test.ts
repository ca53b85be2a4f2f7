/** What users see without a working `hyperdht`. The real one runs only in the lab (test/roaming/public-dht). */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openNode } from "../../../../src/daemon/daemon.ts";
import { nodeFiles } from "../../../../src/daemon/leave.ts";
import { configSet } from "../../../../src/daemon/setup.ts";
import { installHyperDht } from "../../../../src/features/network/public-dht/install.ts";
import { dataDirPaths } from "../../../../src/host/data-dir/data-dir.ts";
import { hyperDhtVersion, packageIn } from "../../../../src/net/public-dht/package.ts";
import { canRunHyperDht } from "../../../../src/host/platform/native-code.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { root } from "../../../../harness/daemon-process.ts";
import { slowTest } from "../../../../harness/suite.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

test.each(["up", "join"])(
  "%s --public-dht without the package says so, and saves nothing",
  async (verb) => {
    const dataDir = temporaryFolder();
    const { err } = await runPiped([verb, "--public-dht"], dataDir);
    expect(err).toContain(canRunHyperDht() ? "public-dht install" : "glibc 2.33");
    expect(existsSync(dataDirPaths(dataDir).config)).toBe(false);
  },
);

test.each([
  ["linux-x64", "2.33", true],
  ["linux-arm64", "2.28", false],
  ["linux-x64", "", false],
  ["darwin-arm64", "", true],
  ["freebsd-x64", "", false],
])("%s with glibc %j is supported: %s", (platform, glibc, isSupported) => {
  expect(canRunHyperDht(platform, glibc)).toBe(isSupported);
});

test("each package is pinned by hash, and to no registry", () => {
  const text = readFileSync(join(root, "packaging/hyperdht/package-lock.json"), "utf8");
  const { "": own, ...packages } = JSON.parse(text).packages;
  expect(own.dependencies).toEqual({ hyperdht: hyperDhtVersion });
  for (const entry of Object.values(packages)) expect(entry).toHaveProperty("integrity");
  expect(text).not.toContain('"resolved"');
});

test.each(["host", "host:0", "host:70000", "[::1]:1", "--flag:1"])(
  "%s is no bootstrap node",
  async (node) => {
    const saving = configSet(
      temporaryFolder(),
      "network.publicDhtBootstrap",
      JSON.stringify([node]),
    );
    await expect(saving).rejects.toThrow("with a port");
  },
);

test("the package stays when the node leaves its network", () => {
  const paths = dataDirPaths("node");
  expect(nodeFiles(paths)).not.toContain(paths.hyperdht);
});

test("doctor names the missing package without a daemon too", async () => {
  const dataDir = temporaryFolder();
  await configSet(dataDir, "network.publicDht", "true");
  expect((await runPiped(["doctor"], dataDir)).out).toContain("the public DHT needs");
});

slowTest("an installation without npm says so, and keeps the earlier one", () => {
  const folder = temporaryFolder();
  mkdirSync(packageIn(folder), { recursive: true });
  expect(() => installHyperDht(folder, { PATH: folder })).toThrow("cannot run npm");
  expect(readdirSync(folder)).toEqual([hyperDhtVersion]);
});

slowTest(
  "a node names a missing package, a broken one and a metered pause, and stays healthy",
  async () => {
    const dataDir = temporaryFolder();
    const settings = {
      "network.listen": ["/ip4/127.0.0.1/tcp/0"],
      "network.mdns": false,
      "network.portMapping": false,
      "network.publicDht": true,
      "network.publicDhtBootstrap": ["127.0.0.1:1"],
    };
    await configSet(dataDir, "network.cost", "free");
    const { client, stop } = await openNode({ dataDir, settings });
    onTestFinished(stop);
    const problems = async (): Promise<string> =>
      JSON.stringify((await client.request("GET /v1/health")).problems);
    expect(await problems()).toContain("coterie public-dht install");
    expect((await runPiped(["doctor"], dataDir)).out).toContain("not installed");

    const folder = packageIn(dataDirPaths(dataDir).hyperdht);
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, "index.js"), 'throw new Error("a broken addon");');
    await expect.poll(problems).toContain("a broken addon");

    await configSet(dataDir, "network.cost", "metered");
    await client.request("POST /v1/config/reload");
    await expect.poll(problems).toContain("PUBLIC_DHT_PAUSED");
    expect((await client.request("GET /v1/health")).healthy).toBe(true);
  },
);
