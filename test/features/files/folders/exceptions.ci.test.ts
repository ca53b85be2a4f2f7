/** An exception in `.coterieignore` works or is reported, and the line that ignores a path can be named. */
import { expect, test } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { save, type Tree, treeOf } from "../../../../sim/folders/user.ts";
import { Rules } from "../../../../src/features/files/folders/engine/rules.ts";
import { group, problemsOf } from "./sim-of-test.ts";

const git = { followsGit: true };
const named = (...paths: string[]): Tree => Object.fromEntries(paths.map((path) => [path, "x"]));
const having = (machine: Machine): string[] =>
  Object.entries(treeOf(machine)).flatMap(([path, each]) => (each === "x" ? path : []));
const mistakesOn = (machine: Machine) => machine.running!.engine.patternMistakes("/folder");
const stored = ["storage/2026/b.pdf", "storage/a.pdf"];

test.each([
  { ".gitignore": ".env\n/storage/*" },
  { ".gitignore": "storage/**\n.env" },
  { ".gitignore": ".env\n**/storage/**/*" },
  { ".gitignore": ".env\nstorage" },
  { ".gitignore": ".env", "storage/.gitignore": "*\n!.gitignore" },
])("!storage/ includes what %j ignores, after confirmation and without its .env", async (files) => {
  const tree = { ...files, ...named(...stored, "storage/.env") };
  const { ann, bob, settle } = await group(tree, git, git);
  save(ann, ".coterieignore", "!storage/");
  await settle();
  expect(having(bob)).toEqual([]);
  await Promise.all([ann.running!.engine.confirm({ unignored: true }), settle()]);
  expect([having(bob).toSorted(), mistakesOn(ann)]).toEqual([stored, []]);
});

test("an exception for all directories lifts nothing of git's", async () => {
  const files = { ".gitignore": "/storage/*", ".coterieignore": "!*/", ...named(...stored) };
  const { bob } = await group(files, git, git);
  expect(having(bob)).toEqual(["storage/2026/b.pdf"]);
});

test.each([
  ["this release", (text: string) => text, ["storage/a", "storage/b"], []],
  [
    "0.9.0",
    (text: string) => text.replace("# exceptions lift blankets", ""),
    ["storage/a"],
    ["storage/b"],
  ],
])(
  "an unsent file below an exception is held only after an upgrade: rules stored by %s",
  async (_by, asStored, sent, held) => {
    const files = {
      ".gitignore": "/storage/*",
      ".coterieignore": "!storage/",
      ...named("storage/a"),
    };
    const { world, ann, bob, settle } = await group(files, git, git);
    const { index } = ann.running!;
    index.formerRules = index.formerRules.map(asStored);
    await Promise.all([ann.stop(), settle()]);
    save(ann, "storage/b", "x");
    world.start(ann);
    await settle();
    expect([having(bob), Object.keys(problemsOf(ann))]).toEqual([sent, held]);
  },
);

test.each([
  [{ ".gitignore": "conf/local/" }, "!conf/local/app.yml"],
  [{ ".gitignore": "conf" }, "!conf/local/app.yml"],
  [{ ".gitignore": "*.yml" }, "!conf/"],
  [{ "conf/local/.gitignore": "*" }, "!conf/"],
])("with %j, the useless %s is reported with lines that work", async (files, pattern) => {
  const tree = { ...files, ".coterieignore": pattern, ...named("conf/local/app.yml") };
  const { ann, bob, settle } = await group(tree, git, git);
  expect(mistakesOn(ann)).toMatchObject([{ file: ".coterieignore", pattern }]);
  let text = pattern;
  for (let left = 2; left > 0 && mistakesOn(ann).length > 0; left--) {
    const lines = mistakesOn(ann)[0]!.fix.match(/(?<= )!?\/\S+/g)!;
    text = text.replace(pattern, () => [...lines, pattern].join("\n"));
    save(ann, ".coterieignore", text);
    await settle();
  }
  await Promise.all([ann.running!.engine.confirm({ unignored: true }), settle()]);
  expect([having(bob), mistakesOn(ann)]).toEqual([["conf/local/app.yml"], []]);
});

test("the file and line that ignore a path are named", async () => {
  const files = {
    ".gitignore": "# logs\r\n*.log\r\n\r\nout/\r\n",
    ".coterieignore": "\n./private",
    ".stignore": "// keys\n*.pem",
    "d/.gitignore": "a.*",
    "d/.coterieignore": "*.tmp",
  };
  const { ann } = await group(files, git, git);
  const disk = { isWindows: false } as never;
  const rules = new Rules({
    ...git,
    index: ann.running!.index,
    disk,
    only: [],
    chunkBytes: 2 ** 20,
  });
  const expected = {
    "d/b.log": "by `*.log` in .gitignore, line 2",
    "d/a.log": "by `a.*` in d/.gitignore, line 1",
    "d/out/e/f": "with d/out/ by `out/` in .gitignore, line 4",
    private: "by `./private` in .coterieignore, line 2",
    "d/e/a.tmp": "by `*.tmp` in d/.coterieignore, line 1",
    "a.pem": "by `*.pem` in .stignore, line 2",
    "a~": "by the default pattern `*~`",
    ".git/HEAD": "like every .git and .coterie",
    out: undefined,
  };
  const found = Object.keys(expected).map((path) => [path, rules.whyIgnored(path, false)]);
  expect(Object.fromEntries(found)).toEqual(expected);
});
