/** Which files leave a machine as `.gitignore` files come and go. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Machine, MachineOptions } from "../../../../sim/folders/machine.ts";
import { move, remove, save, type Tree, treeOf } from "../../../../sim/folders/user.ts";
import { liveVersions } from "../../../../src/features/files/folders/store/versions.ts";
import { scaled } from "../../../../harness/suite.ts";
import { group, problemsOf } from "./sim-of-test.ts";
import { countWork, growth } from "./work-counts.ts";

const git = { followsGit: true };
const named = (data: string, ...paths: string[]): Tree =>
  Object.fromEntries(paths.map((path) => [path, data]));
const having = (machine: Machine, data: string): string[] =>
  Object.entries(treeOf(machine)).flatMap(([path, each]) => (each === data ? path : []));
const heldOn = (machine: Machine): string[] => Object.keys(problemsOf(machine)).toSorted();

async function repository(files: Tree, ofBob: MachineOptions = git) {
  const all = await group(files, git, ofBob);
  const { settle, world } = all;
  const confirm = (machine: Machine) =>
    Promise.all([machine.running!.engine.confirm({ unignored: true }), settle()]);
  const restart = async (machine: Machine, meanwhile: () => void): Promise<void> => {
    await Promise.all([machine.stop(), settle()]);
    meanwhile();
    world.start(machine);
    await settle();
  };
  return { ...all, confirm, restart };
}

test("a new folder leaves out what they name, and holds nothing that an exception includes", async () => {
  const sent = ["a", "d/e/top", "d/keep.log", "f/keep.log", "keep~"];
  const { ann, bob } = await repository({
    ".coterieignore": "!keep~",
    ".gitignore": "# \xb2\xe2\xca\xd4\r\n.env\r\nnode_modules/\r\n*.log\r\n",
    "d/.gitignore": "/top\n!keep.log",
    "f/.gitignore": "*\n!keep.log\n!.gitignore",
    "node_modules/.gitignore": "!*",
    ...named("x", ...sent, ".env", "d/.env", "d/top", "f/x", "keep.log", "node_modules/m/x"),
  });
  expect([having(bob, "x"), heldOn(ann)]).toEqual([sent, []]);
  expect(liveVersions(bob.running!.state, "node_modules")).toEqual([]);
});

test("a folder from before sends them as ever", async () => {
  const { bob } = await group({ ".gitignore": ".env", ".env": "x" });
  expect(having(bob, "x")).toEqual([".env"]);
});

describe.each([".gitignore", "d/.gitignore"])("what %s names", (file) => {
  const start = { [file]: ".env\n", "d/.env": "secret", "d/a": "a" };

  test.each([
    ["vanishes", (ann: Machine) => remove(ann, file)],
    ["is emptied", (ann: Machine) => save(ann, file, "")],
    ["is replaced by an older one", (ann: Machine) => save(ann, file, "old", "by rename")],
    ["gets an exception", (ann: Machine) => save(ann, file, ".env\n!.env")],
    ["is overruled", (ann: Machine) => save(ann, ".coterieignore", "!.env")],
    ["is overruled below", (ann: Machine) => save(ann, "d/.coterieignore", "!.env")],
  ])("waits for confirmation on each member when it %s", async (_how, lift) => {
    const { world, ann, bob, confirm, settle } = await repository(start);
    save(bob, "d/e/.env", "of bob");
    await settle();
    lift(ann);
    await settle();
    ann.crash("power");
    world.start(ann);
    await settle();
    expect([having(bob, "secret"), having(ann, "of bob")]).toEqual([[], []]);
    expect([heldOn(ann), heldOn(bob)]).toEqual([["d/.env"], ["d/e/.env"]]);
    await confirm(ann);
    expect([having(bob, "secret"), having(ann, "of bob")]).toEqual([["d/.env"], []]);
  });

  test("waits if the branch changes while the daemon is off, and is ignored again on the way back", async () => {
    const { ann, bob, restart, settle } = await repository(start);
    await restart(ann, () => save(ann, file, "old"));
    expect(heldOn(ann)).toEqual(["d/.env"]);
    save(ann, file, ".env\n");
    await settle();
    expect([having(bob, "secret"), heldOn(ann)]).toEqual([[], []]);
  });

  test.each([{}, { [file]: "own" }, { [file]: ".env\n" }])(
    "stays on a member that joins with %j",
    async (own) => {
      const { world, ann, settle } = await repository(start);
      const carl = world.add("carl", git);
      for (const [path, data] of Object.entries({ ...own, ...named("carl", "d/.env", "d/note") }))
        save(carl, path, data);
      await settle();
      world.start(carl);
      await settle();
      expect([having(ann, "carl"), having(carl, "carl"), heldOn(carl)]).toEqual([
        ["d/note"],
        ["d/.env", "d/note"],
        [],
      ]);
    },
  );

  test("stays on a member that takes only its directory", async () => {
    const { ann, bob, settle } = await repository(start, { ...git, only: ["d/e"] });
    for (const path of ["d/e/.env", "d/e/note"]) save(bob, path, "of bob");
    await settle();
    expect(having(ann, "of bob")).toEqual(["d/e/note"]);
  });

  test("is deleted nowhere if it was synchronized before, and is fetched again once it is wanted", async () => {
    const { ann, bob, settle } = await repository(named("old", "d/out/x", "d/out/y"));
    save(ann, file, "out/");
    await settle();
    remove(ann, "d/out");
    await settle();
    expect([having(ann, "old"), having(bob, "old")]).toEqual([[], ["d/out/x", "d/out/y"]]);
    remove(ann, file);
    await settle();
    await Promise.all([bob.running!.engine.confirm(), settle()]);
    expect([having(ann, "old"), heldOn(ann)]).toEqual([["d/out/x", "d/out/y"], []]);
  });

  test("is neither replaced nor deleted by a member that does not read it", async () => {
    const { ann, bob, settle } = await repository(start, {});
    save(bob, "d/.env", "of bob");
    await settle();
    expect([treeOf(ann), heldOn(ann)]).toEqual([{ ...start, d: "/" }, []]);
    remove(bob, "d/.env");
    await settle();
    expect(treeOf(ann)).toEqual({ ...start, d: "/" });
  });

  test.each([".env\n\xe9", "a.x\n.\0e\0n\0v\0\n\0"])(
    "stays, and stops nothing else, with %j",
    async (text) => {
      const { ann, bob } = await repository({ ...start, [file]: text });
      expect([having(bob, "secret"), having(bob, "a"), heldOn(ann)]).toEqual([[], ["d/a"], []]);
    },
  );

  test("is not sent while it cannot be read", async () => {
    const { ann, bob, settle } = await repository({
      ...start,
      [file]: ".env\n".repeat(100),
    });
    expect(problemsOf(ann)["d/a"]).toContain(`${file} is larger than`);
    save(ann, file, ".env");
    await settle();
    expect([having(bob, "secret"), having(bob, "a"), heldOn(ann)]).toEqual([[], ["d/a"], []]);
  });
});

test("a new file with an exception holds what was ignored in its directory", async () => {
  const { ann, bob, settle } = await repository({ ".gitignore": ".env", "d/.env": "secret" });
  save(ann, "d/.gitignore", "!.env");
  save(ann, "new/.gitignore", "!.env");
  save(ann, "new/.env", "example");
  await settle();
  expect([having(bob, "secret"), having(bob, "example")]).toEqual([[], ["new/.env"]]);
  expect(heldOn(ann)).toEqual(["d/.env"]);
});

test("a file that is itself ignored applies, and its changes are noticed without notifications", async () => {
  const { ann, bob, restart, settle } = await repository({
    ".gitignore": ".gitignore\n*.log",
    "venv/.gitignore": "*",
    ...named("x", "venv/x", "d/keep.log"),
  });
  expect(treeOf(bob)).toEqual({ d: "/", venv: "/" });
  await restart(ann, () => save(ann, "d/.gitignore", "!keep.log"));
  expect(heldOn(ann)).toEqual(["d/keep.log"]);
  ann.eventLoss = 1;
  remove(ann, "venv/.gitignore");
  ann.running!.engine.rescan();
  await settle();
  expect(heldOn(ann)).toEqual(["d/keep.log", "venv/x"]);
});

test("what an exception includes is renamed and deleted with its directory", async () => {
  const { ann, bob, settle } = await repository({
    ".gitignore": ".env*",
    "d/.gitignore": "!.env.example\nout",
    "d/.env.example": "example",
    "d/out": "secret",
  });
  move(ann, "d", "e");
  await settle();
  expect([having(bob, "example"), having(bob, "secret"), heldOn(ann)]).toEqual([
    ["e/.env.example"],
    [],
    [],
  ]);
  remove(ann, "e");
  await settle();
  expect(treeOf(bob)).toEqual({ ".gitignore": ".env*" });
  save(ann, "e/out", "new");
  await settle();
  expect(having(bob, "new")).toEqual(["e/out"]);
});

test("a link is not followed, as in git, and stops nothing", async () => {
  const { ann, bob, settle } = await repository({ rules: "a" });
  ann.files.symlink("rules", ".gitignore");
  save(ann, "a", "x");
  await settle();
  expect([having(bob, "x"), heldOn(ann)]).toEqual([["a"], []]);
});

test("Syncthing's file can include one", async () => {
  const rules = { ".stignore": "#include .gitignore", ".gitignore": "{a,b}\nc" };
  const { bob } = await repository({ ...rules, ...named("x", "a", "c", "d") });
  expect(having(bob, "x")).toEqual(["d"]);
});

test("whatever happens to them, a file that was once ignored is not sent unasked, and none is lost", async () => {
  const places = ["", "a/", "a/b/"];
  const texts = ["", "s", "/s", "b/", "*", "!s", "*\n!*/\n!.gitignore", "b/s", undefined];
  const step = fc.record({
    isOfBob: fc.boolean(),
    place: fc.constantFrom(...places),
    text: fc.constantFrom(...texts),
    waitMs: fc.constantFrom(0, 150, 400, 3_000, 30_000),
    crashes: fc.boolean(),
  });
  const property = fc.property(fc.array(step, { maxLength: 8 }), async (steps) => {
    const [secrets, notes] = ["s", "note"].map((name) => places.map((place) => place + name));
    const { world, ann, bob, settle } = await repository({
      ".gitignore": "s",
      ...named("secret", ...secrets!),
      ...named("note", ...notes!),
    });
    for (const { isOfBob, place, text, waitMs, crashes } of steps) {
      const [machine, file] = [isOfBob ? bob : ann, `${place}.gitignore`];
      if (text !== undefined) save(machine, file, text);
      else if (machine.files.find(file)) remove(machine, file);
      await world.run(waitMs);
      if (crashes) ann.crash("power");
      world.start(ann);
    }
    await settle();
    expect(secrets!.flatMap((path) => liveVersions(bob.running!.state, path))).toEqual([]);
    expect([ann, bob].map((each) => having(each, "note").length)).toEqual([3, 3]);
    expect(having(ann, "secret")).toHaveLength(3);
  });
  await fc.assert(property, { numRuns: scaled(40) });
});

