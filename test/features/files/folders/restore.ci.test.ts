/** `COTERIE_TEST_BUILDS=65b09879` fails the story with real daemons. */
import { mkdirSync, renameSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { readLocalBlocks } from "../../../../src/features/files/folders/engine/local-blocks.ts";
import { folderLimits } from "../../../../src/features/files/folders/limits.ts";
import { hashOf } from "../../../../src/features/files/folders/model/content.ts";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { restoreOn, simulateRestores } from "../../../../sim/folders/restores.ts";
import { move, remove, save, treeOf as simTreeOf } from "../../../../sim/folders/user.ts";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { sharedFolder, treeOf, write } from "../../../../harness/folder-of-test.ts";
import { group } from "./sim-of-test.ts";

const filesIn = (directory: string, count: number, content = (at: number) => `file ${at}`) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`${directory}/${at}`, content(at)]));

test("a deleted directory returns with its duplicates, and a renamed file is named", async () => {
  const { daemons, output } = await namedDaemons(["ann", "bob"], { ann: testedBuild() });
  const pair = { one: daemons.get("ann")!, other: daemons.get("bob")! };
  const files = { "one/LICENSE": "MIT", "two/LICENSE": "MIT", "one/empty": "", "one/old": "text" };
  const { a, equal, both } = await sharedFolder(pair, files);
  mkdirSync(join(a, "one/hollow"));
  renameSync(join(a, "one/old"), join(a, "two/new"));
  await equal();
  const before = treeOf(a);
  rmSync(join(a, "one"), { recursive: true });
  await equal();
  expect(await output("ann", "folder restore", join(a, "one"))).toBe(
    "restored 2 files\nleft out: one/old: it was renamed to two/new\n",
  );
  await both(before);
});

test("a restore to a time brings back later files too, with their dates, and exits with 5 at a gap", async () => {
  const { attempt, daemons } = await namedDaemons(["ann", "bob"]);
  const pair = { one: daemons.get("ann")!, other: daemons.get("bob")! };
  const { a, b, equal, both } = await sharedFolder(pair, { old: "text", "d/x": "x" });
  const date = new Date("2014-05-06T07:08:09Z");
  const scan = (name: string): void => {
    writeFileSync(`${a}.new`, name);
    utimesSync(`${a}.new`, date, date);
    renameSync(`${a}.new`, join(a, name));
  };
  scan("scan.jpg");
  await equal();
  const at = new Date().toISOString();
  scan("today.jpg");
  write(a, { "scan.jpg": "a mistake", kept: "kept" });
  renameSync(join(a, "old"), join(a, "new"));
  await equal();
  rmSync(join(a, "today.jpg"));
  await equal();
  const before = treeOf(a);
  expect(await attempt("ann", `folder restore --at ${at}`, a)).toMatchObject({
    code: 0,
    err: [
      "restored 3 files",
      "stays: new: it was renamed from old, so it exists twice now",
      "stays: kept: it has no version from that time\n",
    ].join("\n"),
  });
  await both({ ...before, old: "text", "scan.jpg": "scan.jpg", "today.jpg": "today.jpg" });
  for (const path of ["scan.jpg", "today.jpg"].flatMap((name) => [join(a, name), join(b, name)]))
    expect(statSync(path).mtime, path).toEqual(date);

  for (const path of ["kept", "d"]) rmSync(join(a, path), { recursive: true });
  write(a, { d: "a file" });
  await equal();
  expect(await attempt("bob", "folder restore", b)).toMatchObject({
    code: 5,
    err: expect.stringContaining("left out: d/x: a file has the name"),
  });
  rmSync(join(b, "new"));
  expect(await attempt("bob", "folder restore --at 1d", b)).toMatchObject({
    code: 5,
    err: expect.stringContaining("incomplete: this node's history does not go back to"),
  });
});

test("seeded restores bring the earlier tree back", async () => {
  const { violations, happened } = await simulateRestores(Number(process.env["PROPERTY_SEED"]));
  expect(violations).toEqual([]);
  expect(happened["restored paths"]! + happened["renames left out of a restore"]!).toBeGreaterThan(
    0,
  );
});

