/** Files with the names and first bytes of SQLite's, in virtual time. databases.ci.test.ts has real ones. */
import { expect, test, vi } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { move, remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { databaseReasons } from "../../../../src/features/files/folders/model/databases.ts";
import { rotGroup } from "./rot-of-test.ts";
import { problemsOf } from "./sim-of-test.ts";

const { open, openElsewhere } = databaseReasons;
const pages = (text: string): string => `SQLite format 3\0${text}`.padEnd(512);
const [log, index, journal] = ["7\x7f\x06\x82", "\x18\xe2-\0", "\xd9\xd5\x05\xf9 \xa1c\xd7"];
const saveAll = (machine: Machine, files: Record<string, string>): void =>
  Object.entries(files).forEach(([path, data]) => save(machine, path, data));

test.each([
  [{ "db-wal": log, "db-shm": index }, false, false, ["db", "db-wal"]],
  [{ "db-wal": "", "db-shm": index }, true, false, []],
  [{ "db-journal": journal }, false, false, ["db", "db-journal"]],
  [{ "db-journal": "\0\0" }, true, true, []],
  [{ "db-shm": index }, true, true, []],
])("beside %j, a database is sent: %s, and replaced: %s", async (sides, sends, takes, named) => {
  const { ann, bob, settle, sync, trees } = await rotGroup({ db: pages("1") });
  saveAll(ann, { ...sides, db: pages("2") });
  await settle();
  expect(treeOf(bob)).toEqual({ db: pages(sends ? "2" : "1") });
  expect(Object.keys(problemsOf(ann)).toSorted()).toEqual(named);
  if (sends) expect(await sync(ann)).toBe("synced");
  save(bob, "db", pages("3"));
  await settle();
  expect(treeOf(ann)).toEqual({ ...sides, db: pages(takes ? "3" : "2") });
  await settle();
  await settle();
  for (const path of Object.keys(sides)) remove(ann, path);
  await settle();
  expect(Object.values(trees()[0]!)).toContain(pages("3"));
  expect([trees()[0], problemsOf(ann)]).toEqual([trees()[1], {}]);
});

test.each([
  ["deletion", (machine: Machine) => remove(machine, "db")],
  ["rename", (machine: Machine) => move(machine, "db", "new")],
])("a %s waits for an encrypted database to be closed", async (_, change) => {
  const { ann, bob, settle, trees } = await rotGroup({ db: "?".repeat(512) });
  save(ann, "db-wal", log);
  change(bob);
  await settle();
  expect([ann.files.find("db") !== undefined, problemsOf(ann)["db"]]).toEqual([true, open]);
  remove(ann, "db-wal");
  await settle();
  expect(trees()[0]).toEqual(trees()[1]);
});

test.each([
  [log, false],
  ["", true],
])("a new database is put beside the log %j without a database: %s", async (left, isPut) => {
  const { ann, bob, settle } = await rotGroup({});
  saveAll(bob, { "db-wal": left, "db-shm": index });
  save(ann, "db", pages("1"));
  await settle();
  expect([treeOf(ann), "db" in treeOf(bob)]).toEqual([{ db: pages("1") }, isPut]);
});

const opened = { db: pages("1"), "db-wal": log, "db-shm": index };

/** Makes the machine send side files, as an earlier release does, until its next start. */
function asEarlierRelease({ running }: Machine): void {
  vi.spyOn(running!.disk, "databases").mockResolvedValue([]);
}

/** ann has sent an open database, and bob has all its files from before his upgrade. */
async function upgraded() {
  const all = await rotGroup({});
  const { ann, bob, restart, settle } = all;
  asEarlierRelease(ann);
  saveAll(ann, opened);
  await settle();
  asEarlierRelease(bob);
  saveAll(bob, opened);
  await settle();
  await restart(bob);
  return all;
}

test.each([false, true])("a received log is deleted unless opened here: %s", async (isOpened) => {
  const { ann, bob, settle } = await upgraded();
  if (isOpened) save(bob, "db-shm", `${index}2`);
  for (const path of ["db-wal", "db-shm"]) remove(ann, path);
  await settle();
  expect(["db-wal" in treeOf(bob), problemsOf(bob)]).toEqual([
    isOpened,
    isOpened ? { "db-wal": open } : {},
  ]);
});

test("a received log is not updated", async () => {
  const { ann, bob, settle } = await upgraded();
  save(ann, "db-wal", `${log}2`);
  await settle();
  expect([treeOf(bob), problemsOf(bob)]).toEqual([opened, { "db-wal": openElsewhere }]);
});

test("a log that was sent from here stays when another member deletes it", async () => {
  const { ann, bob, restart, settle } = await upgraded();
  await restart(ann);
  for (const path of ["db-wal", "db-shm"]) remove(bob, path);
  await settle();
  expect([treeOf(ann), problemsOf(ann)]).toEqual([opened, { "db-wal": open }]);
});

test("a log that arrives before its database is refused, unless it is a conflict copy", async () => {
  const { ann, bob, settle } = await rotGroup({});
  const copy = { "a.conflict-0123abcd.db-wal": log };
  asEarlierRelease(ann);
  saveAll(ann, { "db-wal": log, ...copy });
  await settle();
  expect([treeOf(bob), problemsOf(bob)]).toEqual([copy, { "db-wal": openElsewhere }]);
});

test("a database waits while the folder has its log, which keep can drop", async () => {
  const { ann, bob, settle, world } = await rotGroup({});
  asEarlierRelease(ann);
  saveAll(ann, opened);
  await settle();
  expect(treeOf(bob)).toEqual({ db: pages("1") });
  save(bob, "db", pages("2"));
  await settle();
  expect([treeOf(ann), problemsOf(bob)["db"]]).toEqual([opened, openElsewhere]);
  await world.during(ann.stop());
  for (const path of ["db-wal", "db-shm"]) await world.during(bob.running!.engine.keep(path));
  await settle();
  expect(problemsOf(bob)).toEqual({});
});
