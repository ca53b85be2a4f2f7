/** A directory comes back into sight: its member joins again, its data directory is put back, or a rule is lifted. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { fail } from "../../../../sim/folders/sim-files.ts";
import { move, remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { readLocalBlocks } from "../../../../src/features/files/folders/engine/local-blocks.ts";
import { hashOf } from "../../../../src/features/files/folders/model/content.ts";
import { group, problemsOf, withoutTags } from "./sim-of-test.ts";

type Group = Awaited<ReturnType<typeof group>>;

const long = (text: string) => text.repeat(100);
const files = { "d/edited": "e1", "d/deleted": long("d1"), "d/renamed": "r1" };
const reworked = { d: "/", "d/edited": "e3", "d/new-name": "r3" };

async function editAll({ ann, settle }: Group, round: number) {
  for (const [path, data] of Object.entries(files))
    save(ann, path, data.replaceAll("1", `${round}`));
  await settle();
}

async function rework(all: Group) {
  await editAll(all, 3);
  remove(all.ann, "d/deleted");
  move(all.ann, "d/renamed", "d/new-name");
  await all.settle();
}

async function leave({ bob, settle, world }: Group) {
  void world.leave(bob);
  await settle();
}

async function comeBack({ bob, settle, world }: Group) {
  world.start(bob);
  await settle();
}

/** Returns what puts the copy back. */
function copyStore({ bob }: Group) {
  const rows = [...bob.store.rows()];
  return () => {
    bob.crash("kill");
    bob.replaceStore(rows);
  };
}

async function fromHistory({ settle }: Group, machine: Machine, text: string) {
  const read = readLocalBlocks(machine.running!, [hashOf(text)]);
  await settle();
  return Buffer.from((await read)[0] ?? "").toString();
}

const journalOf = (machine: Machine) =>
  machine.files.walk().find(([path]) => path.startsWith(".coterie/journal"))!;

describe("after leaving", () => {
  test.each(["linux", "fat"] as const)(
    "untouched files on %s are merely outdated",
    async (platform) => {
      const all = await group(files, {}, { platform });
      await editAll(all, 2);
      await leave(all);
      await rework(all);
      await comeBack(all);
      expect(all.trees()).toEqual([reworked, reworked]);
      expect(await fromHistory(all, all.bob, "e1")).toBe("e1");
    },
  );

  test("edits are sent, merged or kept as conflicts, and nothing is deleted", async () => {
    const all = await group({ own: "1", both: "1", gone: "1", "a.md": "a\nb\nc\nd\n" });
    const { ann, bob } = all;
    await leave(all);
    for (const path of ["own", "both"]) save(bob, path, "bob");
    save(bob, "a.md", "A\nb\nc\nd\n");
    remove(bob, "gone");
    await all.settle();
    save(ann, "both", "ann");
    save(ann, "a.md", "a\nb\nc\nD\n");
    await all.settle();
    await comeBack(all);
    const tree = {
      own: "bob",
      both: "ann",
      "both.conflict": "bob",
      gone: "1",
      "a.md": "A\nb\nc\nD\n",
    };
    expect(all.trees().map(withoutTags)).toEqual([tree, tree]);
  });

  test("an older file that was copied in replaces nothing", async () => {
    const all = await group({ x: "current" });
    await leave(all);
    save(all.bob, "x", "ancient");
    all.bob.files.setMtime("x", 1_000);
    await comeBack(all);
    expect(withoutTags(treeOf(all.ann))).toEqual({ x: "current", "x.conflict": "ancient" });
  });

  test("a version that never reached another member is kept", async () => {
    const all = await group({ x: "1" });
    all.bob.side = 1;
    save(all.bob, "x", "only here");
    remove(all.ann, "x");
    await all.settle();
    await leave(all);
    all.bob.side = 0;
    await comeBack(all);
    expect(all.trees()).toEqual([{ x: "only here" }, { x: "only here" }]);
  });

  describe.each(["ann", "bob"] as const)(
    "through a writer that lacks a version by %s",
    (author) => {
      async function rejoined() {
        const all = await group({}, {}, {}, {});
        all.carl.side = 1;
        save(all[author], "d/x", "x");
        await all.settle();
        await leave(all);
        remove(all.ann, "d");
        all.bob.side = 1;
        await comeBack(all);
        expect(problemsOf(all.bob)["d/x"]).toContain("--rejoin");
        return all;
      }

      test("its deletion holds", async () => {
        const all = await rejoined();
        await all.meet();
        expect(all.trees()).toEqual([{}, {}, {}]);
      });

      test("the user can send it", async () => {
        const all = await rejoined();
        void all.bob.running!.engine.confirm({ rejoin: true });
        await all.settle();
        expect(treeOf(all.carl)).toEqual({ d: "/", "d/x": "x" });
      });
    },
  );

  test("a lost deletion that an edit had beaten does not bring that edit back", async () => {
    const all = await group({ x: "1" });
    all.bob.isShared = false;
    await all.apart(
      () => remove(all.bob, "x"),
      () => save(all.ann, "x", "2"),
    );
    expect(treeOf(all.bob)).toEqual({ x: "2" });
    await leave(all);
    all.bob.isShared = true;
    remove(all.ann, "x");
    await all.settle();
    await comeBack(all);
    expect(all.trees()).toEqual([{}, {}]);
  });

  test("a damaged line of the journal costs only its own path", async () => {
    const all = await group(files);
    await leave(all);
    const [, journal] = journalOf(all.bob);
    journal.data = journal.data.replace("d/edited", "d/deleted").slice(0, -9);
    await rework(all);
    await comeBack(all);
    expect(withoutTags(treeOf(all.ann))).toEqual({ ...reworked, "d/edited.conflict": "e1" });
  });
});

