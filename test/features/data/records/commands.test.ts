import type { TSchema } from "typebox";
import { describe, expect, test } from "vitest";
import { WriteResult, WrittenValue } from "../../../../src/api/schema.ts";
import { RecordItem, RecordList } from "../../../../src/features/data/records/routes.ts";
import { featureCommands } from "../../../support/feature-commands.ts";

const { here, outOf, expectJson } = featureCommands();

describe("--json prints one document of the API's shape", () => {
  test.each<[string, TSchema]>([
    ["record set j a=1 b:=2", WriteResult],
    ["record get j", RecordItem],
    ["record get j b", WrittenValue],
    ["record ls", RecordList],
    ["record unset j a", WriteResult],
    ["record rm j", WriteResult],
  ])("%s", expectJson);
});

test("record sets fields to text and JSON, prints one or all, and removes them", async () => {
  const big = '{"id": 12345678901234567890}';
  await outOf("record", "set", "task/1", "title=Buy paint = red", "done:=false", `big:=${big}`);
  await outOf("record", "set", "task/1", "stamp=s", "value:=1.0", "__proto__=p");
  expect(await outOf("record", "get", "task/1", "title")).toBe("Buy paint = red\n");
  expect(await outOf("record", "get", "task/1", "big")).toBe(`${big}\n`);
  const rows = (await outOf("record", "get", "task/1")).trimEnd().split("\n");
  expect(rows.map((row) => row.split("\t").slice(0, 2))).toEqual([
    ["__proto__", "p"],
    ["big", big],
    ["done", "false"],
    ["stamp", "s"],
    ["title", "Buy paint = red"],
    ["value", "1.0"],
  ]);
  await outOf("record", "unset", "task/1", "big", "stamp", "value", "__proto__", "never");
  expect(await outOf("record", "ls", "--prefix", "task/")).toBe("task/1\n");
  expect(await outOf("record", "ls", "--long")).toMatch(/\tdone=false {2}title=Buy paint = red\n$/);
  expect(await here("record", "get", "task/1", "big")).toMatchObject({ code: 1 });
  await outOf("record", "rm", "task/1");
  expect(await here("record", "get", "task/1")).toMatchObject({ code: 1, out: "" });
});

test("record set says what is wrong with a field", async () => {
  const missing = await here("record", "set", "k", "title");
  expect(missing).toMatchObject({ code: 2, out: "" });
  expect(missing.err).toContain("write NAME=TEXT or NAME:=JSON");
  expect((await here("record", "set", "k", "done:=False")).err).toContain("write done=TEXT");
  expect((await here("record", "set", "k", "=x")).err).toContain("cannot be empty");
});

test("kv get says when a key of another type has the name, and not after its deletion", async () => {
  await outOf("record", "set", "misplaced", "a=1");
  const found = await here("kv", "get", "misplaced");
  expect(found.err).toContain("there is a record of this name");
  await outOf("record", "rm", "misplaced");
  expect((await here("kv", "get", "misplaced")).err).not.toContain("of this name");
});
