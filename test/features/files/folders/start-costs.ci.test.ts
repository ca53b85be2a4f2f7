/** A start goes over neither history nor contents, and the checks that it postpones still happen. */
import { expect, test } from "vitest";
import type { Platform } from "../../../../sim/folders/sim-files.ts";
import { save, treeOf } from "../../../../sim/folders/user.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { group } from "./sim-of-test.ts";
import { countWork } from "./work-counts.ts";

const dayMs = 86_400_000;

/** ann is alone, and has a current and a past version for each of `count` names. */
async function laptop(count: number, platform: Platform) {
  const { ann, bob, settle, world } = await group({}, { platform });
  for (const text of ["old", "new"]) {
    for (let at = 0; at < count; at++) save(bob, `d/${at}`, `${text} ${at}`);
    await settle();
  }
  bob.crash("kill");
  ann.running!.engine.rescan();
  await world.run(120_000);
  const history = () => ann.files.list(".coterie/history");
  expect(history()).toHaveLength(count);
  const stop = () => Promise.all([ann.stop(), settle()]);
  const startAfter = (offMs: number): Promise<void> => {
    ann.clockOffsetMs += offMs;
    world.start(ann);
    return world.run(3_000);
  };
  return { ann, history, startAfter, stop, world };
}
type Laptop = Awaited<ReturnType<typeof laptop>>;

test.for(["linux", "windows"] as const)(
  "on %s, 100 more files and past versions add only the files' lstat calls to a morning's start",
  async (platform) => {
    const starting = async (count: number) => {
      const { ann, startAfter, stop } = await laptop(count, platform);
      await stop();
      return (await countWork([ann], () => startAfter(dayMs)))[0]!;
    };
    const small = await starting(40);
    const large = await starting(140);
    expect(large.calls - small.calls).toBe(100);
    expect(large.names - small.names).toBe(100);
    expect(large.rows - small.rows).toBeLessThan(20);
  },
);

test.for<[string, (each: Laptop) => Promise<unknown>]>([
  ["within minutes", ({ world }) => world.run(folderLimits.postponedMsMax + 65_000)],
  [
    "within a week of brief sessions",
    async ({ startAfter, stop }) => {
      for (let day = 2; day <= 6; day++) {
        await stop();
        await startAfter(dayMs);
      }
    },
  ],
  [
    "at once after a crash",
    ({ ann, startAfter }) => {
      ann.crash("kill");
      return startAfter(0);
    },
  ],
])("postponed checks find hidden and late writes, and prune, %s", async ([, carryOn]) => {
  const each = await laptop(40, "windows");
  const { ann, history, startAfter, stop } = each;
  await stop();
  ann.files.writeMapped(ann.files.find("d/0")!, "NEW 0");
  save(ann, `.coterie/history/${history()[0]}`, "late");
  await startAfter(folderLimits.historyMs + dayMs);
  const { content } = ann.running!.index.base("d/0")!;
  expect(history()).toHaveLength(40);
  await carryOn(each);
  expect(ann.running!.index.base("d/0")!.content).not.toEqual(content);
  expect(Object.values(treeOf(ann))).toContain("late");
  expect(history()).toEqual([]);
});

test("a restart does not delay a scrub that was nearly due", async () => {
  const { ann, startAfter, stop, world } = await laptop(40, "windows");
  const { content } = ann.running!.index.base("d/0")!;
  ann.files.writeMapped(ann.files.find("d/0")!, "NEW 0");
  await world.run(folderLimits.scanMs - 120_000 - world.time.nowMs);
  await stop();
  await startAfter(0);
  await world.run(folderLimits.scanMs - world.time.nowMs);
  expect(ann.running!.index.base("d/0")!.content).not.toEqual(content);
});
