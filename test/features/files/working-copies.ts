/** Working copies that real git makes and judges, whatever the tester's own settings are. */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import * as fc from "fast-check";
import { write } from "../../../harness/folder-of-test.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

export function gitIn(home: string, cwd: string, ...words: string[]): string {
  const env = { PATH: process.env["PATH"], HOME: home, GIT_CONFIG_NOSYSTEM: "1" };
  const user = ["-c", "user.name=ann", "-c", "user.email=ann@example.com"];
  fs.mkdirSync(cwd, { recursive: true });
  return execFileSync("git", [...user, ...words], { cwd, env, encoding: "utf8", stdio: "pipe" });
}

/** A new working copy whose global excludes are its file `global`. */
export function repository(files: Record<string, string>): string {
  const home = fs.realpathSync(temporaryFolder());
  gitIn(home, home, "init");
  gitIn(home, home, "config", "core.excludesFile", join(home, "global"));
  write(home, files);
  return home;
}

/** The files of a tree, apart from those of `.git` and `.coterie`. */
export function filesIn(top: string): string[] {
  return fs
    .readdirSync(top, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(top, join(parentPath, name)).replaceAll(sep, "/"))
    .filter((path) => !/(?:^|\/)\.(?:git|coterie)(?:\/|$)/.test(path))
    .toSorted();
}

const files = ["", "a/", "a/b/", "文/"].flatMap((directory) =>
  [".env", "x.log", "y.log", "档"].map((name) => directory + name),
);
const patterns = [".env", "*.log", "x.*", "档", "a/", "b", "/a", "文/", "a/*", "**/b/*", "/y.log"];
const throughTree = ["/src/app/.env", "src/**/y.log", "app/a/", "**/app/文/*"];
const textOf = (globs: readonly string[]) =>
  fc
    .array(fc.tuple(fc.constantFrom("", "", "!"), fc.constantFrom(...globs)), { maxLength: 3 })
    .map((lines) => lines.map((line) => `${line.join("")}\n`).join(""));
const outer = textOf([...patterns, ...throughTree]);

/** No pattern above `src/app` ignores that directory or all of it, since naming it would lift those. */
export const workingCopies = fc.record({
  kind: fc.constantFrom("plain", "worktree", "separate", "sha256"),
  index: fc.constantFrom("--index-version=2", "--index-version=4", "--split-index"),
  named: fc.constantFrom("", "src/app", "src/app"),
  globalIn: fc.constantFrom("default", "setting", "include"),
  global: outer,
  exclude: outer,
  aboveCopy: outer,
  gitignores: fc.record({
    "": outer,
    src: outer,
    "src/app": textOf(patterns),
    "src/app/a": textOf([...patterns, "*"]),
  }),
  nested: fc.record({ exclude: textOf(patterns), gitignore: textOf(patterns) }),
  tracked: fc.subarray(files),
  untrackedAgain: fc.subarray(files, { maxLength: 3 }),
});
type WorkingCopy = typeof workingCopies extends fc.Arbitrary<infer Value> ? Value : never;

/**
 * Makes the working copy in `home`, and returns the tree to name with the files in it that git does not ignore. `forFolder` avoids the two
 * documented differences of folders: it tracks nothing, and no outer pattern fits a name in the nested repository. The repositories then
 * name the global excludes themselves, since a daemon has another home.
 */
export function makeWorkingCopy(home: string, copy: WorkingCopy, forFolder = false) {
  const top = join(home, "work/repo");
  const [app, nested] = [join(top, "src/app"), join(top, "src/app/lib")];
  const git = (cwd: string, ...words: string[]): string => gitIn(home, cwd, ...words);
  if (copy.kind === "worktree") {
    git(join(home, "main"), "init");
    git(join(home, "main"), "commit", "--allow-empty", "-m", "first");
    git(join(home, "main"), "worktree", "add", top);
  } else if (copy.kind === "separate") git(top, "init", "--separate-git-dir", join(home, "store"));
  else git(top, "init", `--object-format=${copy.kind === "plain" ? "sha1" : "sha256"}`);
  git(nested, "init");

  const globalFile = copy.globalIn === "default" ? ".config/git/ignore" : "my ignores";
  const setting = '[Core]\n\texcludesFile = "~/my ignores" ; mine\n';
  write(home, { [globalFile]: copy.global, "work/.gitignore": copy.aboveCopy });
  if (copy.globalIn === "setting") write(home, { ".gitconfig": setting });
  if (copy.globalIn === "include")
    write(home, { ".gitconfig": '[includeIf "gitdir:~/"]\npath = more\n', more: setting });
  for (const cwd of forFolder ? [top, nested] : [])
    git(cwd, "config", "core.excludesFile", join(home, globalFile));

  const inNested = (text: string): string =>
    forFolder ? text.replaceAll(/\.env|log|x|档|文|\b[ab]\b/g, "n$&n") : text;
  const exclude = git(top, "rev-parse", "--path-format=absolute", "--git-path", "info/exclude");
  fs.mkdirSync(dirname(exclude.trim()), { recursive: true });
  fs.writeFileSync(exclude.trim(), copy.exclude);
  for (const [directory, text] of Object.entries(copy.gitignores))
    write(join(top, directory), { ".gitignore": text });
  write(app, Object.fromEntries(files.map((path) => [path, path])));
  write(nested, {
    ...Object.fromEntries(files.map((path) => [inNested(path), path])),
    ".git/info/exclude": inNested(copy.nested.exclude),
    ".gitignore": inNested(copy.nested.gitignore),
  });
  for (const cwd of forFolder ? [] : [app, nested]) {
    git(cwd, "add", "-f", "--", ".gitignore", ...copy.tracked);
    git(cwd, "update-index", copy.index);
    git(
      cwd,
      "-c",
      "splitIndex.maxPercentChange=100",
      "update-index",
      "--force-remove",
      "--",
      ...copy.untrackedAgain,
    );
  }

  const ignored = [top, nested].flatMap((cwd) =>
    git(cwd, "status", "--ignored", "--untracked-files=all", "--porcelain", "-z")
      .split("\0")
      .flatMap((line) => (line.startsWith("!! ") ? join(cwd, line.slice(3)) : [])),
  );
  const tree = join(top, copy.named);
  return { tree, expected: filesIn(tree).filter((path) => !ignored.includes(join(tree, path))) };
}
