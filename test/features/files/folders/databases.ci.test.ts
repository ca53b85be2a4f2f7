/** Real SQLite databases in the folders of real daemons. */
import fs from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, test } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { commit, create, namesIn, rowsIn } from "./databases-of-test.ts";
import { detailsOf, settled, sharedFolder, treeOf } from "../../../../harness/folder-of-test.ts";

async function pair(files: Record<string, string> = {}) {
  const group = await namedDaemons(["ann", "bob"], { ann: testedBuild(), bob: testedBuild() });
  const [one, other] = [group.daemons.get("ann")!, group.daemons.get("bob")!];
  const shared = await sharedFolder({ one, other }, files);
  create(join(shared.a, "app.db"));
  await shared.equal();
  const sync = (timeout = "50s") =>
    runPiped(["sync", "--folder", shared.name, "--timeout", timeout], one.info.dataDir);
  return { ...group, ...shared, one, other, sync };
}

test("two members that commit to one open database lose no commit", async () => {
  const { a, b, equal, name, one, other, output, sync } = await pair();
  const [anns, bobs] = [a, b].map((root) => new DatabaseSync(join(root, "app.db")));
  for (const round of [1, 2]) {
    commit(anns!, `ann ${round}`);
    commit(bobs!, `bob ${round}`);
    await Promise.all([settled(one, name), settled(other, name)]);
  }
  const open = /app\.db: .*a program has this database open/;
  expect(await output("ann", `folder status ${name}`)).toMatch(open);
  const { code, out, err } = await sync("3s");
  expect([code, out + err]).toEqual([4, expect.stringMatching(/app\.db.*database open/s)]);

  anns!.close();
  await expect
    .poll(async () => (await detailsOf(other, name)).problemList.map(({ path }) => path), soon)
    .toContain("app.db");
  commit(bobs!, "bob 3");
  bobs!.close();
  await expect.poll(() => namesIn(a), soon).toEqual(["app.conflict.db", "app.db"]);
  await equal();
  expect(rowsIn(a)).toEqual(["ann 1", "ann 2", "bob 1", "bob 2", "bob 3"]);
  expect((await sync()).code).toBe(0);
});

test("a database that is only read is sent, but neither replaced nor deleted", async () => {
  const { a, b, name, one, other, output, sync, untilPrints } = await pair();
  const reader = new DatabaseSync(join(a, "app.db"));
  reader.exec("select * from rows");
  expect((await sync()).code).toBe(0);
  await settled(one, name);
  expect(await output("ann", "status")).not.toContain("app.db");
  expect(namesIn(b)).toEqual(["app.db"]);

  fs.renameSync(join(b, "app.db"), join(b, "new.db"));
  await settled(other, name);
  await untilPrints("ann", "status", /app\.db.*: not in sync, since a program has this database/);
  commit(reader, "late");
  reader.close();
  await expect.poll(() => namesIn(b), soon).toEqual(["app.db", "new.db"]);
  expect(rowsIn(b)).toEqual(["late"]);
});

test.each(["wal", "delete"])(
  "a crash in the journal mode %s holds the database until it is opened again",
  async (mode) => {
    const { a, b, equal, folder, sync } = await pair();
    const source = join(folder, "app.db");
    create(source, mode);
    using database = new DatabaseSync(source);
    commit(database, "committed");
    // A transaction that exceeds the cache writes to the files before it commits.
    database.exec("pragma cache_size = 1; begin; insert into rows values (zeroblob(200000))");
    const before = treeOf(b);
    for (const file of fs.readdirSync(folder).toSorted().toReversed())
      if (file.startsWith("app.db")) fs.copyFileSync(join(folder, file), join(a, file));
    expect((await sync("3s")).code).toBe(4);
    expect(treeOf(b)).toEqual(before);

    expect(rowsIn(a)).toEqual(["committed"]);
    expect((await sync()).code).toBe(0);
    await equal();
    expect([namesIn(b), rowsIn(b)]).toEqual([["app.db"], ["committed"]]);
  },
);

test("other files with such names are synchronized", async () => {
  const files = { sea: "x".repeat(512), "sea-wal": "1", "sea-shm": "2", "my-journal": "3" };
  const { a, b, equal, sync } = await pair(files);
  fs.writeFileSync(join(b, "sea"), "y".repeat(512));
  fs.writeFileSync(join(b, "sea-wal"), "4");
  await expect.poll(() => treeOf(a), soon).toMatchObject({ sea: "y".repeat(512), "sea-wal": "4" });
  await equal();
  expect((await sync()).code).toBe(0);
});

test("the log of an ignored database is not sent, and fails no sync", async () => {
  const { a, b, one, name, output, sync } = await pair({ ".coterieignore": "own.db\n" });
  create(join(a, "own.db"));
  using database = new DatabaseSync(join(a, "own.db"));
  commit(database, "secret");
  expect((await sync()).code).toBe(0);
  await settled(one, name);
  expect(await output("ann", "status")).not.toContain("own.db");
  expect(namesIn(b)).toEqual([".coterieignore", "app.db"]);
});