describe("after the data directory is put back", () => {
  test("files that arrived since the copy are merely outdated", async () => {
    const all = await group(files);
    const putBack = copyStore(all);
    await editAll(all, 2);
    putBack();
    await rework(all);
    await comeBack(all);
    expect(all.trees()).toEqual([reworked, reworked]);
    expect(await fromHistory(all, all.bob, "e1")).toBe("e1");
  });

  test("what the user deleted meanwhile stays deleted, unless it was ignored", async () => {
    const all = await group({ x: "x", y: "y" });
    const putBack = copyStore(all);
    save(all.ann, ".coterieignore", "y");
    await all.settle();
    putBack();
    for (const path of ["x", "y"]) remove(all.bob, path);
    save(all.ann, ".coterieignore", "other");
    await all.settle();
    await comeBack(all);
    const tree = { ".coterieignore": "other", y: "y" };
    expect(all.trees()).toEqual([tree, tree]);
  });

  test("a late write is kept, even if nothing recorded that its file was displaced", async () => {
    const all = await group(files);
    const putBack = copyStore(all);
    await editAll(all, 2);
    const opened = all.bob.files.find("d/edited")!;
    all.bob.beforeCall = (name) => void (name === "flush" && putBack());
    remove(all.ann, "d/edited");
    await all.settle();
    all.bob.beforeCall = () => undefined;
    all.bob.files.setData(opened, "late", "d/edited");
    await comeBack(all);
    expect(withoutTags(treeOf(all.ann))).toMatchObject({ "edited.conflict": "late" });
  });

  test("a file that the user has given its former name back is kept", async () => {
    const all = await group({ old: "x" });
    const putBack = copyStore(all);
    move(all.ann, "old", "new");
    await all.settle();
    putBack();
    move(all.bob, "new", "old");
    await comeBack(all);
    expect(all.trees()).toEqual([{ old: "x" }, { old: "x" }]);
  });

  test("a power failure after a clean stop takes nothing from the journal", async () => {
    const all = await group(files);
    await editAll(all, 2);
    void all.bob.stop();
    await all.settle();
    const [, journal] = journalOf(all.bob);
    expect(journal.flushed).toBe(journal.data);
  });

  test("the folder waits for another writer", async () => {
    const all = await group(files);
    const putBack = copyStore(all);
    await editAll(all, 2);
    putBack();
    await rework(all);
    all.bob.side = 1;
    await comeBack(all);
    expect(all.bob.running!.engine.failure?.message).toContain("once another writer is online");
    await all.meet();
    expect(all.trees()).toEqual([reworked, reworked]);
  });

  test("the user can end that wait", async () => {
    const all = await group({ x: "1" });
    const putBack = copyStore(all);
    save(all.bob, "x", "2");
    await all.settle();
    putBack();
    all.bob.side = 1;
    await comeBack(all);
    void all.bob.running!.engine.confirm({ rejoin: true });
    await all.settle();
    expect(all.bob.running!.engine.failure).toBeUndefined();
    expect(treeOf(all.bob)).toEqual({ x: "2" });
  });
});

