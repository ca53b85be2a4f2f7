/** The schedules of docs/internals/folders.md, and others that went wrong once. */
import { describe, expect, test } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { fail } from "../../../../sim/folders/sim-files.ts";
import { move, remove, save, treeOf, writeOpenFile } from "../../../../sim/folders/user.ts";
import { planRestore } from "../../../../src/features/files/folders/restore-plan.ts";
import { isUneditedCopy } from "../../../../testnet/judge/model/folder-user.ts";
import { group, problemsOf, settleMs, withoutTags } from "./sim-of-test.ts";
import { bySuite } from "../../../../harness/suite.ts";

const dayMs = 86_400_000;
const everywhere = (trees: object[], tree: object) => expect(trees).toEqual(trees.map(() => tree));
const files = (count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`f${at}`, `${at}`]));

/** Does it once, before the first call of the file system that fits. */
function before(machine: Machine, call: string, path: string, act: () => void) {
  machine.beforeCall = (name, words) => {
    if (name !== call || !words.some((word) => String(word).startsWith(path))) return;
    machine.beforeCall = () => undefined;
    act();
  };
}

/** ann and carl have one edit and bob a later one. Both resolve the conflict, and are cut off before anyone hears of it. */
async function resolvedTwice(
  path: string,
  old: string,
  anns: string,
  bobs: string,
  onResolved = (_ann: Machine) => {},
) {
  const all = await group({ [path]: old }, {}, {}, {});
  const { world, ann, bob, carl, settle } = all;
  bob.side = 1;
  save(ann, path, anns);
  await settle();
  save(bob, path, bobs);
  before(ann, "write", ".coterie/tmp", () => {
    ann.side = 2;
    ann.beforeCall = () => {
      if (treeOf(ann)[path] === anns) return;
      ann.beforeCall = () => undefined;
      onResolved(ann);
    };
  });
  before(carl, "write", ".coterie/tmp", () => (carl.side = 3));
  bob.side = 0;
  world.connectionsChanged();
  await settle();
  return all;
}

