/** Renames of ignored files on a real disk, which reuses inode numbers. */
import fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { settled, sharedFolder, soon, treeOf, write } from "../../../../harness/folder-of-test.ts";
import { pairOfFile } from "./pair-of-file.ts";

const pair = pairOfFile();

test("a rename in a paused folder holds only what was ignored", async () => {
  const files = { ".coterieignore": "job/private/\ncache/\n./typo\n", "job/cv": "cv" };
  const { name, a, b, equal, pause } = await sharedFolder(pair, files);
  write(a, { "job/private/pay": "secret", "cache/x": "x" });
  await settled(pair.one, name);
  await pause(pair.one, true);
  fs.renameSync(join(a, "job"), join(a, "old"));
  // Without birth times, a new directory can pass for the deleted one.
  const hasBirthTimes = fs.statSync(a).birthtimeMs > 0;
  if (hasBirthTimes) fs.rmSync(join(a, "cache"), { recursive: true });
  write(a, { "new/x": "x" });
  fs.rmSync(join(a, "cache"), { recursive: true, force: true });
  await pause(pair.one, false);
  await expect.poll(() => treeOf(b), soon).toMatchObject({ "old/cv": "cv", "new/x": "x" });
  const { problemList, warnings } = await settled(pair.one, name);
  expect(problemList.map(({ path }) => path).toSorted()).toEqual([
    "old/private",
    "old/private/pay",
  ]);
  expect(warnings.map(({ message }) => message).join()).toContain("`./typo` in .coterieignore");
  expect(Object.values(treeOf(b))).not.toContain("secret");
  await pair.one.client.request("POST /v1/folders/{name}/confirm", { name });
  await equal();
});
