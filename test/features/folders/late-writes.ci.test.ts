/** What `sync` does about writes to files that have gone to history, in virtual time. */
import { expect, test } from "vitest";
import type { Platform } from "../../../sim/folders/sim-files.ts";
import { fail } from "../../../sim/folders/sim-files.ts";
import { save, treeOf, writeOpenFile } from "../../../sim/folders/user.ts";
import { Barrier } from "../../../src/features/folders/audit/barrier.ts";
import { folderLimits } from "../../../src/features/folders/limits.ts";
import { failCalls, historyOn, rotGroup } from "./rot-of-test.ts";
import { problemsOf, withoutTags } from "./sim-of-test.ts";

const rescued = { "run.log": "theirs", "run.conflict.log": "result" };

/** A program of bob's still has the file open that ann's edit replaced some minutes ago. */
async function replaced(platform: Platform = "linux") {
  const all = await rotGroup({ "run.log": "begun." }, { platform });
  const { ann, bob, world } = all;
  const inode = bob.files.find("run.log")!;
  save(ann, "run.log", "theirs");
  await world.run(180_000);
  const file = `.coterie/history/${bob.files.list(".coterie/history")[0]}`;
  const write = () => writeOpenFile(bob, inode, "result", file);
  const loseRow = () => {
    const { index } = bob.running!;
    index.forgetPast("run.log", index.history("run.log")[0]!);
  };
  const scanPaused = async () => {
    await world.during(bob.running!.engine.stop());
    const barrier = new Barrier({ ...bob.running!, engine: () => undefined, isPaused: () => true });
    const { stuck, caveats } = await world.during(barrier.pass(AbortSignal.any([])));
    return { paths: [...stuck.keys()], ...caveats };
  };
  return { ...all, file, inode, loseRow, scanPaused, write };
}

test.each([true, false])(
  "sync on either member sends a late write (the row is lost: %s)",
  async (isLost) => {
    const { ann, bob, loseRow, sync, write } = await replaced();
    if (isLost) loseRow();
    write();
    expect([await sync(isLost ? ann : bob), withoutTags(treeOf(ann))]).toEqual(["synced", rescued]);
  },
);

test("sync sends a late write through a mapping", async () => {
  const { ann, bob, inode, sync } = await replaced("macos");
  bob.files.writeMapped(inode, "result");
  expect([await sync(bob), withoutTags(treeOf(ann))]).toEqual(["synced", rescued]);
});

test.each([
  ["stat", false],
  ["read", false],
  ["rename", false],
  ["stat", true],
  ["rename", true],
])("sync names a late write while %s fails (the row is lost: %s)", async (call, isLost) => {
  const { ann, bob, file, loseRow, sync, world, write } = await replaced();
  if (isLost) loseRow();
  write();
  const heal = failCalls(bob, file, [call]);
  const { outcome, dataSets } = await world.during(bob.sync());
  expect([outcome, dataSets[0]!.withheld]).toMatchObject([
    "timeout",
    { code: "lateWrite", examples: [file] },
  ]);
  expect(Object.keys(problemsOf(bob))).toEqual([file]);
  heal();
  expect([await sync(bob), withoutTags(treeOf(ann)), problemsOf(bob)]).toEqual([
    "synced",
    rescued,
    {},
  ]);
});

test("a late write that its user has taken out of history is no longer named", async () => {
  const { bob, file, sync, write } = await replaced();
  write();
  failCalls(bob, file, ["rename"]);
  expect(await sync(bob)).toBe("timeout");
  bob.files.unlink(file);
  expect([await sync(bob), problemsOf(bob)]).toEqual(["synced", {}]);
});

test("sync fails while history cannot be listed", async () => {
  const { bob, sync } = await replaced();
  bob.beforeCall = (call, [path]) =>
    void (call === "list" && path === ".coterie/history" && fail("EIO"));
  expect(await sync(bob)).toBe("timeout");
});

test.each([true, false])(
  "a paused folder names a late write, and nothing else (the row is lost: %s)",
  async (isLost) => {
    const { bob, file, loseRow, scanPaused, write } = await replaced();
    if (isLost) loseRow();
    save(bob, ".coterie/history/mine", "");
    expect(await scanPaused()).toEqual({ paths: [] });
    write();
    expect(await scanPaused()).toEqual({ paths: [file] });
  },
);

test.each([
  ["macos", true],
  ["linux", false],
] as const)(
  "on %s, history that is too large to read again is named as not covered: %s",
  async (platform, isNamed) => {
    const { bob, inode, scanPaused } = await replaced(platform);
    const { index } = bob.running!;
    const [past] = index.history("run.log");
    const size = folderLimits.surveyedBytesMax + 1;
    index.setPast("run.log", { ...past!, stat: { ...past!.stat!, size } });
    const stat = bob.files.stat.bind(bob.files);
    bob.files.stat = (path) =>
      bob.files.find(path) === inode ? { ...stat(path)!, size } : stat(path);
    expect(await scanPaused()).toEqual({
      paths: [],
      ...(isNamed && { uncovered: expect.any(String) }),
    });
  },
);

test("a file in history that cannot be removed keeps its row, and stops nothing", async () => {
  const { bob, file, passMonth } = await replaced();
  const heal = failCalls(bob, file, ["unlink"]);
  await passMonth();
  expect([bob.running!.engine.failure, bob.running!.index.history("run.log").length]).toEqual([
    undefined,
    1,
  ]);
  heal();
  await passMonth();
  expect(historyOn(bob)).toEqual([]);
});
