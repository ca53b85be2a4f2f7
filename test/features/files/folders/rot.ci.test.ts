/** Files that a disk has damaged, in virtual time. */
import { describe, expect, test } from "vitest";
import { chunkBytes } from "../../../../sim/folders/machine.ts";
import { restoreOn } from "../../../../sim/folders/restores.ts";
import { fail } from "../../../../sim/folders/sim-files.ts";
import { move, remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { Gaps } from "../../../../src/features/files/folders/audit/gaps.ts";
import {
  isSilentChange,
  judgeRot,
  withRepair,
} from "../../../../src/features/files/folders/engine/rot.ts";
import { hashOf, stateId } from "../../../../src/features/files/folders/model/content.ts";
import { FolderIndex } from "../../../../src/features/files/folders/store/folder-index.ts";
import { JsonTable } from "../../../../src/features/files/folders/store/json-table.ts";
import { indexOfTest } from "./index-of-test.ts";
import { partsOf } from "./parts-of-test.ts";
import {
  damagedOn,
  failCalls,
  historyOn,
  hourMs,
  noticesOn,
  rot,
  rotGroup,
} from "./rot-of-test.ts";
import { problemsOf } from "./sim-of-test.ts";
import { contentOf, versionOf } from "./versions-of-test.ts";

/** Bob knows that `x` is damaged, and ann is away. */
async function damaged(files: Record<string, string> = { x: "good" }) {
  const all = await rotGroup(files);
  all.ann.side = 1;
  rot(all.bob, "x", "evil");
  all.bob.running!.index.rot.doubt("x");
  await all.settle();
  expect(damagedOn(all.bob)).toEqual(["x"]);
  return all;
}

test("one rotten file on the only source stops no other, and is repaired later", async () => {
  const files = Object.fromEntries(
    Array.from({ length: 60 }, (_, at) => [`p${at}`, `photo ${at}`]),
  );
  const { ann, bob, meet, settle, world } = await rotGroup(files);
  ann.side = 1;
  rot(bob, "p20", "phota 20");
  const carl = world.add("carl");
  world.start(carl);
  await settle();
  const { p20: _lost, ...intact } = files;
  expect(treeOf(carl)).toEqual(intact);
  expect(problemsOf(carl)).toEqual({ p20: expect.stringContaining("has an intact copy") });
  expect(problemsOf(bob)).toEqual({ p20: "it is damaged: its bytes differ from its record" });
  await meet();
  expect([ann, bob, carl].map(treeOf)).toEqual([files, files, files]);
  expect([problemsOf(bob), damagedOn(bob), noticesOn(ann)]).toEqual([{}, [], []]);
});

test("a holder learns of a wrong block even though another source has the right one", async () => {
  const chunks = Array.from({ length: 30 }, (_, at) => `${at}`.padEnd(chunkBytes, "."));
  const { bob, settle, world } = await rotGroup({ x: chunks.join("") });
  rot(bob, "x", chunks.join("").replaceAll(".", ","));
  world.start(world.add("carl"));
  await settle();
  expect(treeOf(bob)).toEqual({ x: chunks.join("") });
});

test("a rotten file is found although an equal one can serve its blocks", async () => {
  const { ann, bob, settle, world } = await rotGroup({ x: "good", y: "good" });
  ann.side = 1;
  rot(bob, bob.running!.index.blocks.find(hashOf("good"))[0]!.path, "evil");
  const carl = world.add("carl");
  world.start(carl);
  await settle();
  expect([bob, carl].map(treeOf)).toEqual([treeOf(ann), treeOf(ann)]);
});

describe("a damaged file", () => {
  test("is not confirmed, even after a restart", async () => {
    const { ann, bob, meet, restart, sync, world } = await damaged();
    await restart(bob);
    world.silent.add(ann);
    await meet();
    const [folder] = (await world.during(ann.sync())).dataSets;
    expect(folder!.members[0]).toMatchObject({
      lacks: { examples: ["x"] },
      stallThere: { code: "damaged" },
    });
    world.silent.clear();
    expect([await sync(ann), treeOf(bob)]).toEqual(["synced", { x: "good" }]);
  });

  test("keeps its time, and its bytes go to history, but not as the previous version", async () => {
    const { bob, meet, world } = await damaged();
    const { mtimeMs } = bob.files.find("x")!;
    await meet();
    expect([bob.files.find("x")!.mtimeMs, historyOn(bob)]).toEqual([mtimeMs, ["evil"]]);
    expect(await restoreOn(world, bob, { path: "x" })).toContain("nothing to restore");
    await restoreOn(world, bob, { path: "x", id: hashOf("evil").slice(0, 8) });
    expect(treeOf(bob)).toEqual({ x: "evil" });
  });

  test.each([0o664, 0o755])("is not sent after a change of its mode to %i", async (mode) => {
    const { ann, bob, meet, settle, trees } = await damaged();
    bob.files.chmod("x", mode);
    await settle();
    await meet();
    expect(trees()).toEqual([{ x: "good" }, { x: "good" }]);
    expect([ann, bob].map(({ files }) => files.find("x")!.mode & 0o100)).toEqual([
      mode & 0o100,
      mode & 0o100,
    ]);
  });

  test("is replaced by another member's edit, and is no source of a rename", async () => {
    const edited = await damaged();
    save(edited.ann, "x", "better");
    await edited.settle();
    await edited.meet();
    expect([treeOf(edited.bob), historyOn(edited.bob)]).toEqual([{ x: "better" }, ["evil"]]);
    const renamed = await damaged();
    move(renamed.ann, "x", "y");
    await renamed.settle();
    await renamed.meet();
    expect([treeOf(renamed.bob), damagedOn(renamed.bob)]).toEqual([{ y: "good" }, []]);
  });

  test.each([
    ["an edit", "mine", { x: "mine" }],
    ["a copy of the original", "good", { x: "good" }],
    ["a deletion", undefined, {}],
  ])("is damaged no longer after %s", async (_, data, tree) => {
    const { bob, meet, settle, trees } = await damaged();
    if (data === undefined) remove(bob, "x");
    else save(bob, "x", data);
    await settle();
    expect(damagedOn(bob)).toEqual([]);
    await meet();
    expect(trees()).toEqual([tree, tree]);
  });

  test("is sent as suspect once its user keeps it", async () => {
    const { ann, bob, meet, settle, trees, world } = await damaged();
    await world.during(bob.running!.engine.keep("x"));
    await settle();
    await meet();
    expect([trees(), noticesOn(ann)]).toEqual([[{ x: "evil" }, { x: "evil" }], ["suspect x"]]);
  });

  test("is repaired after a crash in the middle of its repair", async () => {
    const { bob, meet, settle, trees, world } = await damaged();
    bob.beforeCall = (call, [, to]) => void (call === "rename" && to === "x" && bob.crash("kill"));
    await meet();
    expect(bob.running).toBeUndefined();
    bob.beforeCall = () => undefined;
    world.start(bob);
    await settle();
    expect(trees()).toEqual([{ x: "good" }, { x: "good" }]);
  });
});

test.each(["linux", "fat"] as const)(
  "on %s, a file that cannot be read is fetched again",
  async (platform) => {
    const { bob, settle } = await rotGroup({ x: "good" }, { platform });
    const before = bob.files.find("x");
    failCalls(bob, "x", ["read", "copy"]);
    bob.files.chmod("x", 0o664);
    bob.running!.index.rot.doubt("x");
    await settle();
    expect(bob.files.find("x")).not.toBe(before);
    expect([treeOf(bob), problemsOf(bob)]).toEqual([{ x: "good" }, {}]);
  },
);

test.each([
  ["may not be read", "EACCES", false],
  ["was edited, and cannot be read", "EIO", true],
])("a file that %s is not replaced", async (_, code, isEdited) => {
  const { bob, settle } = await rotGroup({ x: "good" });
  if (isEdited) save(bob, "x", "mine");
  failCalls(bob, "x", ["read"], code);
  bob.running!.index.rot.doubt("x");
  await settle();
  expect([historyOn(bob), problemsOf(bob)]).toEqual([
    [],
    { x: expect.stringContaining("cannot read it") },
  ]);
});

test("a single failed read, or a doubt about an intact file, replaces nothing", async () => {
  const { bob, settle } = await rotGroup({ x: "good", y: "fine" });
  const reads: unknown[] = [];
  const found: string[] = [];
  bob.running!.index.rot.onFound = (path) => void found.push(path);
  bob.beforeCall = (call, [path]) =>
    void (call === "read" && reads.push(path) === 1 && fail("EIO"));
  bob.files.chmod("x", 0o664);
  await settle();
  bob.running!.index.rot.doubt("y");
  await settle();
  expect(reads.slice(0, 2)).toEqual(["x", "x"]);
  expect([reads.includes("y"), found]).toEqual([true, []]);
  expect([historyOn(bob), problemsOf(bob)]).toEqual([[], {}]);
});

test("a doubt outlasts an examination that has not read the file, but not its deletion", async () => {
  const { bob, world } = await rotGroup({ x: "good" });
  const parts = await partsOf(world, bob);
  const base = parts.index.base("x")!;
  parts.index.rot.doubt("x");
  await judgeRot(parts, "x", base, { content: base.content, stat: base.stat! });
  expect(parts.index.rot.distrusted).toEqual(["x"]);
  await judgeRot(parts, "x", base, { content: contentOf("-") });
  expect(parts.index.rot.distrusted).toEqual([]);
});

test("damage that is found between two searches for gaps is not confirmed", async () => {
  const { bob, world } = await rotGroup({ x: "good" });
  const { index } = await partsOf(world, bob);
  const gaps = new Gaps({ ...bob.running!, engine: () => undefined, isPaused: () => true });
  await world.run(hourMs);
  await world.during(gaps.update());
  const { id, content, stat, vector } = index.base("x")!;
  const verdict = () => gaps.find({ path: "x", id: stateId(content), vector }).verdict;
  expect(verdict()).toBe("has");
  index.rot.report("x", { id, stat: stat!, action: "hold" });
  expect(verdict()).toBe("due");
});

test.each([
  ["repair", "apply", "theirs", false, "replace"],
  ["repair", "apply", "good*", false, "repair"],
  ["repair", "resolve", "theirs", false, "repair"],
  ["hold", "apply", "theirs", false, "hold"],
  ["hold", "apply", "earlier", true, "replace"],
] as const)(
  "with the action %s, the step %s to %s (a restore: %s) has the cure %s",
  (action, step, winner, isRestore, cure) => {
    const deps = { backlog: { reportIncoming: () => undefined } };
    const seen = { content: contentOf("good") };
    const task = { path: "x", step, seen, winner: contentOf(winner), isRestore };
    expect(withRepair(deps as never, task as never, { action } as never, seen)).toMatchObject({
      step: "apply",
      winner: cure === "replace" ? task.winner : seen.content,
      damage: { cure },
    });
  },
);

test.each([
  ["good", "evil", 1, true],
  ["good", "evil", 2, false],
  ["good", "good*", 1, false],
  ["/", "evil", 1, false],
  ["good", "/", 1, false],
])("from %s to %s with inode %i is a silent change: %s", (before, after, ino, expected) => {
  const stat = { ino: 1, size: 4, mtimeMs: 0, ctimeMs: 0 };
  const base = { ...versionOf(before), id: 1, stat };
  expect(isSilentChange(base, { content: contentOf(after), stat: { ...stat, ino } }, true)).toBe(
    expected,
  );
});

test.each([
  ["macos", true],
  ["linux", false],
] as const)(
  "on %s, other bytes are not taken for damage where a mapping can explain them",
  async (platform, isReceived) => {
    const { ann, bob, settle, trees } = await rotGroup({ x: "good" }, { platform });
    if (!isReceived) save(bob, "x", "mine");
    await settle();
    rot(bob, "x", "edit");
    bob.running!.index.rot.doubt("x");
    await settle();
    expect([trees(), noticesOn(ann)]).toEqual([[{ x: "edit" }, { x: "edit" }], ["suspect x"]]);
  },
);

describe("verify", () => {
  test("lists what differs, and replaces only damaged files, and only when asked", async () => {
    const files = { ok: "fine", rotten: "good", closed: "1", edited: "2", touched: "3", gone: "4" };
    const { bob, settle, trees, verify } = await rotGroup(files, { platform: "macos" });
    bob.eventLoss = 1;
    rot(bob, "rotten", "evil");
    save(bob, "edited", "22");
    save(bob, "touched", "5");
    remove(bob, "gone");
    const heal = failCalls(bob, "closed", ["read"], "EACCES");
    const others = { closed: "unreadable", edited: "changed", touched: "changed", gone: "changed" };
    expect(await verify(bob)).toEqual({ ...others, rotten: "damaged" });
    await settle();
    expect(trees().map((tree) => tree["rotten"])).toEqual(["good", "evil"]);
    heal();
    expect(await verify(bob, true)).toMatchObject({ rotten: "repaired" });
    expect(treeOf(bob)).toMatchObject({ rotten: "good", edited: "22", touched: "5" });
  });

  test("says that a file stays damaged without an intact copy, which repairs it later", async () => {
    const { bob, meet, verify } = await damaged();
    bob.files.setMtime("x", 1_000.5);
    expect(await verify(bob, true)).toEqual({ x: "damaged" });
    expect(await verify(bob)).toEqual({ x: "damaged" });
    await meet();
    expect([treeOf(bob), await verify(bob)]).toEqual([{ x: "good" }, {}]);
  });

  test("clears a file that reads right again", async () => {
    const { bob, settle, verify } = await rotGroup({ x: "good" });
    const heal = failCalls(bob, "x", ["read"]);
    expect(await verify(bob)).toEqual({ x: "damaged" });
    await settle();
    expect(problemsOf(bob)).toEqual({ x: "it is damaged: the disk cannot read it" });
    heal();
    expect([await verify(bob), damagedOn(bob)]).toEqual([{}, []]);
  });

  test("takes no edit for damage, even of a file that is damaged or cannot be read", async () => {
    const { bob, verify } = await damaged({ x: "good", y: "fine", z: "well" });
    bob.eventLoss = 1;
    for (const path of ["x", "y"]) save(bob, path, "mine");
    failCalls(bob, "y", ["read"]);
    failCalls(bob, "z", ["stat"]);
    expect(await verify(bob)).toEqual({ x: "changed", y: "unreadable", z: "unreadable" });
  });

  test.each([
    ["edited", 2, { x: "changed" }],
    ["published anew", 2, { x: "changed" }],
    ["forgotten", 1, {}],
    ["replaced by a directory", 1, {}],
  ])("leaves a file alone that is %s during reading %i", async (what, reading, findings) => {
    const { bob, verify, world } = await rotGroup({ x: "good" });
    const { index } = await partsOf(world, bob);
    const base = index.base("x")!;
    rot(bob, "x", "evil");
    let reads = 0;
    bob.beforeCall = (call) => {
      if (call !== "read" || ++reads !== reading) return;
      const content = contentOf(what === "published anew" ? "next" : "/");
      if (what === "edited") save(bob, "x", "mine");
      else index.setBase("x", what === "forgotten" ? undefined : { ...base, content });
    };
    expect([await verify(bob), damagedOn(bob)]).toEqual([findings, []]);
  });

  test("refuses a disk that is not mounted", async () => {
    const { bob, verify } = await rotGroup({ x: "good" });
    bob.files.unmount();
    await expect(verify(bob)).rejects.toThrow("is the disk mounted?");
  });
});

test("a download that cannot be looked at stops no other", async () => {
  const { ann, bob, settle } = await rotGroup({});
  const temp = `.coterie/tmp/${hashOf("bad").slice(0, 32)}`;
  save(bob, temp, "");
  failCalls(bob, temp, ["stat", "unlink"]);
  for (const path of ["bad", "good"]) save(ann, path, path);
  await settle();
  expect([treeOf(bob), Object.keys(problemsOf(bob))]).toEqual([{ good: "good" }, ["bad"]]);
  remove(ann, "bad");
  await settle();
  expect(bob.running!.engine.failure).toBeUndefined();
});

test("the rows of damage and of notices in format 1 are read", () => {
  const { clock, index, put } = indexOfTest();
  const { id } = put("x", "good");
  const content = { kind: "file", hash: "ab".repeat(32), size: 4, isExecutable: false };
  const stat = { ino: 1, size: 4, mtimeMs: 0, ctimeMs: 0 };
  const rows = {
    "rot1\0x": { id, stat, found: content, action: "hold" },
    "rot1\0replaced by an earlier release": { id, stat, action: "repair" },
    "notice1\0suspect\0x": { kind: "suspect", path: "x", kept: { id: 7, content } },
    "notice1\0database\0y": { kind: "database", path: "y", isDismissed: true },
    "notice1\0database\0z": { kind: "database", path: "z" },
  };
  for (const [key, row] of Object.entries(rows)) new JsonTable(index.store, 32).set(key, row);
  const { notices, rot: damage } = new FolderIndex(index.store, clock, 64);
  expect([[...damage.all], notices.list()]).toEqual([
    [["x", rows["rot1\0x"]]],
    [rows["notice1\0suspect\0x"]],
  ]);
  expect(notices.keeps("x", 7)).toBe(true);
});
