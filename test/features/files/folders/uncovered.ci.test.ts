/** Ignored files stay on their machine when a rename takes them out of their pattern's reach. */
import { describe, expect, test } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { move, remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import {
  folderTables,
  JsonTable,
} from "../../../../src/features/files/folders/store/json-table.ts";
import { RenameRows } from "../../../../src/features/files/folders/store/rename-rows.ts";
import { group, problemsOf } from "./sim-of-test.ts";

const secretsOf = (machine: Machine) =>
  Object.entries(treeOf(machine)).flatMap(([path, data]) => (data === "secret" ? path : []));
const job = { ".coterieignore": "job/private/", "job/cv": "cv", "job/private/pay": "secret" };

describe.each(["running", "stopped"])("while the engine is %s", (state) => {
  test.each([
    ["job/private/", "job/private/pay", "job", "old"],
    ["job/pay", "job/pay", "job", "old"],
    ["job/*.tmp", "job/a.tmp", "job", "old"],
    ["**/job/**/*.key", "a/job/b/c.key", "a/job/b", "a/b"],
    ["a/job/private", "a/job/private/pay", "a", "b"],
    ["job/private/", "job/private/pay", "job", "archive/2020/job"],
    ["private/", "private/pay", "private", "mine"],
    ["/pay", "pay", "pay", "d/pay"],
    [".env", ".env", ".env", ".env.old"],
  ])("%s holds %s after mv %s %s", async (pattern, path, from, to) => {
    const { world, ann, bob, settle } = await group({
      ".coterieignore": pattern,
      [path]: "secret",
    });
    if (state === "stopped") ann.crash("power");
    move(ann, from, to);
    if (state === "stopped") world.start(ann);
    await settle();
    ann.crash("power");
    world.start(ann);
    await settle();
    const moved = path.replace(from, to);
    expect(secretsOf(bob)).toEqual([]);
    expect(problemsOf(ann)[moved]).toContain(`ignored as ${path}`);
    await Promise.all([ann.running!.engine.confirm({ unignored: true }), settle()]);
    expect([secretsOf(bob), problemsOf(ann)]).toEqual([[moved], {}]);
  });
});

test("a hold outlasts saves, time and further renames, and ends with a new pattern", async () => {
  const { world, ann, bob, settle } = await group(job);
  move(ann, "job", "old");
  await world.run(3 * folderLimits.placeCheckMs);
  save(ann, "old/private/pay", "secret", "by rename");
  move(ann, "old", "older");
  await settle();
  expect(Object.keys(treeOf(bob))).toEqual([".coterieignore", "older", "older/cv"]);
  expect(Object.keys(problemsOf(ann))).toEqual(["older/private", "older/private/pay"]);
  save(ann, ".coterieignore", "older/private/");
  await settle();
  expect([secretsOf(bob), problemsOf(ann)]).toEqual([[], {}]);
});

test("a hold outlasts an editor that renames the file to its backup", async () => {
  const { ann, bob, settle } = await group({ ".coterieignore": "job/pay", "job/pay": "old" });
  move(ann, "job", "old");
  await settle();
  move(ann, "old/pay", "old/pay~");
  save(ann, "old/pay", "secret");
  await settle();
  ann.running!.engine.rescan();
  await settle();
  expect(secretsOf(bob)).toEqual([]);
});

test("renaming it back ends the hold", async () => {
  const { ann, bob, settle } = await group(job);
  move(ann, "job", "old");
  await settle();
  move(ann, "old", "job");
  await settle();
  expect([secretsOf(bob), problemsOf(ann)]).toEqual([[], {}]);
});

test("a file that was never seen is held too, in a directory that was received", async () => {
  const { ann, bob, settle } = await group(job);
  save(bob, "job/private/own", "secret");
  move(bob, "job", "old");
  await settle();
  expect([secretsOf(ann), secretsOf(bob)]).toEqual([["job/private/pay"], ["old/private/own"]]);
  expect(problemsOf(ann)).toEqual({});
});

test("another member's edit of the pattern ends no hold", async () => {
  const { ann, bob, settle } = await group(job);
  move(ann, "job", "old");
  await settle();
  save(bob, ".coterieignore", "other");
  await settle();
  expect(secretsOf(bob)).toEqual([]);
});

test("another member's rename of the directory and the pattern sends nothing", async () => {
  const { ann, bob, settle } = await group(job);
  move(bob, "job", "old");
  save(bob, ".coterieignore", "old/private/");
  await settle();
  expect([secretsOf(bob), treeOf(ann)["old/cv"]]).toEqual([[], "cv"]);
});

const metaOf = (machine: Machine) => new JsonTable(machine.running!.index.store, folderTables.meta);

test("a rename during an upgrade is noticed", async () => {
  const { world, ann, bob, settle } = await group(job);
  for (const [key] of Array.from(metaOf(ann).entries("inode\0"))) metaOf(ann).set(key, undefined);
  ann.crash("kill");
  move(ann, "job", "old");
  world.start(ann);
  await settle();
  expect([secretsOf(bob), treeOf(bob)["old/cv"]]).toEqual([[], "cv"]);
});

test("what was deleted is forgotten", async () => {
  const { world, ann, settle } = await group(job);
  move(ann, "job", "old");
  await settle();
  remove(ann, "old");
  await world.run(3 * folderLimits.placeCheckMs);
  const rows = new RenameRows(ann.running!.index.store);
  const paths = Array.from(rows.places(), ([, { path }]) => path);
  expect([paths, [...rows.moves()], problemsOf(ann)]).toEqual([[".coterie"], [], {}]);
});

test.each([
  ["", "Unconfirmed 1.crdownload"],
  ["", ".goutputstream-X1"],
  ["*.part", "x7Yz.pdf.part"],
  ["*.tmp", "~WRD1.tmp"],
  ["tmp*", "tmpk3x9"],
  ["*.!qB", "a.pdf.!qB"],
  [".*", ".a.pdf.Gx81"],
  ["incomplete/*", "incomplete/a.pdf"],
  ["queue/", "queue/a.pdf"],
])("with %j, %s is sent once it is renamed into place", async (pattern, path) => {
  const { ann, bob, settle } = await group({ ".coterieignore": pattern, [path]: "done" });
  move(ann, path, "a.pdf");
  await settle();
  expect([treeOf(bob)["a.pdf"], problemsOf(ann)]).toEqual(["done", {}]);
});
