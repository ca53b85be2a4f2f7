import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { TSchema } from "typebox";
import { describe, expect, test } from "vitest";
import { NameList, WriteResult } from "../../../../src/api/schema.ts";
import { LogItemView, LogTail } from "../../../../src/features/data/logs/routes.ts";
import { start, temporaryFolder } from "../../../support/cli-process.ts";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";
import { expectSchema } from "../../../support/schema-check.ts";
import { featureCommands } from "../../../support/feature-commands.ts";

const { folder, here, outOf, expectJson } = featureCommands();
const terminal = (...words: string[]) => runOnTerminal(words, folder.path);

describe("--json prints one document of the API's shape", () => {
  test.each<[string, TSchema]>([
    ["log append j item", WriteResult],
    ["log tail j", LogTail],
    ["log ls", NameList],
    ["log del j", WriteResult],
  ])("%s", expectJson);
});

describe("log", () => {
  test("--lines reads --file, and refuses to read stdin too", async () => {
    using inputs = temporaryFolder();
    const file = join(inputs.path, "lines.txt");
    writeFileSync(file, "one\ntwo\n");
    const words = ["log", "append", "filed", "--lines", "--file", file];
    await outOf(...words);
    expect(await runPiped([...words, "-"], folder.path, "three\n")).toMatchObject({
      code: 2,
      err: expect.stringContaining("--file has no effect when - reads stdin"),
    });
    const lines = (await outOf("log", "tail", "filed")).trimEnd().split("\n");
    expect(lines.map((line) => line.split("\t")[2])).toEqual(["one", "two"]);
    await outOf("log", "del", "filed");
  });

  test("is appended to by value and by line, and its last items are printed in order", async () => {
    await outOf("log", "append", "diary", "one");
    await outOf("log", "append", "diary", '{"n": 1.0}', "--json-value");
    const child = start(["log", "append", "diary", "-", "--lines"], { dataDir: folder.path });
    child.stdin.end("three\nfour\n");
    await new Promise((resolve) => child.once("close", resolve));
    const lines = (await outOf("log", "tail", "diary", "--tail", "3")).trimEnd().split("\n");
    expect(lines.map((line) => line.split("\t")[2])).toEqual(['{"n": 1.0}', "three", "four"]);
    expect((await terminal("log", "tail", "diary")).out).toContain("four");
    const { before } = JSON.parse(
      await outOf("log", "tail", "diary", "--tail", "2", "--json"),
    ) as LogTail;
    const older = await outOf("log", "tail", "diary", "--before", before ?? "");
    expect(older.trimEnd().split("\n")).toHaveLength(2);
    expect((await here("log", "append", "diary", "x", "--lines")).code).toBe(2);
  });

  test("gets the lines of stdin as they are", async () => {
    const lines = async (name: string, text: string | Buffer, ...options: string[]) => {
      const words = ["log", "append", name, "-", "--lines", ...options];
      const child = start(words, { dataDir: folder.path });
      child.stdin.end(text);
      const [code] = await once(child, "close");
      const { items } = JSON.parse(await outOf("log", "tail", name, "--json")) as LogTail;
      return [code, ...items.map(({ value, valueBase64 }) => value ?? valueBase64)];
    };
    const text = "one\u2028two\r\n\n10%\r20%";
    expect(await lines("text", text)).toEqual([0, "one\u2028two", "", "10%\r20%"]);
    const bytes = Buffer.from([0xff, 0x0d, 0x0a, 0xfe]);
    expect(await lines("bytes", bytes, "--bytes")).toEqual([0, "/w0=", "/g=="]);
    expect(await lines("latin1", Buffer.from("good\ncaf\xe9\n", "latin1"))).toEqual([2, "good"]);
  });

  test("is followed as it grows", async () => {
    await outOf("log", "append", "grows", "one");
    const child = start(["log", "tail", "grows", "-f", "--json"], { dataDir: folder.path });
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    const next = async () => JSON.parse((await lines.next()).value ?? "") as LogItemView;
    const items = [await next()];
    await outOf("log", "append", "grows", "two");
    items.push(await next());
    child.kill();
    expect(items.map(({ value }) => value)).toEqual(["one", "two"]);
    for (const item of items) expectSchema(LogItemView, item);
  });
});