describe("concurrent changes", () => {
  test("a save while another version downloads keeps both", async () => {
    const { ann, bob, settle, trees } = await group({ x: "old" });
    before(bob, "write", ".coterie/tmp", () => save(bob, "x", "bob"));
    save(ann, "x", "ann");
    await settle();
    everywhere(trees().map(withoutTags), { x: "bob", "x.conflict": "ann" });
  });

  test("edits to different lines merge, and those to the same line do not", async () => {
    const { ann, bob, apart, trees } = await group({ "a.md": "1\n2\n3\n", "b.md": "1\n" });
    const edit = (machine: Machine, a: string) => () => {
      save(machine, "a.md", a);
      save(machine, "b.md", machine.name);
    };
    await apart(edit(ann, "one\n2\n3\n"), edit(bob, "1\n2\nthree\n"));
    const merged = { "a.md": "one\n2\nthree\n", "b.md": "bob", "b.conflict.md": "ann" };
    everywhere(trees().map(withoutTags), merged);
    const listed = Array.from(bob.running!.index.conflicts.entries(), ([, kind]) => kind);
    expect(listed).toEqual(["merge", "copy"]);
  });

  test("edits of the winner do not pass for undoing an earlier one that lost", async () => {
    const text = (...lines: string[]) => `${lines.join("\n\n")}\n`;
    const { world, ann, bob, carl, settle, meet, trees } = await group(
      { "a.md": text("1", "2", "3") },
      {},
      {},
      {},
    );
    ann.side = 1;
    save(carl, "a.md", text("1", "carl", "3"));
    await settle();
    world.silent.add(bob); // so that carl keeps the text that bob's edit replaces
    save(bob, "a.md", text("1", "carl", "bob"));
    await settle();
    bob.side = 2;
    save(ann, "a.md", text("1", "ann", "3"));
    ann.side = 0;
    world.connectionsChanged();
    await settle();
    for (const edit of ["first", "second"]) {
      save(carl, "a.md", text(edit, "ann", "3"));
      await settle();
    }
    world.silent.delete(bob);
    await meet();
    const kept = {
      "a.md": text("second", "ann", "3"),
      "a.conflict.md": text("1", "carl", "bob"),
    };
    everywhere(trees().map(withoutTags), kept);
  });

  describe.each(["before", "after"])(
    "a merge by two members, changed %s it is published",
    (when) => {
      const texts = ["1\n2\n3\n", "ann\n2\n3\n", "1\n2\nbob\n"] as const;
      const edit = (ann: Machine) => save(ann, "a.md", "later\n2\nbob\n");
      const removal = (ann: Machine) => remove(ann, "a.md");

      test.each([
        ["an edit", [edit], { "a.md": "later\n2\nbob\n" }],
        ["an edit and a removal", [edit, removal], {}],
        ["a removal", [removal], {}],
      ])("does not return after %s", async (_what, changes, tree) => {
        const [early, ...late] = when === "before" ? changes : [undefined, ...changes];
        const { ann, carl, settle, meet, trees } = await resolvedTwice("a.md", ...texts, early);
        if (early === undefined) expect(treeOf(ann)).toEqual(treeOf(carl));
        for (const change of late) {
          change!(ann);
          await settle();
        }
        expect([treeOf(ann), treeOf(carl)]).toEqual([tree, { "a.md": "ann\n2\nbob\n" }]);
        await meet();
        everywhere(trees(), tree);
      });

      test("keeps an edit when the other member removes the file", async () => {
        const early = when === "before" ? edit : undefined;
        const { ann, carl, settle, meet, trees } = await resolvedTwice("a.md", ...texts, early);
        if (early === undefined) edit(ann);
        removal(carl);
        await settle();
        await meet();
        everywhere(trees(), { "a.md": "later\n2\nbob\n" });
      });
    },
  );

  test("three members' edits merge, even after several saves and a year", async () => {
    const { world, ann, bob, carl, apart, trees } = await group(
      { "a.md": "1\n\n2\n\n3\n" },
      {},
      {},
      {},
    );
    await apart(
      () => save(ann, "a.md", "a\n\n2\n\n3\n"),
      () => save(ann, "a.md", "A\n\n2\n\n3\n"),
      () => world.machines.forEach((machine) => (machine.clockOffsetMs = 365 * dayMs)),
      () => world.run(4_000_000),
      () => save(bob, "a.md", "1\n\nB\n\n3\n"),
      () => save(carl, "a.md", "1\n\n2\n\nC\n"),
    );
    everywhere(trees(), { "a.md": "A\n\nB\n\nC\n" });
  });

  test("an older edit loses, although its daemon was stopped and publishes it later", async () => {
    const { world, ann, bob, settle, trees } = await group({ x: "old" });
    bob.crash("kill");
    save(bob, "x", "older");
    await settle();
    save(ann, "x", "newer");
    await settle();
    world.start(bob);
    await settle();
    everywhere(trees().map(withoutTags), { x: "newer", "x.conflict": "older" });
  });

  test("when the winner is deleted, only the copy remains", async () => {
    const { ann, bob, apart, settle, trees } = await group({ x: "old" });
    await apart(
      () => save(ann, "x", "ann"),
      () => save(bob, "x", "bob"),
    );
    remove(bob, "x");
    await settle();
    everywhere(trees().map(withoutTags), { "x.conflict": "ann" });
  });

  test("two members that have the loser make one copy (syncthing#2619), which stays deleted", async () => {
    const { world, ann, bob, carl, settle, meet, trees } = await group({ x: "old" }, {}, {}, {});
    bob.side = 1;
    save(ann, "x", "ann");
    await settle();
    save(bob, "x", "bob");
    // carl has the winner and resolves the conflict, but is cut off before anyone hears of it
    before(carl, "rename", "x.conflict", () => (carl.side = 2));
    before(ann, "write", ".coterie/tmp", () => ann.crash("kill"));
    await meet();
    world.start(ann);
    await settle();
    const [copy] = Object.keys(treeOf(carl)).filter((path) => path !== "x");
    expect(treeOf(ann)).toEqual(treeOf(carl));
    remove(ann, copy!);
    await settle();
    await meet();
    everywhere(trees(), { x: "bob" });
  });

  test("a second member's copy of the loser arrives although the first was edited and deleted", async () => {
    const { ann, settle, meet, trees } = await resolvedTwice("x", "old", "ann", "bob");
    const copy = Object.keys(treeOf(ann)).find((path) => path !== "x")!;
    save(ann, copy, "edited");
    await settle();
    remove(ann, copy);
    await settle();
    await meet();
    everywhere(trees(), { x: "bob", [copy]: "ann" });
    expect(["ann", "edited"].map((text) => isUneditedCopy(copy, text))).toEqual([true, false]);
  });

  test("an edit in a directory that is renamed stays at the old path", async () => {
    const { ann, bob, apart, trees } = await group({ "d/x": "old", "d/y": "y" });
    await apart(
      () => move(ann, "d", "e"),
      () => save(bob, "d/x", "bob"),
    );
    everywhere(trees(), { d: "/", "d/x": "bob", e: "/", "e/x": "old", "e/y": "y" });
  });

  test("renames that cross lose nothing", async () => {
    const { ann, bob, apart, trees } = await group({ x: "only" });
    const renames = [
      [ann, "x", "a"],
      [ann, "a", "b"],
      [bob, "x", "b"],
      [bob, "b", "a"],
    ] as const;
    await apart(
      ...renames.map(
        ([machine, from, to]) =>
          () =>
            move(machine, from, to),
      ),
    );
    everywhere(trees(), { a: "only", b: "only" });
  });

  test("a directory beats a file", async () => {
    const { ann, bob, apart, trees } = await group({ "d/x": "old" });
    const replace = () => (remove(bob, "d"), save(bob, "d", "file"));
    await apart(() => save(ann, "d/y", "new"), replace);
    everywhere(trees().map(withoutTags), { d: "/", "d/y": "new", "d.conflict": "file" });
  });

  test("a write through a descriptor of a replaced file becomes a conflict copy", async () => {
    const { world, ann, bob, settle, trees } = await group({ x: "old" });
    const open = bob.files.find("x")!;
    save(ann, "x", "ann");
    await settle();
    writeOpenFile(bob, open, "late", ".coterie/history/x");
    await world.run(4_000_000);
    everywhere(trees().map(withoutTags), { x: "ann", "x.conflict": "late" });
  });
});

