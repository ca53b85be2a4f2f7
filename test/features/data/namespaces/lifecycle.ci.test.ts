/** Sharded namespaces whose holders lose access, whose creator goes, or whose name is taken twice. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { joining } from "../../../../harness/daemon-pair.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

test("copies that are left on readers are read, shown, exported and recovered", async () => {
  const { run, output, untilPrints } = await namedDaemons(["ann", "bob"]);
  await run("ann", "namespace create @r --write all --copies 1");
  await run("ann", "kv put -n @r k kept");
  await untilPrints("ann", "namespace drain", "is drained");
  await untilPrints("bob", "namespace show @r", /online: bob\n +moving +nothing/);
  await run("ann", "namespace allow @r all --read");
  await untilPrints("bob", "namespace show @r", /readers +bob/);
  for (const name of ["ann", "bob"]) {
    expect(await run(name, "kv get -n @r k")).toBe("kept\n");
    expect(await run(name, "namespace show @r")).toMatch(/also on +bob/);
    expect(await output(name, "doctor")).toContain("namespace recover");
  }
  expect(await run("bob", "export")).toContain("kept");
  expect(await output("bob", "kv put -n @r k no")).toContain("may not write");

  await run("ann", "namespace deny @r all");
  const [advice] = /namespace recover .*/.exec(await output("ann", "kv get -n @r k"))!;
  await run("ann", advice.replaceAll(/['"]/g, ""));
  await untilPrints("ann", "kv get -n @r k", /^kept/);
});

test("settings outlast a voided creator, whose copy blocks no name", async () => {
  const { run, untilPrints, details } = await namedDaemons(["ann", "bob", "cat"]);
  await run("bob", "namespace create @gone --copies 1");
  await run("bob", "namespace create @r --write all --copies 3 --quota 1GiB");
  await run("bob", "kv put -n @r k kept");
  await untilPrints("ann", "namespace show @r", "3 of 3");
  await untilPrints("ann", "namespace ls", "@gone");
  await run("ann", "members remove bob --void");
  expect(await details("ann", "@r")).toMatchObject({ copies: 3, quotaBytes: 2 ** 30, writers: [] });
  await run("ann", "namespace allow @r all --write");
  await untilPrints("cat", "kv get -n @r k", /^kept/);

  await run("ann", "namespace create @gone --write all --copies 1");
  await run("ann", "kv put -n @gone k new");
  await untilPrints("cat", "kv get -n @gone k", /^new/);
  await run("cat", "namespace join @gone");
});

test("namesakes are reported, exported apart, and can be merged", async () => {
  const { folder, daemons, start, stop, run, output, untilPrints, details } = await namedDaemons([
    "ann",
    "bob",
  ]);
  const create = async (name: string): Promise<string> => {
    await run(name, "namespace create @twin --write all --copies 2");
    await run(name, `kv put -n @twin ${name} of-${name}`);
    return `@twin.${(await details(name, "@twin")).id.slice(0, 8)}`;
  };
  await stop("bob");
  const kept = await create("ann");
  await stop("ann");
  await start("bob");
  const old = await create("bob");
  await start("ann", await joining(daemons.get("bob")!)); // both have new ports
  await untilPrints("ann", `namespace show ${old}`, "2 of 2");
  const [backup, file] = [join(folder, "backup"), join(folder, "old.jsonl")];
  await run("ann", "backup", backup);
  for (const text of [
    await run("ann", "export --from-backup", backup),
    await run("ann", "export"),
  ]) {
    expect(text).toMatch(new RegExp(`${kept}.*of-ann`));
    expect(text).toMatch(new RegExp(`${old}.*of-bob`));
  }
  expect(await output("ann", "export --namespace @twin --from-backup", backup)).toContain(
    "several",
  );
  expect(await run("ann", `export --namespace ${old} --from-backup`, backup)).toMatch(
    /"@twin".*of-bob/,
  );
  for (const name of ["ann", "bob"]) await untilPrints(name, "status", "are named @twin");

  await run("bob", `export --namespace ${old}`, file);
  await run("ann", "import", file);
  await run("ann", `namespace deny ${old} all bob`);
  await untilPrints("bob", `namespace show ${old}`, /writers +nobody/);
  for (const name of ["ann", "bob"]) await run(name, `namespace purge ${old} --force`);
  await run("bob", `namespace join ${kept}`);
  for (const name of ["ann", "bob"]) {
    await untilPrints("bob", `kv get -n @twin ${name}`, `of-${name}`);
    await expect.poll(() => output(name, "status"), soon).not.toMatch(/named @twin|no writer/);
  }
});
