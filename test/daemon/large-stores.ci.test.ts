/** Starts of a node whose stores are large enough for seals. */
import { globSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { dataDirPaths } from "../../src/host/data-dir/data-dir.ts";
import { damagedStores } from "../../src/host/data-dir/damaged-stores.ts";
import { repairNode } from "../../src/daemon/repair-state.ts";
import { Database } from "../../src/host/store/database.ts";
import {
  hasStopRecord,
  removeStopRecord,
  stopRecordBytesMin,
} from "../../src/host/store/clean-stop.ts";
import { openStore } from "../../src/host/store/store.ts";
import { openNode } from "../../src/index.ts";
import { Scrubber } from "../../src/state/storage/scrubber.ts";
import { metaKey, tables } from "../../src/state/storage/tables.ts";
import { cellsOf } from "../../sim/rot/store-places.ts";
import { rot } from "../../harness/bit-rot.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { codedError } from "../support/coded-error.ts";
import { namedDaemons } from "../support/named-daemons.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const settings = { "network.listen": "/ip4/127.0.0.1/tcp/0", "network.mdns": false };

async function stoppedNode() {
  const dataDir = join(temporaryFolder(), "node");
  const [onFailure, onProgress] = [vi.fn<() => void>(), vi.fn<(silentMs: number) => void>()];
  const open = async () => {
    const node = await openNode({ dataDir, settings, onFailure, onProgress });
    onTestFinished(() => node.stop());
    return node;
  };
  const node = await open();
  expect(await runPiped(["namespace", "create", "@own"], dataDir)).toMatchObject({ code: 0 });
  await node.put("default", "greeting", "hello");
  await node.stop();
  const folders = globSync(["store", "scopes/*/*/store"], { cwd: dataDir }).map((each) =>
    join(dataDir, each),
  );
  for (const folder of folders) await enlarge(folder);
  return { dataDir, folders, open, onFailure, onProgress };
}

async function enlarge(folder: string): Promise<void> {
  const store = openStore(folder);
  store.transaction((tx) => tx.put(metaKey("padding"), Buffer.alloc(stopRecordBytesMin)));
  await store.close();
}

/** Changes the value of a row of metadata. */
function rotRow(folder: string, name: string): void {
  const key = metaKey(name);
  rot(folder, (bytes) => {
    for (let at = bytes.indexOf(key); at >= 0; at = bytes.indexOf(key, at + 1))
      bytes[at + key.length]! ^= 1;
  });
}

test("a start verifies no store after a clean stop, and otherwise each once, with progress", async () => {
  const { folders, open, onProgress } = await stoppedNode();
  using checks = vi.spyOn(Database.prototype, "isConsistent");
  await (await open()).stop();
  expect(checks).not.toHaveBeenCalled();
  for (const folder of folders) removeStopRecord(folder);
  await open();
  expect(checks).toHaveBeenCalledTimes(2);
  expect(onProgress.mock.calls.filter(([silentMs]) => silentMs > 0)).toHaveLength(2);
});

test("a start repairs the damage that it meets under a seal", async () => {
  const { folders, open, onFailure } = await stoppedNode();
  for (const folder of folders) {
    rotRow(folder, "schema");
    const node = await open();
    expect(await node.get("default", "greeting")).toBe("hello");
    expect(globSync("damaged-*", { cwd: folder })).toHaveLength(1);
    await node.stop();
  }
  expect(onFailure).not.toHaveBeenCalled();
});

test("a start that fails leaves no seal, since a lost row may be the cause", async () => {
  const { dataDir, folders } = await stoppedNode();
  expect(folders.map(hasStopRecord)).toEqual([true, true]);
  const failing = vi.spyOn(Scrubber.prototype, "start").mockImplementation(() => {
    throw new Error("planted");
  });
  onTestFinished(() => failing.mockRestore());
  await expect(openNode({ dataDir, settings })).rejects.toThrow("planted");
  expect(folders.map(hasStopRecord)).toEqual([false, false]);
});

test("coterie repair trusts no seal", async () => {
  const { dataDir, folders } = await stoppedNode();
  for (const folder of folders) rotRow(folder, "schema");
  expect(await repairNode(dataDir)).toMatchObject({ damagedRows: 2 });
});

test("status names the repair of a private namespace", async () => {
  const { dataDir, folders, open } = await stoppedNode();
  rotRow(
    folders.find((folder) => folder.includes("scopes"))!,
    "schema",
  );
  await open();
  expect((await runPiped(["status"], dataDir)).out).toContain("has been repaired");
  expect((await runPiped(["doctor"], dataDir)).out).toContain("the store was damaged");
  expect((await runPiped(["dismiss", "repair"], dataDir)).out).toContain("dismissed: the store");
  for (const command of ["status", "doctor"])
    expect((await runPiped([command], dataDir)).out).not.toContain("the store was damaged");
  expect(damagedStores(dataDirPaths(dataDir))).toHaveLength(1);
});

test("a flipped bit in a counter's key resets it on no member", async () => {
  const { folder, run, start, stop, output, untilPrints } = await namedDaemons(["bob", "ann"]);
  // These keep the reads of a start, and what those read ahead, away from the damaged row.
  for (let at = 0; at < 20; at++)
    for (const name of ["a", "z"]) await run("ann", `counter add ${name}${at} 1`);
  await run("ann", "counter add visitors 1000");
  await untilPrints("bob", "counter get visitors", /^1000$/m);
  await stop("ann");
  const store = join(folder, "ann", "store");
  await enlarge(store);
  rot(store, (bytes) => {
    const { key, keyAt } = cellsOf(bytes).find((cell) => cell.key.includes("counter\0visitors"))!;
    bytes[keyAt + key.indexOf("visitors")]! ^= 1;
  });
  await start("ann");
  expect(await output("ann", "counter add visitors 1")).toContain("the store is damaged");
  await untilPrints("ann", "status", "has been repaired");
  await untilPrints("ann", "counter get visitors", /^1000$/m);
  await run("ann", "counter add visitors 1");
  await untilPrints("bob", "counter get visitors", /^1001$/m);
});

/** Writes 100 keys in one batch, and returns the key of its row. */
async function nodeWithBatch() {
  const stopped = await stoppedNode();
  const folder = join(stopped.dataDir, "store");
  const node = await stopped.open();
  const keys = Array.from({ length: 100 }, (_, index) => [`key ${index}`, "in the batch"]);
  await node.write("default", { put: Object.fromEntries(keys) });
  await node.put("default", "later", "hello");
  await node.stop();
  const store = openStore(folder);
  const batches = { from: Uint8Array.of(tables.batches), to: Uint8Array.of(tables.batches + 1) };
  const row = [...store.range(batches)].find(({ value }) => Buffer.from(value).includes("key 99"))!;
  await store.close();
  return { ...stopped, folder, batches, key: Buffer.from(row.key) };
}

test("a flipped bit in a batch's key does not end the list of batches early", async () => {
  const { folder, batches, key } = await nodeWithBatch();
  rot(folder, (bytes) => {
    bytes[cellsOf(bytes).find((cell) => cell.key === key.toString("latin1"))!.keyAt]! ^= 16;
  });
  const store = openStore(folder);
  onTestFinished(() => store.close());
  await codedError(() => [...store.range(batches)], "STORE_DAMAGED");
});

async function removeRow(folder: string, key: Uint8Array): Promise<void> {
  const store = openStore(folder);
  store.transaction((tx) => tx.remove(key));
  await store.close();
}

test("a key whose batch is gone starts a repair, although all checksums match", async () => {
  const { dataDir, folder, key, open, onFailure } = await nodeWithBatch();
  await removeRow(folder, key);
  const node = await open();
  await codedError(() => node.get("default", "key 7"), "STORE_DAMAGED");
  expect(onFailure).toHaveBeenCalledExactlyOnceWith(true);
  await node.stop();
  for (let starts = 0; starts < 2; starts++) {
    const again = await open();
    expect(await again.get("default", "later")).toBe("hello");
    expect((await runPiped(["status"], dataDir)).out).toContain("has been repaired");
    await again.stop();
  }
  expect(globSync("damaged-*", { cwd: folder })).toHaveLength(1);
});

test("coterie repair counts the lost keys, and says what else it has ended", async () => {
  const { dataDir, folder, folders } = await nodeWithBatch();
  const repair = async () => (await runPiped(["repair"], dataDir)).out.replaceAll(/\s+/g, " ");
  rot(folder, (bytes) => {
    for (let at = 0; (at = bytes.indexOf("in the batch", at)) >= 0;) bytes[at]! ^= 1;
  });
  expect(await repair()).toMatch(/At least 100 keys lost.* history.* vote has ended/);
  rotRow(
    folders.find((each) => each !== folder)!,
    "schema",
  );
  expect(await repair()).toMatch(/Keys may be missing.* history(?!.* vote)/);
});
