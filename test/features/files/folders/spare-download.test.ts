import { expect, onTestFinished, test, vi } from "vitest";
import { remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { Examiner } from "../../../../src/features/files/folders/engine/examiner.ts";
import { group } from "./sim-of-test.ts";

test("a finished download is dropped if a rename takes its place", async () => {
  const { ann, bob, settle } = await group({ old: "text", other: "stays" });
  const downloads = () => bob.running!.engine.progress.downloads;
  // bob's pass lasts until the download is built and the deletion has arrived, as on a slow disk.
  const pass = Promise.withResolvers<void>();
  const examine = Reflect.get(Examiner.prototype, "examine");
  const spy = vi.spyOn(Examiner.prototype, "examine");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: Examiner, paths) {
    const tasks = await examine.call(this, paths);
    if (tasks.some(({ step }) => step === "apply")) await pass.promise;
    return tasks;
  });
  save(ann, "new", "text");
  await settle();
  remove(ann, "old");
  await settle();
  expect(downloads()).toBe(1);
  pass.resolve();
  await settle();
  expect(treeOf(bob)).toEqual({ new: "text", other: "stays" });
  expect(downloads()).toBe(0);
});
