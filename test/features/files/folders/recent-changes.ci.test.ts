import { expect, test } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { move, remove, save } from "../../../../sim/folders/user.ts";
import {
  lastDeletedDirectory,
  recentChanges,
} from "../../../../src/features/files/folders/recent-changes.ts";
import { group } from "./sim-of-test.ts";
import { countWork } from "./work-counts.ts";

function changesAt({ running }: Machine): string[] {
  const changes = recentChanges(running!.state, (peer) => (peer === running!.self ? "me" : "them"));
  return changes.map(({ path, action, author }) => `${path} ${action} by ${author}`);
}

test("each file's last change is listed with its author, the latest first", async () => {
  const { ann, bob, settle } = await group({ "计划.doc": "1", "old/a": "2", b: "3" });
  for (const step of [
    () => save(bob, "计划.doc", "edited"),
    () => remove(ann, "old"),
    () => save(bob, "new/c", "4"),
  ]) {
    step();
    await settle();
  }
  expect(changesAt(ann)).toEqual([
    "new/c added by them",
    "old/a deleted by me",
    "计划.doc changed by them",
    "b added by me",
  ]);
  move(ann, "b", "d");
  await settle();
  expect(changesAt(bob).slice(0, 2).toSorted()).toEqual(["b deleted by them", "d added by them"]);
});

test("a file whose edit beat a later deletion is not listed as deleted", async () => {
  const { ann, bob, apart } = await group({ a: "1" });
  await apart(
    () => save(ann, "a", "edited"),
    () => remove(bob, "a"),
  );
  expect(changesAt(bob)).toEqual(["a changed by them"]);
});

test("listing reads only the latest entries, and nothing from the directory", async () => {
  const { ann, settle } = await group({});
  for (let round = 0; round < 30; round++) {
    for (let index = 0; index < 10; index++) save(ann, `${round}-${index}`, `${index}`);
    await settle();
  }
  const [work] = await countWork([ann], async () => expect(changesAt(ann)).toHaveLength(50));
  expect(work).toMatchObject({ calls: 0, names: 0 });
  expect(work!.rows).toBeGreaterThan(0);
  expect(work!.rows).toBeLessThan(25);
});

test("the last deleted directory is found, but no renamed or restored one, and no single file", async () => {
  const files = { "a/b/c/1": "1", "a/b/2": "2", "a/3": "3", "a/4": "4", "old/5": "5" };
  const { ann, bob, settle } = await group(files);
  const found = () => [ann, bob].map(({ running }) => lastDeletedDirectory(running!.state)?.path);
  for (const [step, path] of [
    [() => remove(ann, "a/3"), undefined],
    [() => move(ann, "old", "new"), undefined],
    [() => remove(ann, "a/b"), "a/b"],
    [() => save(bob, "later", "6"), "a/b"],
    [() => ["c/1", "2"].map((each) => save(bob, `a/b/${each}`, "again")), undefined],
  ] as const) {
    step();
    await settle();
    expect(found()).toEqual([path, path]);
  }
});
