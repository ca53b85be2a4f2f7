import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runPiped } from "../../../../harness/cli-terminal.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";

test("a forgotten @ publishes nothing, and public data of that name stays usable", async () => {
  const { folder, run, output } = await namedDaemons(["ann"]);
  await run("ann", "kv put -n old a 1");
  for (const name of ["@pay", "@old"]) await run("ann", `namespace create ${name}`);
  mkdirSync(join(folder, "notes"));
  await run("ann", "folder add --name notes", join(folder, "notes"));

  const writes = [
    "kv put -n pay bob 100",
    "counter add -n pay bob 100",
    "set add -n pay bob 100",
    "log append -n pay bob 100",
    "record set -n pay bob salary=100",
    "doc edit -n pay bob",
    "kv import -n pay",
  ];
  const input = join(folder, "input.jsonl");
  writeFileSync(input, '{"key":"bob","value":100}\n');
  for (const line of writes) {
    const files = line.startsWith("doc") || line.includes("import") ? [input] : [];
    expect(await output("ann", line, ...files), line).toContain("there is a private @pay");
  }
  expect(await run("ann", "export")).not.toContain("bob");

  await run("ann", "kv put -n notes a 1");
  await run("ann", "kv put -n old b 2");
  const file = join(folder, "all.jsonl");
  await run("ann", "export", file);
  await run("ann", "kv del -n old a");
  await run("ann", "kv del -n old b");
  await run("ann", "kv ls -n old");
  expect(await output("ann", "kv put -n old c 3")).toContain("there is a private @old");
  await run("ann", "import", file);
  expect(await run("ann", "kv get -n old b")).toContain("2");
});

test("denying a tag does not pass for success while another rule allows one of its members", async () => {
  const { folder, run, details } = await namedDaemons(["ann", "bob"]);
  await run("ann", "members tag bob role=guest");
  await run("ann", "namespace create @pay --read all");
  const deny = () => runPiped(["namespace", "deny", "@pay", "tag:role=guest"], join(folder, "ann"));
  const { code, err } = await deny();
  expect(code).toBe(5);
  expect(err).toMatch(/still allows bob; run: .*namespace deny @pay bob/);
  await run("ann", "namespace deny @pay bob");
  expect([(await deny()).code, (await details("ann", "@pay")).readers]).toEqual([0, []]);
});
