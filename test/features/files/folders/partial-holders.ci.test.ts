import { join } from "node:path";
import { expect, test } from "vitest";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { soon, treeOf, write } from "../../../../harness/folder-of-test.ts";

test("leave only warns if a member that keeps a part of the folder serves this one's files", async () => {
  const { folder, run, output, untilPrints } = await namedDaemons(["ann", "bob"]);
  const [a, b] = [join(folder, "notes"), join(folder, "copy")];
  write(a, { kept: "text", empty: "" });
  await run("ann", "folder add", a);
  await untilPrints("bob", "folder ls", "notes");
  await run("bob", "folder join notes --only kept", b);
  await expect.poll(() => treeOf(b), soon).toEqual({ kept: "text" });
  await untilPrints("ann", "folder status notes", "bob");
  expect(await output("ann", "folder leave notes")).toMatch(
    /only this machine has.*empty[^]*Left notes/,
  );
});
