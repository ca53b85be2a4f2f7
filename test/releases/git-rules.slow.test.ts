/** A folder of the last release meets git's outer rules, and exceptions that reach further. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { root } from "../../harness/daemon-process.ts";
import { soon, write } from "../../harness/folder-of-test.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { filesIn, repository } from "../features/files/working-copies.ts";
import { namedDaemons } from "../support/named-daemons.ts";

test("an upgrade holds what an exception newly includes, and deletes nothing that outer rules name", async () => {
  const builds = { ann: buildRelease(lastRelease) };
  const { folder, output, run, start, stop, untilPrints } = await namedDaemons(
    ["ann", "bob"],
    builds,
  );
  const home = repository({
    ".gitignore": ".envrc",
    "app/.gitignore": "/storage/*",
    "app/.coterieignore": "!storage/",
    "app/.envrc": "",
    "app/storage/invoice": "",
  });
  const copy = join(folder, "copy");
  await run("ann", "folder add", join(home, "app"));
  await untilPrints("bob", "folder ls", "app");
  await run("bob", "folder join app", copy);
  const before = [".coterieignore", ".envrc", ".gitignore"];
  await expect.poll(() => filesIn(copy), soon).toEqual(before);
  await stop("ann");
  builds.ann = root;
  await start("ann");
  await untilPrints("ann", "folder status app", "--unignored");
  expect(filesIn(copy)).toEqual(before);
  expect(await output("ann", "folder explain", join(home, "app/.envrc"))).toContain("is ignored");
  await run("ann", "folder confirm app --unignored");
  await expect.poll(() => filesIn(copy), soon).toEqual([...before, "storage/invoice"]);
  expect(filesIn(join(home, "app"))).toContain(".envrc");

  await stop("ann");
  builds.ann = buildRelease(lastRelease);
  await start("ann");
  write(home, { "app/new": "", "app/storage/later": "" });
  const after = [...before, "new", "storage/invoice"];
  await expect.poll(() => filesIn(copy), soon).toEqual(after);
  await stop("ann");
  builds.ann = root;
  await start("ann");
  await untilPrints("ann", "folder status app", "--unignored");
  expect(filesIn(copy)).toEqual(after);
});