describe("with six times as many repositories", () => {
  async function costsOf(count: number) {
    const files = Array.from({ length: count }, (_, at) => ({
      [`r${at}/.gitignore`]: `*.o\n!keep.o\n/out${at}`,
      ...named(`${at}`, `r${at}/a`, `r${at}/a.o`, `r${at}/src/b`, `r${at}/src/c`),
    }));
    const { ann, bob, restart, settle } = await repository({});
    const ofStart = await countWork([ann, bob], () =>
      restart(ann, () => {
        for (const [path, data] of files.flatMap(Object.entries)) save(ann, path, data as string);
      }),
    );
    await settle();
    const ofEdit = await countWork([ann, bob], async () => {
      save(ann, "r0/.gitignore", "src/");
      await settle();
    });
    expect([having(bob, "1"), heldOn(ann)]).toEqual([["r1/a", "r1/src/b", "r1/src/c"], ["r0/a.o"]]);
    return { ofStart, ofEdit };
  }

  test("the first scan grows with them, and the edit of one file does not", async () => {
    const [small, large] = [await costsOf(30), await costsOf(180)];
    const grown = [
      ...growth(small.ofStart, large.ofStart, 7),
      ...growth(small.ofEdit, large.ofEdit, 1.5),
    ];
    // Each look at a directory as small as the top one lists all its names.
    expect(grown.filter((each) => !each.startsWith("names"))).toEqual([]);
  });
});
