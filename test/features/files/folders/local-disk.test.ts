/** What other members' changes do to this machine's permissions and links, and disks that behave in their own ways. */
import { describe, expect, test, vi } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { fail } from "../../../../sim/folders/sim-files.ts";
import { move, remove, save, treeOf, writeOpenFile } from "../../../../sim/folders/user.ts";
import type { WatchListener } from "../../../../src/features/files/folders/disk/watcher.ts";
import { Engine } from "../../../../src/features/files/folders/engine/engine.ts";
import { planRestore } from "../../../../src/features/files/folders/restore-plan.ts";
import { pathWrite } from "../../../../src/features/files/folders/store/versions.ts";
import { scopeNamespace } from "../../../../src/private-namespaces/genesis.ts";
import { group, notifyInOrder, problemsOf } from "./sim-of-test.ts";

const hourMs = 3_600_000;
const mac = { platform: "macos" } as const;
const modes = ({ files }: Machine, ...paths: string[]) =>
  paths.map((path) => files.find(path)?.mode.toString(8)).join(" ");

describe("local access", () => {
  test("what is private arrives private", async () => {
    const { ann, bob, settle } = await group({});
    for (const path of ["d/x", "key", "open/x"]) save(ann, path, path);
    ann.files.chmod("d", 0o700);
    ann.files.chmod("key", 0o600);
    await settle();
    expect(modes(bob, "d", "key", "open", "open/x")).toBe("700 600 755 644");
  });

  test("a private directory whose entry comes after its child's is closed then", async () => {
    const { ann, bob, settle } = await group({});
    for (const path of ["d/child", "d"]) {
      const edit = {
        content: { kind: "directory", isPrivate: true },
        mtimeMs: 0,
        isMerge: false,
      } as const;
      void ann.running!.node.write(scopeNamespace, [pathWrite(path, edit, undefined, () => {})]);
      await settle();
    }
    expect(modes(bob, "d")).toBe("700");
  });

  test.each([
    ["d", "e", ["e", "e/sub", "e/sub/x"], "700 750 640"],
    ["d", "D", ["D", "D/sub", "D/sub/x"], "700 700 640"], // the old directories go first, with any ACL
    ["d", "open/d", ["open", "open/d", "open/d/sub"], "755 700 750"],
    ["d/sub/x", "open/x", ["open", "open/x"], "755 600"],
  ])("renaming %s to %s opens nothing", async (from, to, paths, expected) => {
    const { ann, bob, settle } = await group({ "d/sub/x": "x", "open/y": "y" }, mac);
    ann.files.chmod("d", 0o700);
    ann.files.chmod("d/sub", 0o750);
    ann.files.chmod("d/sub/x", 0o640);
    await settle();
    move(bob, from, to);
    await settle();
    expect(treeOf(ann)).toEqual(treeOf(bob));
    expect(modes(ann, ...paths)).toBe(expected);
  });

  test.each([
    ["key.txt", "d/other.md", "in place"],
    ["key.txt", "other.txt", "by rename"],
    ["key.txt", "d/key.txt", "by rename"],
    ["closed/x", "d/x", "in place"],
  ] as const)("%s stays private when it is renamed to %s and saved %s", async (from, to, how) => {
    const { world, ann, bob, settle } = await group({
      "key.txt": "key",
      "closed/x": "x",
      "d/y": "y",
    });
    ann.files.chmod("key.txt", 0o600);
    ann.files.chmod("closed", 0o700);
    await settle();
    notifyInOrder(world, () => move(bob, from, to));
    save(bob, to, "edited", how);
    save(bob, "unrelated.png", "new");
    await settle();
    expect(modes(ann, to, "d", "unrelated.png")).toBe("600 755 644");
  });

  test("a file stays private on a member that missed two renames and an edit", async () => {
    const { ann, bob, apart } = await group({ a: "old" });
    ann.files.chmod("a", 0o600);
    await apart(
      () => move(bob, "a", "b"),
      () => move(bob, "b", "c"),
      () => save(bob, "c", "edited"),
    );
    expect(modes(ann, "c")).toBe("600");
  });

  test("a file that only seems renamed is no more open than a new one", async () => {
    const { ann, bob, settle } = await group({ a: "old" });
    ann.files.chmod("a", 0o666);
    await settle();
    remove(bob, "a");
    save(bob, "b", "unrelated");
    await settle();
    expect(modes(ann, "b")).toBe("644");
  });

  test.each(["empty", "edited"])("a renamed directory that is %s stays private", async (how) => {
    const { world, ann, bob, settle } = await group({ "d/x": "x", "open/y": "y" });
    ann.files.chmod("d", 0o700);
    if (how === "empty") remove(ann, "d/x");
    await settle();
    notifyInOrder(world, () => move(bob, "d", "open/e"));
    if (how === "edited") save(bob, "open/e/x", "edited", "by rename");
    await settle();
    expect(modes(ann, "open", "open/e")).toBe("755 700");
  });

  test.each(["this", "an earlier"])(
    "a private version that %s release kept is restored private",
    async (release) => {
      const { ann, bob, settle } = await group({ x: "secret" });
      ann.files.chmod("x", 0o600);
      save(bob, "x", "redacted");
      await settle();
      ann.files.chmod("x", 0o644);
      const { engine, index } = ann.running!;
      for (const past of release === "this" ? [] : index.history("x"))
        index.setPast("x", { ...past, stat: { ...past.stat!, access: undefined } });
      engine.restores.add((await planRestore(index, engine.missing, { path: "x" })).versions);
      await settle();
      expect([treeOf(ann), modes(ann, "x")]).toEqual([{ x: "secret" }, "600"]);
    },
  );

  test("both sides of a conflict stay private", async () => {
    const { ann, bob, apart } = await group({ x: "old" });
    ann.files.chmod("x", 0o600);
    await apart(
      () => save(ann, "x", "ann"),
      () => save(bob, "x", "bob"),
    );
    expect(modes(ann, ...Object.keys(treeOf(ann)))).toBe("600 600");
  });

  test.each(["ann", "bob"] as const)("what %s deleted is restored private", async (who) => {
    const all = await group({ "d/x": "x" });
    const { ann, settle } = all;
    ann.files.chmod("d", 0o700);
    ann.files.chmod("d/x", 0o600);
    await settle();
    remove(all[who], "d");
    await settle();
    const { engine, index } = ann.running!;
    engine.restores.add((await planRestore(index, engine.missing, { path: "d" })).versions);
    await settle();
    expect(modes(ann, "d", "d/x")).toBe("700 600");
  });

  test("history is closed again before it gets a file", async () => {
    const { ann, bob, settle } = await group({ x: "x" });
    ann.files.chmod(".coterie", 0o755);
    remove(bob, "x");
    await settle();
    expect(modes(ann, ".coterie")).toBe("700");
  });
});

