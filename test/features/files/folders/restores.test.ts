import { expect, test, vi } from "vitest";
import { Backlog } from "../../../../src/features/files/folders/engine/backlog.ts";
import type { Task } from "../../../../src/features/files/folders/engine/parts.ts";
import { Restores } from "../../../../src/features/files/folders/engine/restores.ts";
import type { Step } from "../../../../src/features/files/folders/model/planner.ts";
import { indexOfTest } from "./index-of-test.ts";
import { contentOf } from "./versions-of-test.ts";

const base = "the text of the base";

/** The user has asked for the version `old` of `x`. */
function restoring(disk: string, step: Step, hasBase = true) {
  const { clock, put } = indexOfTest();
  const backlog = new Backlog(clock, () => undefined);
  const restores = new Restores(backlog);
  restores.add(new Map([["x", contentOf("old")]]));
  const task: Task = {
    path: "x",
    step,
    seen: { content: contentOf(disk) },
    base: hasBase ? put("x", base) : undefined,
    live: [],
    winner: contentOf(base),
  };
  return { restores, task, retries: vi.spyOn(backlog, "add") };
}

test.each<[string, string, Step]>([
  ["a synchronized file", base, "adopt"],
  ["a missing file", "-", "publish"],
  ["a reader's edit", "an edit", "withhold"],
  ["a file that was cut short", "t", "publish"],
])("a restore replaces %s", (_what, disk, step) => {
  const { restores, task } = restoring(disk, step);
  const restore = { step: "apply", winner: contentOf("old"), isRestore: true };
  expect(restores.override(task)).toEqual({ ...task, ...restore });
});

test.each<[string, string, Step, boolean]>([
  ["an edit", "an edit", "publish", true],
  ["a new file", "an edit", "publish", false],
  ["a version that lost a conflict", base, "resolve", true],
])("a restore waits until %s is sent", (_what, disk, step, hasBase) => {
  const { restores, retries, task } = restoring(disk, step, hasBase);
  expect([restores.override(task), restores.has("x")]).toEqual([task, true]);
  expect(retries).toHaveBeenCalledOnce();
});

test("a restore ends once the disk has its version, and concerns no other path", () => {
  const { restores, task } = restoring("old", "publish");
  const other = { ...task, path: "y" };
  expect([restores.override(other), restores.has("x")]).toEqual([other, true]);
  expect([restores.override(task), restores.has("x")]).toEqual([task, false]);
});