describe("time away", () => {
  test("after a year, deletions apply except to what the laptop edited", async () => {
    const { world, ann, bob, settle, trees } = await group({ a: "a", b: "b" });
    bob.crash("kill");
    for (const path of ["a", "b"]) remove(ann, path);
    await settle();
    for (const machine of world.machines) machine.clockOffsetMs = 365 * dayMs;
    await world.run(4_000_000);
    save(bob, "b", "edited");
    world.start(bob);
    await settle();
    everywhere(trees(), { b: "edited" });
  });

  test("an edit after offline writes got earlier timestamps replaces them", async () => {
    const { world, ann, bob, settle, trees } = await group({ x: "old" });
    Object.assign(bob, { isShared: false, clockOffsetMs: 10 * dayMs });
    save(bob, "x", "ahead");
    await settle();
    bob.clockOffsetMs = 0;
    const { state } = bob.running!;
    expect(state.author.unshared.move({ aheadMs: 10 * dayMs, nowMs: bob.wallMs() })).not.toEqual(
      [],
    );
    save(bob, "x", "later");
    await settle();
    bob.isShared = true;
    world.shareAll(bob, state);
    await settle();
    everywhere(trees(), { x: "later" });
    save(ann, "x", "ann");
    await settle();
    everywhere(trees(), { x: "ann" });
  });

  test("the old file stays while the winner's only source is silent, until `keep`", async () => {
    const { world, ann, bob, settle, trees } = await group({ x: "old" });
    world.silent.add(ann);
    save(ann, "x", "new");
    await settle();
    expect([treeOf(bob), problemsOf(bob)]).toEqual([
      { x: "old" },
      { x: expect.stringContaining("online") },
    ]);
    void bob.running!.engine.keep("x");
    await settle();
    everywhere(trees(), { x: "old" });
    expect(problemsOf(bob)).toEqual({});
  });
});

