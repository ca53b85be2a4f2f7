/**
 * Real daemons that take this machine for a Mac: they have no /proc, and the system's programs answer as in recorded-output.ts. The kernel
 * is still Linux, so this shows which paths the code takes, not how macOS behaves.
 */
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { findProcess } from "../../../src/host/platform/processes/unix-process-table.ts";
import { coterie, coterieJson } from "../../../harness/coterie-command.ts";
import { launchDaemon, until } from "../../../harness/daemon-process.ts";
import { fakePrograms, prints } from "../../support/fake-programs.ts";
import { needsLinux } from "../../support/skipping.ts";
import { patient, Testnet } from "../../support/testnet.ts";
import { macOs } from "./recorded-output.ts";
import { daemonOfTest } from "../../support/daemon-of-test.ts";
import { write } from "../../../harness/folder-of-test.ts";

beforeEach(({ skip }) => needsLinux({ skip }));

/** The environment of processes on that system, and what they have tried to read of /proc. */
function pretend(platform: "darwin" | "win32") {
  const home = fakePrograms({
    ifconfig: prints(macOs.constrainedInterface),
    ioreg: prints(macOs.platformDevice),
    launchctl: '[ "$1" != print ]',
    pmset: prints(macOs.onBattery),
    route: prints(macOs.defaultRoute),
    // the real table, with Linux's option for the environment
    ps: 'for word; do shift; [ "$word" != -E ] || word=e; set -- "$@" "$word"; done; exec /bin/ps "$@"',
  });
  const faults = join(home, "faults");
  writeFileSync(faults, "");
  const env = {
    HOME: home,
    PATH: process.env["PATH"] ?? "",
    NODE_OPTIONS: `--import=${new URL("../../support/other-system.ts", import.meta.url).href}`,
    FAKED_PLATFORM: platform,
    FAKED_PLATFORM_FAULTS: faults,
  };
  return { env, home, procReads: () => readFileSync(faults, "utf8") };
}

async function runScript(script: string, env: NodeJS.ProcessEnv): Promise<string> {
  const words = ["--input-type=module", "--eval", script];
  return (await promisify(execFile)(process.execPath, words, { env })).stdout;
}

test("a read of /proc fails and is noticed", async () => {
  const { env, procReads } = pretend("darwin");
  const script = 'import { readFileSync } from "node:fs"; readFileSync("/proc/uptime")';
  await expect(runScript(script, env)).rejects.toThrow("there is no /proc/uptime on darwin");
  expect(procReads()).toBe("readFileSync /proc/uptime\n");
});

test("a daemon on macOS knows its battery and network, and runs jobs", patient, async () => {
  const { env, home, procReads } = pretend("darwin");
  const place = { dataDir: join(home, "node"), env };
  const through = ["env", ...Object.entries(env).map(([name, value]) => `${name}=${value}`)];
  const daemon = await launchDaemon({ ...place, through, words: ["--name", "mac"] });
  onTestFinished(() => daemon.kill());
  const outOf = async (...words: string[]) => (await coterie(words, place)).out;
  expect(await outOf("version")).toContain("darwin-");
  await until("it is metered", async () =>
    (await outOf("status", "--json")).includes('"metered":true'),
  );

  await coterieJson(["lend", "--to", "mac", "--when", "plugged-in"], place);
  await until("it is on battery", async () => (await outOf("lend")).includes("is on battery"));
  const lent = await outOf("lend", "--unsandboxed", "mac", "--when", "always");
  expect(lent).toMatch(/^problem .* only on Linux; .*--unsandboxed MEMBER$/m);
  expect(lent).toMatch(/^files +unlimited/m);
  expect(await outOf("run", "--", "echo", "hello")).toBe("hello\n");
  const greedy = ["perl", "-e", '$text = "x" x (100 << 20); sleep 15'];
  const { err } = await coterie(["run", "--memory", "64MiB", "--", ...greedy], place);
  expect(err).toContain("it used more than 64.0 MiB of memory");

  expect(await coterie(["down"], place)).toMatchObject({ code: 0 });
  const autostart = await coterie(["autostart", "on"], place);
  expect(autostart.out).toContain(join(home, "Library/LaunchAgents"));
  expect(autostart.err).toContain("Local Network");
  expect(autostart.err).toContain("Full Disk Access");
  expect(procReads()).toBe("");
});

