/** The fixture is Ben of 4a53f3e's network after an upgrade, more writes by Ann, and a nested ignore file that hides a synchronized file. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { openStore } from "../../src/host/store/store.ts";
import { downgradeNode } from "../../src/migrations/downgrade.ts";
import { migrateSchema, readSchema } from "../../src/state/storage/metadata.ts";
import { expectedIn, unpack } from "../releases/fixture.ts";
import { privateData } from "../releases/private-data.ts";
import { openState, register, wallMs } from "../state/fixture.ts";
import { runPiped } from "../support/cli-terminal.ts";
import { codedError } from "../support/coded-error.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { rowsOf, schemasOf, storesOf } from "./stored-rows.ts";

const benOf = (release: string): string => join(unpack(release, "network"), "ben");

const sorted = (rows: Map<string, string>, prefix = ""): [string, string][] =>
  [...rows].filter(([key]) => key.startsWith(prefix)).toSorted(([a], [b]) => (a < b ? -1 : 1));

test("a start migrates every store of schema 5, and doctor none", async () => {
  const dataDir = benOf("4a53f3e");
  expect((await runPiped(["doctor"], dataDir)).out).toContain("can be opened");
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

test("a downgrade keeps the history in order and queued, and drops what would go stale", async () => {
  const dataDir = benOf("schema-6");
  const before = storesOf(dataDir);
  expect(await downgradeNode(dataDir, "0.2.0")).toBe(4);
  expect(await downgradeNode(dataDir, "0.2.0")).toBe(0);
  expect(schemasOf(dataDir)).toEqual([5, 5, 5, 5]);
  const after = storesOf(dataDir);
  const dropped = ["\x08received/", "\x20ruleFile\0", "\x26"];
  for (const prefix of [...dropped, "\x14default\0edited\0\xff"]) {
    expect(
      before.flatMap((rows) => sorted(rows, prefix)),
      prefix,
    ).not.toEqual([]);
    expect(after.flatMap((rows) => sorted(rows, prefix))).toEqual([]);
  }
  const changed = [...dropped, "\x08schema", "\x14", "\x15"];
  const kept = (rows: Map<string, string>) => ({
    versions: sorted(rows, "\x14").map(([, value]) => value),
    others: sorted(rows).filter(([key]) => !changed.some((prefix) => key.startsWith(prefix))),
  });
  expect(after.map(kept)).toEqual(before.map(kept));
  for (const rows of after) {
    const queued = sorted(rows, "\x15").map(([, row]) =>
      Buffer.from(row, "hex").toString("latin1", 10),
    );
    expect(["\x14", ...queued.toSorted()]).toEqual(sorted(rows, "\x14").map(([key]) => key));
  }
});

test("a downgrade refuses other releases, older stores and other directories", async () => {
  await codedError(() => downgradeNode(benOf("schema-6"), "0.1.0"), "USAGE");
  await codedError(() => downgradeNode(benOf("94175fe"), "0.2.0"), "STORE_VERSION");
  await codedError(() => downgradeNode(temporaryFolder(), "0.2.0"), "NOT_INITIALISED");
});

test("a downgrade refuses puts that a crash left unsigned, which 0.2.0 would not see", async () => {
  const dataDir = benOf("schema-6");
  const store = openStore(join(dataDir, "store"));
  openState(store).writeUnsigned("default", register("k", "v"), wallMs);
  await store.close();
  await codedError(() => downgradeNode(dataDir, "0.2.0"), "CONFLICT");
});
