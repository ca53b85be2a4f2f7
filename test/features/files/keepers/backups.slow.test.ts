/** Backups, repairs and rollbacks of holders and keepers. */
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { databaseFile } from "../../../../src/host/store/database.ts";
import { type KeptNotes, keptNotes } from "./kept-notes.ts";

async function destroy({ folder, notesOf, stop }: KeptNotes, name: string): Promise<void> {
  await stop(name);
  for (const path of [join(folder, name), notesOf(name)])
    rmSync(path, { recursive: true, force: true });
}

test.for(["write", "read"])(
  "the backup of a member that may %s catches up from the keeper alone",
  async (access) => {
    const group = await keptNotes();
    const { admit, filesOf, folder, joinBoth, notesOf, run, seal, start, untilPrints, write } =
      group;
    await admit("bob");
    write("ann", "deleted");
    for (const name of ["notes", "@pay"])
      await run("ann", `namespace allow ${name} bob --${access}`);
    await seal("ann");
    await untilPrints("bob", "namespace show @pay", `bob: ${access}`);
    await joinBoth("bob");
    const backup = join(folder, "bob.backup");
    await run("bob", "backup", backup);
    await run("bob", "backup --verify", backup);
    await destroy(group, "bob");
    write("ann", "later");
    rmSync(join(notesOf("ann"), "deleted"));
    await run("ann", "kv put -n @pay later 2");
    await seal("ann");
    await destroy(group, "ann");

    await run("bob", "restore", backup);
    await start("bob");
    await untilPrints("bob", "kv get -n @pay later", /^2\n$/);
    await untilPrints("bob", "folder status notes", "folder confirm notes --rejoin");
    mkdirSync(notesOf("bob"));
    await run("bob", "folder confirm notes --rejoin");
    await seal("bob");
    expect(filesOf("bob")).toEqual({ first: "first", later: "later" });
  },
);

test("a keeper's backup and export say what they lack, and the holders refill a restored keeper", async () => {
  const group = await keptNotes(["bob"]);
  const { filesOf, folder, joinBoth, output, run, seal, start, stop, untilPrints } = group;
  const backup = join(folder, "vps.backup");
  expect(await output("vps", "backup", backup)).toContain(
    "folder notes: the sealed copy, whose data is also on ann",
  );
  expect(await output("vps", "export", join(folder, "vps.jsonl"))).toMatch(
    /left out: .*@pay.*only a sealed copy/,
  );
  expect(await run("vps", "usage")).toMatch(/Sealed copies: [^]*notes/);
  await stop("bob");
  await destroy(group, "vps");
  await run("vps", "restore", backup);
  await start("vps");
  await seal("ann");
  await run("ann", "namespace purge @pay --force");
  await untilPrints("ann", "export", /@pay \(no member has a readable copy.*keeper recover @pay/);
  await stop("ann");
  await start("bob");
  await joinBoth("bob");
  expect(filesOf("bob")).toEqual({ first: "first" });
  expect(await run("bob", "kv get -n @pay first")).toBe("1\n");
});

test("a copy of a keeper's data directory serves in its place", async () => {
  const { filesOf, folder, joinBoth, start, stop } = await keptNotes(["bob"]);
  for (const name of ["ann", "bob", "vps"]) await stop(name);
  const [original, copy] = [join(folder, "vps"), join(folder, "copy")];
  cpSync(original, copy, { recursive: true });
  rmSync(original, { recursive: true });
  await start("copy");
  await start("bob");
  await joinBoth("bob");
  expect(filesOf("bob")).toEqual({ first: "first" });
});

test("a holder whose store was repaired gets its lost entries back from the keeper", async () => {
  const { details, folder, output, run, seal, start, stop, untilPrints } = await keptNotes();
  const value = "a value that the disk damages ".repeat(20);
  await run("ann", "kv put -n @pay damaged", value);
  await seal("ann");
  const store = join(
    folder,
    "ann",
    "scopes",
    (await details("ann", "@pay")).id,
    "1",
    "store",
    databaseFile,
  );
  await stop("ann");
  const bytes = readFileSync(store);
  for (let at = 0; (at = bytes.indexOf(value, at)) >= 0; at++) bytes[at]! ^= 1;
  writeFileSync(store, bytes);
  expect(await output("ann", "repair")).toMatch(/kept/i);
  await start("ann");
  await untilPrints("ann", "kv get -n @pay damaged", value);
  await run("ann", "kv put -n @pay after 3");
  await seal("ann");
  await run("ann", "namespace purge @pay --force");
  await run("ann", "namespace join @pay");
  await untilPrints("ann", "kv ls -n @pay", /after[^]*damaged[^]*first/);
});