test.each(["deleted", "replaced", "deleted on a full disk"])(
  "edits under the other name of a file that was %s are not sent",
  async (how) => {
    const { world, ann, bob, settle } = await group({ x: "old" });
    const report = ann.files.find("x")!;
    report.nlink++;
    const isFull = how.includes("full");
    ann.beforeCall = (name) => void (isFull && name === "copy" && fail("ENOSPC"));
    if (how === "replaced") save(bob, "x", "new");
    else remove(bob, "x");
    await settle();
    writeOpenFile(ann, report, "secret", "outside/report");
    await world.run(2 * hourMs);
    expect(treeOf(bob)).toEqual(how === "replaced" ? { x: "new" } : {});
    const kept = ann.files.find(".coterie/history")!.children.values();
    expect(Array.from(kept, ({ data }) => data)).toEqual(isFull ? [] : ["old"]);
  },
);

test.each([".DS_Store", "sub/.DS_Store"])(
  "a directory with %s follows a change of case",
  async (ignored) => {
    const { ann, bob, settle } = await group({ "Dir/a": "a", "Dir/sub/b": "b" }, mac, mac);
    save(bob, `Dir/${ignored}`, "view");
    move(ann, "Dir", "dir");
    await settle();
    const renamed = { dir: "/", "dir/a": "a", "dir/sub": "/", "dir/sub/b": "b" };
    expect(treeOf(ann)).toEqual(renamed);
    expect(treeOf(bob)).toEqual({ ...renamed, [`dir/${ignored}`]: "view" });
    expect(problemsOf(bob)).toEqual({});
  },
);

test("a file that iCloud has evicted is reported, and not deleted", async () => {
  const { ann, bob, settle } = await group({ x: "x" }, mac);
  save(ann, ".x.icloud", "placeholder");
  remove(ann, "x");
  await settle();
  expect(treeOf(bob)["x"]).toBe("x");
  expect(problemsOf(ann)["x"]).toContain("iCloud");
  remove(ann, ".x.icloud");
  await settle();
  await settle();
  expect(treeOf(bob)).toEqual({});
});

test("a large log that grows while it is read is named, and sent once it rests", async () => {
  const { world, ann, bob, settle } = await group({});
  let log = "start".repeat(400);
  const append = () => save(ann, "log", (log += "."));
  ann.beforeCall = (name) => void (name === "read" && append());
  for (let step = 0; step < 300; step++) {
    append();
    await world.run(100);
    if (step > 150) expect(problemsOf(ann)["log"]).toContain("changes faster");
  }
  ann.beforeCall = () => undefined;
  await settle();
  expect([treeOf(bob), problemsOf(ann)]).toEqual([{ log }, {}]);
});

/** ann's engine gets a watcher that reports nothing by itself. */
async function withWatcher(onWatch: (listener: WatchListener) => void) {
  const all = await group({});
  const running = all.ann.running!;
  await Promise.all([running.engine.stop(), all.settle()]);
  const openWatcher = (listener: WatchListener) => ({
    watch: () => onWatch(listener),
    unwatch() {},
    close() {},
  });
  all.ann.running = { ...running, engine: new Engine({ ...running, openWatcher }) };
  await all.world.run(5_000);
  return all;
}

test("without notifications, each change is found within a minute", async () => {
  const { world, ann, bob } = await withWatcher((listener) => listener.onFailure("EMFILE"));
  for (const x of ["1", "2", "3"]) {
    save(ann, "x", x);
    await world.run(60_000);
    expect(treeOf(bob)).toEqual({ x });
  }
});

test("a series of overflows causes one scan", async () => {
  const onScan = vi.fn<(listener: WatchListener) => void>();
  const { world, settle } = await withWatcher(onScan);
  const [listener] = onScan.mock.lastCall!;
  onScan.mockClear();
  for (let count = 0; count < 20; count++) {
    listener.onEvent("", true);
    await world.run(100);
  }
  await settle();
  expect(onScan).toHaveBeenCalledOnce();
});
