/** Real programs at work in a synchronized folder. */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { needsProgram, needsUnix } from "../../../support/skipping.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { settled, sharedFolder, soon, treeOf, write } from "../../../../harness/folder-of-test.ts";
import { pairOfFile } from "./pair-of-file.ts";

const pair = pairOfFile();
const run = (cwd: string, program: string, ...words: string[]) =>
  promisify(execFile)(program, words, { cwd, timeout: 50_000 });
const many = (count: number, text: string) =>
  Object.fromEntries(
    Array.from({ length: count }, (_, at) => [`d${at % 7}/f${at}`, `${text} ${at}`]),
  );

async function expectCalm(name: string) {
  for (const daemon of [pair.one, pair.other])
    expect((await settled(daemon, name)).warnings).toEqual([]);
}

test.for(["yes", "no"])(
  "vim with backupcopy=%s never leaves the other side without the file",
  async (copy, context) => {
    needsProgram(context, "vim");
    const { name, a, b, both } = await sharedFolder(pair, { "a.md": "0\n" });
    const seen = new Set<string>();
    const look = setInterval(() => seen.add(Object.keys(treeOf(b)).join()), 2);
    context.onTestFinished(() => clearInterval(look));
    const saves = [1, 2, 3, 4].flatMap((line) => [
      "-c",
      `call append('$', ${line}) | w | sleep 250m`,
    ]);
    await run(
      a,
      "vim",
      "-es",
      "-Nu",
      "NONE",
      "-i",
      "NONE",
      "-c",
      `set backupcopy=${copy} writebackup swapfile`,
      ...saves,
      "-c",
      "q",
      "a.md",
    );
    await both({ "a.md": "0\n1\n2\n3\n4\n" });
    expect([...seen]).toEqual(["a.md"]);
    await expectCalm(name);
  },
);

test("git checkout arrives, and the repository does not", async (context) => {
  needsProgram(context, "git");
  const { name, a, b, equal } = await sharedFolder(pair, { ...many(200, "main"), swap: "file" });
  const git = (...words: string[]) =>
    run(a, "git", "-c", "user.name=a", "-c", "user.email=a@example.com", ...words);
  const commit = async () => [await git("add", "--all"), await git("commit", "-qm", "x")];
  await git("init", "-qb", "main");
  await commit();
  await git("checkout", "-qb", "other");
  for (const path of ["swap", "d3"]) fs.rmSync(join(a, path), { recursive: true });
  write(a, { ...many(100, "other"), "swap/now": "directory" });
  await commit();
  for (const branch of ["main", "other", "main"]) {
    await git("checkout", "-q", branch);
    await equal();
  }
  await expectCalm(name);
  expect(fs.existsSync(join(b, ".git"))).toBe(false);
  expect((await git("status", "--porcelain")).stdout).toBe("");
});

test("npm ci, twice, is no mass deletion, and its programs run on the other side", async () => {
  needsUnix("modes");
  const tool = temporaryFolder();
  const manifest = { name: "tool", version: "1.0.0", bin: "cli.js" };
  write(tool, {
    ...many(500, "lib"),
    "package.json": JSON.stringify(manifest),
    "cli.js": "#!/bin/sh\necho works\n",
  });
  const { name, a, b, equal } = await sharedFolder(pair, { "package.json": "{}" });
  const npm = (...words: string[]) =>
    run(
      a,
      "npm",
      ...words,
      "--offline",
      "--no-audit",
      "--no-update-notifier",
      "--cache",
      join(tool, ".cache"),
    );
  await npm("pack", tool);
  await npm("install", "./tool-1.0.0.tgz");
  for (let round = 0; round < 2; round++) {
    await equal();
    await npm("ci");
  }
  await equal();
  await expectCalm(name);
  expect((await run(b, join(b, "node_modules/.bin/tool"))).stdout).toBe("works\n");
});

test("rsync's temporary files do not stay, and new files keep their times", async (context) => {
  needsProgram(context, "rsync");
  const source = temporaryFolder();
  write(source, { ...many(100, "new"), large: randomBytes(12_000_000) });
  fs.utimesSync(join(source, "large"), 1e9, 1e9);
  const { name, a, b, both } = await sharedFolder(pair, many(110, "old"));
  await run(source, "rsync", "-ac", "--delete", "--exclude=.coterie", "--bwlimit=8m", "./", a);
  await both(treeOf(source));
  expect(fs.statSync(join(b, "large")).mtimeMs).toBe(1e12);
  await expectCalm(name);
});

test("a growing log arrives while it grows, as a prefix of itself", async ({ onTestFinished }) => {
  const { name, a, b, equal } = await sharedFolder(pair, { "app.log": "" });
  const log = fs.openSync(join(a, "app.log"), "a");
  const writer = setInterval(
    () => fs.writeSync(log, `${randomBytes(2_000).toString("hex")}\n`),
    30,
  );
  onTestFinished(() => (clearInterval(writer), fs.closeSync(log)));
  const read = (root: string) => fs.readFileSync(join(root, "app.log"), "utf8");
  await expect.poll(() => read(b).length, soon).toBeGreaterThan(0);
  const copy = read(b);
  expect(read(a).startsWith(copy)).toBe(true);
  clearInterval(writer);
  await equal();
  await expectCalm(name);
});
