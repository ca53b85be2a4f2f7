/** Which files of a folder are its store, and what happens to them when another database is installed. */
import fs, { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, test } from "vitest";
import { listJournals } from "../../../src/host/store/journal.ts";
import { schemaMarker } from "../../../src/host/store/schema-marker.ts";
import {
  buildDatabase,
  installDatabase,
  installStore,
  storeFiles,
} from "../../../src/host/store/store-folder.ts";
import { openStore } from "../../../src/host/store/store.ts";
import { rowsOf } from "../../migrations/stored-rows.ts";
import { codedError } from "../../support/coded-error.ts";
import { replaceBuiltins } from "../../support/replace-builtins.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

/** A store whose only row is in a journal. */
async function killedStore(key: string): Promise<string> {
  const [folder, image] = [temporaryFolder(), temporaryFolder()];
  const store = openStore(folder);
  store.transaction((tx) => tx.put(Buffer.from(key), Uint8Array.of(1)));
  await store.flushed();
  cpSync(folder, image, { recursive: true });
  await store.close();
  return image;
}

const keysIn = (folder: string): string[] => [...rowsOf(folder).keys()];
const marker = schemaMarker();
const olderStore = Buffer.alloc(marker.length + 1);
const damagedMarker = Buffer.alloc(marker.length);

test.for<[string, Record<string, Buffer | string>, string | undefined]>([
  ["nothing", {}, undefined],
  ["an empty lmdb file", { "data.mdb": "" }, undefined],
  ["only a marker", { "data.mdb": marker }, undefined],
  ["a small lmdb file", { "data.mdb": damagedMarker }, "data.mdb"],
  ["a database and a damaged marker", { "data.db": "x", "data.mdb": damagedMarker }, "data.db"],
  ["a database and an older store", { "data.db": "x", "data.mdb": olderStore }, "data.mdb"],
])("the file with the rows is found in a folder with %s", ([, files, expected]) => {
  const folder = temporaryFolder();
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
  const [main] = storeFiles(folder);
  expect(main && basename(main)).toBe(expected);
});

test("a store keeps its journals until the rename that replaces it, and then ignores them", async () => {
  const [folder, built] = [await killedStore("old"), await killedStore("new")];
  {
    using _ = replaceBuiltins(fs, { renameSync: () => expect.unreachable("killed") });
    expect(() => installStore(folder, built)).toThrow("killed");
  }
  expect(keysIn(folder)).toEqual(["old"]);
  installStore(folder, built);
  expect(keysIn(folder)).toEqual(["new"]);
  await openStore(folder).close();
  expect(listJournals(folder)).toEqual([]);
});

test("a start removes a journal that it does not replay, which a later start might", async () => {
  const folder = await killedStore("old");
  const { path, generation } = listJournals(folder)[0]!;
  cpSync(path, join(folder, `journal-${generation + 2}.new`));
  await openStore(folder).close();
  expect([keysIn(folder), listJournals(folder)]).toEqual([["old"], []]);
});

test.for<[string, (folder: string) => void]>([
  ["was deleted", (folder) => rmSync(join(folder, "data.db"))],
  ["gave way to an older store", (folder) => writeFileSync(join(folder, "data.mdb"), olderStore)],
])("a new database inherits no journal of one that %s", async ([, change]) => {
  const folder = await killedStore("old");
  change(folder);
  installDatabase(folder, buildDatabase(folder));
  expect(listJournals(folder)).toEqual([]);
  expect(readFileSync(join(folder, "data.mdb")).equals(marker)).toBe(true);
});

test("a replacement whose journal is damaged is not installed", async () => {
  const [folder, built] = [await killedStore("old"), await killedStore("new")];
  const { path } = listJournals(built)[0]!;
  writeFileSync(path, readFileSync(path, "latin1").replace("new", "now"), "latin1");
  await codedError(() => installStore(folder, built), "STORE_DAMAGED");
  expect(keysIn(folder)).toEqual(["old"]);
});
