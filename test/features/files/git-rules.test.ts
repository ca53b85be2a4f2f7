/** What a share or a job's input takes from a tree that git has rules for. */
import fs from "node:fs";
import { join, relative } from "node:path";
import * as fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { write } from "../../../harness/folder-of-test.ts";
import { scaled } from "../../../harness/suite.ts";
import { readExcludes } from "../../../src/features/files/folders/disk/excludes.ts";
import { UserTree } from "../../../src/features/files/user-tree.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { gitIn, makeWorkingCopy, workingCopies } from "./working-copies.ts";

afterEach(() => void vi.unstubAllEnvs());

function newHome(files: Parameters<typeof write>[1] = {}): string {
  const home = fs.realpathSync(temporaryFolder());
  vi.stubEnv("HOME", home).stubEnv("GIT_CONFIG_NOSYSTEM", "1");
  vi.stubEnv("XDG_CONFIG_HOME", undefined).stubEnv("GIT_CONFIG_GLOBAL", undefined);
  write(home, files);
  return home;
}

function taken(...path: string[]): string[] {
  const tree = new UserTree(join(...path), {});
  const below = (directory: string): string[] =>
    fs.readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
      const inner = join(directory, entry.name);
      if (entry.name === ".git" || tree.withholds(inner, entry.isFile() ? "file" : "folder"))
        return [];
      return entry.isFile() ? relative(tree.top, inner).replaceAll("\\", "/") : below(inner);
    });
  return below(tree.top).toSorted();
}

const empty = (...paths: string[]) => Object.fromEntries(paths.map((path) => [path, ""]));

test("a tree has exactly what git status does not list as ignored", async () => {
  const property = fc.property(workingCopies, (copy) => {
    const { tree, expected } = makeWorkingCopy(newHome(), copy);
    expect(taken(tree)).toEqual(expected);
  });
  await fc.assert(property, { numRuns: scaled(15), endOnFailure: true });
});

test.each(["*", "*\n!*/\n!.bashrc", "notes/", "/notes/*\n!/notes/.keep", "notes/**", "/*", "*.*"])(
  "a named directory is sent although %j is above it, and other rules still apply",
  (text) => {
    const home = newHome({
      ...empty(".git/HEAD", "notes/a.md", "notes/app/.env", "notes/app/b.c", "notes/app/id.key"),
      ...empty("notes/.envrc"),
      ".gitignore": `*.key\n${text}`,
      ".config/git/ignore": ".envrc",
      "notes/app/.gitignore": ".env",
    });
    expect(taken(home, "notes")).toEqual(["a.md", "app/.gitignore", "app/b.c"]);
  },
);

test.each(["!*.c", "!**/*.c", "!/src/a.c"])(
  "naming a directory keeps a list such as %s",
  (line) => {
    const home = newHome({
      ...empty(".git/HEAD", "src/a.c", "src/.env"),
      ".gitignore": `*\n!*/\n${line}`,
    });
    expect(taken(home, "src")).toEqual(["a.c"]);
  },
);

test("outside a working copy, only a .gitignore in the tree counts", () => {
  const home = newHome({
    ...empty("site/a", "site/b", "site/.env", "site/.DS_Store", "site/.git/empty"),
    ".gitignore": "a",
    ".config/git/ignore": "b",
    "site/.gitignore": ".env",
  });
  expect(taken(home, "site")).toEqual([".DS_Store", ".gitignore", "a", "b"]);
});

test("a folder's own patterns hold back a tracked file, and lift only git's blankets", () => {
  const home = newHome({
    ...empty(".coterie/id-1", "own", "a.log", "b.log", "data/d/x", "data/.env"),
    ".coterieignore": "own\n!data/",
    ".gitignore": "*.log\n.env\ndata/**",
  });
  gitIn(home, home, "init");
  gitIn(home, home, "add", "-f", "own", "a.log");
  expect(taken(home)).toEqual([".coterieignore", ".gitignore", "a.log", "data/d/x"]);
});

test.each([
  ["a byte of Windows-1252", Buffer.from("caf\xe9\n*.log\n", "latin1")],
  ["a line in UTF-16", Buffer.from("*.log\r\n!.env\r\n", "utf16le")],
  ["a line in UTF-16 with its mark", Buffer.from("\ufeff*.log\r\n", "utf16le")],
])("a .gitignore with %s ignores what it names, and nothing else", (_what, added) => {
  const home = newHome({
    ...empty(".env", "a.log", "cafe"),
    ".gitignore": Buffer.concat([Buffer.from(".env\r\n"), added]),
  });
  expect(taken(home)).toEqual([".gitignore", "cafe"]);
});

