/** Each test plants a bug with a spy. The invariant must stop the one step, and the folder must go on with its other paths. */
import { expect, onTestFinished, test, vi } from "vitest";
import { save, type Tree, treeOf } from "../../../../sim/folders/user.ts";
import { Gaps } from "../../../../src/features/files/folders/audit/gaps.ts";
import type { Task } from "../../../../src/features/files/folders/engine/parts.ts";
import { absent } from "../../../../src/features/files/folders/model/content.ts";
import { liveVersions } from "../../../../src/features/files/folders/store/versions.ts";
import { takeViolations } from "../../../support/violations.ts";
import { group, problemsOf } from "./sim-of-test.ts";

const violated = expect.stringContaining("an invariant does not hold");

/** ann's planner takes the wrong step for `x`. */
async function misplanned(files: Tree, mistake: Partial<Task>) {
  const all = await group(files);
  const planner = vi
    .spyOn(all.ann.running!.engine.restores, "override")
    .mockImplementation((task) => (task.path === "x" ? { ...task, ...mistake } : task));
  return { ...all, planner };
}

test("an edit that was never sent is not removed", async () => {
  const mistake = { step: "apply", winner: absent } as const;
  const { ann, bob, planner, settle, world } = await misplanned({ x: "old" }, mistake);
  for (const path of ["x", "y"]) save(ann, path, "new");
  await settle();
  expect(takeViolations()).toEqual([expect.stringContaining("files that it has synchronized")]);
  expect([treeOf(ann), treeOf(bob), problemsOf(ann)]).toEqual([
    { x: "new", y: "new" },
    { x: "old", y: "new" },
    { x: violated },
  ]);
  planner.mockRestore();
  await world.run(70_000);
  expect([treeOf(bob), problemsOf(ann)]).toEqual([{ x: "new", y: "new" }, {}]);
});

test("a file that has yet to arrive is not published as deleted", async () => {
  const { ann, bob, settle } = await misplanned({}, { step: "publish" });
  for (const path of ["x", "y"]) save(bob, path, "new");
  await settle();
  expect(takeViolations()).toEqual([expect.stringContaining("a path that it has had")]);
  expect([treeOf(ann), problemsOf(ann)]).toEqual([{ y: "new" }, { x: violated }]);
  expect(liveVersions(bob.running!.state, "x")).toMatchObject([{ author: bob.peer }]);
});

test("the latest version of the last day is not pruned", async () => {
  const { ann, bob, settle, world } = await group({ x: "x0", y: "y0" });
  for (const round of [1, 2, 3]) {
    for (const path of ["x", "y"]) save(ann, path, `${path}${round}`);
    await settle();
  }
  const { index } = bob.running!;
  const rows = [...index.allHistory()];
  const latest = index.history("x").at(-1)!;
  const phantom = { ...latest, id: 1, untilMs: latest.untilMs + 1, file: ".coterie/history/none" };
  vi.spyOn(index, "allHistory").mockImplementation(function* () {
    yield* rows;
    yield ["x", phantom];
  });
  bob.historyCap = 0;
  await world.run(3_700_000);
  expect(takeViolations()).toEqual([expect.stringContaining("keeps the latest version")]);
  const kept = bob.files.find(".coterie/history")!.children.values();
  expect(Array.from(kept, ({ data }) => data).toSorted()).toEqual(["x0", "x1", "x2", "y0", "y2"]);
});

test.each<Tree>([{}, { x: "old" }])(
  "a member with %j does not confirm a new version",
  async (files) => {
    const { ann, world } = await group(files, { audits: true }, { audits: true });
    const verdicts = vi.spyOn(Gaps.prototype, "find");
    verdicts.mockReturnValue({ verdict: "has", doneBytes: 0 });
    onTestFinished(() => verdicts.mockRestore());
    world.silent.add(ann);
    save(ann, "x", "new");
    const [{ outcome }] = await Promise.all([ann.sync({ timeoutMs: 5_000 }), world.run(10_000)]);
    expect(takeViolations()).toEqual([expect.stringContaining("confirms a live version")]);
    expect(outcome).toBe("timeout");
  },
);
