/** Files that were sent before they were ignored, beside a member of the last release and a keeper. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { treeOf, write } from "../../harness/folder-of-test.ts";
import { buildRelease, lastRelease } from "../../harness/releases/build.ts";
import { namedDaemons, soon } from "../support/named-daemons.ts";

test("a withdrawal names the copies that stay, and a member carries it out once it has upgraded", async () => {
  const builds: Record<string, string> = { bob: buildRelease(lastRelease) };
  const { folder, attempt, output, run, start, stop, untilPrints } = await namedDaemons(
    ["ann", "bob"],
    builds,
  );
  const [a, b] = [join(folder, "code"), join(folder, "copy")];
  write(a, { ".env": "secret 1" });
  write(b, { "bob.key": "of bob" });
  await run("ann", "folder add", a);
  await untilPrints("bob", "folder ls", "code");
  await run("bob", "folder join code --yes", b);
  const { ticket } = JSON.parse(await run("ann", "--json invite --untrusted")) as {
    ticket: string;
  };
  await start("nas", ["--name", "nas", "--join", ticket]);
  await untilPrints("ann", "--json members", '"name":"nas"');
  await run("nas", "config set keeper.quota 1GiB");
  await run("nas", "config reload");
  await run("ann", "keeper add code nas");
  await expect.poll(() => treeOf(b)[".env"], soon).toBe("secret 1");
  write(a, { ".env": "secret 2" });
  await expect.poll(() => treeOf(b), soon).toEqual({ ".env": "secret 2", "bob.key": "of bob" });
  await run("bob", "sync --folder code");
  write(a, { ".gitignore": ".env\n*.key\n" });
  await untilPrints("ann", "status", ".env: ignored now, but sent before; bob and nas may have");

  const withdraw = () => attempt("ann", "folder withdraw --yes", join(a, ".env"));
  const { code, err } = await withdraw();
  expect(code).toBe(5);
  expect(err).toContain("bob: not removed yet: that member runs a version before 0.10.0");
  expect(err).toContain("nas: not removed: a keeper's sealed history");
  write(a, { later: "later" });
  expect(await run("ann", "sync --folder code --copies 2")).toContain(
    ".env (ignored, and withdrawn after it was sent)",
  );
  expect(treeOf(b)).toMatchObject({ ".env": "secret 2", later: "later" });

  await stop("bob");
  delete builds["bob"];
  await start("bob");
  await expect.poll(async () => (await withdraw()).err, soon).toContain("bob: removed");
  expect([treeOf(b)[".env"], readdirSync(join(b, ".coterie/history"))]).toEqual([undefined, []]);
  expect(await output("bob", "status")).toContain("bob.key: ignored now, but sent before");
  await stop("bob");
  expect((await withdraw()).err).toContain("bob: not confirmed");
  expect(treeOf(a)[".env"]).toBe("secret 2");
});
