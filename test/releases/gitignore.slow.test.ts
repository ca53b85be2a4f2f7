/** Folders with a `.gitignore` beside 0.8.0, which does not read it. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { detailsOf, settled, treeOf, write } from "../features/files/folders/folder-of-test.ts";
import { root } from "../support/daemon-process.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";
import { buildRelease, lastRelease } from "./build.ts";

const old = lastRelease;

test("a member on 0.8.0 gets no ignored file, not even after a downgrade, and follows git once it is upgraded", async () => {
  const builds = { ann: root, bob: buildRelease(old) };
  const all = await namedDaemons(["ann", "bob"], builds);
  const { daemons, folder, run, start, stop, untilPrints } = all;
  const [a, b] = [join(folder, "code"), join(folder, "copy")];
  const runOn = async (name: "ann" | "bob", build: string): Promise<void> => {
    await stop(name);
    builds[name] = build;
    await start(name);
  };
  const rules = { ".gitignore": ".env\n", "d/.gitignore": "*.key\n", ".coterieignore": "./pay\n" };
  write(a, { ...rules, ".env": "secret", "d/a.key": "secret", pay: "secret" });
  await run("ann", "folder add", a);
  await untilPrints("bob", "folder ls", "code");
  await run("bob", "folder join code", b);
  await expect.poll(() => treeOf(b), soon).toEqual({ ...rules, d: "/" });

  await runOn("ann", buildRelease(old));
  write(a, { later: "later" });
  await expect.poll(() => treeOf(b), soon).toEqual({ ...rules, d: "/", later: "later" });
  const { problemList } = await settled(daemons.get("ann")!, "code");
  expect(problemList.map(({ path }) => path)).toEqual([".env", "d/a.key", "pay"]);

  await runOn("ann", root);
  await runOn("bob", root);
  write(b, { "d/b.key": "of bob", "d/note": "note" });
  await run("bob", "sync --folder code");
  expect(Object.keys(treeOf(a)).filter((path) => path.startsWith("d/"))).toEqual([
    "d/.gitignore",
    "d/a.key",
    "d/note",
  ]);
  expect((await detailsOf(daemons.get("ann")!, "code")).problemList).toEqual([]);
});

test("a folder that 0.8.0 has added keeps sending what .gitignore names", async () => {
  const builds = { ann: buildRelease(old) };
  const { folder, run, start, stop, untilPrints } = await namedDaemons(["ann", "bob"], builds);
  const [a, b] = [join(folder, "code"), join(folder, "copy")];
  write(a, { ".gitignore": ".env\n" });
  await run("ann", "folder add", a);
  await stop("ann");
  builds.ann = root;
  await start("ann");
  await run("ann", "folder add", a);
  write(a, { ".env": "shared" });
  await untilPrints("bob", "folder ls", "code");
  await run("bob", "folder join code", b);
  await expect.poll(() => treeOf(b)[".env"], soon).toBe("shared");
});
