/** Which files leave a machine as ignore files come and go. */
import { describe, expect, test } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { move, remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { group, problemsOf } from "./sim-of-test.ts";

const named = (data: string, ...paths: string[]) =>
  Object.fromEntries(paths.map((path) => [path, data]));
const having = (machine: Machine, data: string) =>
  Object.entries(treeOf(machine)).flatMap(([path, each]) => (each === data ? path : []));

describe.each([".coterieignore", "d/.coterieignore", ".stignore"])("what %s names", (file) => {
  const start = { [file]: ".env\n", "d/.env": "secret" };

  test.each([
    ["vanishes", (ann: Machine) => remove(ann, file)],
    ["is renamed", (ann: Machine) => move(ann, file, `${file}.old`)],
    ["is emptied", (ann: Machine) => save(ann, file, "")],
    ["is edited", (ann: Machine) => save(ann, file, "other\n")],
  ])("waits for confirmation when it %s", async (_how, lift) => {
    const { world, ann, bob, settle } = await group(start);
    lift(ann);
    await settle();
    ann.crash("power");
    world.start(ann);
    await settle();
    expect([having(bob, "secret"), Object.keys(problemsOf(ann))]).toEqual([[], ["d/.env"]]);
    await Promise.all([ann.running!.engine.confirm({ unignored: true }), settle()]);
    expect(having(bob, "secret")).toEqual(["d/.env"]);
  });

  test("is ignored again when it returns", async () => {
    const { ann, bob, settle } = await group(start);
    remove(ann, file);
    await settle();
    save(ann, file, ".env\n");
    await settle();
    expect([having(bob, "secret"), problemsOf(ann)]).toEqual([[], {}]);
  });

  test("is not sent on joining again without it", async () => {
    const { ann, bob, settle } = await group(start);
    for (const path of [".coterie", file]) remove(ann, path);
    await settle();
    await Promise.all([ann.running!.engine.confirm(), settle()]);
    expect([ann.running!.engine.failure, having(bob, "secret")]).toEqual([undefined, []]);
  });

  test("is deleted nowhere if it was synchronized before", async () => {
    const { ann, bob, settle } = await group(named("old", "d/e/x", "d/e/y"));
    save(ann, file, "e\n");
    await settle();
    remove(ann, "d/e/x");
    await settle();
    expect([having(ann, "old"), having(bob, "old")]).toEqual([["d/e/y"], ["d/e/x", "d/e/y"]]);
  });
});

describe("an ignore file in a subdirectory", () => {
  test("applies below it, and overrules those above", async () => {
    const sent = ["[d]/e/top", "[d]/e/z.key", "[d]/keep.log", "d/a.key", "top"];
    const { bob } = await group({
      ".coterieignore": "*.log\nout/",
      "[d]/.coterieignore": "*.key\n/top\n!keep.log",
      "[d]/e/.coterieignore": "!z.key",
      "out/.coterieignore": "!*",
      ...named("x", ...sent, "[d]/a.key", "[d]/e/a.key", "[d]/top", "keep.log", "out/x"),
    });
    expect(having(bob, "x")).toEqual(sent);
  });

  test("moves with its directory", async () => {
    const { ann, bob, settle } = await group({ "d/.coterieignore": "*", "d/!first": "secret" });
    move(ann, "d", "e");
    await settle();
    expect([treeOf(bob), problemsOf(ann)]).toEqual([{ e: "/", "e/.coterieignore": "*" }, {}]);
  });

  test.each([{}, { "d/.coterieignore": "own" }])(
    "applies before a member that joins with %j sends anything",
    async (own) => {
      const { world, ann, settle } = await group({ "d/.coterieignore": "*.key" });
      const carl = world.add("carl");
      for (const [path, data] of Object.entries({ ...own, ...named("carl", "d/a.key", "d/note") }))
        save(carl, path, data);
      await settle();
      world.start(carl);
      await settle();
      expect([having(ann, "carl"), problemsOf(carl)]).toEqual([["d/note"], {}]);
    },
  );

  test.each([
    ["edits", "d/.coterieignore", "y"],
    ["adds", ".coterieignore", "!x"],
  ])("lifts nothing unasked when another member %s it", async (_how, file, text) => {
    const { ann, bob, settle } = await group({ [file]: "x", "d/x": "secret" });
    save(bob, "d/.coterieignore", text);
    await settle();
    expect([having(bob, "secret"), Object.keys(problemsOf(ann))]).toEqual([[], ["d/x"]]);
  });

  test("that is refused holds back only its directory", async () => {
    const { ann, bob, settle } = await group({
      "d/.coterieignore": "a\0",
      ...named("x", "a", "d/a", "d/b"),
    });
    expect(having(bob, "x")).toEqual(["a"]);
    expect(problemsOf(ann)["d/b"]).toContain("d/.coterieignore is not text");
    save(ann, "d/.coterieignore", "a");
    await settle();
    expect([having(bob, "x"), problemsOf(ann)]).toEqual([["a", "d/b"], {}]);
  });
});

describe("a directory of Syncthing", () => {
  test.each([
    ["// a\n!keep.log\n*.log", ["a", "keep.log"], ["d/a.log", ".stversions/a", ".stfolder/a"]],
    ["(?d)(?i)*.K[e]y\n*.{p,q}", ["a.r"], ["a.kEY", "a.p", "a.q"]],
    ["a/b\n/top\nx**z\n#h", ["d/top"], ["d/a/b", "top", "xz", "x/y/z", "#h"]],
    ["!/a/b\n*", ["a/b/c"], ["a/c", "c", "a/b/.DS_Store"]],
    ["#include more/rules", ["a"], ["included"]],
  ])("keeps back what %j names", async (text, sent, kept) => {
    const rules = { ".stignore": text, "more/rules": "included\n#include ../.stignore" };
    const { ann, bob } = await group({ ...rules, ...named("x", ...sent, ...kept) });
    expect([having(bob, "x"), having(bob, text), problemsOf(ann)]).toEqual([sent, [], {}]);
  });

  test.each([
    ["linux", "#escape=|\ntax|[2020|]\na||b", ["tax2"], ["tax[2020]/a", "a|b", "tax|2"]],
    ["linux", "work\\private", ["work/a"], ["work/private/a", "workprivate"]],
    ["windows", "work\\private\n|{a|}\n\\top", ["a"], ["work/private/a", "{a}", "top"]],
    ["windows", "#escape=\\\na\\[1]", ["a/1"], ["a[1]"]],
    // earlier releases ignored these
    ["windows", "tax\\[1\\]\n!\\d\\keep\nd", [], ["tax[1]", "d/keep"]],
  ] as const)("on %s, follows the escapes of %j", async (platform, text, sent, kept) => {
    const { bob } = await group(
      { ".stignore": text, ...named("x", ...sent, ...kept) },
      { platform },
    );
    expect(having(bob, "x")).toEqual(sent);
  });

  test.each([
    ["#include gone", "gone is missing"],
    ["#include ../rules", "outside the folder"],
    [`*${"{a,b,c,d}".repeat(7)}`, "65536 characters"],
  ])("sends nothing with %j", async (text, reason) => {
    const { ann, bob } = await group({ ".stignore": text, x: "x" });
    expect([treeOf(bob), problemsOf(ann)]).toEqual([{}, { x: expect.stringContaining(reason) }]);
  });
});

test.each([
  ["linux", ["B.KEY", "Secrets/a"]],
  ["macos", []],
  ["windows", []],
] as const)("rules treat case as the disk of %s does", async (platform, sent) => {
  const start = { ".coterieignore": "secrets/\n*.key", ...named("x", "B.KEY", "Secrets/a") };
  expect(having((await group(start, { platform })).bob, "x")).toEqual(sent);
});

test.each(["", "Icon\r\r\n", "Icon[\r]\n"])(
  "what systems leave behind is ignored, with the rules %j",
  async (text) => {
    const left = [
      "Icon\r",
      "$Recycle.Bin/a",
      "@eaDir/a",
      ".a.icloud",
      "#recycle/a",
      "a.crdownload",
      "lost+found/a",
    ];
    const { bob } = await group({ ".coterieignore": text, ...named("x", "Icon", ...left) });
    expect(having(bob, "x")).toEqual(["Icon"]);
  },
);