test("a folder that macOS denies to the daemon names the setting", patient, async () => {
  const { env, home } = pretend("darwin");
  const place = { dataDir: join(home, "node"), env };
  const folder = join(home, "Documents/plans");
  write(folder, { "plan.md": "first" });
  const start = async (variables: Record<string, string>) => {
    const through = ["env", ...Object.entries(variables).map((pair) => pair.join("="))];
    return daemonOfTest({ ...place, through });
  };
  const inTerminal = await start(env);
  await coterieJson(["folder", "add", folder], place);
  await coterie(["down"], place);
  await inTerminal.ended;
  await start({ ...env, FAKED_PLATFORM_DENIED: join(home, "Documents") });
  await expect
    .poll(async () => (await coterie(["doctor"], place)).out)
    .toMatch(/folder plans: .*Full Disk Access/);
});

test("a testnet on macOS is partitioned, heals and converges", patient, async () => {
  const { env, procReads } = pretend("darwin");
  const testnet = new Testnet(undefined, env);
  await testnet.json("up", "-n", "3");
  const onNode = async (index: number, ...words: string[]): Promise<string> =>
    (await coterie(words, { env, dataDir: testnet.record.nodes[index]!.dataDir })).out;

  await testnet.json("partition", "0", "1-2");
  await onNode(0, "kv", "put", "left", "one");
  await onNode(2, "kv", "put", "right", "other");
  expect(await onNode(0, "kv", "get", "right")).toBe("");
  await until("doctor names the setting", async () =>
    (await onNode(0, "doctor")).includes("Local Network"),
  );

  await testnet.json("heal");
  await testnet.json("converge");
  expect(await onNode(0, "kv", "get", "right")).toContain("other");
  expect(await onNode(2, "kv", "get", "left")).toContain("one");
  const pids = testnet.processes().map(({ pid }) => pid);
  await testnet.json("down");
  expect(pids).toHaveLength(3);
  expect(pids.filter((pid) => findProcess(pid) !== undefined)).toEqual([]);
  expect(procReads()).toBe("");
});

test.each([
  [["--net", "netns"], /only Linux has them[^]*loopback/],
  [["--no-daemon", "--program", "true", "--clocks"], /Linux virtual machine/],
])("a testnet on macOS refuses %j", async (words, refusal) => {
  const { code, err } = await new Testnet(undefined, pretend("darwin").env).run("up", ...words);
  expect(code).not.toBe(0);
  expect(err).toMatch(refusal);
});

test("a refused connection on Windows mentions the elevated shell", async () => {
  const module = new URL("../../../src/client/client.ts", import.meta.url);
  const script = `import net from "node:net";
    const { createClient } = await import("${module.href}");
    net.Socket.prototype.connect = function () {
      return this.destroy(Object.assign(new Error("denied"), { code: "EPERM" }));
    };
    await createClient("control.sock").request("GET /v1/status").catch(({ hint }) => console.log(hint));`;
  expect(await runScript(script, pretend("win32").env)).toContain("started as administrator");
});

test("Windows is not lent, and learns what to do instead", async () => {
  const module = new URL("../../../src/features/programs/jobs/worker/lending.ts", import.meta.url);
  const script = `const { Lending } = await import("${module.href}");
    await new Lending({}).change({}).catch(({ code, message }) => console.log(code, message));`;
  expect(await runScript(script, pretend("win32").env)).toMatch(/^REFUSED .* in WSL\n$/);
});
