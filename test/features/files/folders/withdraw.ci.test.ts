/** What the commands of real daemons say about files that were sent before they were ignored. */
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

const project = { "shop/.env": "secret", "shop/lib/a.txt": "secret a", "shop/lib/b": "secret b" };

const secretsIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name, parentPath }) => join(parentPath, name))
    .filter((path) => readFileSync(path).includes("secret"));

async function shared() {
  const group = await namedDaemons(["ann", "bob"]);
  const [a, b] = [join(group.folder, "code"), join(group.folder, "copy")];
  write(a, project);
  await group.run("ann", "folder add", a);
  await group.untilPrints("bob", "folder ls", "code");
  await group.run("bob", "folder join code", b);
  await expect.poll(() => treeOf(b), soon).toEqual(treeOf(a));
  return { ...group, a, b };
}

test("a sent file is never called ignored, and the advised command withdraws it", async () => {
  const { a, b, attempt, output, run, untilPrints } = await shared();
  const shop = join(a, "shop");
  expect(await output("ann", "folder withdraw --yes", shop)).toContain("has sent nothing");
  write(a, { "shop/.gitignore": ".env\nlib/\n*.log\n", "shop/x.log": "log" });
  await untilPrints("ann", "folder status code", /shop\/\.env and shop\/lib \(3 files\)/);
  const advice = /bob may have a copy; remove it there with: coterie .*folder withdraw (.*)/;
  expect(advice.exec(await output("ann", "status"))?.[1]).toBe(shop);
  expect(await output("ann", "sync --folder code")).toContain(
    "shop/.env, shop/lib/ (no longer synchronized, but a version was sent); shop/x.log (ignored)",
  );
  expect(await run("ann", "folder status code --all")).toMatch(/sent +shop\/\.env: no longer/);
  await untilPrints("bob", "status", /\(3 files\): received from another member/);
  await run("bob", "dismiss code");
  expect(await output("bob", "status")).not.toContain("received from");

  expect(await output("ann", "folder withdraw", shop)).toContain("add --yes");
  await run("bob", "folder pause code");
  const paused = await attempt("ann", "folder withdraw --yes", shop);
  expect([paused.code, paused.err]).toEqual([5, expect.stringMatching(/bob: not removed yet/)]);
  write(b, { "shop/lib/b": "of bob" });
  await run("bob", "folder resume code");
  expect(await output("ann", "folder withdraw", shop)).toMatch(/bob: not removed: a file was/);
  expect([secretsIn(b), treeOf(b)["shop/lib/b"]]).toEqual([[], "of bob"]);
  rmSync(join(b, "shop/lib/b"));
  const done = await attempt("ann", "folder withdraw", shop);
  expect([done.code, done.err]).toEqual([0, expect.stringContaining("bob: removed")]);
  expect(treeOf(a)).toMatchObject(project);
  expect(await output("ann", "status")).not.toContain("ignored now");
});

test("a restore says when an ignore rule is in its way", async () => {
  const { a, b, attempt, output, run, untilPrints } = await shared();
  const file = join(b, "shop/.env");
  rmSync(join(a, "shop/.env"));
  await expect.poll(() => treeOf(b)["shop/.env"], soon).toBeUndefined();
  write(b, { ".gitignore": ".env\n*.log\n", "x.log": "log" });
  await run("bob", "sync --folder code");
  const refused = await output("bob", "folder restore", file);
  expect(refused).toMatch(/it is ignored\nRemove the rule/);
  expect(refused).not.toContain("online");

  write(b, { ".gitignore": "# none\n" });
  await untilPrints("bob", "folder status code", "stopped ignoring");
  const { code, err } = await attempt("bob", "folder restore", file);
  expect([code, treeOf(b)["shop/.env"]]).toEqual([0, "secret"]);
  expect(err).toMatch(/^restored 1 file.*\n1 restored file was .*confirm code --unignored\n$/);
});

test("a member that keeps its own copy is told of the withdrawal, and not to send it", async () => {
  const { a, b, attempt, run, untilPrints, output } = await shared();
  write(b, { "shop/.env": "of bob" });
  await expect.poll(() => treeOf(a)["shop/.env"], soon).toBe("of bob");
  write(a, { "shop/.env": "of ann" });
  await expect.poll(() => treeOf(b)["shop/.env"], soon).toBe("of ann");
  write(a, { ".git/HEAD": "", ".git/info/exclude": ".env\n", later: "" });
  await untilPrints("ann", "status", "ignored now");
  await attempt("ann", "folder withdraw --yes", join(a, "shop/.env"));
  await untilPrints("bob", "folder status code", "that another member has withdrawn");
  expect(await output("bob", "folder status code")).not.toContain("--unignored");
  expect(await run("bob", "folder explain", join(b, "shop/.env"))).toContain("has withdrawn it");
  expect(treeOf(b)["shop/.env"]).toBe("of ann");
});
