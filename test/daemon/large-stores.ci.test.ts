/** Starts of a node whose stores are large enough for seals. */
import { globSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { repairNode } from "../../src/daemon/repair-state.ts";
import { Database } from "../../src/host/store/database.ts";
import { hasSeal, removeSeal, sealedBytesMin } from "../../src/host/store/seal.ts";
import { openStore } from "../../src/host/store/store.ts";
import { openNode } from "../../src/index.ts";
import { Scrubber } from "../../src/state/storage/scrubber.ts";
import { metaKey } from "../../src/state/storage/tables.ts";
import { rot } from "../support/bit-rot.ts";
import { runPiped } from "../support/cli-terminal.ts";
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
  for (const folder of folders) {
    const store = openStore(folder);
    store.transaction((tx) => tx.put(metaKey("padding"), Buffer.alloc(sealedBytesMin)));
    await store.close();
  }
  return { dataDir, folders, open, onFailure, onProgress };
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
  for (const folder of folders) removeSeal(folder);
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
  expect(folders.map(hasSeal)).toEqual([true, true]);
  const failing = vi.spyOn(Scrubber.prototype, "start").mockImplementation(() => {
    throw new Error("planted");
  });
  onTestFinished(() => failing.mockRestore());
  await expect(openNode({ dataDir, settings })).rejects.toThrow("planted");
  expect(folders.map(hasSeal)).toEqual([false, false]);
});

test("coterie repair trusts no seal", async () => {
  const { dataDir, folders } = await stoppedNode();
  for (const folder of folders) rotRow(folder, "schema");
  expect(await repairNode(dataDir)).toMatchObject({ damagedRows: 2 });
});
