/** The removal of a kept namespace, beside members of the last release. */
import { expect, test } from "vitest";
import { buildRelease, lastRelease } from "../../../../harness/releases/build.ts";
import { soon } from "../../../support/named-daemons.ts";
import { keeperGroup } from "./group.ts";

async function keptPay(old: string) {
  const group = await keeperGroup(["ann", "bob"], { [old]: buildRelease(lastRelease) });
  const { run, untilPrints } = group;
  await run("ann", "namespace create @pay --write all");
  await run("ann", "kv put -n @pay first 1");
  await run("ann", "keeper add @pay vps");
  await untilPrints("bob", "keeper ls", "@pay");
  await run("bob", "namespace join @pay");
  await run("ann", "sync -n @pay --with vps --with bob --timeout 60s");
  return group;
}

test("the prompt says that such a keeper deletes its copy at once", async () => {
  const { output, sealedFiles } = await keptPay("vps");
  const prompt = await output("ann", "namespace rm @pay --yes");
  expect(prompt).toContain("the sealed copy on vps is deleted at once");
  await expect.poll(sealedFiles, soon).toEqual([]);
  expect(await output("ann", "namespace undo @pay")).toContain("1 entry restored");
});

test("such a holder's removal is undone, and it writes again", async () => {
  const { output, run, untilPrints } = await keptPay("bob");
  await run("bob", "namespace rm @pay --yes");
  await untilPrints("ann", "namespace ls --removed", "sealed on vps");
  expect(await output("ann", "namespace undo @pay")).toContain("@pay is back");
  await untilPrints("bob", "kv get -n @pay first", /^1\n$/);
  await run("bob", "kv put -n @pay second 2");
  await run("bob", "sync -n @pay --with vps --with ann --timeout 60s");
  expect(await run("ann", "kv get -n @pay second")).toBe("2\n");
});