test("undoing a held deletion names the files whose deletion was already sent", async () => {
  const { world, ann, settle, trees } = await group(filesIn("d", 30));
  const before = trees();
  remove(ann, "d/0");
  await settle();
  remove(ann, "d");
  await settle();
  expect(JSON.parse(await restoreOn(world, ann, { path: "d" }))).toMatchObject({
    restored: 29,
    leftOut: [{ path: "d/0", isMissing: true, reason: expect.stringContaining("run this again") }],
  });
  await restoreOn(world, ann, { path: "d" });
  expect(trees()).toEqual(before);
});

test("a path that has changed its kind stays, and what was there is named", async () => {
  const { world, ann, bob, settle, trees } = await group({ "d/x": "x", f: "f" });
  for (const path of ["d", "f"]) remove(ann, path);
  for (const path of ["d", "f/y"]) save(ann, path, "new");
  await settle();
  const before = trees();
  expect(await restoreOn(world, bob, { path: "" })).toMatch(/d\/x.*a file has.*a directory has/);
  expect(trees()).toEqual(before);
});

test("a file that history had no room for is named", async () => {
  const { world, ann, bob } = await group({ "d/large": "x".repeat(200), "d/empty": "" });
  bob.historyCap = 100;
  remove(ann, "d");
  await world.run(26 * 3_600_000);
  expect(JSON.parse(await restoreOn(world, bob, { path: "d" }))).toMatchObject({
    restored: 1,
    failed: [{ path: "d/large" }],
  });
});

test("a deleted directory that exceeds the budget of history is restored after 29 days", async () => {
  const { historyChunks } = folderLimits;
  onTestFinished(() => void Object.assign(folderLimits, { historyChunks }));
  Object.assign(folderLimits, { historyChunks: 2 });
  const { world, ann, bob } = await group(filesIn("d", 3, (at) => `${at}`.repeat(200)));
  const before = simTreeOf(bob);
  remove(ann, "d");
  await world.run(3_600_000);
  for (const machine of [ann, bob]) machine.clockOffsetMs = 29 * 24 * 3_600_000;
  await world.run(2 * 3_600_000);
  expect(JSON.parse(await restoreOn(world, bob, { path: "d" }))).toMatchObject({ failed: [] });
  expect(simTreeOf(bob)).toEqual(before);
});

test("equal files elsewhere do not hide a mass deletion", async () => {
  const { ann, settle } = await group({ ...filesIn("d", 30), ...filesIn("backup", 15) });
  remove(ann, "d");
  await settle();
  expect(ann.running!.engine.progress.heldDeletions).toBe(30);
});

test("renaming many equal files is no mass deletion", async () => {
  const { ann, bob, settle } = await group(filesIn("d", 40, () => "same"));
  for (let at = 0; at < 40; at++) move(ann, `d/${at}`, `d/renamed ${at}`);
  await settle();
  expect(simTreeOf(bob)).toEqual(simTreeOf(ann));
});

test("a reader gets a file whose later copies are all in history", async () => {
  const { world, ann, bob, carl, settle, meet } = await group({}, {}, {}, { mayWrite: false });
  carl.side = 1;
  save(ann, "first", "same");
  await settle();
  for (const path of Object.keys(filesIn("d", 10))) save(ann, path, "same");
  await settle();
  remove(bob, "d");
  await settle();
  world.silent.add(bob);
  await meet();
  expect(simTreeOf(carl)).toEqual({ first: "same" });
});

test.each([
  ["deleted", (machine: Machine) => remove(machine, "x")],
  ["replaced", (machine: Machine) => save(machine, "x", "new")],
  ["renamed", (machine: Machine) => move(machine, "x", "y")],
])("a member serves a file that is being %s at that moment", async (_, change) => {
  const { ann, bob, settle } = await group({ x: "old" });
  const reads: Promise<(Uint8Array | undefined)[]>[] = [];
  const read = (): unknown => reads.push(readLocalBlocks(bob.running!, [hashOf("old")], "writer"));
  // The engine has yet to record this change when the read is queued behind it.
  bob.beforeCall = (call, paths) => void (call === "rename" && paths.includes("x") && read());
  change(ann);
  await settle();
  const blocks = (await Promise.all(reads)).flat();
  expect(blocks.map((bytes) => bytes && Buffer.from(bytes).toString())).toEqual(["old"]);
});

test("a restore succeeds while the other member is still applying the deletion", async () => {
  expect((await simulateRestores(33000120)).violations).toEqual([]);
});