describe("at every call of the file system", () => {
  const start = { "a.md": "1\n2\n3\n", big: "b".repeat(600), "d/gone": "g", from: "f" };
  const end = { "a.md": "one\n2\n3\n", big: `${"b".repeat(599)}!`, e: "/", "e/new": "n", to: "f" };

  /** Runs ann's changes once for each call that bob makes for them; in `npm test`, for a sample. */
  async function forEachCall(
    run: (made: Awaited<ReturnType<typeof group>>) => () => Promise<void>,
  ) {
    const step = bySuite(12, 1);
    let interrupted = 0;
    for (let at = 0; at === interrupted; at += step) {
      const made = await group(start);
      const { ann, bob, settle } = made;
      let calls = 0;
      const checks: (() => Promise<void>)[] = [];
      bob.beforeCall = (name) => {
        const counts = !["stat", "list", "read"].includes(name);
        if (counts && calls++ === at) checks.push(run(made));
      };
      for (const path of ["a.md", "big", "e/new"] as const) save(ann, path, end[path]);
      move(ann, "from", "to");
      remove(ann, "d");
      await settle();
      interrupted += step * checks.length;
      await checks[0]?.();
    }
    expect(interrupted).toBeGreaterThan(30);
  }

  test.each(["kill", "power"] as const)("a crash (%s) resurrects and deletes nothing", (how) =>
    forEachCall(({ world, ann, bob, settle, trees }) => {
      bob.crash(how);
      return async () => {
        remove(ann, "e/new");
        move(ann, "to", "from");
        await settle();
        world.start(bob);
        await settle();
        everywhere(trees(), { "a.md": end["a.md"], big: end.big, e: "/", from: "f" });
      };
    }),
  );

  test("a crash and then an edit make at worst a conflict copy", () =>
    forEachCall(({ world, bob, settle, trees }) => {
      bob.crash("power");
      return async () => {
        const hadIt = treeOf(bob)["big"] === end.big;
        save(bob, "big", "bob");
        world.start(bob);
        await settle();
        const { "big.conflict": copy, ...rest } = withoutTags(trees()[0]!);
        expect(rest).toEqual({ ...end, big: "bob" });
        expect(copy ?? (hadIt && end.big)).toBe(end.big);
      };
    }));

  test("a user's write is kept", () =>
    forEachCall(({ bob, trees }) => {
      save(bob, "big", "bob");
      return async () => {
        expect(trees()[0]).toEqual(trees()[1]);
        expect(Object.values(trees()[0]!)).toContain("bob");
      };
    }));
});

describe("what has arrived, but is not in the index yet, can be edited and deleted", () => {
  const interruptions = {
    "a full disk": ({ store }: Machine) => void (store.faults.full = true),
    "kill -9": (machine: Machine) => machine.crash("kill"),
  };

  test.each(Object.entries(interruptions))("after %s", async (_what, interrupt) => {
    for (const change of [remove, (bob: Machine, path: string) => save(bob, path, "bob")]) {
      const { world, ann, bob, settle, trees } = await group({ from: "f", old: "o" });
      const steps = {
        to: () => move(ann, "from", "to"),
        new: () => save(ann, "new", "n"),
        old: () => save(ann, "old", "ann"),
      };
      for (const [path, step] of Object.entries(steps)) {
        bob.beforeCall = (call) => {
          if (call !== "flush" || treeOf(bob)[path] !== treeOf(ann)[path]) return;
          bob.beforeCall = () => undefined;
          interrupt(bob);
        };
        step();
        await settle();
        change(bob, path);
        bob.crash("kill");
        bob.store.faults.full = false;
        world.start(bob);
        await settle();
      }
      everywhere(trees(), change === remove ? {} : { to: "bob", new: "bob", old: "bob" });
    }
  });
});

describe("deletions", () => {
  test("of most files wait, even through a restart, until they are confirmed", async () => {
    const { world, ann, bob, settle, trees } = await group(files(30));
    for (const path of Object.keys(files(20))) remove(ann, path);
    await world.run(300_000);
    ann.crash("kill");
    world.start(ann);
    await settle();
    expect([ann.running!.engine.progress.heldDeletions, treeOf(bob)]).toEqual([20, files(30)]);
    void ann.running!.engine.confirm();
    await settle();
    expect(trees().map((tree) => Object.keys(tree).length)).toEqual([10, 10]);
  });

  test("that wait are undone by `restore`, or by putting the directory back", async () => {
    const inD = Object.fromEntries(
      Object.entries(files(30)).map(([path, data]) => [`d/${path}`, data]),
    );
    const { ann, settle, trees } = await group(inD);
    const { engine, index } = ann.running!;
    move(ann, "d", ".Trash-1");
    await settle();
    expect(engine.progress.heldDeletions).toBe(30);
    move(ann, ".Trash-1", "d");
    await settle();
    expect(engine.progress.heldDeletions).toBe(0);
    remove(ann, "d");
    await settle();
    engine.restores.add((await planRestore(index, engine.missing, { path: "" })).versions);
    await settle();
    everywhere(trees(), { d: "/", ...inD });
    expect(engine.progress.heldDeletions).toBe(0);
  });

  test("are undone by `restore`, and renames are not", async () => {
    const { ann, bob, settle, trees } = await group({ "d/gone": "g", "d/old": "r" });
    remove(ann, "d/gone");
    move(ann, "d", "e");
    await settle();
    const { engine, index } = bob.running!;
    engine.restores.add((await planRestore(index, engine.missing, { path: "" })).versions);
    await settle();
    everywhere(trees(), { d: "/", "d/gone": "g", e: "/", "e/old": "r" });
  });

  test("in slow steps stop at half of the files", async () => {
    const { world, ann, bob } = await group(files(60));
    for (const [at, path] of Object.keys(files(60)).entries()) {
      remove(ann, path);
      if (at % 10 === 9) await world.run(3_000);
    }
    await world.run(300_000);
    expect(Object.keys(treeOf(bob))).toHaveLength(30);
  });

  test("by a rename do not count, and move the file on the other side", async () => {
    const { ann, bob, settle } = await group(files(30));
    const inode = bob.files.find("f0");
    for (const path of Object.keys(files(30))) move(ann, path, `d/${path}`);
    await settle();
    expect(treeOf(bob)).toEqual(treeOf(ann));
    expect(bob.files.find("d/f0")).toBe(inode);
  });
});

