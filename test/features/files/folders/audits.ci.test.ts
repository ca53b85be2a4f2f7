/** Named schedules of `sync`, in virtual time. */
import { expect, test } from "vitest";
import { chunkBytes, type Machine, type MachineOptions } from "../../../../sim/folders/machine.ts";
import { fail } from "../../../../sim/folders/sim-files.ts";
import { move, remove, save, type Tree, treeOf } from "../../../../sim/folders/user.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { liveVersions } from "../../../../src/features/files/folders/store/versions.ts";
import { group } from "./sim-of-test.ts";

async function auditing(files: Tree, second: MachineOptions = {}, ...more: MachineOptions[]) {
  const all = await group(
    files,
    ...[{}, second, ...more].map((each) => ({ ...each, audits: true })),
  );
  const { time } = all.world;
  const sync = async (machine: Machine, request: Parameters<Machine["sync"]>[0] = {}) => {
    let isOver = false;
    const work = machine.sync(request).finally(() => (isOver = true));
    await time.runUntil(time.nowMs + 100_000, () => isOver);
    expect(isOver).toBe(true);
    const { outcome, isBlocked = false, dataSets } = await work;
    return { outcome, isBlocked, ...dataSets[0]!, ...dataSets[0]!.members[0]! };
  };
  return { ...all, time, sync };
}

const reportOf = ({ durability }: Machine) => durability!.report()[0]!;
const many = (length: number, prefix = "f"): Tree =>
  Object.fromEntries(Array.from({ length }, (_, at) => [`${prefix}${at}`, `${1_000 + at}`]));
const synced = { outcome: "synced" };
const lacking = (lacks: object) => ({ outcome: "timeout", lacks });

test("changes without notifications arrive in both directions", async () => {
  const { ann, bob, sync, trees } = await auditing({ "d/gone": "1" });
  ann.eventLoss = bob.eventLoss = 1;
  remove(ann, "d");
  save(ann, "e/a", "a");
  save(bob, "b", "b");
  expect(await sync(ann)).toMatchObject(synced);
  for (const tree of trees()) expect(tree).toEqual({ b: "b", e: "/", "e/a": "a" });
});

test.each<[string, (ann: Machine) => void]>([
  ["left alone", () => undefined],
  ["overwritten", (ann) => save(ann, "x", "later")],
  ["renamed", (ann) => move(ann, "x", "y")],
])("an entry without its content does not count, if the file is %s", async (_, act) => {
  const { ann, sync, time, world } = await auditing({});
  world.silent.add(ann);
  save(ann, "x", "first");
  time.after(2_000, () => act(ann));
  expect(await sync(ann)).toMatchObject(lacking({ items: 1, bytes: 5 }));
});

test("a file that moves behind a Unicode twin does not count as deleted", async () => {
  const { ann, sync, time, world } = await auditing({ "\u00e9": "twin" });
  world.silent.add(ann);
  save(ann, "x", "first");
  time.after(2_000, () => move(ann, "x", "e\u0301"));
  expect(await sync(ann)).toMatchObject(lacking({ items: 1 }));
});

test("a winner does not stand in for the version that it beat", async () => {
  const { ann, bob, sync, time, world } = await auditing({ x: "0" });
  world.silent.add(ann);
  save(ann, "x", "loser");
  time.after(1_000, () => save(bob, "x", "winner"));
  expect(await sync(ann)).toMatchObject(
    lacking({ examples: [expect.stringContaining("conflict")] }),
  );
});

test("a path whose entry is missing too counts once, with its size", async () => {
  const { ann, bob, sync } = await auditing({});
  bob.running!.state.ingestSifted = (() => undefined) as never;
  save(ann, "x", "first");
  expect(await sync(ann)).toMatchObject(lacking({ items: 1, bytes: 5, examples: ["x"] }));
});

