import { cpSync, mkdirSync, renameSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { openState } from "../../../src/daemon/open-state.ts";
import { initNode, loadNode } from "../../../src/daemon/setup.ts";
import * as os from "../../../src/host/platform/os.ts";
import { openStore } from "../../../src/host/store/store.ts";
import * as origins from "../../../src/host/store/store-origin.ts";
import { rowsOf } from "../../migrations/stored-rows.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { expectMode } from "../../support/file-mode.ts";
import { failsUnderWine } from "../../support/skipping.ts";
import { encodeSchema, metaKeys, previousSchema } from "../../../src/state/storage/metadata.ts";

const { dataFileInode, storeOrigin } = origins;

test("a copy of a data directory has another origin, the original keeps its own", () => {
  const folder = temporaryFolder();
  const root = join(folder, "node");
  mkdirSync(root);
  const origin = storeOrigin(root);
  const copy = join(folder, "copy");
  cpSync(root, copy, { recursive: true, preserveTimestamps: true });
  expect(storeOrigin(copy)).not.toEqual(origin);
  expect(storeOrigin(root)).toEqual(origin);
});

test("a store that was made anew has another origin", () => {
  const root = temporaryFolder();
  const origin = storeOrigin(root);
  const newStore = join(root, "new");
  mkdirSync(newStore); // while the old one exists, so that it gets another inode
  rmSync(join(root, "store"), { recursive: true });
  renameSync(newStore, join(root, "store"));
  expect(storeOrigin(root)).not.toEqual(origin);
});

test("an origin has the store's inode and not the machine's id itself", () => {
  const root = temporaryFolder();
  const origin = storeOrigin(root);
  expect(origin.machineId).toMatch(/^[0-9a-f]{64}$/);
  expect(origin.ino).toBe(String(statSync(join(root, "store"), { bigint: true }).ino));
  expectMode(join(root, "store"), 0o700);
});

test("an older data file put in the place of the store's gives another origin, writing to it does not", async () => {
  failsUnderWine("reports no birth times of files");
  const root = temporaryFolder();
  const folder = join(root, "store");
  const store = openStore(folder);
  const identify = () => [storeOrigin(root), dataFileInode(root)];
  const origin = identify();
  store.transaction((tx) => tx.put(Uint8Array.of(8, 1), Uint8Array.of(1)));
  await store.close();
  expect(identify()).toEqual(origin);
  const file = join(folder, "data.db");
  cpSync(file, join(root, "copy"), { preserveTimestamps: true });
  rmSync(file);
  cpSync(join(root, "copy"), file, { preserveTimestamps: true });
  expect(identify()).not.toEqual(origin);
});

test("where birth times repeat, a replaced data file gets a new writer, and an upgraded one does not", async () => {
  const dataDir = join(temporaryFolder(), "node");
  const [folder, file] = [join(dataDir, "store"), join(dataDir, "store/data.db")];
  await initNode({ dataDir });
  using isLinux = vi.spyOn(os, "isLinux", "get");
  using origin = vi.spyOn(origins, "storeOrigin");
  origin.mockReturnValue(storeOrigin(dataDir));
  const writer = async (keepsSchema = false): Promise<Uint8Array> => {
    const { store, state } = openState(await loadNode(dataDir), { keepsSchema });
    store.transaction(() => undefined);
    await store.close();
    return state.author.writer;
  };
  isLinux.mockReturnValue(false);
  const first = await writer();
  const old = openStore(folder); // It becomes a store of 0.2.0.
  old.transaction((tx) => {
    tx.remove(metaKeys.inode);
    tx.put(metaKeys.schema, encodeSchema(previousSchema));
  });
  await old.close();
  expect(await writer(true)).toEqual(first);
  expect(rowsOf(folder).has("\x08inode")).toBe(false);
  expect([await writer(), await writer()]).toEqual([first, first]);

  cpSync(file, `${file}.copy`);
  renameSync(`${file}.copy`, file);
  await writer(true);
  const second = await writer();
  expect(second).not.toEqual(first);
  expect(await writer()).toEqual(second);
});
