/** Keys with a lifetime, through the command line and the library of real daemons. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { NodeClient } from "../../../../../src/client/node-client.ts";
import { runOnTerminal, runPiped } from "../../../../../harness/cli-terminal.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { pairOfFile } from "../../../files/folders/pair-of-file.ts";

const pair = pairOfFile();
const hourMs = 3_600_000;
const run = (line: string, ...paths: string[]) =>
  runPiped([...line.split(" "), ...paths], pair.one.info.dataDir);
const json = async (line: string) => JSON.parse((await run(`--json ${line}`)).out);
const lifetimeOf = async (key: string) => {
  const { expiresAt, writtenAt } = await json(`kv get ${key}`);
  return expiresAt === undefined ? "permanent" : expiresAt - writtenAt;
};
const fileOf = (text: string) => {
  const file = join(temporaryFolder(), "keys.jsonl");
  writeFileSync(file, text);
  return file;
};

test("a key expires on both members, and its value stays in the history", async () => {
  await run("kv put brief v --ttl 1ms");
  const entries = async () => {
    const target = { ns: "default", key: "brief" };
    const { types } = await pair.other.client.request("GET /v1/explain/{ns}/{key}", target);
    return types.flatMap((type) => type.entries);
  };
  await expect.poll(entries).toMatchObject([{ deletes: true }]);
  expect((await run("kv get brief")).code).toBe(1);
  expect((await run("kv history brief")).out).toMatch(/^-\t.*\(expired\)\n.*\sv\n$/);
  expect((await run("kv undo brief")).out).toBe("restored brief: v (its lifetime starts anew)\n");
});

test("a put without a lifetime is permanent, and its undo is not", async () => {
  await run("kv put seat v --ttl 1h --copies 1");
  expect(await lifetimeOf("seat")).toBe(hourMs);
  const { out } = await runOnTerminal(
    ["kv", "ls", "-l", "--prefix", "seat"],
    pair.one.info.dataDir,
  );
  expect(out).toMatch(/one +\(expires in .*\) v/);
  await run("kv put seat v");
  expect(await lifetimeOf("seat")).toBe("permanent");
  await run("kv undo seat");
  expect(await lifetimeOf("seat")).toBe(hourMs);
});

test("the library gives a lifetime to puts and batches, and refuses it for other types", async () => {
  const node = new NodeClient(pair.one.client);
  const options = { ttlMs: hourMs, timeoutMs: 30_000 };
  await node.put("library", "a", 1, options);
  await node.write("library", { put: { b: 2 }, delete: ["c"] }, options);
  await node.client.request("POST /v1/kv/{ns}", {
    ns: "library",
    json: { ops: [{ key: "d", value: 3, ttlMs: hourMs }] },
  });
  const item = { expiresAt: expect.any(Number) };
  expect(await Array.fromAsync(node.list("library"))).toMatchObject([item, item, item]);
  await expect(node.updateRecord("library", "r", { f: 1 }, options)).rejects.toThrow("ttlMs");
  expect(await node.getRecord("library", "r")).toBeUndefined();
  for (const ttlMs of [0, -1, 1.5, 1e15, Number.NaN])
    await expect(node.put("library", "bad", 1, { ttlMs })).rejects.toThrow(/ttl/);
});

test("kv export carries the deadline", async () => {
  await run("kv put -n from k v --ttl 1h");
  const { out } = await run("kv export -n from");
  const stale = JSON.stringify({ key: "k", value: "stale", expiresAt: Date.now() - hourMs });
  const imported = await run("kv import -n to", fileOf(out + stale));
  expect(imported).toMatchObject({ code: 0, err: "skipped 1 expired key\n" });
  const { value, expiresAt } = await json("kv get -n to k");
  expect(value).toBe("v");
  expect(Math.abs(expiresAt - JSON.parse(out).expiresAt)).toBeLessThan(60_000);
});

test("the export of all types carries the deadline, and its import repeats", async () => {
  await run("kv put -n all k v --ttl 1h");
  const { out } = await run("export -n all");
  const { expiresAt } = await json("kv get -n all k");
  expect(out).toContain(`"value":"v","expiresAt":${expiresAt}}`);
  const load = (text: string) => run("--json import", fileOf(text));
  await run("kv put -n all k v");
  expect(JSON.parse((await load(out)).out)).toMatchObject({ written: 1 });
  expect(Math.abs((await json("kv get -n all k")).expiresAt - expiresAt)).toBeLessThan(60_000);
  expect(JSON.parse((await load(out)).out)).toMatchObject({ written: 0, unchanged: 1 });

  await run("kv put -n all k newer");
  const stale = await load(out.replace(`${expiresAt}`, `${Date.now() - hourMs}`));
  expect(JSON.parse(stale.out)).toMatchObject({ written: 0 });
  const inSeconds = await load(out.replace(`${expiresAt}`, `${Math.round(expiresAt / 1_000)}`));
  expect(inSeconds.out + inSeconds.err).toContain("Unix time in milliseconds");
  expect(await json("kv get -n all k")).toMatchObject({ value: "newer" });
});

test.each([
  ["--ttl 0s", "from 1ms to 3650d"],
  ["--ttl=-5m", "from 1ms to 3650d"],
  ["--ttl 10", "from 1ms to 3650d"],
  ["--ttl 99999d", "from 1ms to 3650d"],
  ["--ttl 1h --multi", "single value"],
])("%s is refused", async (flags, reason) => {
  const result = await run(`kv put -n refused k v ${flags}`);
  expect(result).toMatchObject({ code: 2, err: expect.stringContaining(reason) });
  expect((await run("kv ls -n refused")).out).toBe("");
});

test.each([
  ['"expiresAt":1900000000', "Unix time in milliseconds"],
  ['"expiresAt":"tomorrow"', "Unix time in milliseconds"],
  ['"ttlMs":0', "positive number"],
  ['"ttlMs":1e15', "ten years"],
  ['"ttlMs":1,"expiresAt":1', "either"],
])("an imported line with %s is refused", async (property, reason) => {
  const result = await run("kv import -n refused", fileOf(`{"key":"k","value":1,${property}}`));
  expect(result).toMatchObject({ code: 1, err: expect.stringContaining(reason) });
});

test("a private namespace refuses a lifetime, and stores nothing", async () => {
  await run("namespace create @pay");
  expect((await run("kv put -n @pay k v --ttl 1h")).err).toContain("cannot expire");
  const file = fileOf('{"key":"k","value":1,"ttlMs":3600000}');
  expect((await run("kv import -n @pay", file)).err).toContain("cannot expire");
  expect(await run("kv ls -n @pay")).toMatchObject({ code: 0, out: "" });
});
