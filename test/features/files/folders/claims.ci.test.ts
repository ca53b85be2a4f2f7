/** Two nodes of one machine. */
import { cpSync, existsSync, mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { namedDaemons } from "../../../support/named-daemons.ts";
import { treeOf, write } from "../../../../harness/folder-of-test.ts";

async function twoNodes() {
  const all = await namedDaemons(["ann", "bob"]);
  const at = (path: string): string => join(all.folder, path);
  write(at("家/my notes"), { "sub/plan": "plan" });
  await all.run("ann", "folder add --name notes", at("家/my notes"));
  await all.untilPrints("bob", "folder ls", "notes");
  return { ...all, at, live: at("家/my notes") };
}

const refusal =
  /is the folder notes of the running node in [^]*--data-dir \S+ann folder leave notes/;

test("a node refuses another's directory, however it is named, and changes nothing", async () => {
  const { at, live, output, run, untilPrints } = await twoNodes();
  symlinkSync(live, at("link"));
  for (const path of [live, at("link"), join(live, "sub"), at("家")]) {
    expect(await output("bob", "folder add --name other", path)).toMatch(refusal);
    expect(await output("bob", "folder join notes --yes", path)).toMatch(refusal);
  }
  expect(await output("bob", "folder join notes", join(live, "new"))).toMatch(refusal);
  expect([existsSync(join(live, "new")), await run("bob", "folder ls")]).toEqual([
    false,
    expect.not.stringContaining("other"),
  ]);

  await run("ann", "folder status notes --wait");
  cpSync(live, at("copy"), { recursive: true });
  await run("bob", "folder join notes --yes", at("copy"));
  await untilPrints("ann", "folder status notes", "notes: up to date; 1 file");

  await run("ann", "folder pause notes");
  renameSync(at("copy"), join(live, "moved"));
  for (const path of [live, join(live, "moved")])
    expect(await output("bob", "folder join notes", path)).toMatch(refusal);
  await run("ann", "folder leave notes --force");
  await run("bob", "folder join notes", join(live, "moved"));
  await run("bob", "folder status notes --wait");
});

test("a node that was off says who has its directory, and takes it back only from one that has left", async () => {
  const { live, output, run, start, stop, untilPrints } = await twoNodes();
  await run("bob", "folder join notes", `${live}-first`);
  await untilPrints("ann", "folder status notes", "notes: up to date; 1 file");
  await run("bob", "folder leave notes");
  await stop("ann");
  await run("bob", "folder add --name mine", live);
  await run("bob", "folder status mine --wait");
  await start("ann");
  await untilPrints("ann", "folder status notes", /another running node[^]*bob folder leave mine/);
  expect(await output("ann", "folder confirm notes --rejoin")).toContain("is the folder mine");
  await run("bob", "folder status mine --wait");

  await run("bob", "folder leave mine --force");
  await run("ann", "folder confirm notes --rejoin");
  await run("ann", "folder status notes --wait");
  expect(await output("bob", "folder add --name again", live)).toMatch(refusal);
  expect(treeOf(live)).toEqual({ sub: "/", "sub/plan": "plan" });
});

test("a folder does not join again around another node's", async () => {
  const { at, live, output, run, untilPrints } = await twoNodes();
  await run("ann", "folder status notes --wait");
  rmSync(join(live, ".coterie"), { recursive: true });
  await untilPrints("ann", "folder status notes", "marker is missing");
  mkdirSync(at("家/my notes/inner"));
  await run("bob", "folder add", join(live, "inner"));
  expect(await output("ann", "folder confirm notes --rejoin")).toContain("is the folder inner");
});
