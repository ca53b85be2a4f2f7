/** Ordinary spellings, files as programs save them, and input at the limits, through the command line. */
import { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runnableCommands } from "../../src/cli/next-steps.ts";
import { processIo } from "../../src/cli/output.ts";
import { loadConfig } from "../../src/config/config.ts";
import { openTicks } from "../../src/features/programs/schedules/ticks.ts";
import { temporaryFolder } from "../support/cli-process.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { coterie } from "../../harness/coterie-command.ts";
import { type DaemonProcess, launchDaemon } from "../../harness/daemon-process.ts";

const folder = temporaryFolder();
let daemon: DaemonProcess;
beforeAll(async () => void (daemon = await launchDaemon({ dataDir: join(folder.path, "node") })));
afterAll(() => daemon.kill());

const run = (line: string, ...more: string[]) =>
  runPiped([...line.split(" "), ...more], daemon.info.dataDir);
const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, "utf16le");
const numbers = (length: number): string[] => Array.from({ length }, (_, index) => `${index}`);
let files = 0;
function fileOf(content: string | Buffer): string {
  const path = join(folder.path, `file-${files++}`);
  writeFileSync(path, content);
  return path;
}

test("kv set, list and delete work, and a prefix needs no flag", async () => {
  for (const key of ["config/a", "config/b", "other"]) await run("kv set", key, "v");
  await run("kv delete config/b");
  expect(await run("kv list config/")).toMatchObject({ code: 0, out: "config/a\n" });
});

const element = '{"key":"é","value":9007199254740993}';
test.each([
  ["utf16", utf16(`${element}\r\n`)],
  ["array", `\ufeff\n[\n  ${element.replace(",", ",\r\n  ")}\n]\n`],
  ["both", utf16(`[${element}]`).swap16()],
])("an import reads %s", async (name, content) => {
  expect(await run(`kv import -n ${name}`, fileOf(content))).toMatchObject({ code: 0 });
  expect(await run(`kv export -n ${name}`)).toEqual({ code: 0, out: `${element}\n`, err: "" });
});

test("an import names a broken array", async () => {
  expect((await run("kv import", fileOf(`[${element},`))).err).toContain("array is not valid JSON");
});

test("a set takes 1,001 elements, and an export says that it leaves the set out", async () => {
  expect(JSON.parse((await run("set add s --json", ...numbers(1_001))).out).written).toBe(1_001);
  expect(await run("set has s 1000")).toMatchObject({ code: 0 });
  expect((await run("kv export")).err).toContain("not exported: sets");
});

test("a document may begin as an empty file, and a UTF-16 file stays one", async () => {
  const [first, second] = [fileOf(""), fileOf(utf16("é\n"))];
  expect(await run("doc edit d", first)).toMatchObject({ code: 0 });
  writeFileSync(first, "é\n");
  for (const file of [first, second]) await run("doc edit d", file);
  writeFileSync(first, "é\nb\n");
  for (const file of [first, second]) await run("doc edit d", file);
  expect(readFileSync(second)).toEqual(utf16("é\nb\n"));
  truncateSync(first, 3e9);
  expect((await run("doc edit d", first)).err).toContain("must be at most 16");
});

test.each([
  ["schedule add s --every 1h --timeout 2d -- true", "timeout must be at most 1d"],
  ["on change --timeout 2d -- true", "timeout must be at most 1d"],
  ["lease acquire l --ttl 10ms", "ttl must be at least 1s"],
])("%s names the limit", async (line, message) => {
  expect(await run(line)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
});

test("lines are appended in order and in batches, up to an invalid one", async () => {
  const input = `${numbers(3_000).join("\n")}\nno JSON\n1\n`;
  const words = ["log", "append", "l", "-", "--lines", "--json-value"];
  expect((await coterie(words, { ...daemon.info, input })).code).not.toBe(0);
  const { items } = await daemon.client.request("GET /v1/log/{ns}/{key}", {
    ns: "default",
    key: "l",
    query: { limit: 5_000 },
  });
  expect(items.map(({ value }) => value)).toEqual(numbers(3_000).map(Number));
  expect((await daemon.client.request("GET /v1/status")).state.writes).toBeLessThan(500);
});

test("at the quota, an import counts what it wrote, and fields can still be removed", async () => {
  await run("record set r a=1 b=2");
  await run("config set state.quota 8MiB");
  await daemon.client.request("POST /v1/config/reload");
  // large values, so that the quota is reached in the middle of a group of writes
  const lines = numbers(900).map((key) => JSON.stringify({ key, value: "x".repeat(20_000) }));
  const { written, failed } = JSON.parse(
    (await run("kv import -n full --json", fileOf(lines.join("\n")))).out,
  );
  expect(failed).toBeGreaterThan(0);
  expect((await run("kv export -n full")).out.split("\n")).toHaveLength(written + 1);
  expect((await run("record set r c=3")).err).toContain("quota");
  expect(await run("record unset r a")).toMatchObject({ code: 0 });
});

test.each([
  ["network.listen", "0.0.0.0:4001", ["/ip4/0.0.0.0/tcp/4001"]],
  ["network.listen", "/ip4/127.0.0.1/tcp/0", ["/ip4/127.0.0.1/tcp/0"]],
  ["network.listen", ":4001", ["/ip4/0.0.0.0/tcp/4001", "/ip6/::/tcp/4001"]],
  ["network.announce", "[2001:db8::1]:1", ["/ip6/2001:db8::1/tcp/1"]],
  ["network.announce", "home.example.org:1", ["/dns/home.example.org/tcp/1"]],
  ["services.gateway", "localhost:8780", "localhost:8780"],
  ["sync.intervalMs", "5 min", 300_000],
  ["files.quota", "1G", "1G"],
  ["files.uploadRate", "2MB/s", "2MB/s"],
])("%s takes %s as a flag and in the file", (key, text, value) => {
  for (const source of [
    { flags: { [key]: text } },
    { file: { path: "f", text: `${key} = "${text}"` } },
  ]) {
    expect(loadConfig({ env: {}, ...source }).items).toContainEqual(
      expect.objectContaining({ key, value }),
    );
  }
});

test.each([
  [" 30\t2 * * *\t", "2026-01-06T02:30"],
  ["@midnight", "2026-01-06T00:00"],
  ["0 0 */2 * 1", "2026-01-19T00:00"],
  ["0 0 1-31/2 * 1", "2026-01-07T00:00"],
])("the cron line %j runs next at %s", async (cron, time) => {
  const ticks = await openTicks({ cron, timeZone: "UTC" });
  expect(ticks.around(Date.parse("2026-01-05T12:00Z")).next).toBe(Date.parse(`${time}Z`));
});

test.each(["/home/ann/.local/share/coterie", "my coterie data"])(
  "a hint that a detached daemon has made runnable for %s stays as it is",
  (dataDir) => {
    const io = { ...processIo(), env: { npm_config_user_agent: "npm" } };
    const hint = runnableCommands("run: coterie status", io, dataDir);
    expect(runnableCommands(hint, io)).toBe(hint);
  },
);