test("an include for another directory has no effect, and one for a branch adds its excludes", () => {
  const home = newHome({
    ...empty("repo/.git/HEAD", "repo/a", "repo/b", "repo/c"),
    ".gitconfig":
      '[includeIf "gitdir:other/"]\npath=other\n[includeIf "onbranch:main"]\npath=branch\n',
    other: "[core]\nexcludesfile=~/a",
    branch: "[core]\nexcludesfile=~/b",
    a: "a",
    b: "b",
    ".config/git/ignore": "c",
  });
  expect(taken(home, "repo")).toEqual(["a"]);
});

test.each(["DIRC", "not an index", "DIRC\0\0\0\x02\0\0\0\x09"])(
  "the damaged index %j stops the tree, since it may track any path",
  (index) => {
    const home = newHome({ ...empty(".git/HEAD", "a"), ".gitignore": "a", ".git/index": index });
    expect(() => taken(home)).toThrow(/what git tracks: it is damaged/);
  },
);

test("a folder finds a nested working copy whose name is in another Unicode form", () => {
  const name = "é".normalize("NFD");
  const home = newHome({ [`${name}/.git/HEAD`]: "", [`${name}/.git/info/exclude`]: "a" });
  expect(readExcludes(home, ["", "é"])).toMatchObject([[], [{ text: "a" }]]);
});

test.each(["--index-version=3", "--index-version=4", "--split-index"])(
  "an index made with %s tells what is tracked, and what no longer is",
  (format) => {
    const all = Array.from(
      { length: 300 },
      (_, at) => `${100 + at}${at % 50 ? "" : "x".repeat(200)}`,
    );
    const home = newHome({ ...empty(...all, "intended", "档"), ".git/info/exclude": "*" });
    const git = (...words: string[]) =>
      gitIn(home, home, "-c", "splitIndex.maxPercentChange=100", ...words);
    git("init");
    git("add", "-f", ...all, "档");
    git("update-index", format);
    git("update-index", "--force-remove", ...all.slice(70, 200), all.at(-1)!);
    git("add", "-f", "--intent-to-add", "intended");
    expect(taken(home)).toEqual([...all.slice(0, 70), ...all.slice(200, -1), "intended", "档"]);
  },
);

test("no pattern of git applies to .git or in it", () => {
  const home = newHome({ ...empty(".git/HEAD", ".git/logs/a"), ".gitignore": "*" });
  const tree = new UserTree(home, {});
  const paths = [".git", ".git/logs", ".git/logs/a", "a"];
  expect(paths.filter((path) => tree.ignores(join(home, path), true))).toEqual(["a"]);
});

test.each([
  { ".coterieignore": "*.key\n*" },
  { ".coterieignore": "*.key", "d/.coterieignore": "/out\n/out/*" },
  { ".git/HEAD": "", ".gitignore": "*\n!*.c", "d/.gitignore": "*.key" },
])("naming a directory that %j ignores keeps the rules inside it", (files) => {
  const home = newHome({
    ...empty(".coterie/id-1", "d/out/a", "d/out/b", "d/out/id.key"),
    ...files,
    "d/out/.coterieignore": "b",
  });
  expect(taken(home, "d/out")).toEqual([".coterieignore", "a"]);
});

test("in a folder, outer patterns reach into a nested repository, whatever its excludes say", () => {
  const home = newHome({
    ...empty(".coterie/id-1", "lib/.git/HEAD", "lib/.env", "lib/a"),
    ".gitignore": ".env",
    "lib/.git/info/exclude": "!.env",
  });
  expect(taken(home)).toEqual([".gitignore", "lib/a"]);
});

test("core.excludesFile replaces the default file, even if it names none", () => {
  const home = newHome({
    ...empty("repo/.git/HEAD", "repo/a"),
    ".gitconfig": "[core]\nexcludesfile =",
    ".config/git/ignore": "a",
  });
  expect(taken(home, "repo")).toEqual(["a"]);
});

test("a .gitignore beyond the limits stops the tree, since it may name any path", () => {
  const home = newHome({ ".gitignore": "a\n".repeat(50_001) });
  expect(() => taken(home)).toThrow("has over 50000 patterns");
});

const excluding = (name: string): string => `[core]\nexcludesfile=~/${name}\n`;
const including = (condition: string, path = "other"): string =>
  `[includeIf "${condition}"]\npath=${path}\n`;

