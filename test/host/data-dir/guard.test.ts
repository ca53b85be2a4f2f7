import fs from "node:fs";
import { join, relative } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openOutputFile } from "../../../src/cli/output-file.ts";
import { addBackup } from "../../../src/features/safety/backup/backup-folder.ts";
import { nodeFileSystem } from "../../../src/features/files/folders/disk/file-system.ts";
import { DataDirGuard } from "../../../src/host/data-dir/guard.ts";
import { acquireLock } from "../../../src/host/data-dir/lock.ts";
import { addOwnDataDir } from "../../../src/host/data-dir/own-files.ts";
import { isWindows } from "../../../src/host/platform/os.ts";
import { write } from "../../../harness/folder-of-test.ts";
import { needsSymlinks } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const key = "coterie-identity-v1 00\n";
const node = { "identity.key": key, "network.json": "{}", "store/data.db": "rows" };
const covers = (path: string): boolean => new DataDirGuard().covers(path);

function planted(files: Record<string, string>): { top: string; root: string } {
  const top = temporaryFolder();
  write(join(top, "node"), files);
  return { top, root: join(top, "node") };
}

test.for<[string, boolean, Record<string, string>]>([
  ["a node that was set aside", true, node],
  ["a node of the first release", true, { "owner.key": "coterie-owner-v1 00", lock: "" }],
  ["an encrypted node", true, { ...node, "identity.key": "coterie-encrypted-v1 00" }],
  ["a node being created", true, { lock: "", "lock.pid": "1" }],
  ["a node being restored", true, { lock: "", "network.json.restoring": "{}" }],
  ["a node that has left", true, { lock: "", "left/then/network.json": "{}" }],
  ["a node with a damaged key", true, { ...node, "identity.key": "", "bootstrap.json": "[]" }],
  ["another program's files", false, { ...node, "identity.key": "-----BEGIN", lock: "" }],
  ["a copy of one key", false, { "identity.key": key }],
])("%s is a data directory: %s", ([, expected, files]) => {
  expect(covers(planted(files).root)).toBe(expected);
});

test("every way into a data directory is covered, except for workplaces", () => {
  needsSymlinks();
  const { top, root } = planted(node);
  fs.symlinkSync(join(root, "store"), join(top, "link"));
  const inside = ["node/identity.key", "node/new/file", "node/jobs", "link/data.db"];
  if (!isWindows) inside.push("link/..");
  const outside = [".", "node-2", "node/..", "node/jobs/1/work/a", "node/program/a"];
  for (const from of [top, relative(".", top)]) {
    expect([...inside, ...outside].filter((path) => covers(`${from}/${path}`))).toEqual(inside);
  }
});

test("a node's own files are known under any name, also new ones", async () => {
  needsSymlinks();
  const { top, root } = planted(node);
  fs.renameSync(join(root, "store"), join(top, "moved"));
  fs.symlinkSync(join(top, "moved"), join(root, "store"));
  const lock = await acquireLock(root);
  onTestFinished(() => lock[Symbol.dispose]());
  expect(covers(join(top, "moved/new"))).toBe(true);
  write(top, { "node/scopes/a/1/store/data.db": "rows", plain: "text" });
  const targets = ["node/lock", "node/identity.key", "node/scopes/a/1/store/data.db", "plain"];
  for (const [at, target] of targets.entries()) fs.linkSync(join(top, target), join(top, `${at}`));
  expect(targets.map((_, at) => covers(join(top, `${at}`)))).toEqual([true, true, true, false]);
});

test("a folder reads no file of a data directory, even if its index names one", () => {
  const files = nodeFileSystem(planted(node).top);
  expect(() => files.read("node/identity.key", 0, new Uint8Array(1))).toThrow("data directory");
});

test.each(["backups", "."])(
  "a backup may go to %s in a data directory, and is not shared",
  async (name) => {
    const { root } = planted({ ...node, "backups/old": "" });
    onTestFinished(addOwnDataDir(() => root));
    const { file } = await addBackup({
      folder: join(root, name),
      peer: "peer",
      keep: 1,
      write: async (path) => (await openOutputFile(path)).finish(),
    });
    expect([fs.existsSync(file), covers(file)]).toEqual([true, true]);
  },
);

test("no output replaces a node's file, or takes the place of a future one", async () => {
  needsSymlinks();
  const { root } = planted(node);
  onTestFinished(addOwnDataDir(() => root));
  fs.symlinkSync(join(root, "store"), join(root, "backups"));
  for (const name of ["identity.key", "ROOT.KEY", "store/a", "backups/a", "lock", "daemon.log.1"])
    await expect(openOutputFile(join(root, name)), name).rejects.toMatchObject({
      code: "BAD_FILE",
    });
});
