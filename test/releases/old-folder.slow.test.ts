/** A folder of 0.8.0, which sent the side files of SQLite's databases, and did not read `.gitignore`. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, onTestFinished, test, type TestContext } from "vitest";
import { commit, create, namesIn, rowsIn } from "../features/files/folders/databases-of-test.ts";
import { settled, treeOf, write } from "../../harness/folder-of-test.ts";
import { joining } from "../../harness/daemon-pair.ts";
import { newLaptops, switchOn } from "../support/laptops.ts";
import { soon } from "../support/named-daemons.ts";
import { filesOf, oldLaptops } from "./old-laptops.ts";

const firstPort = 17_981;

/** Ann's database had one commit in its log, and Bob has received its side files. */
async function upgradedPair(context: TestContext) {
  const pair = await oldLaptops(context, {
    name: "folder",
    release: "fb7b96ea",
    firstPort,
    members: ["ann", "bob"],
    async write([ann, bob]) {
      write(filesOf(ann), { ".gitignore": ".env\n" });
      create(join(filesOf(ann), "app.db"));
      const database = new DatabaseSync(join(filesOf(ann), "app.db"));
      onTestFinished(() => database.close());
      commit(database, "ann 1");
      await ann.run("folder add --name data", filesOf(ann));
      await expect.poll(async () => (await bob.attempt("folder ls")).out, soon).toContain("data");
      await bob.run("folder join data", filesOf(bob));
      await expect.poll(() => namesIn(filesOf(bob)), soon).toContain("app.db-wal");
      await bob.run("sync --folder data");
    },
  });
  await switchOn(0, ...pair);
  for (const laptop of pair) {
    await laptop.run("folder join data", filesOf(laptop));
    await settled(laptop.daemon, "data");
  }
  const [ann, bob] = pair;
  return { ann, bob, a: filesOf(ann), b: filesOf(bob) };
}

test("it keeps sending what .gitignore names", async (context) => {
  const { a, b } = await upgradedPair(context);
  write(a, { ".env": "shared" });
  await expect.poll(() => treeOf(b)[".env"], soon).toBe("shared");
});

test("a new member takes no side file, and does not replace the open database", async (context) => {
  const { a, ann } = await upgradedPair(context);
  const database = new DatabaseSync(join(a, "app.db"));
  commit(database, "ann 2");
  const [carl] = await newLaptops(context, ["carl"], firstPort + 2);
  const c = filesOf(carl);
  const status = async (line: string) => (await carl.attempt(line)).out;
  await carl.start(0, await joining(ann.daemon));
  await expect.poll(() => status("folder ls"), soon).toContain("data");
  await carl.run("folder join data", c);
  await expect
    .poll(() => status("status"), soon)
    .toMatch(/app\.db: not in sync, since a member with an earlier/);
  await settled(carl.daemon, "data");
  expect(namesIn(c)).toEqual([".gitignore", "app.db"]);
  const own = new DatabaseSync(join(c, "app.db"));
  commit(own, "carl");
  own.close();
  await expect.poll(() => status("folder status data"), soon).toMatch(/only here.*app\.db/s);
  database.close();
  await expect.poll(() => namesIn(a), soon).toEqual([".gitignore", "app.conflict.db", "app.db"]);
  await expect.poll(() => treeOf(c), soon).toEqual(treeOf(a));
  expect(rowsIn(a)).toEqual(["ann 1", "ann 2", "carl"]);
});

test("the side files go once their database has been closed everywhere, and no commit is lost", async (context) => {
  const { a, ann, b, bob } = await upgradedPair(context);
  expect(namesIn(b)).toEqual([".gitignore", "app.db", "app.db-shm", "app.db-wal"]);
  const own = new DatabaseSync(join(b, "app.db"));
  own.exec("select * from rows");
  const database = new DatabaseSync(join(a, "app.db"));
  commit(database, "ann 2");
  database.close();
  await expect.poll(async () => (await settled(ann.daemon, "data")).files, soon).toBe(2);
  const problems = async () => (await settled(bob.daemon, "data")).problemList;
  await expect.poll(problems, soon).toMatchObject([{ path: "app.db" }, { path: "app.db-wal" }]);
  expect(existsSync(join(b, "app.db-wal"))).toBe(true);
  commit(own, "bob");
  own.close();
  const names = [".gitignore", "app.conflict.db", "app.db"];
  await expect.poll(() => [namesIn(a), namesIn(b)], soon).toEqual([names, names]);
  await expect.poll(() => treeOf(b), soon).toEqual(treeOf(a));
  expect(rowsIn(b)).toEqual(["ann 1", "ann 2", "bob"]);
});
