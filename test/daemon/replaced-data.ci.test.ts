/** A store or a node is replaced only after the old one has been set aside. */
import fs, { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, test, vi } from "vitest";
import { badSector } from "../../sim/rot/bad-sector.ts";
import { getRegister, registerEntry } from "../../src/crdt/register.ts";
import { openState } from "../../src/daemon/open-state.ts";
import { openRepairedState, repairState } from "../../src/daemon/repair-state.ts";
import { settleReplacement, writePrevious } from "../../src/daemon/replace-node.ts";
import { ensureNode, type LoadedNode } from "../../src/daemon/setup.ts";
import { dataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { openStore } from "../../src/host/store/store.ts";
import { systemClock } from "../../src/host/system.ts";
import { encodeSchema, metaKeys } from "../../src/state/storage/metadata.ts";
import { codedError } from "../support/coded-error.ts";
import { replaceBuiltins } from "../support/replace-builtins.ts";
import { silentLog } from "../../harness/silent-log.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { takeViolations } from "../support/violations.ts";

async function newNode(dataDir = join(temporaryFolder(), "node")): Promise<LoadedNode> {
  return (await ensureNode({ dataDir })).node;
}

/** Returns the path of the database. */
async function damage(node: LoadedNode): Promise<string> {
  const [file, value] = [join(node.paths.store, "data.db"), "a value that occurs nowhere else"];
  const { state, store } = openState(node);
  const entry = registerEntry("a", { kind: "text", bytes: Buffer.from(value) });
  state.author.write([{ namespace: "default", entries: [entry] }], systemClock.wallMs());
  await store.close();
  writeFileSync(file, readFileSync(file, "latin1").replaceAll(value, "A".repeat(32)), "latin1");
  return file;
}

test("a repair that has not kept the damaged store does not replace it", async () => {
  const node = await newNode();
  const file = await damage(node);
  const before = readFileSync(file);
  replaceBuiltins(fs.promises, { link: async () => undefined });
  await codedError(() => repairState(node), "INTERNAL");
  expect(takeViolations()).toEqual(["a damaged store is kept before it is replaced"]);
  expect(readFileSync(file).equals(before)).toBe(true);
});

test("a repair keeps its damaged store and journals, even after the clock was set back", async () => {
  const node = await newNode();
  using clock = vi.spyOn(systemClock, "wallMs");
  const kept: string[] = [];
  for (const year of [2031, 2033, 2034, 2032]) {
    clock.mockReturnValue(Date.UTC(year));
    await damage(node);
    writeFileSync(join(node.paths.store, "journal-1"), "outdated");
    kept.push((await repairState(node))!.keptIn);
    expect(fs.existsSync(join(node.paths.store, "data.db"))).toBe(true);
  }
  expect(kept.map((path) => fs.existsSync(path))).toEqual([true, false, true, true]);
  const journals = fs.globSync("journal-*.damaged-*", { cwd: node.paths.store }).toSorted();
  const staying = kept.toSpliced(1, 1).map((path) => `journal-1.${basename(path)}`);
  expect(journals).toEqual(staying.toSorted());
});

test("a bad sector is repaired around, even where the store can only be kept by a copy", async () => {
  const node = await newNode();
  const { state, store } = openState(node);
  const values = { lost: "an unreadable value".repeat(1_000), kept: "readable" };
  for (const [key, value] of Object.entries(values)) {
    const entry = registerEntry(key, { kind: "text", bytes: Buffer.from(value) });
    state.author.write([{ namespace: "default", entries: [entry] }], systemClock.wallMs());
  }
  await store.close();
  const file = join(node.paths.store, "data.db");
  const bytes = readFileSync(file);
  const at = bytes.indexOf("an unreadable value".repeat(200));
  replaceBuiltins(fs.promises, { link: () => Promise.reject(new Error("EPERM")) });
  using _ = badSector(file, at);
  const { keptIn, lostKeys } = (await repairState(node))!;
  bytes.fill(0, at & ~4_095, (at & ~4_095) + 4_096);
  expect([lostKeys, readFileSync(keptIn).equals(bytes)]).toEqual([1, true]);
  const repaired = openState(node);
  expect(getRegister(repaired.state, "default", "kept")).toBeDefined();
  await repaired.store.close();
});

test("a store that has reported an inconsistency is repaired once", async () => {
  const node = await newNode();
  const { store } = openState(node);
  await codedError(() => store.reportInconsistency!("planted"), "STORE_DAMAGED");
  await store.close();
  // A checkpoint could erase the traces of the damage.
  expect(fs.globSync("journal-*", { cwd: node.paths.store })).toHaveLength(1);
  expect(await repairState(node)).toMatchObject({ damagedRows: 0, damagedPages: 1 });
  expect(await repairState(node)).toBeUndefined();
});

test("only damage starts a repair", async () => {
  const node = await newNode();
  expect(await repairState(node)).toBeUndefined();
  const store = openStore(node.paths.store);
  store.transaction((tx) => tx.put(metaKeys.schema, encodeSchema(99)));
  await store.close();
  const error = vi.fn<() => void>();
  await codedError(() => openRepairedState(node, {}, { ...silentLog, error }), "STORE_VERSION");
  expect(error).not.toHaveBeenCalled();
});

test("a successor does not move in over the key of a node that has not left", async () => {
  const { paths } = await newNode();
  await newNode(paths.joining);
  const key = readFileSync(paths.identity, "utf8");
  const left = { name: "old", keptIn: join(paths.left, "old") };
  await writePrevious(dataDirPaths(paths.joining).joined, { left, keys: "set-aside" });
  mkdirSync(left.keptIn, { recursive: true });
  renameSync(paths.network, join(left.keptIn, "network.json"));
  await codedError(() => settleReplacement(paths), "INTERNAL");
  expect(takeViolations()).toEqual(["a node has left before its successor moves in"]);
  expect(readFileSync(paths.identity, "utf8")).toBe(key);
});
