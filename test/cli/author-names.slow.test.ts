import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runOnTerminal } from "../../harness/cli-terminal.ts";
import { namedDaemons } from "../support/named-daemons.ts";

test("an author keeps its name after its removal and a restart", async () => {
  const { folder, run, untilPrints, start, stop } = await namedDaemons(["ann", "bob"]);
  const tail = async () => (await runOnTerminal(["log", "tail", "diary"], join(folder, "ann"))).out;
  await run("bob", "log append diary rain");
  await untilPrints("ann", "log tail diary", "rain");
  expect(await tail()).toMatch(/ bob\S* {2}rain/);
  await run("ann", "members rm bob --yes");
  await stop("ann");
  await start("ann");
  expect(await tail()).toContain("bob (removed)");
});

test("a failed download names the member that has the share", async () => {
  const { folder, run, untilPrints, stop } = await namedDaemons(["ann", "bob"]);
  const file = join(folder, "notes");
  writeFileSync(file, "rain".repeat(1_000));
  await run("bob", `share add ${file} --copies 1..1`);
  await untilPrints("ann", "share ls", "notes");
  await stop("bob");
  const words = ["share", "get", "notes", "-o", join(folder, "copy")];
  const { err } = await runOnTerminal(words, join(folder, "ann"));
  expect(err).toContain("bob:");
});