test("a download that takes over 30 s counts as progress", async () => {
  const { ann, bob, sync } = await auditing({});
  const { clock, source } = bob.running!;
  const fetch = source.fetch.bind(source);
  source.fetch = async (wanted, take, signal) => {
    for (const block of wanted) await clock.sleep(1_500).then(() => fetch([block], take, signal));
  };
  const lines = Object.values(many(16)).map((line) => line.padEnd(chunkBytes));
  save(ann, "large", lines.join(""));
  expect(await sync(ann)).toMatchObject(synced);
});

test("flushes that take over 30 s count as progress", async () => {
  const { ann, bob, sync } = await auditing({});
  const { clock, disk } = ann.running!;
  const flush = disk.flush.bind(disk);
  disk.flush = (paths, kind) =>
    clock.sleep(kind === "file" ? 15_000 : 0).then(() => flush(paths, kind));
  for (const [path, data] of Object.entries(many(300))) save(ann, path, data);
  expect(await sync(ann)).toMatchObject(synced);
  expect(treeOf(bob)).toEqual(many(300));
});

test("a member flushes an equal file of its own before it confirms it", async () => {
  const { ann, bob, sync } = await auditing({});
  bob.files.write("x", 0, Buffer.from("same"));
  save(ann, "x", "same");
  expect(await sync(ann)).toMatchObject(synced);
  expect(bob.files.survivors()).toContainEqual(["x", "same"]);
});

test.each<[MachineOptions, Tree, number]>([
  [{ only: ["kept"] }, { kept: "1", ...many(600) }, 600],
  [{ platform: "windows" }, { "a:b": "1" }, 1],
  [{ platform: "macos" }, { x: "1", X: "2" }, 1],
])("a member with %o is up to date, but no full copy", async (options, files, declined) => {
  const { ann, sync } = await auditing(files, options);
  expect(await sync(ann, { timeoutMs: 3_000 })).toMatchObject(
    lacking({ items: declined, declined }),
  );
  expect(await sync(ann, { copies: 0, members: "all" })).toMatchObject(synced);
});

test("a reader's edit is only there, and has displaced the writer's version", async () => {
  const { ann, bob, sync } = await auditing({ x: "1" }, { mayWrite: false });
  save(bob, "x", "mine");
  expect(await sync(bob)).toMatchObject({ outcome: "timeout", withheld: { items: 1, bytes: 4 } });
  expect(await sync(ann)).toMatchObject(lacking({ declined: 1 }));
});

test("files whose deletion is held are not on that member", async () => {
  const { ann, bob, sync } = await auditing(many(25));
  for (const path of Object.keys(many(25))) remove(bob, path);
  expect(await sync(ann)).toMatchObject(lacking({ items: 25 }));
  expect(reportOf(bob).onlyHere).toMatchObject({
    items: 25,
    reason: expect.stringContaining("confirm"),
  });
});

test.each<[string, (ann: Machine) => void]>([
  ["cannot read", () => fail("EACCES")],
  ["keeps changing", (ann) => save(ann, "x", `${treeOf(ann)["x"]}.`)],
])("a file is named with the reason: %s", async (reason, onRead) => {
  const { ann, sync } = await auditing({});
  ann.beforeCall = (call, [path]) => void (call === "read" && path === "x" && onRead(ann));
  save(ann, "x", "1");
  const withheld = { examples: ["x"], reason: expect.stringContaining(reason) };
  expect(await sync(ann)).toMatchObject({ outcome: "timeout", withheld });
});

test("sync ends while files are rewritten, created and deleted without rest", async () => {
  const { ann, bob, sync, time } = await auditing({ gone: "1", ...many(40) });
  const step = (count: number) => {
    save(ann, "busy.md", `${count}`, "by rename");
    if (count % 10 === 0) save(ann, `t${count}`, `t${count}`);
    if (count % 10 === 3) remove(ann, `t${count - 3}`);
    time.after(100, () => step(count + 1));
  };
  remove(ann, "gone");
  step(0);
  expect(await sync(ann)).toMatchObject(synced);
  expect(Object.keys(treeOf(bob))).toContain("busy.md");
  expect(Object.keys(treeOf(bob))).not.toContain("gone");
});

