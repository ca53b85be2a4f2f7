/** What needs a local copy of a sharded namespace keeps it. `COTERIE_TEST_BUILDS=db03673` runs the stories on that release. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testedBuild } from "../../../../harness/releases/build.ts";
import { coterieJson } from "../../../../harness/coterie-command.ts";
import { namedDaemons, soon } from "../../../support/named-daemons.ts";

/** Ann has the only copy of `@m`, and a hook on it. Bob is drained. */
async function startHooked(build = testedBuild()) {
  const builds = { ann: build, bob: testedBuild() };
  const group = await namedDaemons(["ann", "bob"], builds);
  const { folder, run, untilPrints } = group;
  const events = join(folder, "events");
  await run("bob", "namespace drain");
  await run("ann", "namespace create @m --write all --copies 1");
  await run("ann", "on change -n @m -- sh -c", `cat >>${events}`);
  await untilPrints("bob", "namespace show @m", "ann");
  const expectEvent = async (key: string): Promise<void> => {
    await run("ann", `kv put -n @m ${key} 1`);
    await expect.poll(() => readFileSync(events, "utf8"), soon).toContain(key);
  };
  const drainAnn = async (): Promise<string> => {
    await run("bob", "namespace drain --undo");
    await expect.poll(() => group.output("ann", "namespace drain"), soon).not.toMatch("too few");
    return group.output("ann", "namespace drain");
  };
  return { ...group, builds, expectEvent, drainAnn };
}

const commandsIn = (text: string): string[] =>
  Array.from(text.matchAll(/(?:on|schedule)\s+rm\s+\w+|namespace allow [^;]+/g), ([line]) =>
    line.replaceAll(/\s+/g, " "),
  );

test("a hook and a scheduled backup keep their copy, until the commands that drain prints are run", async () => {
  const { details, drainAnn, expectEvent, folder, output, run, start, stop } = await startHooked();
  const backUp = (...words: string[]) =>
    coterieJson(["backup", "--to", folder, ...words], {
      dataDir: join(folder, "ann"),
    });
  await backUp("--every", "1d");
  const commands = commandsIn(await drainAnn()).toSorted();
  expect(commands).toEqual(["on rm change", "schedule rm backup"]);
  await stop("ann");
  await start("ann");
  await expectEvent("after-restart");
  await expect
    .poll(async () => (await details("bob", "@m")).placement!.members, soon)
    .toMatchObject([{ state: "ready" }, { state: "ready" }]);
  await run("ann", "namespace join @m --keep");
  expect(await output("ann", "namespace drain")).toMatch(/--keep, .*hook change/);
  await run("ann", "namespace join @m");

  await run("ann", commands[0]!);
  expect(commandsIn(await output("ann", "namespace purge @m"))).toEqual([commands[1]]);
  expect(await backUp()).toMatchObject({ privateNamespaces: 1 });
  await run("ann", commands[1]!);
  await run("ann", "namespace drain");
  expect(await details("ann", "@m")).toMatchObject({ copy: null });
});

test("just after a start, a holder that crashed meanwhile is not called online", async () => {
  const { daemons, details, start, stop } = await startHooked();
  await stop("bob");
  await daemons.get("ann")!.kill();
  await start("bob");
  expect((await details("bob", "@m")).placement).toMatchObject({ available: 0 });
});

test("a hook does not hold a removed namespace, and follows its name to the successor", async () => {
  const { expectEvent, run, untilPrints } = await startHooked();
  await run("ann", "namespace rm @m --yes");
  await untilPrints("ann", "status", "hook change is failing: @m was removed");
  await run("ann", "namespace create @m --write all --copies 1");
  await expectEvent("in-successor");
});
