/** `namespace rm` on real daemons. `COTERIE_TEST_BUILDS=db03673` fails the first test, and `65b09879` the others that use `testedBuild`. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { buildRelease, testedBuild, lastRelease } from "../../../../harness/releases/build.ts";
import { runOnTerminal } from "../../../../harness/cli-terminal.ts";
import { joining } from "../../../../harness/daemon-pair.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";
import { bySuite } from "../../../../harness/suite.ts";
import { advice } from "./advice.ts";

const bothKept = /(?=.*@keys[^"]*may not have seen)(?=.*@counts[^"]*may not have seen)/s;

const storesOf = (folder: string, name: string): string[] =>
  readdirSync(join(folder, name, "scopes")).filter((each) => each !== "purged");

test("the advice about a namespace without holders clears the problem and frees the name", async () => {
  const { folder, stop, run, output, untilPrints } = await namedDaemons(["ann", "bob"], {
    ann: testedBuild(),
  });
  const create = "namespace create @m --write all --copies 1";
  await run("ann", create);
  await untilPrints("ann", "namespace drain", "is drained");
  await stop("bob");
  await run("ann", "members remove bob --yes");
  await run("ann", "namespace drain --undo");
  await untilPrints("ann", "--json status", "NAMESPACE_UNAVAILABLE");
  const advised = advice(await output("ann", "--json status"), "namespace rm");
  for (const line of [
    create,
    "kv put -n @m k v",
    "namespace recover @m ann",
    "namespace join @m --keep",
  ])
    expect(advice(await output("ann", `--json ${line}`), "namespace rm")).toBe(advised);
  expect(await run("ann", "namespace show @m")).toMatch(/moving +nothing/);

  const answer = (typed: string) => runOnTerminal(advised.split(" "), join(folder, "ann"), typed);
  expect(await output("ann", advised)).toContain("add --yes");
  expect((await answer("n\n")).err).toContain("nothing was changed");
  expect(await answer("y\n")).toMatchObject({ code: 0 });
  expect(await run("ann", "--json status --check")).not.toContain("NAMESPACE_");

  await run("ann", create);
  await run("ann", "kv put -n @m k new");
  expect(await output("ann", `${advised} --yes`)).toContain("was removed by ann");
  expect(await run("ann", "kv get -n @m k")).toBe("new\n");
});

test("a member that was away keeps its unsent writes, and can bring them into a successor", async () => {
  const { folder, daemons, start, stop, run, output, untilPrints } = await namedDaemons([
    "ann",
    "bob",
  ]);
  for (const name of ["@keys", "@counts"]) {
    await run("ann", `namespace create ${name} --write all`);
    await run("ann", `kv put -n ${name} old v`);
    await untilPrints("bob", `namespace join ${name}`, /here +ready/);
    await untilPrints("ann", `namespace show ${name}`, /copies +ann, bob/);
  }
  await stop("ann");
  await run("bob", "kv put -n @keys unsent mine");
  await run("bob", "counter add -n @counts visits 7");
  await stop("bob");
  await start("ann");
  for (const name of ["@keys", "@counts"]) {
    expect(await output("ann", `namespace rm ${name} --yes`)).toMatch(
      /1 value.*count leaves out.*: bob/s,
    );
    await run("ann", `namespace create ${name} --write all`);
  }
  await start("bob", await joining(daemons.get("ann")!));
  await untilPrints("bob", "--json status", bothKept);
  const status = await output("bob", "--json status");
  for (const name of ["@keys", "@counts"])
    await untilPrints("bob", `namespace join ${name}`, /here +ready/);

  await run("bob", "namespace undo @keys");
  await untilPrints("ann", "kv get -n @keys unsent", /^mine/);
  await run("bob", "namespace ls");
  const [kept] = /@counts\.\w+\.old-1/.exec(status)!;
  for (const line of ["--json usage", "export"]) expect(await run("bob", line)).toContain(kept);
  const file = join(folder, "counts.jsonl");
  await run("bob", `export --namespace ${kept}`, file);
  await run("bob", advice(await output("bob", "--json status"), "namespace purge"));
  expect(await output("bob", "--json status")).not.toContain("NAMESPACE_");
  await run("bob", "import", file);
  await untilPrints("ann", "counter get -n @counts visits", /^7/);
});

test.for(bySuite(["this version"], ["this version", "the last release"]))(
  "a holder keeps another member's writes that a manager of %s has not seen",
  async (version) => {
    const { daemons, start, stop, run, output, untilPrints } = await namedDaemons(
      ["ann", "bob", "nas"],
      {
        ann: version === "the last release" ? buildRelease(lastRelease) : testedBuild(),
        nas: testedBuild(),
      },
    );
    const names = ["@keys", "@counts", "@seen"];
    for (const name of names) {
      await run("ann", `namespace create ${name} --write all`);
      await run("ann", `counter add -n ${name} old`);
      for (const member of ["bob", "nas"])
        await untilPrints(member, `namespace join ${name}`, /here +ready/);
    }
    await stop("ann");
    await run("bob", "kv put -n @keys unseen precious");
    await run("bob", "counter add -n @counts visits 7");
    await run("bob", "sync --with nas");
    await Promise.all([stop("bob"), stop("nas")]);
    await start("ann");
    await Promise.all(names.map((name) => run("ann", `namespace rm ${name} --yes`)));
    await start("nas", await joining(daemons.get("ann")!));
    await untilPrints("nas", "--json status", bothKept);
    const status = await output("nas", "--json status");
    await run("nas", "namespace undo @keys");
    expect(await run("nas", "kv get -n @keys unseen")).toBe("precious\n");
    const [kept] = /@counts\.\w+\.old-1/.exec(status)!;
    expect(await run("nas", `counter get -n ${kept} visits`)).toBe("7\n");
  },
);

test("a denied holder keeps what it could not send, and one that was in sync does not warn", async () => {
  const { folder, daemons, start, stop, run, output, untilPrints } = await namedDaemons(
    ["ann", "bob"],
    { ann: testedBuild(), bob: testedBuild() },
  );
  await run("ann", "namespace create @denied --write all");
  await run("ann", "namespace create @seen --write all --copies 2");
  for (const name of ["@denied", "@seen"])
    await untilPrints("bob", `namespace join ${name}`, /here +ready/);
  await run("bob", "counter add -n @seen visits");
  await run("bob", "sync");
  await stop("ann");
  await run("bob", "kv put -n @denied unsent mine");
  await stop("bob");
  await start("ann");
  await run("ann", "namespace deny @denied bob --yes");
  await run("ann", "namespace rm @seen --yes");
  await start("bob", await joining(daemons.get("ann")!));
  await untilPrints("bob", "--json status", "NAMESPACE_ACCESS_LOST");
  await run("ann", "namespace rm @denied --yes");
  await untilPrints("bob", "--json status", /@denied[^"]*may not have seen/);
  await untilPrints("bob", "namespace ls --removed", /@seen.*\t20/);
  expect(await output("bob", "--json status")).not.toMatch(/@seen\.\w+\.old/);
  expect(await output("bob", "kv get -n @denied unsent")).toContain("was removed");

  await run("bob", "namespace drain");
  await run("ann", "namespace create @far --write all --copies 1");
  await untilPrints("bob", "namespace join @far", /here +no copy/);
  const purged = await runOnTerminal(["namespace", "purge", "@far"], join(folder, "bob"));
  expect(purged.err).toContain("nothing was deleted");
});

test("a removed folder leaves its files, and its directories can be shared again", async () => {
  const { folder, run, output, untilPrints } = await namedDaemons(["ann", "bob"]);
  const at = (name: string, file = ""): string => join(folder, `${name}-docs`, file);
  const share = async (file: string): Promise<void> => {
    writeFileSync(at("ann", file), file);
    await run("ann", "folder add --name docs", at("ann"));
    await untilPrints("bob", "namespace ls", "@docs");
    await run("bob", "folder join --yes docs", at("bob"));
    await expect.poll(() => readFileSync(at("bob", file), "utf8"), soon).toBe(file);
  };
  mkdirSync(at("ann"));
  await share("first");
  await run("bob", "namespace rm docs --yes");
  for (const name of ["ann", "bob"]) {
    await expect.poll(() => output(name, "--json folder ls"), soon).not.toContain("docs");
    await expect.poll(() => storesOf(folder, name), soon).toEqual([]);
    expect(readFileSync(at(name, "first"), "utf8")).toBe("first");
  }
  expect(await output("ann", "namespace undo docs")).toContain("folder add --name docs");
  await share("second");
  for (const name of ["ann", "bob"])
    expect(readdirSync(at(name)).toSorted()).toEqual([".coterie", "first", "second"]);
});

test("a removed folder ends although its namespace is retained for its keys", async () => {
  const { folder, run, output } = await namedDaemons(["ann"]);
  mkdirSync(join(folder, "docs"));
  await run("ann", "folder add --name docs", join(folder, "docs"));
  await run("ann", "kv put -n @docs note v");
  await run("ann", "namespace rm docs --yes");
  await expect.poll(() => output("ann", "--json folder ls"), soon).not.toContain("docs");
  await run("ann", "namespace undo docs");
  expect(await run("ann", "kv get -n @docs note")).toBe("v\n");
});

test("a hook says that its namespace was removed, and continues with the successor", async () => {
  const { folder, run, untilPrints } = await namedDaemons(["ann"]);
  const file = join(folder, "events");
  const script = "fs.appendFileSync(process.argv[1], fs.readFileSync(0))";
  await run("ann", "namespace create @m --copies 1");
  await run("ann", "on change -n @m --", process.execPath, "-e", script, file);
  await run("ann", "namespace rm @m --yes");
  expect(storesOf(folder, "ann")).toEqual([]);
  await untilPrints("ann", "--json status", "@m was removed by ann");
  await run("ann", "namespace create @m --copies 1");
  await run("ann", "kv put -n @m later v");
  await expect.poll(() => readFileSync(file, "utf8"), soon).toContain("later");
});
