/** `exec`, `logs` and `ls` as real processes. */
import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { identify } from "../../../src/host/process/process-tree.ts";
import { testnet } from "../../../testnet/index.ts";
import { codedError } from "../../support/coded-error.ts";
import { namespacesRefusal } from "../../support/namespaces.ts";
import { needsUnix } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { outcomeOf, patient, Testnet } from "../../support/testnet.ts";
import { stoppedTestnet } from "../stopped-testnet.ts";

beforeEach(() => needsUnix("sh"));

const sorted = (text: string): string[] => text.split("\n").filter(Boolean).toSorted();
const parsed = (text: string): unknown[] => sorted(text).map((line) => JSON.parse(line));

function onBoth(script: string): ReturnType<Testnet["spawn"]> {
  return new Testnet(stoppedTestnet(2)).spawn("exec", "all", "--program", "--", "sh", "-c", script);
}

function collect(stream: Readable): () => string {
  let text = "";
  stream.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
  return () => text;
}

test("streams stay apart, and unfinished lines are labelled too", async () => {
  const { code, out, err } = await outcomeOf(onBoth("printf 'a\\nb'; printf c >/dev/stderr"));
  expect(sorted(out)).toEqual(["node-0: a", "node-0: b", "node-1: a", "node-1: b"]);
  expect(sorted(err)).toEqual(["node-0: c", "node-1: c"]);
  expect(code).toBe(0);
});

test("input arrives byte for byte, even if another node does not read it", async () => {
  const child = onBoth("[ {index} = 0 ] || cat");
  const input = Buffer.alloc(2_000_000, 0xff);
  child.stdin.end(input);
  const wanted = Buffer.concat([Buffer.from("node-1: "), input, Buffer.from("\n")]);
  expect((await buffer(child.stdout)).equals(wanted)).toBe(true);
});

test.each([
  ["exit {index}", 5, "node-1 (exit code 1)"],
  ["exit 7", 7, "node-0, node-1 (exit code 7)"],
  ["exit 2{index}", 1, "node-0 (exit code 20) and node-1 (exit code 21)"],
])("%s ends with %i, while the input is still open", async (script, code, said) => {
  const child = onBoth(script);
  const err = collect(child.stderr);
  expect(await once(child, "close")).toEqual([code, null]);
  expect(err()).toBe(`coterie: the command failed on ${said}\n`);
});

test.each([
  ["SIGINT", 130],
  ["SIGKILL", null],
  ["a closed output", 141],
] as const)("%s ends all that the commands started", async (end, code) => {
  const child = onBoth("sleep 600 & for i in $(seq 600); do echo pid $!; sleep 0.1; done");
  const out = collect(child.stdout);
  const pids = (): number[] => [...new Set(out().match(/(?<=pid )\d+(?=\n)/g))].map(Number);
  await expect.poll(pids).toHaveLength(2);
  if (end === "a closed output") child.stdout.destroy();
  else child.kill(end);
  expect((await once(child, "exit"))[0]).toBe(code);
  await expect.poll(() => pids().filter((pid) => identify(pid) !== undefined)).toEqual([]);
});

test("daemons answer by name, unless they are paused or stopped", patient, async () => {
  const env = { XDG_STATE_HOME: temporaryFolder() };
  const net = new Testnet(undefined, env);
  const listed = async (): Promise<string> => (await new Testnet(undefined, env).run("ls")).out;
  await net.json("up", "-n", "2");
  const watch = net.spawn("exec", "all", "--", "kv", "watch", "--from-start");
  const watched = collect(watch.stdout);
  const put = net.spawn("exec", "all", "--", "kv", "put", "k", "-");
  put.stdin.write("blue");
  expect(await outcomeOf(put)).toMatchObject({ code: 0 });
  for (const node of [/^node-0: .*blue/m, /^node-1: .*blue/m])
    await expect.poll(watched).toMatch(node);
  watch.kill("SIGINT");
  expect(await net.run("exec", "node-1", "--", "kv", "get", "k")).toMatchObject({
    out: expect.stringMatching(/^blue/),
  });

  await net.json("pause", "node-1");
  for (const words of ["--json -- kv get k", "-- kv get k --json"]) {
    const { code, out, err } = await net.run("exec", "all", ...words.split(" "));
    expect(parsed(out)).toMatchObject([{ node: "node-0", json: { key: "k" } }]);
    expect(parsed(err)).toContainEqual({ node: "node-1", exitCode: 3 });
    expect(code).toBe(5);
  }
  expect(await listed()).toBe(`running\t1/2\t${net.dir}\n`);
  await net.json("kill", "n0");
  expect(await net.run("exec", "all", "--", "kv", "get", "k")).toMatchObject({ code: 3, out: "" });
  expect(await listed()).toBe(`paused\t0/2\t${net.dir}\n`);
  await net.json("down");
  expect(await listed()).toBe("");
});

test.for(["loopback", "netns"])(
  "programs on %s need no writable registry",
  patient,
  async (kind, { skip }) => {
    const reason = kind === "netns" ? await namespacesRefusal() : undefined;
    skip(reason !== undefined, reason);
    const file = join(temporaryFolder(), "file");
    writeFileSync(file, "");
    const net = new Testnet(undefined, { XDG_STATE_HOME: file });
    const program =
      "[ {index} = 1 ] || { echo quiet; sleep 600; }; for i in $(seq 3000); do echo tick; sleep 0.2; done";
    const up = await net.run("up", "-n", "2", "--net", kind, "--no-daemon", "--program", program);
    expect(up).toMatchObject({ code: 0, err: expect.stringContaining("cannot register") });
    const { out } = await net.run("exec", "node-0-1", "--program", "--", "echo", "{index}");
    expect(sorted(out)).toEqual(["node-0: 0", "node-1: 1"]);
    const logs = net.spawn("logs", "all", "-f");
    const logged = collect(logs.stdout);
    for (const line of ["node-0: quiet", "node-1: tick"]) await expect.poll(logged).toContain(line);
    logs.stdout.destroy();
    expect(await once(logs, "exit")).toEqual([0, null]);
    await net.json("down");
  },
);

test("the library takes names, and registers nothing", patient, async () => {
  const state = temporaryFolder();
  vi.stubEnv("XDG_STATE_HOME", state);
  onTestFinished(() => void vi.unstubAllEnvs());
  await using net = await testnet({ nodes: 2, net: "loopback", program: "exec sleep 600" });
  expect(await net.exec("node-1", "echo {index}")).toMatchObject({ stdout: "1\n" });
  await codedError(() => net.dataDir("all"), "USAGE");
  await net.kill(["node-1", 0]);
  expect(readdirSync(state)).toEqual([]);
});
