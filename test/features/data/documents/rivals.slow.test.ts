/** A member on the last release edits a file while it is apart from one on this release. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";

const config = (port: string): string => `name web\nport ${port}\n`;

test("its rival edit is refused here, and it reads the correction", async () => {
  const builds = { bob: buildRelease(lastRelease) };
  const { folder, attempt, run, start, stop } = await namedDaemons(["ann", "bob"], builds);
  const edit = async (name: string, text?: string, flag = ""): Promise<string> => {
    const file = join(folder, `${name}.txt`);
    if (text !== undefined) writeFileSync(file, text);
    await run(name, `doc edit k${flag}`, file);
    return readFileSync(file, "utf8");
  };
  await edit("ann", config("8080"));
  await run("ann", "sync --with bob");
  await edit("bob");
  await stop("bob");
  await edit("ann", config("8081"));
  await stop("ann");
  await start("bob");
  await edit("bob", config("9090"));
  await start("ann");
  await run("ann", "sync --with bob");
  const both = await run("bob", "doc get k");
  expect([config("8081 9090"), config("9090 8081")]).toContain(both);
  expect(await attempt("ann", "doc edit k", join(folder, "ann.txt"))).toMatchObject({
    code: 1,
    err: expect.stringContaining("line 2: «port"),
  });
  expect(await edit("ann", undefined, " --with-rivals")).toBe(both);
  await edit("ann", config("9090"), " --resolved");
  await run("ann", "sync --with bob");
  expect(await edit("bob")).toBe(config("9090"));
});
