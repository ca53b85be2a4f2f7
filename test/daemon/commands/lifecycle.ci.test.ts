import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, test } from "vitest";
import { checkRestart } from "../../../src/daemon/commands/start-again.ts";
import { waitForExit } from "../../../src/host/process/process-tree.ts";
import { outcomeOf, run, start, temporaryFolder } from "../../support/cli-process.ts";
import { startChild } from "../../support/child-process.ts";
import { runPiped } from "../../../harness/cli-terminal.ts";
import { ticket } from "../../support/canned-answers.ts";
import { expectMode } from "../../support/file-mode.ts";
import { needsUnix } from "../../support/skipping.ts";
import { howToEnd } from "../../../src/host/platform/shell.ts";

type Folder = ReturnType<typeof temporaryFolder>;

const askedOf = (folder: Folder) =>
  JSON.parse(readFileSync(join(folder.path, "asked.json"), "utf8")) as Record<string, unknown>;

test("up says where it is and what to do next, and ends with the daemon's exit code", async () => {
  needsUnix("signals");
  using folder = temporaryFolder();
  const child = start(["up", "--data-dir", folder.path]);
  const outcome = outcomeOf(child);
  for await (const line of createInterface({ input: child.stdout })) {
    if (line.includes("kv put")) break;
  }
  child.kill("SIGTERM");
  const { code, out, err } = await outcome;
  expect({ code, err }).toEqual({ code: 0, err: "starting\n" });
  expect(out).toContain("coterie is up as falcon, with a new identity, in network home");
  expect(out).toContain("listening  /ip4/127.0.0.1/tcp/4001");
  for (const next of ["status", "invite", "kv put hello world"]) {
    expect(out).toContain(`  coterie --data-dir ${folder.path} ${next}`);
  }
});

test("up hands its options on by the keys of the configuration", async () => {
  using folder = temporaryFolder();
  const words =
    "up --json --no-create --name owl --listen /ip4/127.0.0.1/tcp/1 --listen /ip4/127.0.0.1/tcp/2";
  const child = start(
    [...words.split(" "), "--no-mdns", "--log-level", "debug", "--enable-faults", "--join", "-"],
    { dataDir: folder.path },
  );
  const outcome = outcomeOf(child);
  child.stdin.end(`${ticket}\n`);
  await once(child.stdout, "data");
  child.kill("SIGTERM");
  const { out } = await outcome;
  expect(JSON.parse(out)).toMatchObject({ name: "falcon", dataDir: folder.path, created: true });
  expect(askedOf(folder)).toEqual({
    dataDir: folder.path,
    create: false,
    settings: {
      "node.name": "owl",
      "network.listen": ["/ip4/127.0.0.1/tcp/1", "/ip4/127.0.0.1/tcp/2"],
      "network.mdns": false,
      "network.portMapping": false,
      "log.level": "debug",
    },
    enableFaults: true,
    ticket,
  });
});

test("a reader that goes away does not end the daemon", async () => {
  using folder = temporaryFolder();
  const child = start(["up"], { dataDir: folder.path });
  child.stdout.destroy();
  const closed = once(child, "close");
  let answer = await run(["status"], { dataDir: folder.path });
  while (answer.code === 3) answer = await run(["status"], { dataDir: folder.path });
  expect(answer.code).toBe(0);
  expect((await run(["down"], { dataDir: folder.path })).code).toBe(0);
  expect(await closed).toEqual([0, null]);
});

test("up --detach returns when the daemon is ready and leaves it running; down waits until it is gone", async () => {
  using folder = temporaryFolder();
  const dataDir = join(folder.path, "not there yet");
  const up = await run(["up", "-d", "--join", ticket, "--name", "owl"], { dataDir });
  expect({ code: up.code, err: up.err }).toEqual({ code: 0, err: "" });
  expect(up.out).toContain("coterie is up as falcon");
  const pid = Number(/process {4}(\d+)/.exec(up.out)?.[1]);
  const status = await run(["status", "--json"], { dataDir });
  expect(JSON.parse(status.out)).toHaveProperty("process.pid", pid);
  expect(askedOf({ ...folder, path: dataDir })).toMatchObject({
    ticket,
    settings: { "node.name": "owl" },
  });
  expect(readFileSync(join(dataDir, "daemon.log"), "utf8")).toBe("starting\n");
  expectMode(join(dataDir, "daemon.log"), 0o600);
  expectMode(dataDir, 0o700);

  const down = await run(["down", "--json"], { dataDir });
  expect(down.code).toBe(0);
  expect(JSON.parse(down.out)).toEqual({ stopped: true, pid, name: "falcon" });
  expect(await waitForExit(pid, 0)).toBe(true);
  expect(await run(["down"], { dataDir })).toMatchObject({ code: 3, out: "" });
});

