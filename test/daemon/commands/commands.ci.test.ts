import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TSchema } from "typebox";
import { Value } from "typebox/value";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { PublishResult } from "../../../src/features/network/events/routes.ts";
import * as admin from "../../../src/features/status/admin/schema.ts";
import * as schema from "../../../src/api/schema.ts";
import { type Io, printError } from "../../../src/cli/output.ts";
import { CoterieError, type ErrorCode, errorCodes } from "../../../src/core/errors.ts";
import { Status, Doctor, Health } from "../../../src/features/status/health/schema.ts";
import { KvItem, KvList } from "../../../src/features/data/kv/routes.ts";
import { type Fake, run, startFake, temporaryFolder } from "../../support/cli-process.ts";
import { runOnTerminal, runPiped } from "../../../harness/cli-terminal.ts";
import { fakeState, peerB, ticket } from "../../support/canned-answers.ts";
import { slowTest } from "../../../harness/suite.ts";

const folder = temporaryFolder();
let fake: Fake;

beforeAll(async () => {
  fake = await startFake(folder.path);
});
beforeEach(() => {
  Object.assign(fake.state, fakeState(folder.path));
});
afterAll(async () => {
  await fake.stop();
  folder[Symbol.dispose]();
});

const terminal = (...words: string[]) => runOnTerminal(words, folder.path);

function expectShape(shape: TSchema, json: string): void {
  expect([...Value.Errors(shape, JSON.parse(json))]).toEqual([]);
}

describe("--json prints one document of the API's shape", () => {
  test.each<[string, TSchema]>([
    ["status", Status],
    ["doctor", Doctor],
    ["config show", admin.ConfigView],
    ["config get node.name", admin.ConfigItemView],
    ["config reload", admin.ConfigReload],
    ["kv put k v", schema.WriteResult],
    ["kv get k", KvItem],
    ["kv ls", KvList],
    ["kv del k", schema.WriteResult],
    ["event publish topic data", PublishResult],
  ])("%s", async (command, shape) => {
    const { code, out, err } = await runPiped([...command.split(" "), "--json"], folder.path);
    expect({ code, err }).toEqual({ code: 0, err: "" });
    expect(out.trimEnd().split("\n")).toHaveLength(1);
    expectShape(shape, out);
  });

  test("of log records, one line each", async () => {
    const { code, out } = await runPiped(["logs", "--json"], folder.path);
    expect(code).toBe(0);
    const lines = out.trimEnd().split("\n");
    expect(lines).toHaveLength(3);
    for (const line of lines) expectShape(admin.LogRecord, line);
  });
});

test("without a daemon, logs prints the end of what the last one wrote", async () => {
  using node = temporaryFolder();
  const logs = (...words: string[]) => runPiped(["logs", ...words], node.path);
  expect(await logs()).toMatchObject({ code: 3, out: "" });
  const record = (level: string, message: string) =>
    JSON.stringify({ time: 1_800_000_000_123, level, component: "net", message, fields: {} });
  const lines = [record("info", "ready"), record("error", "the disk failed"), "Killed"];
  writeFileSync(join(node.path, "daemon.log"), lines.map((line) => `${line}\n`).join(""));
  const { code, out, err } = await logs();
  expect([code, err]).toEqual([
    0,
    expect.stringMatching(/^no daemon is running; .*daemon\.log, written /),
  ]);
  expect(out).toMatch(
    /^2027-01-15T08:00:00.123Z\tinfo\tnet\tready.*\n.*the disk failed.*\nKilled\n$/,
  );
  expect((await logs("--level", "warn", "--tail", "2")).out).toMatch(/^\S+\terror\t.*\nKilled\n$/);
  expect((await logs("--json")).out).toBe(`${lines[0]}\n${lines[1]}\n`);
  expect(await logs("--follow")).toMatchObject({ code: 3, out: "" });
});

test("the status page fits the terminal", async () => {
  const { code, out } = await terminal("status");
  expect(code).toBe(0);
  expect(out.trimEnd().split("\n").length).toBeLessThanOrEqual(23);
});

