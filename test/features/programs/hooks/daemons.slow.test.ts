/** Hooks of real daemons, and the commands of docs/guides/hooks.md as they stand there. */
import { spawn } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { coterie } from "../../../../harness/coterie-command.ts";
import { launchPair } from "../../../../harness/daemon-pair.ts";
import {
  type DaemonProcess,
  launchDaemon,
  plainEnvironment,
  program,
  root,
  until,
} from "../../../../harness/daemon-process.ts";
import { needsUnix } from "../../../support/skipping.ts";
import { nodeCommand } from "../../../support/fake-programs.ts";

const folder = mkdtempSync(join(tmpdir(), "coterie-test-"));
let one: DaemonProcess;
let other: DaemonProcess;

beforeAll(async () => {
  ({ one, other } = await launchPair(folder));
});

afterAll(async () => {
  await Promise.all([one, other].map((daemon) => daemon?.kill()));
  rmSync(folder, { recursive: true, force: true });
});

function put({ client }: DaemonProcess, key: string, value: string): Promise<unknown> {
  const type = "text/plain; charset=utf-8";
  return client.request("PUT /v1/kv/{ns}/{key}", { ns: "default", key, type, body: value });
}

function read(path: string): string {
  return existsSync(path) ? readFileSync(path, "utf8") : "";
}

test("a hook gets changes of another node, though its own daemon is killed before it has handled them", async () => {
  const { dataDir } = one.info;
  const seen = join(folder, "seen");
  const script = `const [, seen, repaired] = process.argv;
    fs.appendFileSync(seen, fs.readFileSync(0));
    process.exitCode = fs.existsSync(repaired) ? 0 : 1;`;
  const command = [...nodeCommand(script), seen, join(folder, "repaired")];
  const words = ["on", "change", "--prefix", "web/", "--", ...command];
  expect(await coterie(words, { dataDir })).toMatchObject({ code: 0 });
  const hanging = ["on", "change", "--name", "hanging", "--timeout", "300ms", "--"];
  const waiting = nodeCommand("setTimeout(() => {}, 5_000)");
  expect(await coterie([...hanging, ...waiting], { dataDir })).toMatchObject({ code: 0 });
  await put(other, "web/a", "1");
  await until("both failures are reported", async () => {
    const { hooks } = await one.client.request("GET /v1/status");
    return hooks.problems.length === 2;
  });
  const { hooks } = await one.client.request("GET /v1/status");
  expect(hooks.problems).toEqual([
    "hook change is failing: exit code 1",
    "hook hanging is failing: not finished within 0.3 s",
  ]);
  await one.kill();
  await put(other, "web/b", "2");
  writeFileSync(join(folder, "repaired"), "");
  writeFileSync(seen, "");
  one = await launchDaemon({ dataDir });
  await until("the hook has both changes", () => read(seen).includes("web/b"));
  const keys = read(seen).match(/web\/\w/g);
  expect(keys).toEqual(["web/a", "web/b"]);
  for (const name of ["change", "hanging"]) {
    await one.client.request("DELETE /v1/hooks/{name}", { name });
  }
});

test("the commands of the guide do what it says", async () => {
  needsUnix("sh");
  const programs = join(folder, "programs");
  mkdirSync(programs);
  const called = join(folder, "called");
  const scripts = {
    coterie: `if [ "$2" = "$FAILING" ]; then echo half; exit 1; fi; exec '${process.execPath}' '${program}' "$@"`,
    curl: `echo "curl $*" >> ${called}; cat >> ${called}`,
    systemctl: `echo "systemctl $*" >> ${called}`,
  };
  for (const [name, script] of Object.entries(scripts)) {
    writeFileSync(join(programs, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }
  const run = async (block: string): Promise<void> => {
    const env = {
      ...plainEnvironment(),
      PATH: [programs, process.env["PATH"]].join(delimiter),
      COTERIE_DATA_DIR: one.info.dataDir,
    };
    const child = spawn("sh", ["-e", "-c", block], { cwd: folder, env, stdio: "ignore" });
    const code = await new Promise((resolve) => void child.once("close", resolve));
    expect([block, code]).toEqual([block, 0]);
  };
  const guide = readFileSync(join(root, "docs/guides/hooks.md"), "utf8");
  // A watch never ends, so the tests of members run that command.
  const blocks = [...guide.matchAll(/^```sh\n(.*?)^```/gms)]
    .map(([, block = ""]) => block)
    .filter((block) => !block.includes("members --watch"));
  expect(blocks).toHaveLength(6);
  const [restart = "", change = "", alert = "", question = "", look = "", remove = ""] = blocks;
  const config = (): string => read(join(folder, "web.conf"));
  const restarts = (): number => read(called).split("systemctl --user restart web\n").length - 1;
  const hook = async () => (await one.client.request("GET /v1/hooks")).hooks[0]!;
  const endedRuns = (): number =>
    one.log().filter(({ message }) => /^a hook (ran|failed)$/.test(message)).length;
  const untilHookEnds = async (cause: () => Promise<unknown>): Promise<void> => {
    const before = endedRuns();
    await cause();
    await until("the hook has ended", () => endedRuns() > before);
  };
  await put(one, "web/config", "port = 80");
  await put(one, "web/config-old", "port = 1");
  await run(restart);
  expect.soft(config()).toBe("port = 80\n");
  await untilHookEnds(() => run(change));
  expect(config()).toBe("port = 8080\n");
  await untilHookEnds(() =>
    other.client.request("DELETE /v1/kv/{ns}/{key}", { ns: "default", key: "web/config" }),
  );
  expect([config(), restarts(), (await hook()).problem]).toEqual(["port = 8080\n", 2, null]);
  await untilHookEnds(() => put(other, "web/config", "port = 81"));
  for (const step of ["ls", "get"]) await run(`! FAILING=${step} ./restart-web.sh`);
  expect([config(), restarts()]).toEqual(["port = 81\n", 3]);
  expect(readdirSync(folder).filter((name) => name.startsWith("web.conf"))).toEqual(["web.conf"]);
  await run(`COTERIE_DATA_DIR='${other.info.dataDir}' ${question.split("\n")[0]}`);
  await run(`${question}coterie on rm question`);
  await run(alert);
  await other.kill();
  await until(
    "an alert says who has failed",
    () => read(called).includes('"name":"other"'),
    30_000,
  );
  expect(read(called)).toContain("curl --fail --silent --data @- https://alerts.example.org/");
  await run(look);
  await run(remove);
  const { hooks } = await one.client.request("GET /v1/hooks");
  expect(hooks.map(({ name }) => name)).toEqual(["change"]);
});
