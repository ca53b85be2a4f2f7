/** The fixture is Ben of 4a53f3e's network after an upgrade, more writes by Ann, and a nested ignore file that hides a synchronized file. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { openStore } from "../../src/host/store/store.ts";
import { migrateSchema, readSchema } from "../../src/state/storage/metadata.ts";
import { expectedIn, unpack } from "../releases/fixture.ts";
import { privateData } from "../releases/private-data.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { rowsOf, schemasOf } from "./stored-rows.ts";

const benOf = (release: string): string => join(unpack(release, "network"), "ben");

const sorted = (rows: Map<string, string>, prefix = ""): [string, string][] =>
  [...rows].filter(([key]) => key.startsWith(prefix)).toSorted(([a], [b]) => (a < b ? -1 : 1));

test("a start migrates every store of schema 5, and doctor none", async () => {
  const dataDir = benOf("4a53f3e");
  expect((await runPiped(["doctor", "--all"], dataDir)).out).toContain("can be opened");
  expect(schemasOf(dataDir)).toEqual([5, 5, 5, 5]);
  await (await daemonOfTest({ dataDir })).kill();
  expect(schemasOf(dataDir)).toEqual([6, 6, 6, 6]);
});

test("only the number changes, with the first transaction that commits", async () => {
  const folder = join(benOf("4a53f3e"), "store");
  const before = rowsOf(folder);
  const store = openStore(folder);
  migrateSchema(store);
  expect(() => store.transaction(() => expect.unreachable("rolled back"))).toThrow("rolled back");
  expect(readSchema(store)).toBe(5);
  store.transaction(() => undefined);
  await store.close();
  expect(sorted(rowsOf(folder))).toEqual(sorted(before.set("\x08schema", "0006")));
});

test("a node of schema 6 opens whole", async () => {
  const folder = unpack("schema-6", "network");
  const { client } = await daemonOfTest({ dataDir: join(folder, "ben") });
  for (const [part, read] of Object.entries(privateData))
    expect(await read(client)).toMatchObject(expectedIn(folder, `${part}.json`));
});
