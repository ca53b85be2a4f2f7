/** Watches that end without a word. */
import fs from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { save, treeOf } from "../../../../sim/folders/user.ts";
import { nodeWatcher } from "../../../../src/features/files/folders/disk/watcher.ts";
import { needsLinux } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { hourMs, rotGroup } from "./rot-of-test.ts";
import { countWork } from "./work-counts.ts";

test("once sync has found a save that was never reported, the next ones arrive", async () => {
  const { ann, bob, sync, world } = await rotGroup({ x: "0" });
  bob.loseWatches(false);
  save(bob, "x", "1");
  expect(await sync(bob)).toBe("synced");
  await world.run(2_000);
  save(bob, "x", "2");
  await world.run(2_000);
  expect(treeOf(ann)).toEqual({ x: "2" });
  bob.eventLoss = 1;
  for (const data of ["3", "4", "5"]) {
    await world.run(hourMs / 2);
    save(bob, "x", data);
    await world.run(62_000);
    expect(treeOf(ann)).toEqual({ x: data });
  }
});

test("saves that were reported, or made before a start, cause no further scans", async () => {
  const { bob, restart, sync, world } = await rotGroup({ x: "0" });
  save(bob, "new/x", "1");
  await restart(bob);
  save(bob, "newer/x", "1");
  await world.run(100);
  save(bob, "newer/y", "1");
  await sync(bob);
  await world.run(120_000);
  expect(await countWork([bob], () => world.run(300_000))).toMatchObject([{ calls: 0 }]);
});

describe("a real watcher", () => {
  function watch(root: string) {
    fs.mkdirSync(root, { recursive: true });
    const onEvent = vi.fn<(path: string, isNew: boolean) => void>();
    const watcher = nodeWatcher(root, { onEvent, onFailure: (reason) => expect.fail(reason) });
    onTestFinished(() => watcher.close());
    watcher.watch("", "");
    return { watcher, asksForScan: () => onEvent.mock.calls.some(([path]) => path === "") };
  }

  test("asks for a scan once the directory above it was replaced", async (context) => {
    needsLinux(context);
    const top = temporaryFolder();
    const { watcher, asksForScan } = watch(join(top, "above/notes"));
    const stat = vi.spyOn(fs, "stat");
    watcher.check!();
    const done = stat.mock.lastCall![1] as (error: null, stat: fs.Stats) => void;
    stat.mockRestore();
    done(null, fs.statSync(join(top, "above/notes")));
    expect(asksForScan()).toBe(false);
    fs.renameSync(join(top, "above"), join(top, "former"));
    fs.cpSync(join(top, "former"), join(top, "above"), { recursive: true });
    watcher.check!();
    await expect.poll(asksForScan).toBe(true);
  });

  test("asks for a scan when its own directory goes", async (context) => {
    needsLinux(context);
    const root = join(temporaryFolder(), "notes");
    const { asksForScan } = watch(root);
    fs.rmdirSync(root);
    await expect.poll(asksForScan).toBe(true);
  });

  test("asks for a scan when another folder has flooded the queue", async (context) => {
    needsLinux(context);
    const top = temporaryFolder();
    const { asksForScan } = watch(join(top, "calm"));
    watch(join(top, "busy"));
    const files = ["a", "b"].map((name) => fs.openSync(join(top, "busy", name), "w"));
    const length = Number(fs.readFileSync("/proc/sys/fs/inotify/max_queued_events", "utf8"));
    // The kernel merges equal notifications that follow one another.
    for (let at = 0; at <= length; at++) fs.writeSync(files[at % 2]!, "x");
    for (const file of files) fs.closeSync(file);
    await expect.poll(asksForScan, { timeout: 10_000 }).toBe(true);
  });
});