describe("status --check", () => {
  test("prints the verdict and the problems, and fails only if the node is not healthy", async () => {
    const text = "7 of 8 members agree; lena has failed.\n- lena has failed; start it again\n";
    const healthy = await runPiped(["status", "--check"], folder.path);
    expect(healthy).toMatchObject({ code: 0, out: text, err: "" });
    fake.state.health = { ...fake.state.health, healthy: false, summary: "Lena has failed." };
    expect(await runPiped(["status", "--check"], folder.path)).toMatchObject({
      code: 1,
      out: "Lena has failed.\n- start it again\n",
    });
  });

  test("fails with the same code when no daemon runs", async () => {
    using empty = temporaryFolder();
    const { code, out } = await run(["status", "--check", "--json"], { dataDir: empty.path });
    expect(code).toBe(1);
    expectShape(Health, out);
    expect(JSON.parse(out)).toMatchObject({ healthy: false });
  });
});

describe("doctor", () => {
  test("fails only if a check failed", async () => {
    expect((await runPiped(["doctor"], folder.path)).code).toBe(0);
    fake.state.doctor = {
      checks: [
        { name: "clock", verdict: "warn", detail: "3 s off", remedy: "set the clock" },
        { name: "disk", verdict: "fail", detail: "full", remedy: "free some space" },
      ],
    };
    const { code, out } = await runPiped(["doctor"], folder.path);
    expect({ code, out }).toEqual({
      code: 1,
      // The stand-in has version 0.1.0.
      out: expect.stringMatching(
        /^warn\tclock\t3 s off\tset the clock\nfail\tdisk\tfull\tfree some space\nwarn\thealth\ta newer version is installed.* down; then: .* up .*\n$/,
      ),
    });
    const summary = /free some space.*3 checks: 1 failed \(disk\), 2 with .*\(clock, health\)/s;
    expect((await terminal("doctor")).out).toMatch(summary);
  });

  slowTest("examines the data directory when no daemon runs", async () => {
    using empty = temporaryFolder();
    const { code, out } = await run(["doctor", "--json", "--data-dir", empty.path]);
    expect(code).toBe(1);
    expectShape(Doctor, out);
    expect(out).toContain(JSON.stringify(`run: coterie --data-dir ${empty.path} up`).slice(1, -1));
  });
});

slowTest("doctor says so when a daemon does not answer as it should", async () => {
  fake.state.doctor = undefined as unknown as typeof fake.state.doctor;
  const { code, out } = await run(["doctor", "--all"], { dataDir: folder.path });
  expect(code).toBe(1);
  expect(out).toMatch(/^fail\tdaemon answers\t.+\nok\truntime/);
});

describe("logs", () => {
  test("are lines with tabs when piped, filtered by level and tail", async () => {
    const { out } = await runPiped(["logs", "--level", "info", "--tail", "1"], folder.path);
    expect(out).toBe(
      `2023-11-14T22:13:20.002Z\terror\tsync\trecord 2\tpeer=${peerB} note="two words"\n`,
    );
  });

  test("change their level at run time", async () => {
    const { code, err } = await runPiped(["logs", "--set-level", "trace"], folder.path);
    expect({ code, level: fake.state.level }).toEqual({ code: 0, level: "trace" });
    expect(err).toContain("logs trace and more severe");
  });
});

describe("config", () => {
  test("shows each value, and with --origin where it came from", async () => {
    const { out } = await runPiped(["config", "show", "--origin"], folder.path);
    expect(out).toBe('node.name\tfalcon\tflag\nnetwork.listen\t["/ip4/0.0.0.0/tcp/0"]\tdefault\n');
  });

  test("prints one setting bare, and names the nearest for an unknown one", async () => {
    expect((await runPiped(["config", "get", "node.name"], folder.path)).out).toBe("falcon\n");
    const { code, err } = await runPiped(["config", "get", "node.nam"], folder.path);
    expect({ code, err }).toEqual({
      code: 2,
      err: 'coterie: there is no setting "node.nam"; did you mean "node.name"?\n',
    });
  });

  test("shows what a daemon would have when none runs", async () => {
    using empty = temporaryFolder();
    const at = (...words: string[]) => runPiped(["config", ...words], empty.path);
    expect((await at("path")).out).toBe(`${join(empty.path, "config.toml")}\n`);
    expect((await at("set", "node.name", "owl")).code).toBe(0);
    expect((await at("get", "node.name")).out).toBe("owl\n");
    expect((await at("set", "nonsense", "owl")).code).toBe(2);
  });

  test("says what a reload changed and what waits for a restart", async () => {
    const { out, err } = await runPiped(["config", "reload"], folder.path);
    expect({ out, err }).toEqual({
      out: "log.level\tinfo\tdebug\n",
      err: "takes effect after a restart: network.listen\n",
    });
  });
});

