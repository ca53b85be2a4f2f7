/** Real daemons are killed during an upload, and a keeper moves to another directory. */
import { randomBytes } from "node:crypto";
import { cpSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { expect, test } from "vitest";
import { soon } from "../../../support/named-daemons.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { keeperGroup, type KeeperGroup } from "./group.ts";

const MiB = 1024 * 1024;

/** Ann has a folder with a keeper, and Bob is off. */
async function keptFolder(): Promise<KeeperGroup> {
  const group = await keeperGroup(["ann", "bob"]);
  await group.stop("bob");
  write(group.notesOf("ann"), { "计划.md": "confirmed", photo: randomBytes(2 * MiB) });
  await group.run("ann", "folder add --name notes --write bob", group.notesOf("ann"));
  await group.run("ann", "keeper add notes vps");
  await group.run("ann", "sync");
  return group;
}

/** A holder repairs a keeper's loss by itself, so equal files alone would not show one. */
async function expectNoLoss({ daemons }: KeeperGroup): Promise<void> {
  const { counters } = await daemons.get("ann")!.client.request("GET /v1/status");
  expect(counters).toHaveProperty(["keepers.rounds"]);
  expect(counters).not.toHaveProperty(["keepers.incidents"]);
}

/** Ann must be off. */
async function expectBobGetsAll({ notesOf, run, start, untilPrints }: KeeperGroup): Promise<void> {
  await start("bob");
  await untilPrints("bob", "keeper ls", "notes");
  await run("bob", "folder join notes", notesOf("bob"));
  await expect.poll(() => treeOf(notesOf("bob")), soon).toEqual(treeOf(notesOf("ann")));
  expect(await run("bob", "keeper verify notes")).toContain("intact");
}

test.for(["vps", "ann"])(
  "an upload completes although %s is killed three times",
  async (victim) => {
    const group = await keptFolder();
    const { copiesOn, daemons, notesOf, run, sealedFiles, start, stop } = group;
    await run("ann", "config set files.uploadRate 2MiB");
    await run("ann", "config reload");
    const fileBytes = 16 * MiB;
    for (let kills = 0; kills < 3; kills++) {
      const before = new Set(sealedFiles());
      write(notesOf("ann"), { [`film-${kills}`]: randomBytes(fileBytes) });
      const added = (): number => sealedFiles().filter((path) => !before.has(path)).length;
      await expect.poll(added, { ...soon, interval: 5 }).toBeGreaterThan(1 + 2 * kills);
      await daemons.get(victim)!.kill();
      expect(added(), "the upload was under way").toBeLessThan(fileBytes / MiB);
      await start(victim);
    }
    await run("ann", "config set files.uploadRate 0");
    await run("ann", "config reload");
    await run("ann", "sync --timeout 2m");
    await expectNoLoss(group);
    // The uploads that no commit names are gone, and so are temporary files.
    const diskBytes = async () => (await copiesOn("vps"))[0]!.bytes;
    await expect.poll(diskBytes, soon).toBeLessThan(3 * fileBytes + 3 * MiB);
    expect(sealedFiles().filter((path) => basename(path).endsWith(".tmp"))).toEqual([]);
    await stop("ann");
    await expectBobGetsAll(group);
  },
);

test("a keeper's data directory serves from another path, and takes further commits", async () => {
  const group = await keptFolder();
  const { folder, notesOf, run, start, stop } = group;
  await Promise.all([stop("ann"), stop("vps")]);
  const moved = join("另一台 server", "data");
  cpSync(join(folder, "vps"), join(folder, moved), { recursive: true });
  rmSync(join(folder, "vps"), { recursive: true });
  await start(moved);
  await expectBobGetsAll(group);

  write(notesOf("bob"), { later: "by bob" });
  await run("bob", "sync");
  await stop("bob");
  await start("ann");
  await expect.poll(() => treeOf(notesOf("ann")), soon).toEqual(treeOf(notesOf("bob")));
  await expectNoLoss(group);
});