describe("the disk", () => {
  test("that is unmounted during a scan pauses the folder until it is back", async () => {
    const { ann, bob, settle } = await group({ "d/x": "x", y: "y" });
    const { root } = ann.files;
    before(ann, "list", "d", () => (ann.files.root = ann.files.create("directory")));
    ann.running!.engine.rescan();
    await settle();
    expect(ann.running!.engine.failure?.message).toContain("is the disk mounted");
    ann.files.root = root;
    save(ann, "z", "z");
    await settle();
    expect(treeOf(bob)).toEqual({ d: "/", "d/x": "x", y: "y", z: "z" });
  });

  test("that is rolled back joins again when the user agrees, and deletes nothing", async () => {
    const { ann, bob, settle, trees } = await group({ x: "old", gone: "g" });
    const backup = bob.files.clone();
    save(ann, "x", "new");
    save(ann, "y", "y");
    remove(ann, "gone");
    await settle();
    bob.files.root = backup;
    bob.running!.engine.rescan();
    await settle();
    expect(bob.running!.engine.failure?.message).toContain("restored from a backup");
    void bob.running!.engine.confirm();
    await settle();
    everywhere(trees().map(withoutTags), { x: "new", y: "y" });
  });

  test("that is rolled back does not overwrite what it wrote since, and no longer has", async () => {
    const { bob, settle, trees } = await group({ old: "old" });
    const backup = bob.files.clone();
    save(bob, "x", "since");
    await settle();
    bob.files.root = backup;
    save(bob, "x/y", "y");
    bob.running!.engine.rescan();
    await settle();
    void bob.running!.engine.confirm();
    await settle();
    const kept = { old: "old", x: "/", "x/y": "y", "x.conflict": "since" };
    everywhere(trees().map(withoutTags), kept);
  });

  test("that fails while a file is put in place does not pass the user's edit off as that file", async () => {
    const { ann, bob, settle, trees } = await group({});
    let isLinked = false;
    bob.beforeCall = (name, words) => {
      if (isLinked && ["link", "unlink", "flush"].includes(name)) fail("EIO"); // so there is no receipt
      isLinked ||= name === "link" && words[1] === "x";
    };
    save(ann, "x", "ann");
    await settle();
    save(bob, "x", "bob");
    remove(bob, "x");
    bob.beforeCall = () => undefined;
    await settle();
    await settle();
    everywhere(trees(), { x: "ann" });
  });

  test("with FAT keeps a write in the very tick of a file's time, which was in the future", async () => {
    const { world, ann, bob, settle, trees } = await group({}, {}, { platform: "fat" });
    ann.clockOffsetMs = 2 * settleMs;
    save(ann, "x", "old");
    await settle();
    await world.run(bob.files.stat("x")!.mtimeMs - bob.wallMs());
    before(bob, "rename", ".coterie/tmp", () => save(bob, "x", "bob"));
    save(ann, "x", "ann");
    await settle();
    everywhere(trees().map(withoutTags), { x: "ann", "x.conflict": "bob" });
  });

  test("that refuses one file names it, takes the others, and tries again", async () => {
    const { world, ann, bob, settle } = await group({ x: "old" });
    bob.beforeCall = (name, words) => void (name === "rename" && words[1] === "x" && fail("EBUSY"));
    for (const path of ["x", "y"]) save(ann, path, "new");
    await settle();
    expect(treeOf(bob)).toEqual({ x: "old", y: "new" });
    expect(problemsOf(bob)).toEqual({ x: "cannot write it: another program is using it" });
    bob.beforeCall = () => undefined;
    await world.run(70_000);
    expect([treeOf(bob), problemsOf(bob)]).toEqual([{ x: "new", y: "new" }, {}]);
  });

  test("of a Mac keeps its file when Linux deletes the one that differs in case", async () => {
    const { ann, bob, settle } = await group({ a: "lower" }, {}, { platform: "macos" });
    save(ann, "A", "upper");
    await settle();
    expect(problemsOf(bob)).toEqual({ A: expect.stringContaining("differs in case") });
    remove(ann, "A");
    await settle();
    expect([treeOf(ann), treeOf(bob), problemsOf(bob)]).toEqual([
      { a: "lower" },
      { a: "lower" },
      {},
    ]);
  });

  test("of a Mac follows renames that change only the case (syncthing#1787)", async () => {
    const mac = { platform: "macos" } as const;
    const { ann, settle, trees } = await group({ "AAA.txt": "a", "Dir/x": "x" }, mac, mac);
    move(ann, "AAA.txt", "aaa.txt");
    move(ann, "Dir", "dir");
    await settle();
    everywhere(trees(), { "aaa.txt": "a", dir: "/", "dir/x": "x" });
  });

  test("of Windows reports impossible names, and keeps the executable bit through an edit", async () => {
    const names = ["CON", "a:b", "GIT~2x", "dot.", "LONGNA~1.TXT"];
    const start = Object.fromEntries([...names, "run"].map((name) => [name, "1"]));
    const { ann, bob, settle } = await group(start, {}, { platform: "windows" });
    ann.files.chmod("run", 0o755);
    await settle();
    save(bob, "run", "edited", "by rename");
    await settle();
    expect(Object.keys(problemsOf(bob)).toSorted()).toEqual(["CON", "LONGNA~1.TXT", "a:b", "dot."]);
    expect(ann.files.find("run")).toMatchObject({ data: "edited", mode: 0o755 });
    expect(Object.keys(treeOf(ann))).toHaveLength(6);
  });
});

