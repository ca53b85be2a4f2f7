/** What a withdrawal takes from other members, what it spares, and what they report. */
import { describe, expect, test } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { fail } from "../../../../sim/folders/sim-files.ts";
import { makeDirectories, move, remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { compactDeletions } from "../../../../src/features/files/folders/compact.ts";
import { countWithdrawals } from "../../../../src/features/files/folders/withdrawal-check.ts";
import { group, problemsOf } from "./sim-of-test.ts";
import { during, git, leaked, named, rowsOf, tracesOf, withdraw } from "./withdrawing.ts";

type Group = Awaited<ReturnType<typeof group>>;

const countsOf = ({ world, ann, bob }: Group, member = ann) =>
  during(world, countWithdrawals(bob.running!, "", member.peer));

async function ignore({ ann, settle }: Group, rules: string): Promise<void> {
  save(ann, ".gitignore", rules);
  await settle();
}

/** ann has sent the files to bob, and has then ignored some. */
async function sent(files: Record<string, string>, rules: string, ofBob = git): Promise<Group> {
  const all = await group(files, git, ofBob);
  await ignore(all, rules);
  return all;
}

describe("a withdrawn file", () => {
  test("leaves an absent member, after a compaction too, and reaches no later one", async () => {
    const { world, ann, bob, carl, settle } = await leaked();
    expect(tracesOf(carl, "secret 1")).toHaveLength(2);
    await during(world, carl.stop());
    expect(await withdraw(world, ann, "d/key.md")).toBe(1);
    await during(
      world,
      compactDeletions(ann.running!, async () => undefined),
    );
    const dora = world.add("dora");
    for (const machine of [carl, dora]) world.start(machine);
    await settle();
    expect([bob, carl, dora].flatMap((each) => tracesOf(each, "secret"))).toEqual([]);
    expect([named(ann, "sent"), named(carl, "received")]).toEqual([[], []]);
  });

  test.each(["stays", "joins again"])("is never deleted on a sender that %s", async (how) => {
    const { world, ann, bob, settle } = await leaked();
    await withdraw(world, ann);
    if (how === "joins again") await during(world, world.leave(ann));
    save(ann, ".gitignore", "");
    world.start(ann);
    await settle();
    await during(world, ann.running!.engine.confirm({ unignored: true }));
    expect([ann, bob].map((each) => treeOf(each)["d/key.md"])).toEqual(["secret 2", "secret 2"]);
  });

  test.each([
    ["that it has sent", true],
    ["since the rule", false],
  ])("stays on a member with an edit %s", async (_when, isSent) => {
    const edit = ({ bob }: { bob: Machine }): void => save(bob, "d/key.md", "of bob");
    const all = await leaked(isSent ? edit : undefined);
    const { world, ann, bob, carl, settle } = all;
    if (!isSent) edit(all);
    await withdraw(world, ann);
    expect([bob, carl].flatMap((each) => tracesOf(each, "secret"))).toEqual([]);
    const counts = await during(world, countWithdrawals(bob.running!, "", ann.peer));
    expect(counts).toMatchObject({ heard: 1, due: 0, kept: 1 });
    expect([named(ann, "sent"), named(bob, "sent")]).toEqual([[], isSent ? ["d/key.md"] : []]);
    save(ann, ".gitignore", "");
    await settle();
    expect(treeOf(bob)["d/key.md"]).toBe("of bob");
  });

  test("stays on a member that wrote an earlier version", async () => {
    const { world, ann, bob, carl } = await leaked(async (all) => {
      save(all.bob, "d/key.md", "of bob");
      await all.settle();
      save(all.ann, "d/key.md", "of bob, and of ann");
    });
    await withdraw(world, ann);
    const files = [bob, carl].map((each) => treeOf(each)["d/key.md"]);
    expect(files).toEqual(["of bob, and of ann", undefined]);
    expect(carl.running!.index.history("d/key.md")).toMatchObject([{ author: bob.peer }]);
  });

  test.each([
    ["ignores it", git],
    ["does not ignore it", {}],
  ])("stays on a member that had it before, and %s", async (_what, options) => {
    const { world, ann, bob, settle } = await group({ "d/.env": "secret" }, git, options);
    const carl = world.add("carl", options);
    save(carl, "d/.env", "secret");
    world.start(carl);
    await settle();
    move(ann, "d", "e");
    await settle();
    save(ann, ".gitignore", ".env");
    await settle();
    await withdraw(world, ann);
    expect([treeOf(carl)["e/.env"], tracesOf(bob, "secret")]).toEqual(["secret", []]);
  });

  test("leaves nothing under the name that it had before", async () => {
    const { world, ann, bob, settle } = await group({ "a.md": "secret" }, git, git);
    move(ann, "a.md", "key.md");
    await settle();
    save(ann, ".gitignore", "key.md");
    await settle();
    await withdraw(world, ann);
    expect(tracesOf(bob, "secret")).toEqual([]);
  });

  test("keeps what a program has written to a version in history", async () => {
    const { world, ann, bob } = await leaked();
    const [path] = tracesOf(bob, "secret 1");
    save(bob, path!, "late");
    await withdraw(world, ann);
    expect(Object.values(treeOf(bob))).toContain("late");
    expect([tracesOf(bob, "secret"), problemsOf(bob)]).toEqual([[], {}]);
  });

  test("leaves a member that does not ignore it, with its directory", async () => {
    const all = await sent({ "d/e/key": "secret" }, "d/", { followsGit: false });
    const problems = {};
    all.bob.onPass = () => void Object.assign(problems, problemsOf(all.bob));
    expect(await withdraw(all.world, all.ann)).toBe(1);
    expect([treeOf(all.bob), tracesOf(all.bob, "secret")]).toEqual([{ ".gitignore": "d/" }, []]);
    expect(await countsOf(all)).toMatchObject({ heard: 3, due: 0, kept: 0 });
    expect(problems).toEqual({});
  });

  test("is not sent back by a member that keeps it, until its user confirms that", async () => {
    const all = await group({ key: "secret", other: "secret" }, git, {});
    const { world, ann, bob, settle } = all;
    save(bob, "key", "of bob");
    await settle();
    save(ann, "key", "of both");
    await settle();
    await ignore(all, "key\nother");
    await withdraw(world, ann);
    const dora = world.add("dora");
    world.start(dora);
    save(bob, "other", "new");
    await settle();
    expect([treeOf(bob)["key"], treeOf(dora)["key"]]).toEqual(["of both", undefined]);
    expect(treeOf(dora)["other"]).toBe("new");
    await during(world, bob.running!.engine.confirm({ unignored: true }));
    expect(treeOf(dora)["key"]).toBe("of both");
  });

  test("stays if another member wrote its last version, until that one withdraws it", async () => {
    const all = await leaked(({ carl }) => save(carl, "d/key.md", "of carl"));
    const { world, ann, bob, carl } = all;
    await withdraw(world, ann);
    expect([treeOf(bob)["d/key.md"], named(bob, "received")]).toEqual(["of carl", ["d/key.md"]]);
    expect(await countsOf(all, carl)).toMatchObject({ heard: 0 });
    await withdraw(world, carl);
    expect(tracesOf(bob, "of carl")).toEqual([]);
  });

  test.each([
    ["goes if another member has sent other bytes since", "of carl", undefined],
    ["stays if another member has sent the same bytes since", "secret", "secret"],
  ])("%s", async (_what, last, left) => {
    const all = await group({ key: "secret" }, git, git, {});
    await ignore(all, "key");
    for (const text of ["draft", last]) {
      save(all.carl, "key", text);
      await all.settle();
    }
    await withdraw(all.world, all.ann, "key");
    expect([treeOf(all.bob)["key"], treeOf(all.carl)["key"]]).toEqual([left, last]);
  });

  test("still gets the edits of a member who has taken it over", async () => {
    const all = await group({ key: "secret" }, git, {}, {});
    const { world, ann, bob, carl, settle } = all;
    save(carl, "key", "first of carl");
    await settle();
    await during(world, bob.stop());
    save(carl, "key", "second of carl");
    await ignore(all, "key");
    await withdraw(world, ann, "key");
    world.start(bob);
    await settle();
    expect(treeOf(bob)).toEqual({ ".gitignore": "key", key: "second of carl" });
  });

  test("is not deleted on a sender that has yet to examine it under the new rule", async () => {
    const all = await group({ "d/e/key": "secret" }, git, git);
    const { ann, bob } = all;
    let hasRule = false;
    let hadBase: Promise<boolean> | undefined;
    ann.beforeCall = (call, [path]) =>
      void (hasRule ||= call === "read" && path === "d/.gitignore");
    ann.onPass = ({ engine, index }) => {
      const hasBase = index.base("d/e/key") !== undefined;
      if (hasRule) hadBase ??= engine.withdraw(["d/e/key"]).then(() => hasBase);
    };
    save(ann, "d/.gitignore", "key");
    await all.settle();
    expect([await hadBase, rowsOf(ann).get("d/e/key")]).toEqual([true, undefined]);
    save(ann, "d/.gitignore", "");
    await all.settle();
    expect([treeOf(ann)["d/e/key"], tracesOf(bob, "secret")]).toEqual(["secret", []]);
  });

  test("stays if the member's copy is a third member's version", async () => {
    const all = await group({ "d/key.md": "secret 1" }, git, git, git);
    const { world, ann, bob, carl, settle } = all;
    save(carl, "d/key.md", "of carl");
    await settle();
    await during(world, bob.stop());
    save(ann, "d/key.md", "secret 3");
    await settle();
    await ignore(all, "key.md\n");
    await withdraw(world, ann);
    world.start(bob);
    await settle();
    expect([treeOf(bob)["d/key.md"], problemsOf(bob)]).toEqual(["of carl", {}]);
  });

  test.each([
    ["deleted", () => undefined],
    ["replaced by a directory", (bob: Machine) => save(bob, "key/own", "of bob")],
  ])("that a member has %s does not count as kept", async (_how, replace) => {
    const all = await sent({ key: "secret" }, "key");
    remove(all.bob, "key");
    replace(all.bob);
    const before = treeOf(all.bob);
    await withdraw(all.world, all.ann);
    expect([treeOf(all.bob), problemsOf(all.bob)]).toEqual([before, {}]);
    save(all.bob, treeOf(all.bob)["key"] ? "key/new" : "key", "new");
    expect(await countsOf(all)).toMatchObject({ heard: 1, due: 0, kept: 0 });
  });

  test("counts as kept until its member deletes it", async () => {
    const all = await sent({ key: "secret" }, "key");
    save(all.bob, "key", "of bob");
    await withdraw(all.world, all.ann);
    expect(await countsOf(all)).toMatchObject({ kept: 1 });
    remove(all.bob, "key");
    expect(await countsOf(all)).toMatchObject({ kept: 0 });
  });

  test("takes no other version from the history of its former name", async () => {
    const all = await group({ "a.md": "earlier" }, git, git, git);
    const { world, ann, bob, carl, settle } = all;
    for (const [machine, text] of [
      [carl, "same"],
      [ann, "between"],
      [ann, "same"],
    ] as const) {
      save(machine, "a.md", text);
      await settle();
    }
    move(ann, "a.md", "key.md");
    await settle();
    await ignore(all, "key.md");
    await withdraw(world, ann);
    const left = bob
      .running!.index.history("a.md")
      .filter(({ content }) => content.kind === "file");
    expect(left.map(({ author }) => author)).toEqual([ann.peer, carl.peer, ann.peer]);
  });

  test("spares the member's own copy in the history of its former name", async () => {
    const all = await group({ "a.md": "secret" }, git, git);
    const { world, ann, settle } = all;
    const carl = world.add("carl", git);
    save(carl, "a.md", "secret");
    world.start(carl);
    await settle();
    save(ann, "a.md", "draft");
    await settle();
    save(ann, "a.md", "secret");
    await settle();
    move(ann, "a.md", "key.md");
    await settle();
    await ignore(all, "key.md");
    await withdraw(world, ann);
    expect(carl.running!.index.history("a.md")[0]).toMatchObject({ isOwn: true });
  });
});

describe("a withdrawal that fails on a member's disk", () => {
  const isPast = (path: unknown) => String(path).includes("/history/");

  test.each<[string, (call: string, path: unknown) => boolean]>([
    ["reading the file", (call, path) => call === "read" && path === "key"],
    ["moving the file", (call, path) => call === "rename" && path === "key"],
    ["removing the file", (call, path) => call === "unlink" && String(path).includes("withdrawn-")],
    ["reading its history", (call, path) => call === "read" && isPast(path)],
    ["removing its history", (call, path) => call === "unlink" && isPast(path)],
  ])("in %s is reported, and finished later", async (_step, isBroken) => {
    const all = await group({ key: "secret 1" }, git, git);
    const { world, ann, bob } = all;
    save(ann, "key", "secret 2");
    await all.settle();
    await ignore(all, "key");
    bob.beforeCall = (call, [path]) => void (isBroken(call, path) && fail("EIO"));
    await withdraw(world, ann);
    expect(problemsOf(bob)).toEqual({ key: expect.stringContaining("cannot be removed yet") });
    expect(await countsOf(all)).toMatchObject({ heard: 1, due: 1, kept: 0 });
    bob.beforeCall = () => undefined;
    await world.run(120_000);
    expect([tracesOf(bob, "secret"), problemsOf(bob)]).toEqual([[], {}]);
  });

  test("is done if the file in history is missing", async () => {
    const { world, ann, bob } = await leaked();
    remove(bob, tracesOf(bob, "secret 1")[0]!);
    await withdraw(world, ann);
    expect([tracesOf(bob, "secret"), problemsOf(bob)]).toEqual([[], {}]);
  });
});

describe("a withdrawn directory", () => {
  test("goes from other members once it is empty, and no other directory does", async () => {
    const all = await group({ "top/d/e/key": "secret" }, git, git);
    const { world, ann, bob } = all;
    makeDirectories(ann, "top/d/empty");
    await all.settle();
    await ignore(all, "top/");
    await withdraw(world, ann, "top/d");
    expect(Object.keys(treeOf(bob))).toEqual([".gitignore", "top"]);
    expect(treeOf(ann)).toMatchObject({ "top/d/empty": "/", "top/d/e/key": "secret" });
  });

  test("stays on its sender when another member withdraws the last file in it", async () => {
    const all = await group({ "d/a": "1" }, git, git);
    const { world, ann, bob } = all;
    save(bob, "d/b", "2");
    await all.settle();
    await ignore(all, "d/");
    await withdraw(world, ann);
    remove(ann, "d/a");
    await withdraw(world, bob);
    expect(Object.keys(treeOf(ann))).toEqual([".gitignore", "d"]);
  });

  test("stays if another member has created it too", async () => {
    const all = await group({}, git, git, git);
    const { world, ann, bob, carl } = all;
    await all.apart(
      () => save(ann, "d/key", "secret"),
      () => makeDirectories(carl, "d"),
    );
    await ignore(all, "d/");
    await withdraw(world, ann);
    expect(Object.keys(treeOf(bob))).toEqual([".gitignore", "d"]);
  });

  test("does not count as kept while it holds a member's own file", async () => {
    const all = await group({ "d/key": "secret" }, git, {});
    save(all.bob, "d/own", "of bob");
    await all.settle();
    await ignore(all, "d/");
    await withdraw(all.world, all.ann);
    expect(treeOf(all.bob)).toEqual({ ".gitignore": "d/", d: "/", "d/own": "of bob" });
    expect(await countsOf(all)).toMatchObject({ heard: 2, due: 0, kept: 0 });
  });
});

test("an ignored directory that was only deleted stays when its last file is withdrawn", async () => {
  const all = await group({ "d/key": "secret" }, git, git, {});
  await ignore(all, "d/");
  remove(all.carl, "d");
  await all.settle();
  await withdraw(all.world, all.ann, "d/key");
  expect(Object.keys(treeOf(all.bob))).toEqual([".gitignore", "d"]);
});

describe("the plan of a withdrawal", () => {
  const pathsOf = async ({ world, ann }: Group, path: string) =>
    (await during(world, ann.running!.engine.planWithdrawal(path))).paths;

  test("has only what this node has sent at or below the path, and not yet withdrawn", async () => {
    const all = await group({ "d/key": "1", "d/lib/a": "2", "d/lib/b": "3", key: "4" }, git, git);
    save(all.bob, "d/lib/of-bob", "5");
    await all.settle();
    await ignore(all, "key\nlib/");
    expect(await pathsOf(all, "d/lib/a")).toEqual(["d/lib/a"]);
    await withdraw(all.world, all.ann, "d/lib/a");
    expect(await during(all.world, all.ann.running!.engine.planWithdrawal("d"))).toEqual({
      paths: ["d/key", "d/lib", "d/lib/b"],
      tops: ["d/key", "d/lib"],
      files: 2,
    });
  });

  test("has a dismissed file only if its path is named", async () => {
    const all = await sent({ "d/a": "1", "d/b": "2" }, "d/a");
    rowsOf(all.ann).dismiss("sent");
    await ignore(all, "d/");
    expect(await pathsOf(all, "")).toEqual(["d", "d/b"]);
    expect(await pathsOf(all, "d")).toEqual(["d", "d/a", "d/b"]);
  });

  test("has nothing outside --only", async () => {
    const all = await group({ "d/key": "1", "e/key": "2" }, git, git);
    const { world, ann } = all;
    await ignore(all, "key");
    await during(world, ann.stop());
    ann.onStart = (deps) => void Object.assign(deps, { only: ["d"] });
    world.start(ann);
    await all.settle();
    expect([await pathsOf(all, "d/key"), await pathsOf(all, "e/key")]).toEqual([["d/key"], []]);
  });

  test("is refused once its file is included again", async () => {
    const all = await sent({ key: "text" }, "key");
    const paths = await pathsOf(all, "");
    await ignore(all, "");
    const refusal = all.ann.running!.engine.withdraw(paths).catch((error: unknown) => error);
    expect(await during(all.world, refusal)).toMatchObject({ code: "CONFLICT" });
    expect(treeOf(all.bob)["key"]).toBe("text");
  });
});
