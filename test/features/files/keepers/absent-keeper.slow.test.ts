/** Recoveries without a keeper that may have the latest work. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { coterie } from "../../../../harness/coterie-command.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { soon } from "../../../support/named-daemons.ts";
import { keptNotes } from "./kept-notes.ts";
import { onlyLaptop } from "./lost-laptop.ts";

/** Of two keepers, only `nas` has the last work of a lost laptop. No daemon runs. */
async function stoppedWithNasAhead() {
  const group = await onlyLaptop({ "plan.bin": "old plan" });
  const { notesOf, run, start, stop, untilPrints } = group;
  const { ticket } = JSON.parse(await run("ann", "--json invite --untrusted")) as {
    ticket: string;
  };
  await run("nas", "config set keeper.quota 1GiB");
  await start("nas", ["--name", "nas", "--join", ticket]);
  await untilPrints("ann", "--json members", '"name":"nas"');
  await run("ann", "keeper add notes nas");
  await run("ann", "sync --all --timeout 60s");
  await stop("vps");
  write(notesOf("ann"), { "plan.bin": "latest plan", latest: "latest work" });
  await run("ann", "sync --with nas --timeout 60s");
  await Promise.all(["ann", "nas"].map(stop));
  return group;
}

async function recoveredWithoutNas() {
  const group = await stoppedWithNasAhead();
  const { notesOf, recoverOn, run, start } = group;
  await start("vps");
  const recovery = await recoverOn("new");
  await run("new", "folder join notes", notesOf("new"));
  return { ...group, recovery };
}

const again = "keeper recover notes --root-key";

test("the gap is named until that keeper is read, and its work then arrives", async () => {
  const { attempt, folder, notesOf, output, recovery, rootKey, run, start, untilPrints } =
    await recoveredWithoutNas();
  const options = { dataDir: join(folder, "new"), input: rootKey };
  expect(recovery).toMatchObject({ code: 5, out: expect.stringMatching(/in part.* nas/) });
  expect(await coterie(["restart"], options)).toMatchObject({ code: 0 });
  expect(await attempt("new", "sync")).toMatchObject({
    code: 4,
    out: expect.stringContaining(again),
  });
  expect(await output("new", "sync --folder notes")).toMatch(/not covered: .*nas/);
  expect(await output("new", "--json status")).toContain("KEEPER_NOT_RECOVERED");

  write(notesOf("new"), { "plan.bin": "edited old plan" });
  await run("new", "sync --folder notes");
  await start("nas");
  await untilPrints("new", "keeper ls", /nas\t\S+\t\S+\tthe recovery has not read it/);
  const advice = await output("new", "sync --all --timeout 3s");
  expect(advice).toContain(again);
  expect(advice).not.toMatch(/keeper rm|folder keep/);
  expect(await coterie(again.split(" "), options)).toMatchObject({ code: 0 });
  const synced = await run("new", "sync --with vps --with nas --timeout 60s");
  expect(synced).not.toMatch(/not covered|losing/);
  const tree = treeOf(notesOf("new"));
  expect(tree).toMatchObject({ latest: "latest work", "plan.bin": "edited old plan" });
  expect(Object.values(tree)).toContain("latest plan");
  expect(await run("new", "folder conflicts")).toMatch(/^notes\tplan.conflict\S+\tcopy\t[^\n]*\n$/);
  expect(await run("new", "keeper verify notes")).toMatch(/intact[^]*intact/);
}, 240_000);

test("an empty keeper does not hide the one that is off", async () => {
  const { recoverOn, sealedFiles, start } = await stoppedWithNasAhead();
  for (const path of sealedFiles()) rmSync(path);
  await start("vps");
  const { code, err } = await recoverOn("new");
  expect(code).not.toBe(0);
  expect(err).toContain("cannot recover notes from nas");
  expect(err).not.toContain("backup");
}, 240_000);

test("a restore names that keeper too, and removing it ends the warning", async () => {
  const { attempt, notesOf, output, run } = await recoveredWithoutNas();
  const before = new Date().toISOString();
  await run("new", "sync --folder notes");
  write(notesOf("new"), { "plan.bin": "a mistake" });
  await run("new", "sync --folder notes");
  expect(await attempt("new", `folder restore --at ${before}`, notesOf("new"))).toMatchObject({
    code: 5,
    err: expect.stringContaining("incomplete: a keeper could not be read"),
  });
  await run("new", "keeper rm notes nas --yes");
  await expect
    .poll(() => output("new", "--json status"), soon)
    .not.toContain("KEEPER_NOT_RECOVERED");
  await run("new", "sync");
}, 240_000);

test("a namespace's recovery and undo name the keeper that they have not read", async () => {
  const { attempt, folder, run, seal, start, stop, untilPrints } = await keptNotes();
  const partial = { code: 5, err: expect.stringContaining("on vps") };
  await run("ann", "backup", join(folder, "backup"));
  await run("ann", "kv put -n @pay second 2");
  await seal("ann");
  await Promise.all(["ann", "vps"].map(stop));
  rmSync(join(folder, "ann"), { recursive: true });
  await run("ann", "restore", join(folder, "backup"));
  await start("ann");
  expect(await attempt("ann", "namespace recover @pay ann")).toMatchObject(partial);
  expect(await run("ann", "kv get -n @pay first")).toBe("1\n");
  await start("vps");
  await untilPrints("ann", "kv get -n @pay second", /^2\n$/);
  await run("ann", "namespace recover @pay ann");

  await run("ann", "namespace rm @pay --yes");
  await untilPrints("ann", "namespace ls --removed", "sealed on vps");
  await run("ann", "namespace create @pay");
  expect(await attempt("ann", "namespace undo @pay")).toMatchObject(partial);
  expect(await run("ann", "kv get -n @pay second")).toBe("2\n");
}, 240_000);
