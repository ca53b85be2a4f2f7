/** When lost files are published, and when they wait for the user. */
import { expect, test } from "vitest";
import { Backlog } from "../../../../src/features/files/folders/engine/backlog.ts";
import { Deletions } from "../../../../src/features/files/folders/engine/deletions.ts";
import type { EngineDeps, Task } from "../../../../src/features/files/folders/engine/parts.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { indexOfTest } from "./index-of-test.ts";
import { contentOf } from "./versions-of-test.ts";

const { deletionRestMs, massDeletionMs } = folderLimits;

async function folderOf(files: number) {
  const made = indexOfTest();
  const { clock, index, pass, put } = made;
  const paths = Array.from({ length: files }, (_, at) => `f${at}`);
  for (const path of paths) put(path, `the text of ${path}`);
  await pass(3_600_000);
  const deps = { clock, index, self: "A" } as unknown as EngineDeps;
  const deletions = new Deletions(deps, new Backlog(clock, () => undefined), () => undefined);
  const taskOf = (path: string, disk = "-"): Task => {
    const [seen, winner] = [{ content: contentOf(disk) }, contentOf("-")];
    return { path, step: "publish", seen, base: index.base(path), live: [], winner };
  };
  /** Takes the next files, as the engine would, and resolves with how many of them were published. */
  const lose = async (count: number, disk = "-"): Promise<number> => {
    const tasks = paths.splice(0, count).map((path) => taskOf(path, disk));
    expect(tasks.filter((task) => deletions.offer(task))).toEqual([]);
    await pass(deletionRestMs + 1);
    await deletions.review();
    const released = tasks.filter((task) => deletions.offer(task));
    for (const { path } of released) {
      if (disk === "-") index.setBase(path, undefined);
      else put(path, disk);
      deletions.forget(path);
    }
    return released.length;
  };
  return { ...made, deletions, lose, taskOf };
}

test.each([
  [19, "-", [19], [19]],
  [20, "-", [20], [0]],
  [44, "-", [22], [22]],
  [44, "-", [23], [0]],
  [44, "-", [11, 11, 1], [11, 11, 0]],
  [44, "", [11, 11, 1], [11, 11, 0]],
])("of %i files that become %j in steps of %j, %j are sent", async (files, disk, steps, sent) => {
  const { deletions, lose } = await folderOf(files);
  for (const [at, count] of steps.entries()) expect(await lose(count, disk)).toBe(sent[at]);
  expect(deletions.heldFiles).toBe(steps.at(-1)! - sent.at(-1)!);
});

test("deletions count together only within a minute", async () => {
  const { lose, pass } = await folderOf(30);
  expect(await lose(15)).toBe(15);
  await pass(massDeletionMs);
  expect(await lose(15)).toBe(15);
});

test("held deletions stay so when the earlier ones are no longer recent", async () => {
  const { deletions, lose, pass } = await folderOf(30);
  expect([await lose(15), await lose(5)]).toEqual([15, 0]);
  await pass(massDeletionMs);
  expect([await lose(1), deletions.heldFiles]).toEqual([0, 6]);
});

test("new files that replace the lost ones do not make the loss look smaller", async () => {
  const { lose, put } = await folderOf(30);
  for (let at = 0; at < 30; at++) put(`new${at}`, `other bytes ${at}`);
  expect(await lose(30)).toBe(0);
});

test("a deletion waits until none has followed for a moment, however often it is seen", async () => {
  const { deletions, pass, taskOf } = await folderOf(2);
  const isSent = async (afterMs: number): Promise<boolean> => {
    await pass(afterMs);
    await deletions.review();
    return deletions.offer(taskOf("f0"));
  };
  expect([await isSent(0), await isSent(0.6 * deletionRestMs)]).toEqual([false, false]);
  deletions.offer(taskOf("f1"));
  expect([await isSent(0.6 * deletionRestMs), await isSent(0.6 * deletionRestMs)]).toEqual([
    false,
    true,
  ]);
});

test("a file that appeared while the deletions waited is the new name of a lost one", async () => {
  const { deletions, lose, pass, put, taskOf } = await folderOf(20);
  deletions.offer(taskOf("f0"));
  put("renamed", "the text of f0");
  await pass(deletionRestMs / 2);
  expect(await lose(20)).toBe(20);
});

test("an equal file that appeared earlier is not", async () => {
  const { lose, pass, put } = await folderOf(20);
  put("copy", "the text of f0");
  await pass(deletionRestMs);
  expect(await lose(20)).toBe(0);
});

test("only a path that has no file counts as missing", async () => {
  const { deletions, taskOf } = await folderOf(20);
  const tasks = [taskOf("f0"), taskOf("f1", ""), taskOf("f0.locked", "noise")];
  for (const task of tasks) deletions.offer(task);
  expect(tasks.slice(0, 2).map(({ path }) => deletions.isMissing(path))).toEqual([true, false]);
  deletions.forget("f1");
  expect(deletions.hasTruncations).toBe(false);
});

test.each([
  [1, "f0", "-", true],
  [20, "f1", "an edit of some length", false],
  [19, "f1", "", false],
  [20, "f1", "", true],
  [20, "f0.locked", "noise", true],
  [20, "f1.locked", "noise", false],
])("among %i files, while f0 is lost, %s with %j waits: %s", async (files, path, disk, waits) => {
  const { deletions, taskOf } = await folderOf(files);
  deletions.offer(taskOf("f0"));
  expect(deletions.guards(taskOf(path, disk))).toBe(waits);
});
