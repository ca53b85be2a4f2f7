import { hash } from "node:crypto";
import { describe, expect, test } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { move, remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { planRestore } from "../../../../src/features/files/folders/restore-plan.ts";
import { group, notifyInOrder } from "./sim-of-test.ts";

type Change = (machine: Machine, path: string) => void;

const paths = Array.from({ length: 40 }, (_, at) => `d/f${at}`);
const files = Object.fromEntries(paths.map((path) => [path, `the contents of ${path}`]));
const noise = (seed: string) => hash("sha512", seed, "buffer").toString("latin1");
const replaceBy =
  (rename: (path: string) => string): Change =>
  (machine, path) => {
    save(machine, rename(path), `other bytes for ${path}`);
    remove(machine, path);
  };

describe.each<[string, Change]>([
  ["replacing all files by *.locked", replaceBy((path) => `${path}.locked`)],
  ["emptying all files", (ann, path) => save(ann, path, "")],
  ["cutting all files to one byte", (ann, path) => save(ann, path, "t")],
  ["encrypting all files in place", (ann, path) => save(ann, path, noise(path))],
  ["filling all files with zeros", (ann, path) => save(ann, path, "\0".repeat(20))],
])("%s", (_what, damage) => {
  test("waits through a restart, and `restore` undoes it", async () => {
    const { world, ann, bob, settle, trees } = await group(files);
    for (const path of paths) notifyInOrder(world, () => damage(ann, path));
    await world.run(900_000);
    ann.crash("kill");
    world.start(ann);
    await settle();
    const { engine, index } = ann.running!;
    expect([engine.progress.heldDeletions, treeOf(bob)]).toEqual([40, { ...files, d: "/" }]);
    engine.restores.add((await planRestore(index, engine.missing, { path: "" })).versions);
    await settle();
    expect([engine.heldPaths.size, ...trees()]).toMatchObject([0, files, files]);
  });

  test("in slow steps stops at half of them, until it is confirmed", async () => {
    const { world, ann, bob, settle } = await group(files);
    for (const [at, path] of paths.entries()) {
      damage(ann, path);
      if (at % 10 === 9) await world.run(3_000);
    }
    await settle();
    expect(paths.filter((path) => treeOf(bob)[path] === files[path])).toHaveLength(20);
    await Promise.all([ann.running!.engine.confirm(), settle()]);
    expect(treeOf(bob)).toEqual(treeOf(ann));
  });
});

test.each<[string, Change]>([
  ["reformatting all files", (ann, path) => save(ann, path, path, "by rename")],
  ["renaming all files", (ann, path) => move(ann, path, `${path}.txt`)],
  ["moving and editing all files", replaceBy((path) => `e/${path}`)],
  ["emptying a few files", (ann, path) => save(ann, path, path.endsWith("0") ? "" : path)],
])("%s is not held", async (_what, change) => {
  const { ann, bob, settle } = await group(files);
  for (const path of paths) change(ann, path);
  await settle();
  expect(treeOf(bob)).toEqual(treeOf(ann));
});

test.each([
  ["editing photos", "\xff\xd8\xff", "\xff\xd8\xff", 0],
  ["encrypting photos", "\xff\xd8\xff", "", 40],
  ["changing the key of encrypted files", "", "", 0],
  ["wiping encrypted files", "", "\0".repeat(512), 40],
])("%s that were received is judged by what they were", async (_what, before, after, held) => {
  const { bob, settle } = await group(
    Object.fromEntries(paths.map((path) => [path, before + noise(path)])),
  );
  for (const path of paths) save(bob, path, after + noise(`new ${path}`));
  await settle();
  expect(bob.running!.engine.progress.heldDeletions).toBe(held);
});

test.each([
  [{ deletions: true }, []],
  [{ unignored: true }, [".env", "d/f0"]],
  [{ rejoin: true }, ["d/f0"]],
  [{}, [".env"]],
])("confirming %j leaves the others with %j", async (answers, left) => {
  const { ann, bob, settle } = await group({ ...files, ".coterieignore": ".env", ".env": "s" });
  remove(bob, ".coterieignore");
  remove(ann, "d");
  await settle();
  await Promise.all([ann.running!.engine.confirm(answers), settle()]);
  expect([".env", "d/f0"].filter((path) => path in treeOf(bob))).toEqual(left);
});
