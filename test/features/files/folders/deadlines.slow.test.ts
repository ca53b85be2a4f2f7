/** Audits with a deadline on a slow disk, in virtual time. */
import { expect, test } from "vitest";
import { chunkBytes } from "../../../../sim/folders/machine.ts";
import type { Platform } from "../../../../sim/folders/sim-files.ts";
import { save, treeOf } from "../../../../sim/folders/user.ts";
import { isNothing } from "../../../../src/durability/amount.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { farewellLimits } from "../../../../src/features/safety/losses/limits.ts";
import { group } from "./sim-of-test.ts";

const videoChunks = 200;
const byTimes = "checked by file sizes and times, without reading every file";

/** Both members have two files of this age. At 100 ms for each chunk, ann needs 20 s to read them. */
async function slow(platform: Platform = "windows", ageMs = 2 * folderLimits.mappedMsMax) {
  const files = { video: "".padEnd(videoChunks * chunkBytes, "v"), work: "A" };
  const all = await group(files, { platform, audits: true }, { audits: true });
  const { ann, world } = all;
  if (platform === "linux") {
    save(ann, "video", files.video); // The first scan has settled it.
    await all.settle();
  }
  await world.run(ageMs);
  const disk = { reads: 0 };
  ann.readMs = 100;
  ann.beforeCall = (call, [path]) => void (call === "read" && path === "video" && disk.reads++);
  const finish = async <T>(work: Promise<T>): Promise<T> => {
    let isOver = false;
    const result = work.finally(() => (isOver = true));
    await world.time.runUntil(world.time.nowMs + 100_000, () => isOver);
    expect(isOver).toBe(true);
    return result;
  };
  const check = async () => {
    const { signal } = new AbortController();
    const withinMs = farewellLimits.backupCheckMs;
    const [report] = await finish(ann.durability!.check({ withinMs, signal }));
    const { holders, note, onlyHere } = report!;
    const isSafe = isNothing(onlyHere) && holders[0]!.contact === "online";
    return { isSafe, note, reason: onlyHere.reason };
  };
  const write = (path: string, data: string): void =>
    ann.files.writeMapped(ann.files.find(path)!, data);
  return { ...all, check, disk, files, finish, write };
}

test.each<[Platform, number]>([
  ["windows", 2 * folderLimits.mappedMsMax],
  ["linux", 0],
])(
  "on %s, a check answers in time, and says that it went by file times",
  async (platform, ageMs) => {
    const { check } = await slow(platform, ageMs);
    expect(await check()).toEqual({ isSafe: true, note: byTimes });
  },
);

test("a check that had time to read everything has no note, even after a sync", async () => {
  const { ann, check, disk, finish } = await slow();
  ann.readMs = 0;
  await finish(ann.sync());
  expect([await check(), disk.reads]).toEqual([{ isSafe: true }, 2 * videoChunks]);
});

test("a check relies on a recent survey that it has no time to repeat, and names its age", async () => {
  const { ann, check, disk, finish, world } = await slow();
  await finish(ann.sync());
  await world.run(120_000);
  disk.reads = 0;
  const note = expect.stringMatching(/^checked by file sizes and times, and by contents 2 min/);
  expect([await check(), disk.reads]).toEqual([{ isSafe: true, note }, 0]);
  await world.run(folderLimits.recentSurveyMs);
  expect(await check()).toEqual({ isSafe: true, note: byTimes });
});

test("a check finds a missed save, and a hidden edit of a small file beside a large one", async () => {
  const { ann, check, world, write } = await slow();
  world.silent.add(ann);
  ann.eventLoss = 1;
  save(ann, "new", "N");
  write("work", "B");
  await check();
  const { onlyHere } = ann.durability!.report()[0]!;
  expect(onlyHere.examples?.toSorted()).toEqual(["new", "work"]);
});

test("a check neither waits for a sync nor weakens it", async () => {
  const { ann, bob, check, disk, files, finish, world, write } = await slow();
  const edited = `${files.video.slice(1)}!`;
  write("video", edited);
  const syncing = ann.sync();
  await world.time.runUntil(world.time.nowMs + 5_000, () => disk.reads > 0);
  expect(await check()).toEqual({ isSafe: true, note: byTimes });
  ann.readMs = 0;
  expect([(await finish(syncing)).outcome, treeOf(bob).video]).toEqual(["synced", edited]);
});

test("a check and a sync that wait for the same save both see it published", async () => {
  const { ann, check, finish } = await slow();
  ann.readMs = 0;
  save(ann, "new", "N");
  const syncing = ann.sync({ timeoutMs: 10_000 });
  expect((await check()).reason).toBeUndefined();
  expect((await finish(syncing)).outcome).toBe("synced");
});

test("the short sync of a farewell gets to ask the members, and an ordinary one reads first", async () => {
  const { ann, finish } = await slow();
  const timeoutMs = 2_000;
  expect((await finish(ann.sync({ timeoutMs, isHurried: true }))).dataSets).toMatchObject([
    { phase: expect.not.stringMatching("scanning"), members: [{ isChecked: true }] },
  ]);
  expect((await finish(ann.sync({ timeoutMs }))).dataSets).toMatchObject([{ phase: "scanning" }]);
});
