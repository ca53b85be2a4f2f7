/** A user who has removed a kept namespace by mistake gets the data back by following the printed commands. */
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runOnTerminal } from "../../../../harness/cli-terminal.ts";
import { coterie } from "../../../../harness/coterie-command.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { scopeLimits } from "../../../../src/private-namespaces/limits.ts";
import { soon } from "../../../support/named-daemons.ts";
import { keptNotes } from "./kept-notes.ts";
import { onlyLaptop } from "./lost-laptop.ts";

/** Returns the words of the command that follows `lead`. */
function advised(text: string, lead: string): string {
  const found = new RegExp(`${lead}:? coterie (?:--data-dir \\S+ )?([^;\\n]+)`).exec(text);
  expect(found, text).not.toBeNull();
  return found![1]!.replaceAll(/['"]/g, "");
}

test("a file that was deleted before its folder was removed comes back from the keeper", async () => {
  const { folder, notesOf, output, run, seal, untilPrints } = await onlyLaptop({ a: "1", b: "2" });
  const [notes, file] = [notesOf("ann"), join(notesOf("ann"), "a")];
  rmSync(file);
  await seal();
  const asked = await runOnTerminal(["namespace", "rm", "@notes"], join(folder, "ann"), "n\n");
  expect(asked.err).not.toMatch(/cannot be undone|at once/);
  const prompt = await output("ann", "namespace rm @notes --yes");
  expect(prompt).toContain("vps keeps its sealed copy for 7 days");
  await untilPrints("vps", "--json status", "notes (removed)");

  // The user first shares the directory again, and misses the file only then.
  await run("ann", "folder add --name notes", notes);
  const refusal = await output("ann", advised(prompt, "to bring it back, run"));
  await run("ann", `${advised(refusal, "to remove the new one, run")} --yes`);
  const undone = await output("ann", advised(refusal, "then run"));
  expect(undone).toContain("@notes is back");
  await run("ann", advised(undone, "Get its data with").replace("DIRECTORY", "--yes"), notes);
  await run("ann", "folder restore", file);
  await seal();
  expect(readFileSync(file, "utf8")).toBe("1");
  expect(await run("ann", "namespace ls --removed")).toBe("");
  expect(await run("ann", "keeper verify notes")).toContain("intact");
});

test("after a lost laptop, a folder that was removed unrecovered comes back", async () => {
  const { folder, notesOf, output, recoverOn, rootKey, run, stop, untilPrints } = await onlyLaptop({
    a: "1",
  });
  write(notesOf("photos"), { photo: "only here" });
  await run("ann", "folder add --name photos", notesOf("photos"));
  await run("ann", "keeper add photos vps");
  await run("ann", "sync --folder photos --with vps --timeout 60s");
  await stop("ann");
  await recoverOn("new");
  const withRootKey = async (line: string) => {
    const result = await coterie(line.split(" "), { dataDir: join(folder, "new"), input: rootKey });
    expect(result, line).toMatchObject({ code: 0 });
    return result;
  };
  await run("new", "namespace rm @photos --yes");
  await untilPrints("vps", "--json status", "photos (removed)");
  await withRootKey("members remove ann --root-key --yes");

  const undo = advised(await output("new", "keeper recover photos"), "bring it back with");
  await withRootKey(advised(await output("new", undo), "Get its data with"));
  await run("new", "folder join photos", notesOf("new"));
  await expect.poll(() => treeOf(notesOf("new")), soon).toEqual(treeOf(notesOf("photos")));
});

test("an undo brings back changes that only the keeper has, and the access that was", async () => {
  const { joinBoth, output, run, seal, start, stop, untilPrints } = await keptNotes(["bob"]);
  await joinBoth("bob");
  await stop("ann");
  await run("bob", "kv put -n @pay second 2");
  await seal("bob");
  await Promise.all([stop("bob"), stop("vps")]);
  await start("ann");
  await run("ann", "namespace rm @pay --yes");
  await start("vps");
  await untilPrints("vps", "--json status", "@pay (removed)");
  expect(await output("ann", "namespace undo @pay")).not.toContain("Get its data");
  await untilPrints("ann", "kv get -n @pay second", /^2\n$/);
  await start("bob");
  await run("bob", "kv put -n @pay third 3");
  await untilPrints("ann", "kv get -n @pay third", /^3\n$/);

  // Without the local copy, the keeper fills a new one.
  await seal("ann");
  await stop("bob");
  await run("ann", "namespace rm @pay --yes");
  const [local] = (await run("ann", "namespace ls --removed")).split("\t");
  await run("ann", `namespace purge ${local} --force`);
  await run("ann", advised(await output("ann", "namespace undo @pay"), "Get its data with"));
  await untilPrints("ann", "kv get -n @pay third", /^3\n$/);
});

test("a purge frees the sealed copy, on a manager or on the keeper", async () => {
  const { admit, output, run, sealedFiles, untilPrints } = await keptNotes();
  await admit("cat");
  const purges = [];
  for (const name of ["@pay", "@notes"])
    purges.push(advised(await output("ann", `namespace rm ${name} --yes`), "sooner, run"));
  const [pay, notes] = purges as [string, string];
  for (const name of ["vps", "cat"])
    await untilPrints(name, "namespace ls --removed", /(sealed on vps[^]*){2}/);
  expect(await output("cat", "namespace undo @pay")).toContain("only its creator and the admins");
  expect(await output("cat", pay)).toContain("was removed by ann");
  expect(await output("ann", "namespace purge @pay --force")).toContain("was removed by ann");
  expect(await output("ann", "namespace purge @no.0123abcd --force")).toContain("there is no");
  expect(await output("ann", pay.replace(" --force", ""))).toContain("add --force");
  expect(await output("ann", pay)).toContain("the sealed copy on vps is deleted");
  await untilPrints("vps", "namespace ls --removed", /^@notes[^\n]*\n$/);
  await run("vps", notes);
  await expect.poll(sealedFiles, soon).toEqual([]);
  await untilPrints("ann", "namespace ls --removed", /^$/);
  expect(await output("ann", "namespace undo @pay")).toContain("this node has no copy");
});

test("a holder whose copy was closed uses it again after another manager's undo", async () => {
  const { joinBoth, output, run, start, stop, untilPrints } = await keptNotes(["bob"]);
  await joinBoth("bob");
  await run("ann", "namespace rm @pay --yes");
  for (let at = 0; at < scopeLimits.retainedOpenMax; at++)
    for (const line of ["namespace create @p", "kv put -n @p key 1", "namespace rm @p --yes"])
      await run("ann", line);
  await stop("ann");
  await start("ann");
  await untilPrints("bob", "kv get -n @pay first", "namespace undo");
  await run("bob", "namespace undo @pay");
  await untilPrints("bob", "namespace show @pay", /copies +(ann, bob|bob, ann)\n/);
  expect(await output("ann", "kv get -n @pay first")).toBe("1\n");
});