describe("ignore rules", () => {
  test("a path that is ignored, removed and included again is fetched again", async () => {
    const { ann, bob, settle, trees } = await group({ x: "x" });
    for (const step of [
      () => save(ann, ".coterieignore", "x\n"),
      () => remove(bob, "x"),
      () => save(ann, ".coterieignore", ""),
    ]) {
      step();
      await settle();
    }
    void ann.running!.engine.confirm();
    await settle();
    everywhere(trees(), { ".coterieignore": "", x: "x" });
  });

  test.each([
    ["empties", (ann: Machine) => save(ann, ".coterieignore", "")],
    ["deletes", (ann: Machine) => remove(ann, ".coterieignore")],
  ])("bob's .env is not sent unasked when ann %s the rules", async (_how, lift) => {
    const { world, ann, bob, settle } = await group({ ".coterieignore": ".env\n", ".env": "ann" });
    save(bob, ".env", "secret");
    lift(ann);
    await settle();
    await Promise.all([ann.running!.engine.confirm(), settle()]);
    bob.crash("power");
    world.start(bob);
    await world.run(4_000_000);
    expect(Object.values(treeOf(ann))).not.toContain("secret");
    expect([treeOf(bob)[".env"], problemsOf(bob)]).toEqual([
      "secret",
      { ".env": expect.stringContaining("it was ignored until") },
    ]);
    void bob.running!.engine.confirm();
    await settle();
    expect(Object.values(treeOf(ann))).toContain("secret");
  });

  test("apply before a joining member sends anything", async () => {
    const { world, ann, settle } = await group({ ".coterieignore": "*.key\n" });
    const carl = world.add("carl");
    for (const path of ["my.key", ".git/config", "note"]) save(carl, path, "carl");
    await settle();
    world.start(carl);
    await settle();
    expect(treeOf(ann)).toEqual({ ".coterieignore": "*.key\n", note: "carl" });
  });

  test("`--only` leaves the rest alone", async () => {
    const { ann, bob, settle } = await group(
      { "a/b/x": "x", "a/c": "c", z: "z" },
      {},
      { only: ["a/b"] },
    );
    save(bob, "mine", "m");
    await settle();
    expect(treeOf(bob)).toEqual({ a: "/", "a/b": "/", "a/b/x": "x", mine: "m" });
    expect(Object.keys(treeOf(ann))).toEqual(["a", "a/b", "a/b/x", "a/c", "z"]);
  });
});

