import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { detailsOf, treeOf, write } from "../../../../harness/folder-of-test.ts";

test("a directory that joins keeps and sends a file that the folder once deleted", async () => {
  const { daemons, folder, run, untilPrints } = await namedDaemons(["ann", "bob"]);
  const [notes, archive] = [join(folder, "notes"), join(folder, "archive")];
  const files = { "plan.md": "plan", "old/thesis.md": "the only copy" };
  write(notes, files);
  await run("ann", "folder add --name notes", notes);
  await run("ann", "folder status notes --wait");
  rmSync(join(notes, "old"), { recursive: true });
  await expect
    .poll(() => detailsOf(daemons.get("ann")!, "notes"), soon)
    .toMatchObject({ files: 1, state: "idle" });
  await untilPrints("bob", "folder ls", "notes");

  write(archive, files);
  const expected = treeOf(archive);
  await run("bob", "folder join notes --yes", archive);
  await expect.poll(() => [treeOf(notes), treeOf(archive)], soon).toEqual([expected, expected]);
});