test("a file counts as this node's only once it is downloaded", async () => {
  const { ann, bob, carl, settle, sync, world } = await auditing({}, {}, {});
  world.silent.add(carl);
  save(carl, "x", "late");
  await settle();
  expect(await sync(ann, { members: [bob.peer] })).toMatchObject(synced);
  expect(reportOf(ann).incoming).toEqual({ items: 1, bytes: 4 });
  bob.side = 1;
  world.silent.clear();
  world.connectionsChanged();
  await settle();
  expect(reportOf(ann).holders[0]!.lacks).toMatchObject({ items: 1, bytes: 4 });
});

test("concurrent scans are one, and a settled folder is not looked at", async () => {
  const { ann, settle } = await auditing({ "d/x": "1" });
  await settle();
  const listed: unknown[] = [];
  ann.beforeCall = (call, [path]) => void (call === "list" && listed.push(path));
  await settle();
  expect(listed).toEqual([]);
  const options = { scan: true, signal: new AbortController().signal };
  for (let left = 5; left > 0; left--) void ann.durability!.dataSets()[0]!.snapshot(options);
  await settle();
  expect(listed.filter((path) => path === "d")).toHaveLength(1);
});

test("a conflict copy that a third member makes names the author and the time of the loser", async () => {
  const { ann, bob, carl, settle, meet } = await group({ x: "0" }, {}, {}, {});
  bob.side = 1;
  save(ann, "x", "loser");
  const mtimeMs = Math.floor(ann.files.stat("x")!.mtimeMs);
  await settle();
  ann.crash("kill");
  save(bob, "x", "winner");
  await settle();
  await meet();
  const copy = Object.keys(treeOf(bob))[1]!;
  expect(liveVersions(bob.running!.state, copy)).toMatchObject([
    { author: carl.peer, editor: ann.peer, mtimeMs },
  ]);
});

test("a file that is saved again and then renamed during the sync must still arrive", async () => {
  const { world, time, ann, sync } = await auditing({});
  world.silent.add(ann);
  save(ann, "a", "first");
  time.after(2_000, () => save(ann, "a", "first, second", "by rename"));
  time.after(4_000, () => move(ann, "a", "b"));
  expect(await sync(ann)).toMatchObject(lacking({ examples: ["b"] }));
});

test("a large file counts as unsent until it is recorded, not only until it is hashed", async () => {
  const { ann, world } = await auditing({});
  const { engine } = ann.running!;
  const beforePublishing: unknown[] = [];
  ann.beforeCall = (name) => void (name === "rename" && beforePublishing.push(...engine.unread()));
  save(ann, "big", "b".repeat(1_000));
  await world.run(5_000);
  expect(beforePublishing).toEqual([["big", 1_000]]);
  expect([...engine.unread()]).toEqual([]);
});

test.each([25, 600])(
  "%i held deletions end a sync on either side, and are blamed on theirs",
  async (count) => {
    const { ann, bob, sync } = await auditing(many(count));
    for (const path of Object.keys(many(count))) remove(bob, path);
    const held = { code: "deletionsHeld" };
    expect(await sync(ann)).toMatchObject({
      isBlocked: true,
      stallThere: held,
      stallHere: undefined,
    });
    expect(await sync(bob)).toMatchObject({
      isBlocked: true,
      stallHere: held,
      stallThere: undefined,
    });
  },
);

test("a blocked sync first waits for what can still arrive", async () => {
  const { ann, bob, sync, time, world } = await auditing(many(25));
  for (const path of Object.keys(many(25))) remove(bob, path);
  world.silent.add(ann);
  save(ann, "late", "late");
  time.after(15_000, () => {
    world.silent.clear();
    world.connectionsChanged();
  });
  expect(await sync(ann)).toMatchObject({ isBlocked: true });
  expect(treeOf(bob)).toEqual({ late: "late" });
});