describe("failures", () => {
  test.each<[ErrorCode, number]>([
    ["STORE_FULL", 1],
    ["BAD_REQUEST", 2],
    ["TIMEOUT", 4],
    ["FAULTS_DISABLED", 6],
  ])("a daemon's %s is one line and exit code %d", async (code, exit) => {
    fake.state.refuse = new CoterieError(code, "no,\nnot\u001b now", { hint: "try later" });
    const plain = await runPiped(["status"], folder.path);
    expect(plain).toMatchObject({
      code: exit,
      out: "",
      err: "coterie: no, not\\x1b now; try later\n",
    });
    const json = await runPiped(["status", "--json"], folder.path);
    expect({ code: json.code, out: json.out }).toEqual({ code: exit, out: "" });
    expect(JSON.parse(json.err)).toEqual({
      error: { code, message: "no,\nnot\u001b now", hint: "try later" },
    });
    expect(json.err.trimEnd()).not.toContain("\n");
  });

  test.each(Object.entries(errorCodes))("%s has its exit code", (code, { exit }) => {
    let err = "";
    const io = { stderr: { write: (text: string) => (err += text) } } as unknown as Io;
    const error = new CoterieError(code as ErrorCode, "why");
    expect(printError(io, error, { json: false, debug: false })).toBe(exit);
    expect(err).toBe("coterie: why\n");
  });

  test("no daemon: exit code 3 and how to start this one", async () => {
    using empty = temporaryFolder();
    const { code, out, err } = await run(["status", "--data-dir", empty.path]);
    expect({ code, out }).toEqual({ code: 3, out: "" });
    expect(err).toMatch(
      /^coterie: no daemon answers .*; start one with: node .*coterie\.js\S? --data-dir \S+ up\n$/,
    );
  });

  test("--debug adds the stack, nothing else does", async () => {
    using empty = temporaryFolder();
    expect((await run(["id"], { dataDir: empty.path })).err.trimEnd().split("\n")).toHaveLength(1);
    expect((await run(["id", "--debug"], { dataDir: empty.path })).err).toMatch(/\n {4}at /);
  });

  test("usage errors are exit code 2, also as JSON", async () => {
    const { code, out, err } = await run(["sttaus", "--json"]);
    expect({ code, out }).toEqual({ code: 2, out: "" });
    expect(JSON.parse(err)).toEqual({
      error: { code: "USAGE", message: 'unknown command "sttaus"', hint: 'did you mean "status"?' },
    });
  });
});

slowTest("init and join work on the data directory and say what is next", async () => {
  using empty = temporaryFolder();
  const options = { dataDir: empty.path };
  const made = await run(["init", "--name", "owl", "--network", "den"], options);
  expect(made.code).toBe(0);
  expect(made.out).toContain("created network den as owl");
  expect(made.out).toContain(`Next: coterie --data-dir ${empty.path} up`);
  const joined = await run(["join", "-", "--json"], { ...options, input: ` ${ticket}\n` });
  expect(JSON.parse(joined.out)).toMatchObject({ name: "host", network: { name: "home" } });
  const refused = await run(["join", "nonsense"], options);
  expect(refused).toMatchObject({ code: 2, err: "coterie: this is not a Coterie ticket\n" });
});

test("version and help need no daemon", async () => {
  expect((await run(["--version"])).out).toMatch(/^coterie \d+\.\d+\.\d+ \(Node 2/);
  expect(JSON.parse((await run(["version", "--json"])).out)).toHaveProperty("version");
  expect((await run([])).out).toContain("Usage: coterie [options] [command]");
  expect((await runPiped(["help", "kv", "put"], folder.path)).out).toContain(
    "Usage: coterie kv put [options] <key>",
  );
  expect((await runPiped(["kv", "put", "--help"], folder.path)).out).toContain(
    "Usage: coterie kv put [options] <key>",
  );
  expect((await runPiped(["help", "kv"], folder.path)).out).toContain("get [options] <key>");
  expect((await runPiped(["help", "testnet"], folder.path)).out).toContain("--help");
  expect(JSON.parse((await runPiped(["help", "kv", "--json"], folder.path)).out)).toHaveProperty(
    "commands",
  );
});