test("up --detach tells why the daemon did not start, with its exit code", async () => {
  using folder = temporaryFolder();
  const options = { dataDir: folder.path, env: { COTERIE_FAKE: "refuse" } };
  expect(await run(["up", "-d"], options)).toMatchObject({
    code: 1,
    out: "",
    err: `coterie: a daemon runs here\\x1b[2J already; see coterie --data-dir ${folder.path} status\n`,
  });
  const crash = await run(["up", "-d"], { ...options, env: { COTERIE_FAKE: "crash" } });
  expect(crash.code).toBe(1);
  expect(crash.err).toContain("exited (exit code 7) before it was ready; see ");
});

test("up --detach stops a daemon that does not get ready in time", async () => {
  using folder = temporaryFolder();
  const options = { dataDir: folder.path, env: { COTERIE_FAKE: "hang" } };
  const { code, err } = await run(["up", "-d", "--timeout", "1500ms"], options);
  expect({ code, err }).toEqual({
    code: 4,
    err: expect.stringContaining("was not ready within 1.5 s and was stopped"),
  });
});

test("up --detach waits beyond its timeout for a start that makes progress, and shows it", async () => {
  using folder = temporaryFolder();
  const options = { dataDir: folder.path, env: { COTERIE_FAKE: "slow" } };
  const { code, err } = await run(["up", "-d", "--timeout", "10s"], options);
  await run(["down"], options);
  expect({ code, err }).toEqual({
    code: 0,
    err: expect.stringContaining("verifying store: 900 MiB"),
  });
});

test("up --detach does not write into a folder that others may read", async () => {
  using folder = temporaryFolder();
  const dataDir = join(folder.path, "open");
  mkdirSync(join(dataDir, "store"), { recursive: true });
  chmodSync(dataDir, 0o755);
  expect((await run(["up", "-d"], { dataDir })).code).toBe(1);
  expect(existsSync(join(dataDir, "daemon.log"))).toBe(false);
});

test("down gives up at its deadline with exit code 4", async () => {
  using folder = temporaryFolder();
  const child = start(["up"], { dataDir: folder.path, env: { COTERIE_FAKE: "stay" } });
  await once(child.stdout, "data");
  const { code, err } = await run(["down", "--timeout", "500ms"], { dataDir: folder.path });
  expect({ code, err }).toEqual({
    code: 4,
    err: expect.stringMatching(
      /is still running after 500 ms; .*(?:kill -9|Stop-Process -Force -Id) \d+\n$/,
    ),
  });
  child.kill("SIGKILL");
  await once(child, "close");
});

test("a daemon that could not start again refuses to restart", async () => {
  using folder = temporaryFolder();
  const refusal = (script: string) => checkRestart(folder.path, script, []).then(undefined, String);
  const program = join(folder.path, "program.js");
  writeFileSync(program, "");
  expect(await refusal(program)).toBeUndefined();
  writeFileSync(program, "half installed");
  expect(await refusal(program)).toContain("the daemon keeps running");
  expect(await refusal(join(folder.path, "moved.js"))).toContain("the program has moved");
  writeFileSync(join(folder.path, "passphrase.key"), "");
  expect(await refusal(program)).toContain("needs its passphrase");
});

test("down names the process that has the directory but does not answer, and how to end it", async () => {
  using folder = temporaryFolder();
  const child = startChild("host/data-dir/lock-child.ts", [folder.path]);
  child.say("go");
  await child.line((line) => line === "held");
  const { code, err } = await runPiped(["down"], folder.path);
  expect(code).toBe(3);
  expect(err).toContain(`the daemon (process ${child.pid}) does not answer`);
  expect(err).toContain(`; ${howToEnd(child.pid)}`);
  await child.kill();
  expect((await runPiped(["down"], folder.path)).err).toContain("no daemon answers");
});
