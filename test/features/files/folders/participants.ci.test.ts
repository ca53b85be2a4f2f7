import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { runOnTerminal, runPiped } from "../../../../harness/cli-terminal.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

test("status says why a folder is on one machine, and suggests only what can be joined", async () => {
  const builds = { ann: testedBuild(), bob: testedBuild() };
  const { folder, run, start, stop, untilPrints } = await namedDaemons(["ann", "bob"], builds);
  const at = (path: string): string => join(folder, path);
  const screen = async (name: string): Promise<string> =>
    (await runOnTerminal(["status"], at(name))).out;
  const joinable = async (name: string): Promise<unknown> =>
    JSON.parse(await run(name, "status --json")).folders.joinable;
  for (const name of ["notes", "taxes"]) {
    mkdirSync(at(`${name}/drafts`), { recursive: true });
    writeFileSync(at(`${name}/drafts/plan`), "plan");
    writeFileSync(at(`${name}/empty`), "");
  }
  const command = "folder join notes DIRECTORY";

  const added = await run("ann", "folder add", at("notes"));
  await run("ann", "folder add --write ann", at("taxes"));
  const settled = await run("ann", "folder status notes --wait");
  expect.soft(settled).toContain("only here  2 files (4 B) and 1 other change");
  expect(settled).toContain("nobody else has joined yet; 2 files");
  for (const text of [added, await screen("ann")]) expect(text).toContain(`coterie ${command}`);
  await untilPrints(
    "ann",
    "folder status taxes",
    /no other member has access[^]*allow taxes MEMBER --write/,
  );
  await untilPrints("bob", "folder ls", "taxes");
  expect(await joinable("bob")).toEqual(["notes"]);
  expect(await run("bob", "status")).toContain(command);
  expect(await screen("bob")).toContain("To join the folder notes");

  await run("bob", "folder join notes", at("copy"));
  await untilPrints("ann", "folder status notes", "notes: up to date;");
  await run("ann", "folder leave taxes");
  await run("ann", "namespace allow taxes bob --write");
  await stop("bob");
  await stop("ann");
  await start("ann");
  await untilPrints("ann", "status", "notes: its other members are not connected");
  expect(await screen("ann")).not.toContain("folder join");

  await start("bob");
  await untilPrints("bob", "folder status notes", "notes: up to date;");
  await run("bob", "folder leave notes");
  await untilPrints("ann", "folder ls", "its other members have left it");
  await untilPrints("bob", "folder ls", "taxes\tnot joined; created by ann; everyone has left");
  expect([await joinable("ann"), await joinable("bob")]).toEqual([[], []]);

  await run("bob", "folder join taxes", at("late"));
  await untilPrints("bob", "folder status taxes", "plan: the other members have left the folder");
  await run("ann", "folder join taxes --yes", at("taxes"));
  await untilPrints("bob", "folder status taxes", "taxes: up to date; 2 files");

  await run("ann", "folder pause notes");
  await run("bob", "folder join notes", at("again"));
  await untilPrints("bob", "folder status notes", "ann: it has left, paused or stopped the folder");
});

test.each(["rm", "del"])("folder %s names both ways to remove a folder", async (verb) => {
  const { code, err } = await runPiped(["folder", verb, "notes", "--yes"], temporaryFolder());
  expect(code).toBe(2);
  expect(err).toMatch(/folder leave NAME.*namespace rm @NAME/);
});
