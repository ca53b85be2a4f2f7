/** The modification times of restored files, on simulated machines. */
import { expect, test, vi } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { restoreOn } from "../../../../sim/folders/restores.ts";
import { remove, save } from "../../../../sim/folders/user.ts";
import { group, withoutTags } from "./sim-of-test.ts";

const dated = Date.UTC(2014, 4, 6);
const path = "d/e/scan";
const timeOn = ({ files }: Machine): number => files.find(path)!.mtimeMs;

/** All three have the file from 2014. */
async function withScan(others: Record<string, string> = {}) {
  const all = await group(others, {}, {}, {});
  save(all.ann, path, "first");
  all.ann.files.find(path)!.mtimeMs = dated;
  await all.settle();
  const times = (): number[] => [all.ann, all.bob, all.carl].map(timeOn);
  return { ...all, times };
}

const mistakes = {
  deleted: (machine: Machine) => remove(machine, path),
  overwritten: (machine: Machine) => save(machine, path, "a mistake"),
};

test.each([
  ["deleted", "ann"],
  ["deleted", "bob"],
  ["overwritten", "ann"],
  ["overwritten", "bob"],
] as const)("a file that ann has %s and %s restores has its time everywhere", async (how, who) => {
  const all = await withScan();
  mistakes[how](all.ann);
  await all.settle();
  await restoreOn(all.world, all[who], { path });
  expect(all.times()).toEqual([dated, dated, dated]);
});

test("a restore on a disk that refuses times gives the others the old time", async () => {
  const { world, ann, bob, carl, settle } = await withScan();
  mistakes.overwritten(ann);
  await settle();
  const refused = vi.spyOn(bob.files, "setMtime").mockImplementation(() => {
    throw Object.assign(new Error("operation not permitted"), { code: "EPERM" });
  });
  await restoreOn(world, bob, { path });
  expect(refused).toHaveBeenCalled();
  expect([ann, carl].map(timeOn)).toEqual([dated, dated]);
});

test("a file that arrived as an update returns with its author's time", async () => {
  const { world, ann, bob, carl, apart, settle, times } = await withScan();
  await apart(() => save(ann, path, "second"));
  const edited = timeOn(ann);
  expect(timeOn(bob)).toBeGreaterThan(edited + 1_000);
  remove(carl, path);
  await settle();
  await restoreOn(world, bob, { path });
  expect(times()).toEqual(Array(3).fill(Math.floor(edited)));
});

test.each(["Makefile", "d/Cargo.toml"])(
  "below %s, other content is newer than all that was built",
  async (name) => {
    const { world, ann, bob, settle, times } = await withScan({ [name]: "" });
    remove(ann, path);
    await settle();
    await restoreOn(world, bob, { path });
    expect(times()).toEqual([dated, dated, dated]);
    save(ann, path, "a mistake");
    await settle();
    let builtMs = ann.wallMs();
    await restoreOn(world, bob, { path });
    expect(Math.min(...times())).toBeGreaterThanOrEqual(builtMs);
    builtMs = ann.wallMs();
    save(ann, path, "a copy that keeps its time");
    ann.files.find(path)!.mtimeMs = dated;
    await settle();
    expect(timeOn(bob)).toBeGreaterThanOrEqual(builtMs);
  },
);

test("an edit that was made apart beats the restore, and both versions stay", async () => {
  const { world, ann, bob, carl, meet, settle, trees } = await withScan();
  save(ann, path, "a mistake");
  await settle();
  carl.side = 1;
  save(carl, path, "work");
  await restoreOn(world, bob, { path });
  await meet();
  for (const tree of trees())
    expect(withoutTags(tree)).toMatchObject({ [path]: "work", [`${path}.conflict`]: "first" });
});

test("a restored file does not lose to an absent member's version that had lost before", async () => {
  const { world, ann, bob, carl, meet, settle, trees } = await withScan();
  carl.side = 1;
  save(carl, path, "loser");
  await settle();
  save(ann, path, "a mistake");
  await settle();
  void carl.running!.engine.stop();
  await meet();
  expect(bob.running!.index.conflicts.get(path)).toBe("loser");
  await restoreOn(world, bob, { path });
  for (const tree of trees().slice(0, 2)) expect(tree[path]).toBe("first");
});