test("a reader's edit is listed, never sent, and moved aside when an update arrives", async () => {
  const { ann, bob, settle } = await group({ x: "old" }, {}, { mayWrite: false });
  save(bob, "x", "bob");
  await settle();
  expect(Object.keys(problemsOf(bob))).toEqual(["x"]);
  save(ann, "x", "ann");
  await settle();
  expect([treeOf(ann), withoutTags(treeOf(bob))]).toEqual([
    { x: "ann" },
    { x: "ann", "x.conflict": "bob" },
  ]);
});

test("a reader that has replaced a directory by a file rests, and names what cannot arrive", async () => {
  const { ann, bob, settle } = await group({ "d/x": "old" }, {}, { mayWrite: false });
  remove(bob, "d");
  save(bob, "d", "a file");
  await settle();
  let calls = 0;
  bob.beforeCall = () => void (++calls > 5_000 && fail("EIO"));
  save(ann, "d/x", "new");
  await settle();
  expect(calls).toBeLessThan(5_000);
  expect(Object.keys(problemsOf(bob)).toSorted()).toEqual(["d", "d/x"]);
});

test("a deleted directory goes once the ignored files that kept it are gone", async () => {
  const { world, ann, bob, settle } = await group({ "d/x": "x" });
  save(bob, "d/.DS_Store", "ignored");
  remove(ann, "d");
  await settle();
  expect(treeOf(bob)).toEqual({ d: "/", "d/.DS_Store": "ignored" });
  remove(bob, "d/.DS_Store");
  await world.run(3_700_000);
  expect([treeOf(ann), treeOf(bob)]).toEqual([{}, {}]);
});

test("a file is not forgotten if its directory came and went without a notification", async () => {
  const { world, ann, bob, settle, trees } = await group({ "d/x": "old" });
  remove(bob, "d");
  await settle();
  const notify = ann.files.onChange;
  ann.files.onChange = () => undefined;
  save(ann, "d/x", "new");
  void ann.running!.engine.keep("d/x");
  await settle();
  expect(treeOf(bob)["d/x"]).toBe("new");
  ann.running!.index.setBase("d", undefined);
  remove(ann, "d");
  ann.files.onChange = notify;
  await world.run(3_700_000);
  expect(trees().map((tree) => tree["d/x"])).toEqual([undefined, undefined]);
});

test("a log that never rests still arrives", async () => {
  const { world, ann, bob } = await group({ log: "" });
  for (let length = 1; length < 150; length++) {
    save(ann, "log", "l".repeat(length));
    await world.run(100);
  }
  expect(treeOf(bob)["log"]!.length).toBeGreaterThan(90);
});

test("a file that a joining member already has, but for its mode, is served to others", async () => {
  const { world, ann, bob, settle } = await group({});
  save(ann, "x", "x");
  await settle();
  const [carl, dora] = [world.add("carl"), world.add("dora")];
  save(carl, "x", "x");
  carl.files.chmod("x", 0o755);
  for (const machine of [ann, bob]) world.silent.add(machine);
  for (const machine of [carl, dora]) {
    world.start(machine);
    await settle();
  }
  expect(treeOf(dora)).toEqual({ x: "x" });
});

test("a file that is overwritten while it is read, within one tick of FAT's clock, is never sent mixed", async () => {
  const [first, second, third] = ["a", "b", "c"].map((letter) => letter.repeat(128)) as [
    string,
    string,
    string,
  ];
  const { ann, bob, settle } = await group({ x: third, y: first }, { platform: "fat" });
  const placed = new Set<string | undefined>();
  bob.beforeCall = () => void placed.add(treeOf(bob)["x"]);
  ann.beforeCall = (name, [path, offset]) => {
    if (name === "read" && path === "x" && offset === 64 && treeOf(ann)["x"] === first)
      save(ann, "x", second);
  };
  save(ann, "x", first);
  await settle();
  expect([...placed]).toEqual([third, second]);
});
