/** The programs in `examples` and in the guide to the library, as their readers run them, on two daemons of one network. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { NodeClient } from "../src/client/node-client.ts";
import { launchPair, type Pair } from "../harness/daemon-pair.ts";
import { type DaemonProcess, plainEnvironment, root, until } from "../harness/daemon-process.ts";
import { failsUnderWine, needsUnix } from "./support/skipping.ts";

let pair: Pair;

const folder = mkdtempSync(join(tmpdir(), "coterie-test-"));
/** Where a user has installed the library. */
const home = join(folder, "home");

beforeAll(async () => {
  mkdirSync(join(home, "node_modules"), { recursive: true });
  pair = await launchPair(folder);
});
afterAll(async () => {
  await Promise.all([pair.one.kill(), pair.other.kill()]);
  rmSync(folder, { recursive: true });
});

type Program = { readonly said: () => string; readonly ended: Promise<unknown> };

/** Runs until it ends, or the test. */
function run(at: DaemonProcess, command: string, ...words: string[]): Program {
  const env = {
    ...plainEnvironment(),
    COTERIE_DATA_DIR: at.info.dataDir,
    COTERIE_NETWORK_LISTEN: "/ip4/127.0.0.1/tcp/0",
    COTERIE_NETWORK_MDNS: "false",
  };
  const child = spawn(command, words, { cwd: home, env });
  let said = "";
  for (const output of [child.stdout, child.stderr]) {
    output.on("data", (chunk: Buffer) => void (said += chunk.toString()));
  }
  const ended = once(child, "close");
  onTestFinished(async () => {
    child.kill();
    await ended;
  });
  return { said: () => said, ended };
}

async function says({ said }: Program, pattern: RegExp): Promise<void> {
  await expect.poll(said, { timeout: 15_000 }).toMatch(pattern);
}

const node = process.execPath;
const example = (name: string): string => join(root, "examples", name);

test("todo.js shows on one machine what is added and done on another", async () => {
  const board = run(pair.other, node, example("todo.js"));
  await run(pair.one, node, example("todo.js"), "add", "Buy paint").ended;
  await says(board, /\[ \] Buy paint/);
  const id = /^(\w{4}) \[ ]/m.exec(board.said())?.[1] ?? "";
  await run(pair.one, node, example("todo.js"), "done", id).ended;
  await says(board, new RegExp(`${id} \\[x\\] Buy paint`));
});

test("flags.js answers by the flags that another machine sets", async () => {
  const server = run(pair.other, node, example("flags.js"), "0");
  await says(server, /^http:.*\n/);
  const answer = async (): Promise<string> => (await fetch(server.said().trim())).text();
  expect(await answer()).toBe("Hello\n");
  const flags = new NodeClient(pair.one.client);
  await flags.put("flags", "greeting", "Good morning");
  await until("the new greeting", async () => (await answer()) === "Good morning\n");
  await flags.put("flags", "closed", true);
  await until("it is closed", async () => (await answer()) === "Closed for today\n");
});

test("worker.js shares the jobs among the machines", async () => {
  const workers = [
    run(pair.one, node, example("worker.js")),
    run(pair.other, node, example("worker.js")),
  ];
  const shared = new NodeClient(pair.one.client);
  const count = async (prefix: string): Promise<number> => {
    let keys = 0;
    for await (const _ of shared.list("jobs", { prefix })) keys++;
    return keys;
  };
  await until("both are there", async () => (await count("worker/")) === 2);
  const jobs = Array.from({ length: 40 }, (_, index) => [`todo/${index}`, `text ${index}`]);
  await shared.put("jobs", "todo/bad", { is: "no text" });
  await shared.write("jobs", { put: Object.fromEntries(jobs) });
  await until("all jobs are done", async () => (await count("done/")) === 40);
  await until("the bad job is set aside", async () => (await count("failed/")) === 1);
  for await (const worker of shared.list("jobs", { prefix: "worker/" }))
    expect(worker).toHaveProperty("expiresAt");
  expect(await count("todo/")).toBe(0);
  for (const worker of workers) await says(worker, / did todo\/\d+\n/);
});

test("fenced-file.js outlasts a write that fails", async () => {
  const file = join(folder, "notes");
  mkdirSync(file);
  const server = run(pair.one, node, example("fenced-file.js"), file, "0");
  await says(server, /^http:.*\n/);
  const write = () => fetch(`${server.said().trim()}?fence=1`, { method: "POST", body: "a" });
  expect((await write()).status).toBe(500);
  rmSync(file, { recursive: true });
  expect((await write()).status).toBe(200);
});

test("loads.py shows the load averages of both machines", async ({ skip }) => {
  needsUnix("sockets");
  skip(spawnSync("python3", ["--version"]).status !== 0, "python3 is not installed");
  run(pair.one, "python3", example("loads.py"));
  const shown = run(pair.other, "python3", example("loads.py"));
  await says(shown, /^one \d/m);
  await says(shown, /^other \d/m);
});

const guide = readFileSync(join(root, "docs/guides/library.md"), "utf8");
const programs = [...guide.matchAll(/^```js\n(.*?)^```\n.*?^```text\n(.*?)^```/gms)];

test("the programs of the guide print what it says", async () => {
  failsUnderWine("has no junctions");
  symlinkSync(root, join(home, "node_modules", "coterie"), "junction");
  expect(programs).toHaveLength(6);
  for (const [, program = "", output] of programs) {
    const { said, ended } = run(pair.one, node, "--input-type=module", "--eval", program);
    await ended;
    expect(said()).toBe(output);
  }
});
