/** What the index says after a change of the disk was interrupted at each of its steps, and what keeps a change from starting. */
import { expect, test, vi } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { fail } from "../../../../sim/folders/sim-files.ts";
import { save, treeOf } from "../../../../sim/folders/user.ts";
import { writeReceipt } from "../../../../src/features/files/folders/disk/completion-links.ts";
import type { Task } from "../../../../src/features/files/folders/engine/parts.ts";
import { absent } from "../../../../src/features/files/folders/model/content.ts";
import { during, partsOf } from "./parts-of-test.ts";
import { group } from "./sim-of-test.ts";
import { contentOf, versionOf } from "./versions-of-test.ts";

const kept = ".coterie/history/kept";

const steps: Record<string, (ann: Machine) => void> = {
  link: ({ files }) => files.link("x", kept),
  put: (ann) => save(ann, "x", "new", "by rename"),
  remove: ({ files }) => files.rename("x", kept),
  receipt: ({ files }) => writeReceipt(files, ".coterie/.gitignore", "batch", [true]),
  edit: (ann) => save(ann, "x", "mine", "by rename"),
  recreate: (ann) => save(ann, "x", "old"),
  delete: ({ files }) => files.unlink("x"),
  lock: (ann) => (ann.beforeCall = (call) => void (call === "read" && fail("EBUSY"))),
  /** An earlier release wrote intents without an id. */
  downgrade: ({ running }) => {
    const { id: _id, ...intent } = running!.index.intents.get("x")!;
    running!.index.intents.set("x", intent);
  },
};

/** An intent is `result base`. A base in brackets has no stat data, so the disk may have something else. */
test.each([
  ["new new", "", "old", false],
  ["new new", "link", "old", false],
  ["new new", "downgrade link", "old", false],
  ["new new", "link put", "new", true],
  ["new new", "link put edit", "(old)", true],
  ["new new", "link put lock", "(old)", true],
  ["new new", "link put receipt edit", "(new)", true],
  ["new new", "link put receipt delete", "(new)", true],
  ["- -", "", "old", false],
  ["- -", "remove", "-", true],
  ["- -", "remove edit", "-", true],
  ["- old", "remove recreate", "(old)", true],
])("the intent %j, interrupted after %j, leaves the base %s", async (what, done, base, isKept) => {
  const { ann, world } = await group({ x: "old" });
  const { applier, index } = await partsOf(world, ann);
  const [result, next] = what.split(" ") as [string, string];
  index.intents.set("x", {
    result: contentOf(result),
    base: next === "-" ? undefined : versionOf(next),
    history: kept,
    id: { batch: "batch", index: 0 },
  });
  for (const step of done.split(" ")) steps[step]?.(ann);
  const before = treeOf(ann);
  await during(world, applier.recover());
  const { content = absent, stat } = index.base("x") ?? {};
  expect([content, stat !== undefined]).toMatchObject([
    contentOf(base.replaceAll(/[()]/g, "")),
    /^\w/.test(base),
  ]);
  expect(index.history("x").map(({ file }) => file)).toEqual(isKept ? [kept] : []);
  expect(ann.files.find(kept)?.data).toBe(isKept ? "old" : undefined);
  expect([treeOf(ann), [...index.intents.entries()]]).toEqual([before, []]);
});

/** A restore is about to remove `x`, whose base is settled. */
async function removing() {
  const { ann, world } = await group({ x: "old" });
  const { applier, index, observer } = await partsOf(world, ann);
  index.setTrust("x", index.base("x")!, "settled");
  const look = async (path: string): Promise<Task> => {
    await world.run(5_000);
    const [seen, base] = [(await during(world, observer.observeNow(path)))!, index.base(path)];
    return { path, seen, base, step: "apply", isRestore: true, live: [], winner: absent };
  };
  return { ann, look, apply: (task: Task) => during(world, applier.apply([task])) };
}

test.each(["x", "new"])("a hidden edit keeps the unsent file %s in place", async (path) => {
  const { ann, apply, look } = await removing();
  save(ann, path, "one");
  const task = await look(path);
  ann.files.find(path)!.data = "two";
  await apply(task);
  expect(treeOf(ann)[path]).toBe("two");
  expect(ann.running!.index.base("x")!.isRacy).toBe(path === "x");
  await apply(await look(path));
  expect(treeOf(ann)[path]).toBeUndefined();
});

test("a settled file is removed without being read again", async () => {
  const { ann, apply, look } = await removing();
  const task = await look("x");
  const reads = vi.spyOn(ann.files, "read");
  await apply(task);
  expect([treeOf(ann), reads.mock.calls]).toEqual([{}, []]);
});
