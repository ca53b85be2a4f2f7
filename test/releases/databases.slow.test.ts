/** SQLite databases in a folder that 0.8.0, which sends their side files, shares or has shared. */
import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, test } from "vitest";
import { commit, create, namesIn, rowsIn } from "../features/files/folders/databases-of-test.ts";
import { joinFolder, settled, treeOf } from "../features/files/folders/folder-of-test.ts";
import { daemonOfTest } from "../support/daemon-of-test.ts";
import { root } from "../support/daemon-process.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { buildRelease, lastRelease } from "./build.ts";

const old = buildRelease(lastRelease);
const withSideFiles = ["app.db", "app.db-shm", "app.db-wal"];

/** ann runs 0.8.0, and has a database open with one commit in its log when bob joins. */
async function openOnOldRelease(bobsBuild: string) {
  const group = await namedDaemons(["ann", "bob"], { ann: old, bob: bobsBuild });
  const [ann, bob] = [group.daemons.get("ann")!, group.daemons.get("bob")!];
  const [a, b] = [join(group.folder, "a"), join(group.folder, "b")];
  mkdirSync(a);
  create(join(a, "app.db"));
  const database = new DatabaseSync(join(a, "app.db"));
  commit(database, "ann 1");
  await ann.client.request("POST /v1/folders/{name}", { name: "data", json: { path: a } });
  await expect.poll(async () => (await settled(ann, "data")).files, soon).toBe(3);
  await joinFolder(bob, "data", b);
  const upgrade = async (name: string) => {
    await group.stop(name);
    return daemonOfTest({ dataDir: join(group.folder, name) });
  };
  return { ...group, a, b, bob, database, upgrade };
}

test("a member takes no side file of 0.8.0, and does not replace its open database", async () => {
  const { a, b, bob, database, untilPrints } = await openOnOldRelease(root);
  await untilPrints("bob", "status", /app\.db: not in sync, since a member with an earlier/);
  await settled(bob, "data");
  expect(namesIn(b)).toEqual(["app.db"]);
  const own = new DatabaseSync(join(b, "app.db"));
  commit(own, "bob");
  own.close();
  await untilPrints("bob", "folder status data", /only here.*app\.db/s);
  commit(database, "ann 2");
  database.close();
  await expect.poll(() => namesIn(a), soon).toEqual(["app.conflict.db", "app.db"]);
  await expect.poll(() => treeOf(b), soon).toEqual(treeOf(a));
  expect(rowsIn(a)).toEqual(["ann 1", "ann 2", "bob"]);
});

test.each([false, true])(
  "side files from before an upgrade go when their database is closed (also open elsewhere: %s)",
  async (isOpenOnBoth) => {
    const { a, b, bob: before, database, upgrade } = await openOnOldRelease(old);
    await expect.poll(() => namesIn(b), soon).toEqual(withSideFiles);
    await settled(before, "data");
    const [ann, bob] = [await upgrade("ann"), await upgrade("bob")];
    const own = isOpenOnBoth ? new DatabaseSync(join(b, "app.db")) : undefined;
    own?.exec("select * from rows");
    commit(database, "ann 2");
    database.close();
    if (own !== undefined) {
      await expect.poll(async () => (await settled(ann, "data")).files, soon).toBe(1);
      await expect
        .poll(async () => (await settled(bob, "data")).problemList.map(({ path }) => path), soon)
        .toEqual(["app.db", "app.db-wal"]);
      expect(existsSync(join(b, "app.db-wal"))).toBe(true);
      commit(own, "bob");
      own.close();
    }
    const names = [...(own ? ["app.conflict.db"] : []), "app.db"];
    await expect.poll(() => [namesIn(a), namesIn(b)], soon).toEqual([names, names]);
    await expect.poll(() => treeOf(b), soon).toEqual(treeOf(a));
    expect(rowsIn(b)).toEqual(["ann 1", "ann 2", ...(own ? ["bob"] : [])]);
  },
);
