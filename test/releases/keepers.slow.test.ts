/** A holder on 0.7.0, which knows no keepers, in a network that has one. */
import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { treeOf, write } from "../features/folders/folder-of-test.ts";
import { keeperGroup } from "../features/keepers/group.ts";
import { coterieJson } from "../support/coterie-command.ts";
import { soon } from "../support/named-daemons.ts";
import { buildRelease } from "./build.ts";

test("a holder on 0.7.0 keeps working, and its data reaches the keeper through another holder", async () => {
  const build = buildRelease("8e77fefe");
  const group = await keeperGroup(["ann", "old", "bob"], { old: build });
  const { daemons, notesOf, run, start, stop, untilPrints } = group;
  const { dataDir } = daemons.get("old")!.info;
  const onOld = <T>(line: string, ...paths: string[]): Promise<T> =>
    coterieJson<T>([...line.split(" "), ...paths], { build, dataDir });
  await stop("bob");
  write(notesOf("ann"), { "from ann": "new" });
  await run("ann", "folder add --name notes --write all", notesOf("ann"));
  await run("ann", "namespace create @pay --write all");
  for (const name of ["notes", "@pay"]) await run("ann", `keeper add ${name} vps`);
  await run("ann", "sync --with old -n sys");

  await onOld("folder join notes", notesOf("old"));
  await onOld("namespace join @pay");
  await expect.poll(() => treeOf(notesOf("old")), soon).toEqual({ "from ann": "new" });
  write(notesOf("old"), { "旧/文件": "from 0.7.0", large: randomBytes(3_000_000) });
  await onOld("kv put -n @pay salary 7");
  await onOld("sync --with ann");
  await run("ann", "sync --with vps");
  await Promise.all([stop("ann"), stop("old")]);

  await start("bob");
  await untilPrints("bob", "keeper ls", /@pay[^]*notes/);
  await run("bob", "folder join notes", notesOf("bob"));
  await run("bob", "namespace join @pay");
  await expect.poll(() => treeOf(notesOf("bob")), soon).toEqual(treeOf(notesOf("old")));
  await untilPrints("bob", "kv get -n @pay salary", /^7/);

  // Bob's copy was filled by the keeper alone, and the old release accepts it as a holder's.
  write(notesOf("bob"), { "from bob": "later" });
  await start("old");
  await expect.poll(() => treeOf(notesOf("old")), soon).toHaveProperty(["from bob"], "later");
  await onOld("sync --with bob");
  await run("bob", "sync --with old --with vps");
  const complaints = daemons
    .get("old")!
    .log()
    .filter(({ level }) => level === "warn" || level === "error");
  expect(complaints).toEqual([]);
});
