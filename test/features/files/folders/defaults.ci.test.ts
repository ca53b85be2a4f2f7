/** What the commands of real daemons say and refuse, if no option is given. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";

const repository = {
  "app/.gitignore": ".env\nbuild/\n",
  "app/.env": "secret",
  "app/build/out": "out",
  "app/main": "main",
};
const tracked = { app: "/", "app/.gitignore": ".env\nbuild/\n", "app/main": "main" };

test("add leaves out what .gitignore names, and its hints list and include that", async () => {
  const { folder, output, run, untilPrints } = await namedDaemons(["ann", "bob"]);
  const [a, b] = [join(folder, "code"), join(folder, "copy")];
  write(a, repository);
  write(b, { "app/.env": "of bob", "app/.gitignore": repository["app/.gitignore"] });
  expect(await output("ann", "folder add", a)).toMatch(
    /git ignores is left out: .*app.\.env[^]*status code --all[^]*!build\/ to \.coterieignore[^]*confirm code --unignored/,
  );
  await untilPrints("bob", "folder ls", "code");
  expect(await output("bob", "folder join code --yes", b)).toContain("is left out");
  expect(await output("ann", "sync --folder code")).toContain("app/.env, app/build/ (ignored)");
  await run("bob", "sync --folder code");
  expect(treeOf(b)).toEqual({ ...tracked, "app/.env": "of bob" });
  expect(await run("ann", "folder status code --all")).toMatch(/ignored +app\/\.env/);

  write(a, { ".coterieignore": "!build/\n" });
  await run("ann", "folder confirm code --unignored");
  await expect.poll(() => treeOf(b)["app/build/out"], soon).toBe("out");
  expect([treeOf(a)["app/.env"], treeOf(b)["app/.env"]]).toEqual(["secret", "of bob"]);
  expect(await output("ann", "folder add --no-gitignore", a)).toContain("already has the folder");
});

test("--no-gitignore sends it all, and repeating the command without it changes nothing", async () => {
  const { folder, output, run, untilPrints } = await namedDaemons(["ann", "bob"]);
  const [a, b] = [join(folder, "code"), join(folder, "copy")];
  write(a, repository);
  for (const line of ["folder add --no-gitignore", "folder add"])
    expect(await output("ann", line, a)).not.toMatch(/left out|error/);
  await untilPrints("bob", "folder ls", "code");
  await run("bob", "folder join code", b);
  await expect.poll(() => treeOf(b), soon).toEqual(treeOf(a));
});

test("a reader can undo its own changes, but cannot restore an earlier version", async () => {
  const { folder, run, untilPrints } = await namedDaemons(["ann", "bob"]);
  const [a, b] = [join(folder, "notes"), join(folder, "copy")];
  write(a, { plan: "old", gone: "gone" });
  await run("ann", "folder add --read bob", a);
  await untilPrints("bob", "folder ls", "notes");
  await run("bob", "folder join notes", b);
  await expect.poll(() => treeOf(b), soon).toEqual(treeOf(a));
  write(a, { plan: "new" });
  rmSync(join(a, "gone"));
  await expect.poll(() => treeOf(b), soon).toEqual({ plan: "new" });

  for (const path of [join(b, "plan"), join(b, "gone"), b]) {
    const { code, err } = await runPiped(["folder", "restore", path], join(folder, "bob"));
    expect([code > 0, err]).toEqual([true, expect.stringContaining("may only read notes")]);
  }
  expect(treeOf(b)).toEqual({ plan: "new" });
  write(b, { plan: "of bob" });
  await untilPrints("bob", "folder status notes", "only receives");
  await run("bob", "folder restore", b);
  expect(treeOf(b)).toEqual({ plan: "new" });
});

test("beside an untrusted member, the next step of an open folder is an invitation", async () => {
  const { folder, output, run, start, untilPrints } = await namedDaemons(["ann"]);
  const { ticket } = JSON.parse(await run("ann", "--json invite --untrusted")) as {
    ticket: string;
  };
  await start("vps", ["--name", "vps", "--join", ticket]);
  await untilPrints("ann", "members", "vps");
  write(join(folder, "notes"), { plan: "plan" });
  const text = await output("ann", "folder add", join(folder, "notes"));
  expect(text).toContain("Every trusted member can join");
  expect(text).toContain("create a ticket with");
  expect(text).not.toContain("a manager can give access");
});