describe("after a directory was ignored", () => {
  const setRules = ({ ann, settle }: Group, text: string) => (
    save(ann, ".coterieignore", text),
    settle()
  );
  const confirm = ({ ann, bob, settle }: Group) =>
    Promise.all([ann.running!.engine.confirm(), bob.running!.engine.confirm(), settle()]);

  test.each(["d/", "d/*", "/d/**"])("by %s, what was done in it is sent", async (pattern) => {
    const all = await group(files);
    await setRules(all, pattern);
    await rework(all);
    await setRules(all, "other");
    await confirm(all);
    const tree = { ...reworked, ".coterieignore": "other" };
    expect(all.trees()).toEqual([tree, tree]);
  });

  test("a deletion waits for its user if another member lifts the rule", async () => {
    const all = await group(files);
    await setRules(all, "d/");
    remove(all.bob, "d/deleted");
    await setRules(all, "other");
    expect(treeOf(all.ann)).toMatchObject(files);
    expect(problemsOf(all.bob)).toHaveProperty(["d/deleted"]);
    await confirm(all);
    expect(treeOf(all.ann)).not.toHaveProperty(["d/deleted"]);
  });

  test.each([["d"], Object.keys(files)])(
    "it is fetched again if it was emptied (%#)",
    async (...paths) => {
      const all = await group(files);
      await setRules(all, "d/");
      for (const path of paths) remove(all.ann, path);
      await setRules(all, "other");
      await confirm(all);
      await all.meet();
      expect(all.trees()).toMatchObject([files, files]);
    },
  );
});

test("a journal that cannot be written holds nothing up, and is written later", async () => {
  const all = await group(files);
  const putBack = copyStore(all);
  all.bob.beforeCall = (name, [path]) => {
    if (name === "write" && String(path).includes("journal")) fail("ENOSPC");
  };
  await editAll(all, 2);
  expect(treeOf(all.bob)).toEqual(treeOf(all.ann));
  all.bob.beforeCall = () => undefined;
  await all.world.run(120_000);
  putBack();
  await rework(all);
  await comeBack(all);
  expect(all.trees()).toEqual([reworked, reworked]);
});

test.each(["", "/child"])(
  "a path that a new spelling hides for a while is not replaced (%j)",
  async (below) => {
    const { ann, bob, settle, trees, world } = await group({ [`e\u0301${below}`]: "old" });
    const before = treeOf(bob);
    save(ann, "\u00e9", "new");
    await settle();
    expect(treeOf(bob)).toEqual(before);
    remove(bob, "\u00e9");
    remove(ann, "\u00e9");
    await world.run(120_000);
    expect(trees()).toEqual([{}, {}]);
  },
);

test("a journal of format 1 is read", async () => {
  const all = await group({});
  await leave(all);
  journalOf(all.bob)[1].data = readFileSync(new URL("journal-1.txt", import.meta.url), "latin1");
  await comeBack(all);
  expect(all.bob.running!.index.history("a.md")).toHaveLength(2);
  expect(await fromHistory(all, all.bob, "first")).toBe("first");
});

test("a passing error at the start does not cost received files their executable bit", async () => {
  const all = await group({});
  all.bob.crash("kill");
  save(all.ann, "x", "x");
  all.ann.files.chmod("x", 0o755);
  let chmods = 0;
  all.bob.beforeCall = (name) => void (name === "chmod" && chmods++ === 0 && fail("EIO"));
  await comeBack(all);
  expect(all.bob.files.find("x")!.mode).toBe(0o755);
});