test.each([
  ["EACCES", { isBlocked: true }],
  ["EBUSY", synced],
])("a file that fails with %s for five seconds gives %o", async (code, result) => {
  const { ann, sync, time } = await auditing({});
  ann.beforeCall = (call, [path]) => void (call === "read" && path === "x" && fail(code));
  time.after(5_000, () => (ann.beforeCall = () => undefined));
  save(ann, "x", "1");
  expect(await sync(ann)).toMatchObject(result);
});

test("a full disk is waited for, and blamed on the machine that has it", async () => {
  const { ann, bob, sync } = await auditing({});
  bob.beforeCall = (call) => void (call === "write" && fail("ENOSPC"));
  save(ann, "x", "1");
  expect(await sync(bob)).toMatchObject({ isBlocked: false, stallHere: { code: "notWritten" } });
});

test.each([
  ["path", "ann"],
  ["path", "bob"],
  ["disk", "ann"],
  ["disk", "bob"],
] as const)("once bob's %s works again, a sync on %s retries at once", async (failing, asker) => {
  const { ann, bob, sync, time, world } = await auditing({});
  let failures = 0;
  bob.beforeCall = (call, [path]) => {
    if (failing === "path" && (call !== "mkdir" || path !== "d")) return;
    failures++;
    fail("EIO");
  };
  ann.files.mkdir("d");
  await world.run(200_000);
  failures = 0;
  await time.runUntil(time.nowMs + 60_000, () => failures > 0);
  await world.run(1_000);
  expect(failures).toBeGreaterThan(0);
  bob.beforeCall = () => undefined;
  const fixedMs = time.nowMs;
  expect(await sync({ ann, bob }[asker])).toMatchObject(synced);
  expect(time.nowMs - fixedMs).toBeLessThan(5_000);
  expect(treeOf(bob)).toEqual({ d: "/" });
});

test("a large file that cannot be read is retried ever less often, and at once by a sync", async () => {
  const { ann, sync, world } = await auditing({});
  let reads = 0;
  ann.beforeCall = (call, [path]) => {
    if (call !== "read" || path !== "x") return;
    reads++;
    fail("EACCES");
  };
  save(ann, "x", "x".repeat((folderLimits.smallFileChunks + 1) * chunkBytes));
  await world.run(200_000);
  expect(reads).toBeGreaterThan(5);
  expect(reads).toBeLessThan(15);
  ann.beforeCall = () => undefined;
  expect(await sync(ann)).toMatchObject(synced);
});

test("a reader's edit and a refused ignore file end a sync on either side", async () => {
  const reading = await auditing({ x: "1" }, { mayWrite: false });
  save(reading.bob, "x", "mine");
  const refusing = await auditing({ x: "1" });
  save(refusing.bob, ".coterieignore", "a\0\0\0b");
  for (const { ann, bob, sync } of [reading, refusing])
    for (const machine of [bob, ann])
      expect(await sync(machine)).toMatchObject({ isBlocked: true });
});

test("repositories and ignored paths are named as not covered, and litter is not", async () => {
  const { ann, sync } = await auditing({ ".coterieignore": "build/\n.env\n" });
  for (const path of [".git/HEAD", "a/b/.git", "build/x", ".env", ".DS_Store"])
    save(ann, path, "1");
  const uncovered = ".git, a/b/.git (push your commits); .env, build/ (ignored)";
  expect(await sync(ann)).toMatchObject({ ...synced, uncovered });
});

test("a file that this very sync starts to ignore is named as not covered", async () => {
  const { ann, sync } = await auditing({ x: "1" });
  save(ann, ".coterieignore", "x\ny\n");
  save(ann, "y", "1");
  expect((await sync(ann)).uncovered).toMatch(/y \(ignored/);
});
