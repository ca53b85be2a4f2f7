/** `.gitignore` files mean what they mean to git. */
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeTextFile } from "../../../../src/core/text-file.ts";
import { Gitignore } from "../../../../src/features/files/folders/model/gitignore.ts";
import { IgnoreRules } from "../../../../src/features/files/folders/model/ignore-rules.ts";
import { childOf } from "../../../../src/features/files/folders/model/paths.ts";
import { scaled } from "../../../../harness/suite.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

function rulesOf(files: Record<string, string>, own = "", only: string[] = []): IgnoreRules {
  const gitignores = Object.entries(files).map(
    ([directory, text]) => [directory, [new Gitignore(decodeTextFile(Buffer.from(text)))]] as const,
  );
  return new IgnoreRules(own, only).withGit(new Map(gitignores));
}

const directories = ["", "a", "b", "a/a", "a/文", "b/[a]", "a/a/b"];
const files = directories.flatMap((directory) =>
  ["x", "ab", "a.x", ".x", "档", "x ", "#x", "!x", ".gitignore"].map((name) =>
    childOf(directory, name),
  ),
);

const names = ["a", "b", "x", "ab", "文", "档", "*", "*", "**", "*.x", ".*", "a*", "?", "???"];
const odd = ["[a-b]", "[!a]*", "\\[a]", "[[:alpha:]]", "[", "x\\ ", "x ", "\\#x", "#x", "\\!x", ""];
const line = fc
  .tuple(
    fc.constantFrom("", "", "", "!", "!", "/", "!/"),
    fc.array(fc.constantFrom(...names, ...names, ...odd), { minLength: 1, maxLength: 3 }),
    fc.constantFrom("", "", "", "/", "  "),
  )
  .map(([start, parts, end]) => start + parts.join("/") + end);
const text = fc
  .tuple(
    fc.constantFrom("", "\ufeff"),
    fc.array(line, { maxLength: 5 }),
    fc.constantFrom("\n", "\r\n"),
    fc.boolean(),
  )
  .map(([mark, lines, end, isEnded]) => mark + lines.join(end) + (isEnded ? end : ""));

test("nested files, also with a byte order mark and CRLF, ignore what git check-ignore does", async () => {
  const root = temporaryFolder();
  const env = { PATH: process.env["PATH"], HOME: root, GIT_CONFIG_NOSYSTEM: "1" };
  const git = (words: string, input = "") =>
    spawnSync("git", words.split(" "), { cwd: root, env, input, encoding: "utf8" });
  expect(git("init -q --template=").status).toBe(0);
  for (const directory of directories) mkdirSync(join(root, directory), { recursive: true });
  const paths = [...directories.slice(1), ...files];
  const trees = fc.dictionary(fc.constantFrom(...directories), text, { minKeys: 1 });
  const property = fc.property(trees, (texts) => {
    for (const directory of directories) {
      const [file, content] = [join(root, directory, ".gitignore"), texts[directory]];
      if (content === undefined) rmSync(file, { force: true });
      else writeFileSync(file, content);
    }
    const answer = git("-c core.ignorecase=false check-ignore -z --stdin", paths.join("\0"));
    const rules = rulesOf(texts);
    expect(answer.stderr).toBe("");
    expect(paths.filter((path) => rules.ignores(path, directories.includes(path)))).toEqual(
      answer.stdout.split("\0").slice(0, -1),
    );
  });
  await fc.assert(property, { numRuns: scaled(200) });
});

test("the folder's own patterns overrule git's, and git lifts none of them", () => {
  const rules = rulesOf(
    { "": ".env\nout/\n!*.key\n!.DS_Store", d: ".env" },
    "!.env\n*.key\n!out/x",
  );
  const paths = [".env", "d/.env", "a.key", ".DS_Store", "out/x", "other"];
  expect(paths.filter((path) => rules.ignores(path, false))).toEqual([
    "a.key",
    ".DS_Store",
    "out/x",
  ]);
});

test("a member that takes a part of the folder gets the files that govern it", () => {
  const rules = rulesOf({}, "", ["a/b"]);
  const paths = [".gitignore", "a/.gitignore", "a/b/.gitignore", "c/.gitignore", "a/x"];
  expect(paths.filter((path) => rules.ignores(path, false))).toEqual(["c/.gitignore", "a/x"]);
});

test("a file changes the id of the rules only where it applies", () => {
  const [before, after] = [rulesOf({ "": "x", a: "y" }), rulesOf({ "": "# z\nx", a: "z" })];
  expect(directories.filter((each) => before.idIn(each) !== after.idIn(each))).toEqual([
    "a",
    "a/a",
    "a/文",
    "a/a/b",
  ]);
});
