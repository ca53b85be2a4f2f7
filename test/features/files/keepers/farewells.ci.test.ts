/** Commands that give up a copy never rely on a sealed one in silence, and never discard one in silence. */
import { expect, test } from "vitest";
import { runOnTerminal } from "../../../../harness/cli-terminal.ts";
import { join } from "node:path";
import { keptNotes } from "./kept-notes.ts";

test("a sealed copy counts for no purge, and is named when it is the only one", async () => {
  const { folder, output, run, sealedFiles, untilPrints } = await keptNotes();
  expect(await output("ann", "kv put -n @pay second 2 --copies 1")).toMatch(
    /0 of 1 other member confirmed it.*a sealed copy does not count/,
  );
  await run("ann", "sync -n @pay");
  expect(await output("ann", "namespace purge @pay")).toContain("the only readable copy");
  expect(await output("ann", "namespace purge @pay --force")).toMatch(
    /the sealed copy on vps stays[^]*@pay: only this machine has 2 changes/,
  );

  const only = "@pay: the sealed copy on vps is the only copy";
  await untilPrints("ann", "keeper rm @pay vps", only);
  const before = sealedFiles();
  const asked = await runOnTerminal(["keeper", "rm", "@pay", "vps"], join(folder, "ann"), "n\n");
  expect(asked.err).toMatch(/is the only copy[^]*Delete the sealed copy/);
  const removal = await runOnTerminal(["members", "remove", "vps"], join(folder, "ann"), "n\n");
  expect(removal.err).toContain(only);
  expect(sealedFiles()).toEqual(expect.arrayContaining(before));

  await run("ann", "keeper recover @pay");
  expect(await run("ann", "kv get -n @pay second")).toBe("2\n");
  expect(await output("ann", "namespace rm @pay --yes")).toContain(
    "vps keeps its sealed copy for 7 days",
  );
  await untilPrints("vps", "keeper ls", /^notes\t[^\n]*\n$/);
  expect(await run("ann", "keeper verify notes")).toContain("intact");
});

test("folder leave keeps the list of files unless a holder has confirmed them too", async () => {
  const { details, joinBoth, notesOf, output, run, seal, start, stop, write } = await keptNotes([
    "bob",
  ]);
  const note = "only the sealed copy on vps has confirmed";
  await joinBoth("bob");
  await stop("ann");
  write("bob", "last");
  await seal("bob");
  expect(await output("bob", "folder leave notes --force")).toContain(note);
  expect(await details("bob", "@notes")).toMatchObject({ copy: "ready" });

  await start("ann");
  await run("bob", "folder join notes --yes", notesOf("bob"));
  await run("bob", "sync --folder notes --with ann --with vps");
  expect(await output("bob", "folder leave notes")).not.toContain(note);
  expect(await details("bob", "@notes")).not.toMatchObject({ copy: "ready" });
});
