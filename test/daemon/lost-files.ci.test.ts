/** Files vanish under real daemons. */
import {
  cpSync,
  existsSync,
  globSync,
  lstatSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { identify, isPaused, waitForExit } from "../../src/host/process/process-tree.ts";
import { openNode } from "../../src/index.ts";
import { testedBuild } from "../../harness/releases/build.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { type DaemonProcess, until } from "../../harness/daemon-process.ts";
import { namedDaemons } from "../support/named-daemons.ts";
import { needsUnix } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const build = testedBuild();
const patient = { timeout: 120_000 };

function remove(dataDir: string, pattern = "."): void {
  needsUnix("deleting open files");
  const found = pattern === "." ? [pattern] : globSync(pattern, { cwd: dataDir });
  expect(found).not.toEqual([]);
  for (const name of found) rmSync(join(dataDir, name), { recursive: true, maxRetries: 3 });
}

async function expectStop(daemon: DaemonProcess): Promise<void> {
  expect(await waitForExit(daemon.pid, 25_000), "the daemon has stopped").toBe(true);
  expect((await daemon.ended).code).toBe(1);
  const log = JSON.stringify(daemon.log());
  expect(log).toMatch(/lost its files.*STORE_LOST/);
  expect(log).not.toMatch(/uncaught|unhandled|forced/);
}

test.for([".", "store", "scopes", "blocks/*.pack"])(
  "sync does not count a member that has lost %s",
  patient,
  async (lost) => {
    const { folder, daemons, run, start } = await namedDaemons(["ann", "bob"], {
      bob: build,
    });
    const joinNamespace = (): Promise<void> =>
      until("bob has joined", async () => {
        const { code } = await runPiped(["namespace", "join", "@p"], join(folder, "bob"));
        return code === 0;
      });
    writeFileSync(join(folder, "photo"), "precious");
    await run("ann", "namespace create @p --write ann,bob");
    await joinNamespace();
    await run("ann", "kv put precious 1");
    await run("ann", "kv put --namespace @p precious 1");
    await run("ann", "share add --copies 2", join(folder, "photo"));
    await run("ann", "sync");

    remove(join(folder, "bob"), lost);
    const { code, out } = await runPiped(["sync", "--timeout", "1s"], join(folder, "ann"));
    expect(code, out).not.toBe(0);
    await expectStop(daemons.get("bob")!);
    expect(existsSync(join(folder, "bob"))).toBe(lost !== ".");
    if (lost === ".") return;
    await start("bob");
    await joinNamespace();
    await run("ann", "sync");
  },
);

test("a voter without its store answers no read", patient, async () => {
  const { folder, run, untilPrints } = await namedDaemons(["ann"], { ann: build });
  await run("ann", "council create main --voters ann");
  await run("ann", "cas put k precious");
  await untilPrints("ann", "cas get k", "precious");
  remove(join(folder, "ann"), "store/data.db");
  expect(
    (await runPiped(["cas", "get", "k", "--timeout", "2s"], join(folder, "ann"))).code,
  ).not.toBe(0);
});

test.for(["deleted", "replaced by a copy"])(
  "a daemon whose directory was %s leaves its successor alone",
  patient,
  async (how) => {
    needsUnix("signals");
    const dataDir = join(temporaryFolder(), "node");
    const first = await daemonOfTest({ build, dataDir });
    await runPiped(["kv", "put", "k", "1"], dataDir);
    first.signal("SIGSTOP");
    const moved = `${dataDir}.old`;
    renameSync(dataDir, moved);
    if (how === "deleted") remove(moved);
    else
      cpSync(moved, dataDir, { recursive: true, filter: (path) => !path.includes("control.sock") });
    const second = await daemonOfTest({ build, dataDir });
    second.signal("SIGSTOP");
    const files = (): string[] =>
      ["", ...readdirSync(dataDir, { recursive: true, encoding: "utf8" })].map(
        (name) => `${name} ${lstatSync(join(dataDir, name)).ctimeMs}`,
      );
    await until("it is paused", () => isPaused(identify(second.pid)!));
    const before = files();

    first.askToStop();
    first.signal("SIGCONT");
    await first.ended;
    expect(files()).toEqual(before);
    second.signal("SIGCONT");
    expect((await runPiped(["down"], dataDir)).code).toBe(0);
  },
);

test.for([".", "lock"])("an idle daemon stops when it loses %s", patient, async (lost) => {
  const dataDir = join(temporaryFolder(), "node");
  const daemon = await daemonOfTest({ build, dataDir });
  remove(dataDir, lost);
  await expectStop(daemon);
});

test.for([1, 120])(
  "a daemon restores its socket and process id, in a directory name of length %i",
  patient,
  async (length) => {
    const dataDir = join(temporaryFolder(), "n".repeat(length));
    const { pid, info, ended } = await daemonOfTest({ build, dataDir });
    remove(dataDir, "{control.sock*,lock.pid}");
    if (length > 100) remove(dirname(info.socketPath));
    await until("it answers", async () => (await runPiped(["status"], dataDir)).code === 0);
    expect(readFileSync(join(dataDir, "lock.pid"), "utf8")).toBe(`${pid}\n`);

    remove(dataDir, "{control.sock*,lock.pid}");
    expect((await runPiped(["down"], dataDir)).code).toBe(0);
    expect((await ended).code).toBe(0);
    expect(existsSync(info.socketPath)).toBe(false);
  },
);

test("a daemon is unhealthy while its key is missing", patient, async () => {
  const dataDir = join(temporaryFolder(), "node");
  const { client } = await daemonOfTest({ build, dataDir });
  renameSync(join(dataDir, "identity.key"), `${dataDir}.key`);
  expect(await client.request("GET /v1/health")).toMatchObject({
    healthy: false,
    summary: expect.stringContaining("identity.key"),
  });
  renameSync(`${dataDir}.key`, join(dataDir, "identity.key"));
  expect((await client.request("GET /v1/health")).healthy).toBe(true);
});

test(
  "a program opens a new node where it has deleted one, and keeps its working directory",
  patient,
  async () => {
    const cwd = process.cwd();
    const dataDir = join(temporaryFolder(), "node");
    const settings = {
      "network.mdns": false,
      "network.portMapping": false,
      "network.listen": ["/ip4/127.0.0.1/tcp/0"],
    };
    const first = await openNode({ dataDir, settings });
    remove(dataDir);
    const second = await openNode({ dataDir, settings });
    onTestFinished(() => second.stop());
    await first.stop();
    expect((await runPiped(["kv", "put", "k", "1"], dataDir)).code).toBe(0);
    expect(process.cwd()).toBe(cwd);
  },
);
