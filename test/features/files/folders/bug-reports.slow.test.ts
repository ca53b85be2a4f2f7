/** What users of Syncthing and Mutagen have reported, tried on real daemons. Two more are in schedules.ci.test.ts. */
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { configure } from "../shares/shared-files.ts";
import { coterieJson } from "../../../../harness/coterie-command.ts";
import { needsOrdinaryUser, needsSymlinks } from "../../../support/skipping.ts";
import {
  detailsOf,
  joinFolder,
  settled,
  sharedFolder,
  soon,
  treeOf,
  write,
} from "../../../../harness/folder-of-test.ts";
import { pairOfFile } from "./pair-of-file.ts";

const pair = pairOfFile();
const removeAll = (...path: string[]) => fs.rmSync(join(...path), { recursive: true });

test("syncthing#799: an unplugged disk deletes nothing", async () => {
  const { name, a, both } = await sharedFolder(pair, { x: "x" });
  fs.renameSync(a, `${a}-unplugged`);
  fs.mkdirSync(a);
  expect((await settled(pair.one, name)).warnings[0]!.message).toContain("is the disk mounted");
  fs.rmdirSync(a);
  fs.renameSync(`${a}-unplugged`, a);
  write(a, { y: "y" });
  await both({ x: "x", y: "y" });
});

test("syncthing#1075: a member that was offline does not bring back deleted files", async () => {
  const { name, a, both, pause } = await sharedFolder(pair, { keep: "k", "old/photo": "p" });
  await pause(pair.other, true);
  removeAll(a, "old");
  await settled(pair.one, name);
  await pause(pair.other, false);
  await both({ keep: "k" });
});

test("syncthing#492: a directory that is deleted during a download stays deleted", async ({
  onTestFinished,
}) => {
  const { name, a, b, both } = await sharedFolder(pair, {});
  const limit = (rate: string) => configure(pair.other, "files.downloadRate", rate);
  await limit("1MiB");
  onTestFinished(() => limit("0"));
  write(a, { "d/large": randomBytes(60_000_000) });
  const temps = () => fs.readdirSync(join(b, ".coterie/tmp"));
  await expect.poll(temps, soon).toHaveLength(1);
  expect(await detailsOf(pair.other, name)).toMatchObject({ state: "syncing", downloads: 1 });
  removeAll(a, "d");
  await both({});
  expect(temps()).toEqual([]);
});

test("syncthing#2571 and #4505: directories, links and files replace each other", async () => {
  needsSymlinks();
  const { a, both } = await sharedFolder(pair, { "A/a": "a", "B/a": "a", "B/b": "b" });
  const rest = { B: "/", "B/a": "a", "B/b": "b" };
  removeAll(a, "A");
  fs.symlinkSync("B", join(a, "A"));
  await both({ A: "-> B", ...rest });
  fs.unlinkSync(join(a, "A"));
  write(a, { A: "file" });
  await both({ A: "file", ...rest });
});

test("syncthing#5566: a directory does not overwrite an edit that was not scanned yet", async () => {
  const { name, a, b, both, pause } = await sharedFolder(pair, { x: "old" });
  await pause(pair.other, true);
  removeAll(a, "x");
  write(a, { "x/y": "y" });
  await settled(pair.one, name);
  write(b, { x: "edit" });
  await pause(pair.other, false);
  await both({ x: "/", "x/y": "y", "x.conflict-262121c5": "edit" });
});

test("syncthing#1786: a name of 255 bytes is created, replaced and deleted", async () => {
  const long = `${"я".repeat(125)}.html`;
  const { a, both } = await sharedFolder(pair, { [long]: "1" });
  write(a, { [long]: "2" });
  await both({ [long]: "2" });
  removeAll(a, long);
  await both({});
});

test("syncthing#5258 and mutagen#484: joining again makes no conflicts of equal files", async () => {
  const { name, b, both } = await sharedFolder(pair, { x: "x", "d/y": "y" });
  await pair.other.client.request("DELETE /v1/folders/{name}", { name, query: {} });
  fs.chmodSync(join(b, "x"), 0o755);
  await joinFolder(pair.other, name, b);
  await both({ x: "x", d: "/", "d/y": "y" });
});

test("syncthing#7674: a name with combining characters stays as it is", async () => {
  const { a, b } = await sharedFolder(pair, {});
  write(a, { "a\u0302/a\u0302": "1" });
  await expect.poll(() => treeOf(b), soon).toEqual({ "\u00e2": "/", "\u00e2/\u00e2": "1" });
  write(b, { "\u00e2/\u00e2": "2" });
  await expect.poll(() => treeOf(a), soon).toEqual({ "a\u0302": "/", "a\u0302/a\u0302": "2" });
});

test("syncthing#1837 and mutagen#114: ignored files in a deleted directory cause no error", async () => {
  const { name, a, b } = await sharedFolder(pair, { "d/x": "x" });
  write(b, { "d/.DS_Store": "" });
  removeAll(a, "d");
  await expect.poll(() => treeOf(b), soon).toEqual({ d: "/", "d/.DS_Store": "" });
  expect((await settled(pair.other, name)).warnings).toEqual([]);
  await settled(pair.one, name);
  expect(treeOf(a)).toEqual({});
});

test("syncthing#816: a file is synchronized once its pattern is removed, and that is confirmed", async () => {
  const { name, a, b, both } = await sharedFolder(pair, { ".coterieignore": "x\ny\n" });
  write(a, { x: "x" });
  await settled(pair.one, name);
  expect(treeOf(b)["x"]).toBeUndefined();
  write(a, { ".coterieignore": "y\n" });
  await coterieJson(["folder", "confirm", name, "--unignored"], pair.one.info);
  await both({ ".coterieignore": "y\n", x: "x" });
});

test.each([
  ["UTF-8 with a byte order mark", Buffer.from("\ufeffmündlich\r\n"), undefined],
  ["UTF-16", Buffer.from("\ufeffmündlich\r\n", "utf16le"), undefined],
  ["Latin-1", Buffer.from("mündlich\r\n", "latin1"), "not text in UTF-8"],
])(
  "syncthing#3607: an ignore file in %s sends nothing that it names",
  async (_how, rules, problem) => {
    const { name, a } = await sharedFolder(pair, {});
    write(a, { ".coterieignore": rules, mündlich: "secret" });
    const { files, problemList } = await settled(pair.one, name);
    expect(files).toBe(1);
    expect(problemList).toMatchObject(
      problem ? [{ reason: expect.stringContaining(problem) }] : [],
    );
  },
);

test("syncthing#904 and #6670: closed directories are named, delete nothing and stop nothing", async (context) => {
  needsOrdinaryUser(context);
  const { name, a, b, both } = await sharedFolder(pair, { "closed/x": "x", "fixed/x": "x" });
  fs.chmodSync(join(a, "closed"), 0);
  fs.chmodSync(join(b, "fixed"), 0o555);
  write(a, { "fixed/y": "y", z: "z" });
  const problems = async () =>
    [await settled(pair.one, name), await settled(pair.other, name)].flatMap(({ problemList }) =>
      problemList.map(({ path, reason }) => `${path}: ${reason}`),
    );
  await expect
    .poll(problems, soon)
    .toEqual([
      "closed: cannot list its directory: permission denied",
      "fixed/y: cannot write it: permission denied",
    ]);
  expect(treeOf(b)).toMatchObject({ "closed/x": "x", z: "z" });
  for (const path of [join(a, "closed"), join(b, "fixed")]) fs.chmodSync(path, 0o755);
  await expect.poll(problems, soon).toEqual([]);
  await both(treeOf(a));
});
