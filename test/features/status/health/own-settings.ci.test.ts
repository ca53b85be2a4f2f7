import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { testIdentity } from "../../../net/fixture.ts";

async function startNode(words: string[] = []) {
  const dataDir = temporaryFolder();
  const { client } = await daemonOfTest({ build: testedBuild(), dataDir, words });
  const piped = async (line: string): Promise<string> =>
    (await runPiped(line.split(" "), dataDir)).out;
  const screen = async (line: string): Promise<string> =>
    (await runOnTerminal(line.split(" "), dataDir)).out;
  return { client, dataDir, piped, screen };
}

test("fault injection is a note until a fault is injected", async () => {
  const { client, piped, screen } = await startNode(["--enable-faults"]);
  const codes = async () =>
    (await client.request("GET /v1/health")).problems.map(({ code }) => code);
  for (const line of ["status", "status --all"]) {
    for (const text of [await piped(line), await screen(line)]) {
      expect(text).toMatch(/fault\s+injection\s+is\s+enabled/i);
      expect(text).not.toMatch(/PROBLEMS|warning|^- /m);
    }
  }
  expect(await piped("status --check")).not.toContain("fault");
  const checks = await piped("doctor --all");
  expect(checks).toContain("ok\ttesting\tfault injection is enabled");
  expect(checks).not.toMatch(/warn\t(addresses|health|owners)/);

  const peerId = testIdentity().peer;
  await client.request("PUT /v1/faults", {
    json: { blockedPeers: [peerId], links: [{ peerId, latencyMs: 80 }] },
  });
  for (const line of ["status", "status --all", "status --check", "doctor"])
    expect(await piped(line)).toMatch(/injected faults block .+, and impair traffic from/);
  expect(await codes()).toEqual(["FAULTS_ENABLED", "FAULTS_ACTIVE"]);
  await client.request("PUT /v1/faults", { json: { blockedPeers: [], links: [{ peerId }] } });
  expect(await codes()).toEqual(["FAULTS_ENABLED"]);
});

test("a new name stays pending through reloads, until it is taken back", async () => {
  const { client, piped } = await startNode();
  const pending = async () => (await client.request("POST /v1/config/reload")).needRestart;
  await piped("config set node.name renamed");
  expect(await pending()).toEqual(["node.name"]);
  expect(await piped("status")).not.toContain("renamed");
  expect(await pending()).toEqual(["node.name"]);
  expect(await piped("doctor")).toContain("node.name has changed since the daemon started");
  await piped("config unset node.name");
  expect(await pending()).toEqual([]);
  expect(await piped("doctor")).not.toContain("node.name");
});

test("a health check names the mistyped setting that keeps the daemon from starting", async () => {
  const dataDir = temporaryFolder();
  writeFileSync(join(dataDir, "config.toml"), "[network]\nmnds = false\n");
  const { out } = await runPiped(["status", "--check", "--json"], dataDir);
  expect(JSON.parse(out)).toMatchObject({
    healthy: false,
    problems: [{ code: "NOT_RUNNING", message: expect.stringMatching(/config\.toml.*mnds/) }],
  });
});

test("doctor names a mistyped setting while the daemon still runs", async () => {
  const { dataDir, piped } = await startNode();
  expect(await piped("doctor")).not.toContain("next start");
  writeFileSync(join(dataDir, "config.toml"), "[netwrok]\nlisten = []\n");
  expect(await piped("doctor")).toMatch(/^warn\tconfig\tthe next start will fail: .*netwrok/m);
});
