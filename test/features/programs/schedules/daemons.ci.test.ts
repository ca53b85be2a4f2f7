/** The commands of docs/guides/schedules.md as they stand there, on a real daemon. */
import { spawn } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { expect, test } from "vitest";
import { daemonOfTest } from "../../../support/daemon-of-test.ts";
import { plainEnvironment, program, root, until } from "../../../../harness/daemon-process.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { nodeCommand } from "../../../support/fake-programs.ts";
import { sendSignal } from "../../../../src/host/platform/processes/unix-processes.ts";
import { slowTest } from "../../../../harness/suite.ts";

slowTest("the commands of the guide do what it says", async () => {
  needsUnix("sh");
  const folder = temporaryFolder();
  const dataDir = join(folder, "node");
  const daemon = await daemonOfTest({ dataDir });
  const { name: self } = await daemon.client.request("GET /v1/id");
  const [programs, backups] = [join(folder, "programs"), join(folder, "backups")];
  for (const path of [programs, backups]) mkdirSync(path);
  const sent = join(folder, "sent");
  const scripts = {
    coterie: `exec '${process.execPath}' '${program}' "$@"`,
    curl: `cat >> '${sent}'`,
  };
  for (const [name, script] of Object.entries(scripts)) {
    writeFileSync(join(programs, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }
  const run = async (block: string): Promise<void> => {
    const path = [programs, process.env["PATH"]].join(delimiter);
    const env = { ...plainEnvironment(), PATH: path, COTERIE_DATA_DIR: dataDir };
    const child = spawn("sh", ["-e", "-c", block], { cwd: folder, env, stdio: "ignore" });
    const code = await new Promise((resolve) => void child.once("close", resolve));
    expect([block, code]).toEqual([block, 0]);
  };
  const guide = readFileSync(join(root, "docs/guides/schedules.md"), "utf8");
  const blocks = [...guide.matchAll(/^```sh\n(.*?)^```/gms)].map(([, block = ""]) => block);
  expect(blocks).toHaveLength(7);
  const [report, council, decided, backup, alert, look, remove] = blocks;
  await run(report!);
  expect(readdirSync(folder).filter((name) => name.startsWith("members-"))).toHaveLength(1);
  await run("! COTERIE_DATA_DIR=no-daemon COTERIE_TICK=failed ./report.sh");
  expect(readdirSync(folder)).not.toContain("members-failed.json");
  await run(council!.replace("falcon,owl,heron", self));
  await run(decided!);
  await run(backup!.replace("/mnt/backups", backups));
  expect(readdirSync(backups)).toEqual([expect.stringMatching(/^coterie-\w{8}-.*\.backup$/)]);
  await daemon.client.request("POST /v1/schedules/{name}/runs", { name: "backup" });
  await until("the daemon has written a backup", () => readdirSync(backups).length === 2);
  await run(alert!);
  await run("coterie schedule add broken --every 1d -- sh -c 'exit 3'");
  await daemon.client.request("POST /v1/schedules/{name}/runs", { name: "broken" });
  // the file exists before the command has written to it
  await expect
    .poll(() => readFileSync(sent, "utf8"), { timeout: 25_000 })
    .toMatch(/"key":"broken\/.*"problem":"exit code 3"/);
  await run("coterie schedule rm broken");
  await run(look!);
  await run(remove!);
  const { schedules } = await daemon.client.request("GET /v1/schedules");
  expect(schedules.map(({ name }) => name)).toEqual(["backup"]);
});

test("a run that is killed with its daemon is shown as interrupted", async () => {
  const dataDir = join(temporaryFolder(), "node");
  const killed = await daemonOfTest({ dataDir });
  const json = { when: { everyMs: 86_400_000 }, catchUp: "none", folder: tmpdir() } as const;
  const command = nodeCommand("console.log(`pid=${process.pid}`); setTimeout(() => {}, 60_000)");
  await killed.client.request("PUT /v1/schedules/{name}", {
    name: "nightly",
    json: { ...json, command },
  });
  await killed.client.request("POST /v1/schedules/{name}/runs", { name: "nightly" });
  const pidOf = () => killed.log().find(({ message }) => message === "output")?.fields["text"];
  await until("the command runs", () => pidOf() !== undefined);
  await killed.kill();
  sendSignal(Number(String(pidOf()).replace("pid=", "")), "SIGKILL"); // unless its watchdog was first
  const { client } = await daemonOfTest({ dataDir });
  await until("the run is over", async () => {
    const { schedules } = await client.request("GET /v1/schedules");
    return schedules[0]?.lastRuns[0]?.problem?.startsWith("interrupted") === true;
  });
  const { checks } = await client.request("GET /v1/doctor");
  expect(checks).toContainEqual(expect.objectContaining({ name: "schedules", verdict: "warn" }));
});
