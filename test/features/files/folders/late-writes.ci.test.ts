/** What `sync` does about writes to files that have gone to history, in virtual time. */
import { expect, test, vi } from "vitest";
import type { Platform } from "../../../../sim/folders/sim-files.ts";
import { fail } from "../../../../sim/folders/sim-files.ts";
import { remove, save, treeOf, writeOpenFile } from "../../../../sim/folders/user.ts";
import { Barrier } from "../../../../src/features/files/folders/audit/barrier.ts";
import { statOf } from "../../../../src/features/files/folders/disk/file-system.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { failCalls, historyOn, rot, rotGroup } from "./rot-of-test.ts";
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

test("a late write that could not be read is tried again by itself", async () => {
  const { ann, bob, file, settle, sync, write } = await replaced();
  write();
  const heal = failCalls(bob, file, ["read"]);
  expect(await sync(bob)).toBe("timeout");
  heal();
  await settle();
  expect(withoutTags(treeOf(ann))).toEqual(rescued);
});

test("a late write does not expire while its file cannot be looked at", async () => {
  const { bob, file, passMonth, write } = await replaced();
  write();
  let lookups = 0;
  bob.beforeCall = (call, [path]) =>
    void (call === "stat" && path === file && lookups++ === 0 && fail("EIO"));
  await passMonth();
  expect(withoutTags(treeOf(bob))).toEqual(rescued);
});

test("a file without a row that was only touched keeps no sync from succeeding", async () => {
  const { bob, file, loseRow, sync } = await replaced();
  loseRow();
  bob.files.setMtime(file, bob.wallMs());
  expect([await sync(bob), historyOn(bob)]).toEqual(["synced", ["begun."]]);
});

test.each([true, false])(
  "a write under another name is not sent, and its link goes if it can (%s)",
  async (canGo) => {
    const { ann, bob, file, sync, write } = await replaced();
    bob.files.link(file, ".coterie/elsewhere");
    write();
    failCalls(bob, file, canGo ? [] : ["unlink"]);
    expect([await sync(bob), treeOf(ann)]).toEqual([
      canGo ? "synced" : "timeout",
      { "run.log": "theirs" },
    ]);
    expect(historyOn(bob)).toEqual(canGo ? [] : ["result"]);
  },
);

test.each([
  ["linux", "beside its path", 0o644],
  ["linux", "with a lost row", 0o600],
  ["linux", "without its directory", 0o600],
  ["windows", "with a lost row", 0o644],
] as const)(
  "on %s, a late write that comes back %s has the mode %i",
  async (platform, how, mode) => {
    const { ann, bob, sync, world } = await rotGroup({ "d/x": "begun." }, { platform });
    const inode = bob.files.find("d/x")!;
    remove(ann, how === "without its directory" ? "d" : "d/x");
    await world.run(180_000);
    const { index } = bob.running!;
    if (how === "with a lost row") index.forgetPast("d/x", index.history("d/x")[0]!);
    writeOpenFile(bob, inode, "result", ".coterie/history/x");
    const calls = new Set<string>();
    bob.beforeCall = (call) => void calls.add(call);
    expect(await sync(bob)).toBe("synced");
    expect([Object.values(treeOf(ann)).includes("result"), inode.mode, calls.has("chmod")]).toEqual(
      [true, mode, mode === 0o600],
    );
  },
);

test("a survey skips a row whose file is gone, and a file that goes while history is listed", async () => {
  const { bob, file, scanPaused } = await replaced();
  const fleeting = `${file}2`;
  for (const path of [fleeting, ".coterie/history/mine"]) save(bob, path, "");
  bob.files.unlink(file);
  bob.beforeCall = (call, [path]) => {
    if (call === "stat" && path === fleeting && bob.files.find(path)) bob.files.unlink(path);
  };
  expect(await scanPaused()).toEqual({ paths: [] });
});

test("a paused folder names a late write through a mapping, and not the file that replaced it", async () => {
  const { bob, file, inode, scanPaused } = await replaced("macos");
  bob.files.writeMapped(inode, "result");
  expect(await scanPaused()).toEqual({ paths: [file] });
});

test("a folder that has stopped names a late write", async () => {
  const { bob, file, world, write } = await replaced();
  write();
  const engine = { failure: new Error("it has stopped"), renamedSince: () => [] };
  const barrier = new Barrier({
    ...bob.running!,
    engine: () => engine as never,
    isPaused: () => false,
  });
  const { stuck } = await world.during(barrier.pass(AbortSignal.any([])));
  expect([...stuck.keys()]).toEqual([file]);
});

test("a path with another problem is not taken for a late write", async () => {
  const { ann, bob, settle, sync } = await replaced();
  save(bob, "note", "mine");
  const heal = failCalls(bob, "note", ["read"], "EACCES");
  await settle();
  const rescue = vi.spyOn(bob.running!.engine, "rescue");
  expect(await sync(bob)).toBe("timeout");
  expect(rescue).not.toHaveBeenCalled();
  heal();
  expect([await sync(bob), treeOf(ann)["note"]]).toEqual(["synced", "mine"]);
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
    const unsettled = ".coterie/history/1767225660250-0-other";
    save(bob, unsettled, "begun.");
    const other = { ...past!, id: 1, file: unsettled, stat: statOf(bob.files.stat(unsettled)!) };
    index.setPast("run.log", other);
    rot(bob, unsettled, "mapped");
    expect(await scanPaused()).toEqual({
      paths: [unsettled],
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