test.each([
  ["an include", "[include]\npath=other", ["b"]],
  ["an include of itself", "[include]\npath=.gitconfig\npath=missing", ["a"]],
  ["another setting that names a file", "[commit]\ntemplate=other", ["a"]],
  ["a directory in any case", including("gitdir/i:REPO/"), ["b"]],
  ["a directory in another case", including("gitdir:REPO/"), ["a"]],
  ["a directory in the home", "[include]\npath=sub/home", ["b"]],
  ["a directory beside the including file", "[include]\npath=sub/beside", ["a"]],
  ["an include within one for a branch", including("onbranch:main", "nested"), []],
  ["over 1 MiB", excluding("a") + "#".repeat(2 ** 20), ["a"]],
  ["an escaped quote", excluding('a\\"'), ["a", "b"]],
])("git's settings with %s choose the global excludes", (_what, settings, expected) => {
  const home = newHome({
    ...empty("repo/.git/HEAD", "repo/a", "repo/b"),
    ".gitconfig": settings,
    ".config/git/ignore": "b",
    a: "a",
    other: excluding("a"),
    nested: "[include]\npath=other",
    "sub/home": including("gitdir:~/repo/", "../other"),
    "sub/beside": including("gitdir:./repo/", "../other"),
  });
  expect(taken(home, "repo")).toEqual(expected);
});

test.each([
  ["0", []],
  ["1", ["a"]],
])("with GIT_CONFIG_NOSYSTEM=%s, the system's excludes leave %j", (value, expected) => {
  const home = newHome({ ...empty("repo/.git/HEAD", "repo/a"), system: excluding("a"), a: "a" });
  vi.stubEnv("GIT_CONFIG_NOSYSTEM", value).stubEnv("GIT_CONFIG_SYSTEM", join(home, "system"));
  expect(taken(home, "repo")).toEqual(expected);
});

const indexOf = (version: number, name: string): Buffer =>
  Buffer.from(`DIRC\0\0\0${String.fromCharCode(version)}\0\0\0\x01${"\0".repeat(62)}${name}`);

test.each([
  ["another signature", Buffer.from("CRID\0\0\0\x02\0\0\0\0")],
  ["an earlier version", indexOf(1, "a\0")],
  ["a later version", indexOf(5, "a\0")],
  ["a path without an end", indexOf(2, "a")],
  ["a path that drops more than the one before it has", indexOf(4, "\x01a\0")],
])("an index with %s stops the tree", (_what, index) => {
  const home = newHome({ ...empty(".git/HEAD", "a"), ".gitignore": "a", ".git/index": index });
  expect(() => taken(home)).toThrow(/what git tracks: it is damaged/);
});

test("a split index needs its shared part only if it names one", () => {
  const split = (hash: string): string[] => {
    const index = `DIRC\0\0\0\x02\0\0\0\0link\0\0\0\x14${hash.repeat(20)}${"\0".repeat(20)}`;
    const shared = { [`.git/sharedindex.${"32".repeat(20)}`]: indexOf(2, "a\0") };
    return taken(
      newHome({ ...empty(".git/HEAD", "a"), ...shared, ".gitignore": "a", ".git/index": index }),
    );
  };
  expect([split("\0"), split("2")]).toEqual([[".gitignore"], [".gitignore", "a"]]);
  expect(() => split("1")).toThrow(/what git tracks: (?!it is damaged)/);
});

test("excludes of over 1 MiB stop the tree", () => {
  const home = newHome({
    ...empty(".git/HEAD", "a"),
    ".git/info/exclude": "#".repeat(2 ** 20 + 1),
  });
  expect(() => taken(home)).toThrow("is larger than 1 MiB");
});

test("a setting after the object format does not hide it", () => {
  const home = newHome({ ...empty("a", "b"), ".git/info/exclude": "*" });
  gitIn(home, home, "init", "--object-format=sha256");
  gitIn(home, home, "config", "user.name", "ann");
  gitIn(home, home, "add", "-f", "a");
  expect(taken(home)).toEqual(["a"]);
});

test("naming a directory keeps a pattern for all but some names", () => {
  const home = newHome({
    ...empty(".git/HEAD", "notes/a", "notes/.env"),
    ".gitignore": "notes/\n[!a-z]*",
  });
  expect(taken(home, "notes")).toEqual(["a"]);
});

test("naming a directory lifts a blanket whose exceptions are for another one", () => {
  const home = newHome({ ...empty(".git/HEAD", "notes/a"), ".gitignore": "*\n!*/\n!/src/a.c" });
  expect(taken(home, "notes")).toEqual(["a"]);
});
