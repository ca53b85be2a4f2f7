import fs from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { prepareDataDir } from "../../src/host/data-dir/data-dir.ts";
import { askLsof } from "../../src/host/platform/files/descriptor-path.ts";
import { write } from "../../harness/folder-of-test.ts";
import { runPiped, runRedirected } from "../../harness/cli-terminal.ts";
import { needsProgram, needsSymlinks, needsUnix } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const refused = { code: 1, err: expect.stringContaining("from the synchronized folder") };
/** No daemon runs, so a command that passes the check ends with this. */
const passed = { code: 3 };

function home() {
  const top = temporaryFolder();
  write(top, { "笔记/.coterie/id-1": "", "笔记/sub/a": "", "plain/.coterie/notes": "" });
  const wordsOf = (line: string): string[] =>
    line.split(" ").map((word) => word.replace(/^\.\//, `${top}/`));
  const node = join(top, "node");
  return {
    top,
    cli: (line: string) => runPiped(wordsOf(line), node),
    redirected: (line: string, file: string) => runRedirected(wordsOf(line), node, join(top, file)),
  };
}

test.each([
  "backup FILE",
  "backup --to FILE",
  "backup --every 1d --to FILE",
  "kv export -n @pay FILE",
  "kv get -n @pay key -o FILE",
  "doc export -n @pay key -o FILE",
  "doc edit -n @pay key FILE",
  "trace -n @pay key --otlp FILE",
])("%s is refused in a folder, and only there", async (line) => {
  const { cli } = home();
  expect(await cli(line.replace("FILE", "./笔记/sub/out"))).toMatchObject(refused);
  expect(await cli(line.replace("FILE", "./plain/out"))).toMatchObject(passed);
});

test("links are followed, also where their target does not exist yet", async () => {
  needsSymlinks();
  const { cli, top } = home();
  const links = { directory: "笔记/sub", dangling: "笔记/new", "笔记/away": "plain" };
  for (const [link, target] of Object.entries(links))
    fs.symlinkSync(join(top, target), join(top, link));
  for (const path of ["directory/new", "dangling", "plain/../笔记/new"]) {
    const { err } = await cli(`backup ./${path}`);
    expect(err).toMatch(/synchronized folder.*--recipient/);
  }
  expect(await cli("backup ./笔记/away/new")).toMatchObject(passed);
});

test("stdout that leads into a folder is refused for secrets, and for nothing else", async () => {
  needsUnix("special files");
  const { redirected } = home();
  for (const line of [
    "backup -",
    "network root-key",
    "invite",
    "token create a",
    "ui",
    "log tail -n @pay a",
  ]) {
    expect(await redirected(line, "笔记/out"), line).toMatchObject(refused);
    expect(await redirected(line, "plain/out"), line).toMatchObject(passed);
  }
  for (const line of [
    "backup ./plain/out",
    "invite ls",
    "invite --recovery",
    "kv get a",
    "kv put -n @pay a b",
  ])
    expect(await redirected(line, "笔记/out"), line).toMatchObject(passed);
});

test("lsof names the file of a descriptor, as macOS needs it", async (context) => {
  needsProgram(context, "lsof");
  const path = join(fs.realpathSync(home().top), "笔记/a b");
  const fd = fs.openSync(path, "w");
  onTestFinished(() => fs.closeSync(fd));
  expect(await askLsof(fd)).toBe(path);
});

test("no data directory is created in a folder, but one that is there keeps working", () => {
  const { top } = home();
  const root = join(top, "笔记/node");
  expect(() => prepareDataDir(root)).toThrow("synchronized folder");
  expect(fs.existsSync(root)).toBe(false);
  fs.mkdirSync(root, { mode: 0o700 });
  expect(() => prepareDataDir(root)).toThrow("synchronized folder");
  write(root, { "identity.key": "" });
  for (const path of [root, join(root, "joining")]) prepareDataDir(path);
  expect(fs.existsSync(join(root, "joining"))).toBe(true);
});
