/** What members are told about paths that are in sync, in virtual time. */
import { describe, expect, test } from "vitest";
import { chunkBytes, type Machine } from "../../../../sim/folders/machine.ts";
import { restoreOn } from "../../../../sim/folders/restores.ts";
import { fail } from "../../../../sim/folders/sim-files.ts";
import { makeDirectories, move, remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { World } from "../../../../sim/folders/world.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { hashOf } from "../../../../src/features/files/folders/model/content.ts";
import { noticeProblems } from "../../../../src/features/files/folders/notice-texts.ts";
import { JsonTable } from "../../../../src/features/files/folders/store/json-table.ts";
import { indexOfTest } from "./index-of-test.ts";
import { historyOn, hourMs, noticesOn, rot, rotGroup } from "./rot-of-test.ts";
import { groupIn, notifyInOrder, problemsOf } from "./sim-of-test.ts";

const dismiss = ({ running }: Machine) =>
  running!.index.notices.dismiss(running!.index.notices.list());

/** As a tag editor does, or rot and then `chmod`. */
function changeSilently(machine: Machine, data: string): void {
  rot(machine, "x", data);
  machine.files.chmod("x", 0o664);
}

async function suspect() {
  const all = await rotGroup({ x: "good" });
  changeSilently(all.bob, "evil");
  await all.settle();
  expect(all.trees()).toEqual([{ x: "evil" }, { x: "evil" }]);
  expect([all.ann, all.bob].map(noticesOn)).toEqual([["suspect x"], ["suspect x"]]);
  return all;
}

describe("other bytes under the same size and time", () => {
  test("leave one earlier version beyond the age and budget of history, which either member restores", async () => {
    const { ann, bob, passMonth, restart, settle, trees, world } = await suspect();
    for (const data of ["next", "last"]) {
      changeSilently(bob, data);
      await settle();
    }
    await restart(ann);
    ann.historyCap = 0;
    await passMonth();
    expect(historyOn(ann)).toEqual(["good"]);
    await restoreOn(world, bob, { path: "x", id: hashOf("good").slice(0, 8) });
    expect([trees(), [ann, bob].flatMap(noticesOn)]).toEqual([[{ x: "good" }, { x: "good" }], []]);
  });

  test("are reported once for each file, and a dismissal frees the space", async () => {
    const { ann, bob, passMonth, settle, world } = await suspect();
    dismiss(ann);
    await world.during(ann.running!.engine.stop());
    ann.crash("kill");
    ann.files.unlink(
      `.coterie/${ann.files.list(".coterie").find((name) => name.startsWith("id-"))}`,
    );
    world.start(ann);
    await settle();
    await world.during(ann.running!.engine.confirm({ rejoin: true }));
    await settle();
    changeSilently(bob, "next");
    await settle();
    await passMonth();
    expect([treeOf(ann), noticesOn(ann), historyOn(ann)]).toEqual([{ x: "next" }, [], []]);
  });

  test.each([true, false])(
    "are reported again for a new file of that name (dismissed first: %s)",
    async (isFirst) => {
      const { ann, bob, settle } = await suspect();
      if (isFirst) dismiss(ann);
      remove(bob, "x");
      await settle();
      expect(noticesOn(ann)).toEqual(isFirst ? [] : ["suspect x"]);
      dismiss(ann);
      save(ann, "x", "anew");
      await settle();
      changeSilently(bob, "evil");
      await settle();
      expect(noticesOn(ann)).toEqual(["suspect x"]);
    },
  );

  test("are reported to a member that sees only a later change of the mode and name", async () => {
    const { ann, bob, meet, settle, world } = await rotGroup({ x: "good" });
    ann.side = 1;
    changeSilently(bob, "evil");
    await settle();
    bob.files.chmod("x", 0o755);
    await settle();
    for (const [from, to] of ["xy", "yz"]) {
      notifyInOrder(world, () => move(bob, from!, to!));
      await settle();
    }
    const carl = world.add("carl");
    world.start(carl);
    await meet();
    expect([bob.running!.index.base("z")!.isSuspect, noticesOn(ann), noticesOn(carl)]).toEqual([
      true,
      ["suspect x"],
      [],
    ]);
  });

  test.each([
    ["d/x", "d/z"],
    ["d", "e"],
  ])("are reported under the former path after %s is renamed", async (from, to) => {
    const { ann, bob, passMonth, settle, world } = await rotGroup({ "d/x": "good", "d/y": "fine" });
    rot(bob, "d/x", "evil");
    notifyInOrder(world, () => move(bob, from, to));
    await settle();
    await passMonth();
    expect([noticesOn(ann), historyOn(ann)]).toEqual([["suspect d/x"], ["good"]]);
    const unchanged = ann.running!.index.lastAt(from === "d" ? "e/y" : "d/y")!;
    expect(unchanged.isSuspect).toBeUndefined();
  });

  test("are reported on FAT, although the inode number has changed", async () => {
    const { ann, bob, restart } = await rotGroup({ x: "good" }, { platform: "fat" });
    rot(bob, "x", "evil");
    bob.files.root = bob.files.clone();
    await restart(bob);
    expect(noticesOn(ann)).toEqual(["suspect x"]);
  });
});

test("ordinary edits of the same size are not reported, even after a suspect one", async () => {
  const { ann, bob, settle } = await suspect();
  save(bob, "x", "mine");
  await settle();
  expect([ann, bob].map(({ running }) => running!.index.base("x")!.isSuspect)).toEqual([
    undefined,
    undefined,
  ]);
});

test("two saves within one tick of FAT's clock are not reported", async () => {
  const { ann, bob, settle, world } = await rotGroup({ x: "good" }, { platform: "fat" });
  await world.run(2_000 - (bob.wallMs() % 2_000));
  save(bob, "x", "one!");
  await world.run(1_500);
  expect(treeOf(ann)).toEqual({ x: "one!" });
  save(bob, "x", "two!");
  await settle();
  expect([treeOf(ann), [ann, bob].flatMap(noticesOn)]).toEqual([{ x: "two!" }, []]);
});

test("a notice is about a file's other bytes, and lasts until those return", () => {
  const { index, put } = indexOfTest();
  const paths = () => index.notices.list().map(({ path }) => path);
  const renamed = (from: string) => ({ isSuspect: true as const, formerPaths: [from] });
  for (const [path, text] of Object.entries({ d: "/", same: "a", old: "a" })) put(path, text);
  put("d", "b", { isSuspect: true });
  put("same 2", "a", renamed("same"));
  put("new", "b", renamed("old"));
  put("old", "a");
  expect(paths()).toEqual(["old"]);
});

test("a directory is no longer left behind once a member has made it again", () => {
  const { index, put } = indexOfTest();
  put("d", "/");
  index.notices.add({ kind: "leftBehind", path: "d" });
  put("d", "/");
  expect(index.notices.list()).toHaveLength(1);
  put("d", "/", { atMs: 1 });
  expect(index.notices.list()).toEqual([]);
});

test("a repository that a rename leaves behind is reported until it is gone", async () => {
  const { ann, bob, settle, sync } = await rotGroup({ "old/x": "1", "other/y": "2" });
  makeDirectories(bob, "old/.git");
  save(bob, "other/.DS_Store", "");
  move(ann, "old", "new");
  move(ann, "other", "renamed");
  await settle();
  expect(noticesOn(bob)).toEqual(["leftBehind old"]);
  move(bob, "old/.git", "new/.git");
  bob.running!.engine.rescan();
  await settle();
  expect([noticesOn(bob), await sync(bob)]).toEqual([[], "synced"]);
});

test("a name that the disk refuses is reported, and sync does not wait for it", async () => {
  const { ann, bob, settle, world } = await rotGroup({}, { platform: "fat" });
  bob.beforeCall = (call, words) => {
    const isCreating = ["write", "rename", "mkdir"].includes(call);
    if (isCreating && words.some((word) => typeof word === "string" && word.includes("?")))
      fail("ENOENT");
  };
  for (const path of ["what?.txt", "why?/x", "a:b"]) save(ann, path, path);
  await settle();
  const reason = "this disk does not allow its name";
  expect(problemsOf(bob)).toEqual({ "what?.txt": reason, "why?": reason, "why?/x": reason });
  expect(treeOf(bob)).toEqual({ "a:b": "a:b" });
  expect(await world.during(ann.sync())).toMatchObject({ isBlocked: true });
});

describe("a deleted file that exceeds the history's budget", () => {
  async function deleted(days: number, change: (machine: Machine) => unknown) {
    const large = "x".repeat(folderLimits.historyChunks * chunkBytes + 1);
    const all = await groupIn(new World(1), { large, replaced: large }, {}, {}, {});
    const { ann, bob, settle, world } = all;
    remove(ann, "large");
    save(ann, "replaced", "new");
    await settle();
    change(bob);
    for (const machine of world.machines) machine.clockOffsetMs += days * 86_400_000;
    await world.run(hourMs);
    return all;
  }
  const fill = ({ files }: Machine) => (files.free = folderLimits.nearlyFullBytes / 2);

  test("is named if a full disk evicts it, until another member's copy is restored", async () => {
    const { ann, bob, carl, world } = await deleted(3, fill);
    expect([ann, bob, carl].map(noticesOn)).toEqual([[], ["evicted large"], []]);
    const { index } = bob.running!;
    const [problem] = noticeProblems(
      { name: "notes", directory: "/n" },
      index.notices.list(),
      async () => {},
    );
    expect(problem!.message).toMatch(/^large: .*nearly full.*coterie folder restore .n.large$/);
    // 0.8.0 would fail at this kind.
    expect([...new JsonTable(index.store, 32).entries("notice1")]).toEqual([]);
    expect(await restoreOn(world, bob, { path: "large" })).toContain('"restored":1');
    expect(noticesOn(bob)).toEqual([]);
  });

  test("is no longer named once another member has restored it", async () => {
    const { bob, carl, world } = await deleted(3, fill);
    await restoreOn(world, carl, { path: "large" });
    expect(noticesOn(bob)).toEqual([]);
  });

  test("is not named, and keeps its row, while the disk refuses to remove it", async () => {
    const { bob } = await deleted(3, (machine) => {
      fill(machine);
      machine.beforeCall = (call) => void (call === "unlink" && fail("EIO"));
    });
    expect(noticesOn(bob)).toEqual([]);
    expect(bob.running!.index.history("large")[0]!.file).toBeDefined();
  });

  test("is not named again once dismissed", async () => {
    const { bob, world } = await deleted(3, fill);
    dismiss(bob);
    await world.run(hourMs);
    expect(noticesOn(bob)).toEqual([]);
  });

  test.each([
    ["its days are over", 31, fill],
    ["the user has set a cap", 3, (machine: Machine) => (machine.historyCap = 0)],
  ])("goes without a notice if %s", async (_, days, change) => {
    const { bob } = await deleted(days, change);
    expect([historyOn(bob), noticesOn(bob)]).toEqual([[], []]);
  });
});
