/** With 10 MiB left on a real file system. `COTERIE_TEST_BUILDS=db03673` fails each story. */
import { copyFileSync, globSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { noSmallDisk } from "../../../daemon/small-disk.ts";
import { removePointerMaps } from "../../../host/store/older-database.ts";
import { soon } from "../../../support/named-daemons.ts";
import { skipAllFor } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { crowdedNode, MiB, plant } from "./crowded-node.ts";

/** The namespace `app` has the keys `k0`, `k1` and so on, with 100,000 bytes each. */
async function nodeWithKeys(count: number) {
  const node = await crowdedNode();
  const value = { type: "application/octet-stream", body: Buffer.alloc(100_000) } as const;
  const put = (key: string) =>
    node.client.request("PUT /v1/kv/{ns}/{key}", { ns: "app", key, ...value });
  for (let key = 0; key < count; key++) await put(`k${key}`);
  const isWritable = async () => (await node.client.request("GET /v1/status")).state.writable;
  return { ...node, put, isWritable };
}

describe("on a nearly full disk", { timeout: 120_000 }, () => {
  skipAllFor(noSmallDisk());

  test("following usage frees a share, and writes work again without a restart", async () => {
    const { client, disk, follow, shell } = await crowdedNode();
    await shell(`coterie share add ${plant(join(temporaryFolder(), "film"), 100 * MiB)}`);
    disk.leave(10 * MiB);
    await expect(shell("coterie kv put k v")).rejects.toThrow("free disk space");
    await follow("shares/own shares", { values: { NAME: "film" } });
    expect(disk.freeBytes()).toBeGreaterThan(109 * MiB);
    expect((await client.request("GET /v1/status")).state.writable).toBe(true);
    await shell("coterie kv put k v");
  });

  test("a pack is freed although what stays in it is larger than the free space", async () => {
    const { disk, follow, log, shell } = await crowdedNode();
    const folder = temporaryFolder();
    const kept = plant(join(folder, "kept"), 18 * MiB);
    await shell(
      `coterie share add ${plant(join(folder, "gone"), 12 * MiB)}; coterie share add ${kept}`,
    );
    disk.leave(10 * MiB);
    await shell("coterie restart");
    await follow("shares/own shares", { values: { NAME: "gone" }, leftBytes: 19 * MiB });
    expect(disk.freeBytes()).toBeGreaterThan(21 * MiB);
    await shell(`coterie kv put k v; coterie restart; coterie share cat kept | cmp - ${kept}`);
    expect(log().filter(({ message }) => /pack|block/.test(message))).toEqual([]);
  });

  test("deleting keys frees a store that has no room to be rewritten", async () => {
    const { client, disk, isWritable, partAt, shell } = await nodeWithKeys(1_000);
    // Writes may resume halfway, and the remaining values would then move to the history.
    await shell("coterie config set state.historySize 0B; coterie restart");
    // A large store checkpoints its earlier journals after the start. That takes space for a moment, which would be free afterwards.
    const cwd = join(disk.seenAt!, disk.dataDir, "store");
    await expect.poll(() => globSync("journal-*", { cwd }), soon).toHaveLength(1);
    disk.leave(10 * MiB);
    await expect.poll(isWritable).toBe(false);
    expect((await partAt("app/live data"))?.advice).toMatch(/^delete what/);
    for (let key = 0; key < 700; key++)
      await client.request("DELETE /v1/kv/{ns}/{key}", { ns: "app", key: `k${key}` });
    await expect.poll(() => disk.freeBytes(), soon).toBeGreaterThan(50 * MiB);
    await shell("coterie kv put k v; coterie restart; coterie kv get -n app k999");
  });

  test("usage says that a store of an earlier release cannot shrink", async () => {
    const { disk, shell, start } = await nodeWithKeys(100);
    await shell("coterie down");
    // SQLite would resolve the link through which the small disk is seen.
    const file = join(disk.seenAt!, disk.dataDir, "store/data.db");
    const copy = join(temporaryFolder(), "data.db");
    copyFileSync(file, copy);
    removePointerMaps(copy);
    copyFileSync(copy, file);
    await start();
    expect(await shell("coterie --json usage")).not.toContain("cannot shrink");
    disk.leave(10 * MiB);
    expect(await shell("coterie --json usage")).toContain("cannot shrink");
  });

  test("deletions pass among refused puts, and neither uses up the rest", async () => {
    const { client, disk, isWritable, put } = await nodeWithKeys(20);
    disk.leave(10 * MiB);
    await expect.poll(isWritable).toBe(false);
    for (let key = 0; key < 20; key++) {
      await Promise.all([
        expect(put("more")).rejects.toMatchObject({ code: "STORE_FULL" }),
        client.request("DELETE /v1/kv/{ns}/{key}", { ns: "app", key: `k${key}` }),
      ]);
    }
    expect(disk.freeBytes()).toBeGreaterThan(9 * MiB);
    expect(await isWritable()).toBe(false);
  });
});
