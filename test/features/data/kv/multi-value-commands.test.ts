import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TSchema } from "typebox";
import { describe, expect, test } from "vitest";
import { WriteResult } from "../../../../src/api/schema.ts";
import { Explanation } from "../../../../src/features/data/kv/explain.ts";
import { MultiItem, MultiList } from "../../../../src/features/data/kv/multi-values.ts";
import { runOnTerminal } from "../../../../harness/cli-terminal.ts";
import { featureCommands } from "../../../support/feature-commands.ts";

const { folder, here, outOf, expectJson } = featureCommands();
const terminal = (...words: string[]) => runOnTerminal(words, folder.path);

describe("--json prints one document of the API's shape", () => {
  test.each<[string, TSchema]>([
    ["kv put j v --multi", WriteResult],
    ["kv get j --all", MultiItem],
    ["kv ls --multi", MultiList],
    ["kv del j --multi", WriteResult],
    ["explain j", Explanation],
  ])("%s", expectJson);
});

describe("kv", () => {
  test("--multi writes, shows, lists and deletes keys that keep all values", async () => {
    await outOf("kv", "put", "owner", "alice", "--multi");
    expect(await outOf("kv", "get", "owner", "--all")).toMatch(/^alice\t\d{4}-\S+Z\t12D3Koo\w+\n$/);
    expect((await here("kv", "get", "owner")).code).toBe(1);
    expect((await terminal("kv", "get", "owner", "--all")).out).toContain("AUTHOR");
    expect(await outOf("kv", "ls", "--multi", "--long")).toContain("owner\t1\talice\n");
    await outOf("kv", "del", "owner", "--multi");
    expect((await here("kv", "get", "owner", "--all")).code).toBe(1);
    expect((await here("kv", "get", "owner", "--all", "-o", "x")).code).toBe(2);
  });

  test("import --atomic says why nothing was written, with that code", async () => {
    const path = join(folder.path, "lines.jsonl");
    writeFileSync(path, '{"key":"a1","value":1}\n{"key":"a2","value":2}\n');
    expect(await outOf("kv", "import", path, "--atomic")).toContain("2 keys written");
    writeFileSync(path, '{"key":"b1","value":1}\nnonsense\n');
    const refused = await here("kv", "import", path, "--atomic");
    expect(refused.code).toBe(1);
    expect(refused.err).toContain("coterie: nothing was written: line 2: ");
    const many = Array.from({ length: 129 }, (_, n) => `{"key":"b${n}","value":1}`);
    writeFileSync(path, many.join("\n"));
    const tooMany = await here("kv", "import", path, "--atomic", "--json");
    expect(tooMany.code).toBe(2);
    expect(JSON.parse(tooMany.err.trim())).toMatchObject({ error: { code: "TOO_LARGE" } });
    expect((await here("kv", "get", "b1")).code).toBe(1);
  });
});

test("explain lists each live entry with its type when piped, and why on a terminal", async () => {
  await outOf("counter", "add", "e", "3");
  await outOf("kv", "put", "e", "x", "--multi");
  const out = await outOf("explain", "e");
  const rows = out.split("\n").map((row) => row.split("\t"));
  expect(rows.pop()).toEqual([""]);
  expect(rows.map(([type]) => type)).toEqual(["multi", "counter"]);
  expect(rows[1]).toHaveLength(7);
  expect(rows[1]?.[2]).toMatch(/^\d{4}-\d\d-\d\dT\S+Z\+\d+$/);
  expect(rows[1]?.[5]).toBe("+3 -0");
  const shown = (await terminal("explain", "e")).out;
  expect(shown).toContain("counter: the value is the sum of what each writer added");
  expect(shown).toMatch(/^multi-value key: [^]*CHANGE[^]*wrote a value/);
  const nothing = await here("explain", "no such key");
  expect(nothing).toMatchObject({ code: 0, out: "", err: "this key has no entries\n" });
});

test("explain and kv get say that a key is a set", async () => {
  await outOf("set", "add", "-n", "shop", "fruits", "pear", "苹果", "fig");
  await outOf("set", "rm", "-n", "shop", "fruits", "fig");
  const { err } = await here("explain", "-n", "shop", "fruits");
  expect(err).toContain('there is a set of this name, with elements such as "pear", "苹果"\n');
  expect(err).toContain("explain fruits -n shop --element ELEMENT");
  expect(err).not.toContain("no entries");
  const json = JSON.parse(await outOf("explain", "-n", "shop", "fruits", "--json")) as unknown;
  expect(json).toMatchObject({ types: [], elements: ["pear", "苹果"] });
  expect(await outOf("explain", "-n", "shop", "fruits", "--element", "pear")).toMatch(/^set\t/);
  expect((await here("explain", "-n", "shop", "fruit")).err).toBe("this key has no entries\n");
  expect((await here("kv", "get", "-n", "shop", "fruits")).err).toContain('read it with "set ls"');
});

test("a read of the wrong type names the command for the right one", async () => {
  await outOf("kv", "put", "many", "x", "--multi");
  await outOf("kv", "put", "one", "x");
  expect((await here("kv", "get", "many")).err).toContain(
    'a multi-value key of this name; read it with "kv get --all"',
  );
  expect((await here("kv", "get", "one", "--all")).err).toContain("a plain key of this name");
});
