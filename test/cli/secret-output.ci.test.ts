import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runRedirected } from "../../harness/cli-terminal.ts";
import { namedDaemons } from "../support/named-daemons.ts";

test("a private value may go to a folder as long as all its readers may read the value", async () => {
  const { folder, run } = await namedDaemons(["ann"]);
  const notes = join(folder, "notes");
  mkdirSync(notes);
  await run("ann", "folder add --write ann", notes);
  await run("ann", "namespace create @pay");
  await run("ann", "kv put -n @pay eve 5000");
  const redirected = (line: string) =>
    runRedirected(line.split(" "), join(folder, "ann"), join(notes, "eve"));
  expect(await redirected("kv get -n @pay eve")).toMatchObject({ code: 0 });
  expect(await redirected("invite")).toMatchObject({ code: 1 });
  await run("ann", "namespace allow @notes all --read");
  expect((await redirected("kv get -n @pay eve")).err).toContain("other members would get it");
  expect(readFileSync(join(notes, "eve"), "utf8")).toBe("5000\n");
});
