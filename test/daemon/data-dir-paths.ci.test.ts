/** No command sends, changes or unlocks the data directory of any node. */
import fs from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { lockHolder } from "../../src/host/data-dir/lock.ts";
import { lendingRefusal } from "../../src/host/platform/refusals.ts";
import {
  detailsOf,
  settled,
  sharedFolder,
  soon,
  treeOf,
  write,
} from "../../harness/folder-of-test.ts";
import { pairOfFile } from "../features/files/folders/pair-of-file.ts";
import { runPiped } from "../../harness/cli-terminal.ts";
import { needsSymlinks } from "../support/skipping.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const pair = pairOfFile();
const own = (name = ""): string => join(pair.one.info.dataDir, name);
const others = (name = ""): string => join(pair.other.info.dataDir, name);
const cli = (...words: string[]) => runPiped(words, own());
const refused = { code: 1, err: expect.stringContaining("data directory") };
const leftOut = (text: string): string[] =>
  Array.from(text.matchAll(/left out ".*?([\w-]+)"/g), ([, name]) => name!);

function copyNode(to: string): void {
  for (const name of ["network.json", "identity.key"]) fs.cpSync(others(name), join(to, name));
}

/** Has a file of the user, a stopped node, and hard links to files of the running one. */
function home(): string {
  const path = join(temporaryFolder(), "home");
  write(path, { notes: "mine" });
  copyNode(join(path, "node"));
  fs.linkSync(own("lock"), join(path, "hard-lock"));
  fs.linkSync(own("store/data.db"), join(path, "hard-store"));
  return path;
}

afterEach(() => expect(lockHolder(own()), "the daemon keeps its lock").toBeDefined());

test("a share leaves out data directories, and replacing it deletes none", async () => {
  const path = home();
  const added = await cli("share", "add", path);
  expect(leftOut(added.err)).toEqual(["hard-lock", "hard-store", "node"]);
  await cli("share", "get", "home", "-o", `${path}-copy`);
  expect(treeOf(`${path}-copy`)).toEqual({ notes: "mine" });
  expect(await cli("share", "get", "home", "-o", path, "--replace")).toMatchObject(refused);
  expect(fs.existsSync(join(path, "node/identity.key"))).toBe(true);
});

test("commands refuse paths in a data directory", async () => {
  needsSymlinks();
  const path = home();
  fs.symlinkSync(others("new"), join(path, "dangling"));
  await cli("share", "add", join(path, "notes"));
  await cli("kv", "put", "key", "value");
  for (const words of [
    ["kv", "put", "key", "--file", own("root.key")],
    ["kv", "import", own("network.json")],
    ["kv", "get", "key", "-o", join(path, "dangling")],
    ["kv", "get", "key", "-o", join(path, "hard-store")],
    ["log", "append", "key", "--file", others("identity.key")],
    ["import", own("network.json")],
    ["share", "import", own("root.key")],
    ["share", "add", own("root.key")],
    ["share", "add", others("store")],
    ["share", "add", join(path, "hard-lock")],
    ["share", "get", "notes", "-o", others("new")],
    ["share", "export", "notes", others("new")],
    ["run", "-d", "--in", own(), "--", "true"],
    ["run", "-d", "--each", others(), "--", "cat", "{}"],
    ["run", "--out", others("new"), "--", "true"],
    ["folder", "add", others("store")],
    ["doc", "edit", "key", own("root.key")],
    ["doc", "edit", "key", join(path, "hard-lock")],
    ["backup", own("lock")],
    ["backup", "--to", others()],
    ["export", join(path, "dangling")],
  ]) {
    expect(await cli(...words), words.join(" ")).toMatchObject(refused);
  }
  expect(fs.existsSync(others("new"))).toBe(false);
});

test("jobs neither get nor return nor overwrite a data directory", async ({ skip }) => {
  if (lendingRefusal !== undefined) skip(lendingRefusal);
  const path = home();
  fs.symlinkSync(own(), join(path, "soft-node"));
  fs.symlinkSync(others("identity.key"), join(path, "soft-key"));
  const lend = (...words: string[]) => runPiped(["lend", "--to", "one", ...words], others());
  await lend("--unsandboxed", "one", "--when", "always");
  const listed = await cli("run", "--links", "follow", "--in", path, "--", "ls", "home/");
  expect(listed).toMatchObject({ code: 0, out: "notes\n" });
  expect(leftOut(listed.err)).toEqual(["hard-lock", "hard-store", "node", "soft-key", "soft-node"]);
  expect(await cli("run", "--links", "follow", "--each", path, "--", "cat", "{}")).toMatchObject({
    code: 0,
  });
  const made = await cli("run", "--", "sh", "-c", "mkdir node && touch node/lock node/lock.pid");
  expect(made).toMatchObject({ code: 0, err: expect.stringContaining('left out "node"') });
  const script = "mkdir node && echo lost >node/identity.key";
  expect(await cli("run", "--out", path, "--replace", "--", "sh", "-c", script)).toMatchObject(
    refused,
  );
  expect(treeOf(path)["node/identity.key"]).toMatch(/^coterie-/);
  expect(await lend("--programs", path)).toMatchObject(refused);
  expect(await lend("--programs", pair.folder)).toMatchObject(refused);
  expect(await lend("--folder", own("store"))).toMatchObject(refused);
});

test("a data directory that appears in a folder is reported, and neither sent, changed nor deleted", async () => {
  const before = { "node/kept": "1", "node/gone": "2", "node/store/edited": "3" };
  const { name, a, b } = await sharedFolder(pair, before);
  const problems = async (): Promise<string[]> =>
    (await detailsOf(pair.one, name)).problemList.flatMap(({ path, reason }) =>
      reason.includes("data directory") ? path : [],
    );
  await settled(pair.one, name);
  copyNode(join(a, "node"));
  fs.linkSync(own("lock"), join(a, "hard-lock"));
  await expect
    .poll(problems, { ...soon, timeout: 20_000 })
    .toEqual(expect.arrayContaining(["hard-lock", "node"]));

  fs.rmSync(join(b, "node/gone"));
  write(b, { "node/store/edited": "4", "node/hooks.json": "{}" });
  const [ours, theirs] = [treeOf(a), treeOf(b)];
  const changed = ["node/gone", "node/hooks.json", "node/store/edited"];
  await expect.poll(problems, soon).toEqual(expect.arrayContaining(changed));
  await settled(pair.one, name);
  write(a, { last: "5" });
  await expect.poll(() => treeOf(b), soon).toEqual({ ...theirs, last: "5" });
  expect(treeOf(a)).toEqual({ ...ours, last: "5" });
  expect(theirs).toHaveProperty(["node/kept"]);
  expect(theirs).not.toHaveProperty(["node/identity.key"]);
});
