/** A rollback that no inode or file time reveals. `COTERIE_TEST_BUILDS=db03673` fails it. */
import { execFileSync, spawnSync } from "node:child_process";
import { closeSync, constants, openSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { foundGroup, switchOff, switchOn } from "../support/laptops.ts";
import { createNamespace, untilCollected, untilCopiesEqual } from "../support/private-copies.ts";
import { needsProgram } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const run = (program: string, ...words: string[]) =>
  execFileSync(program, words, { encoding: "utf8" });

/** A mount namespace that another test has made meanwhile keeps the device mounted, and an exclusive open fails until it ends. */
const untilUnmounted = (device: string) =>
  vi.waitFor(() => closeSync(openSync(device, constants.O_EXCL)), { timeout: 120_000 });

test("a disk image that is rolled back gets all 500 later keys back", async (context) => {
  needsProgram(context, "mkfs.ext4");
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], { firstPort: 17_581 });
  const folder = temporaryFolder();
  const [image, snapshot] = [join(folder, "disk.img"), join(folder, "snapshot.img")];
  const mountPoint = dirname(ann.dataDir);
  await ann.stop();
  run("mkfs.ext4", "-q", "-d", mountPoint, image, "256M");
  // The device stays attached, so that its number does not change.
  const device = run("losetup", "--find", "--show", image).trim();
  onTestFinished(() => {
    spawnSync("umount", ["--lazy", mountPoint]);
    run("losetup", "--detach", device);
  });
  const copyDisk = async (from: string, to: string): Promise<void> => {
    run("umount", mountPoint);
    await untilUnmounted(device);
    run("dd", `if=${from}`, `of=${to}`, "bs=4M", "conv=fsync", "status=none");
    run("mount", device, mountPoint);
  };
  run("mount", device, mountPoint);
  await ann.start(0);
  await createNamespace("@p", "--write all", ann, bob);
  await ann.run("kv put -n @p gone v --copies 1");
  await ann.stop();
  await copyDisk(device, snapshot);

  await ann.start(0);
  const keys = Array.from({ length: 500 }, (_, index) => `precious ${1_000 + index}`);
  for (const key of keys)
    await ann.daemon.client.request("POST /v1/kv/{ns}", {
      ns: "@p",
      json: { ops: [{ key, value: "v" }] },
    });
  await ann.run("kv del -n @p gone --copies 1");
  await switchOff(ann, bob);
  await switchOn(35, ann, bob);
  await untilCollected("@p", ann, bob);
  await switchOff(ann, bob);
  await copyDisk(snapshot, device);

  // The clock is set only after the start, so the store sees no long pause, and keeps its writer.
  await ann.start(0);
  ann.setClock(36);
  await ann.run("kv put -n @p later v");
  await bob.start(36);
  await untilCopiesEqual("@p", ann, bob);
  for (const { daemon } of [ann, bob]) {
    const { items } = await daemon.client.request("GET /v1/kv/{ns}", {
      ns: "@p",
      query: { limit: 1_000 },
    });
    expect(items.map(({ key }) => key)).toEqual(["later", ...keys]);
  }
  await switchOff(ann, bob);
});
