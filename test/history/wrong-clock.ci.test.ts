/** Real daemons whose clocks jump. `COTERIE_TEST_BUILDS=5048234f` fails each test. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { foundGroup, inSync, switchOff, switchOn } from "../support/laptops.ts";
import { soon } from "../support/named-daemons.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const ports = { firstPort: 17_931 };

test("a start with the clock a year ahead erases no way back", async (context) => {
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], ports);
  const base = temporaryFolder();
  const [here, there] = [join(base, "ann"), join(base, "bob")];
  mkdirSync(there);
  writeFileSync(join(there, "plan"), "the only copy");
  await bob.run("folder add --name notes", there);
  await inSync(ann, bob);
  await ann.run("folder join notes", here);
  await expect.poll(() => existsSync(join(here, "plan")), soon).toBe(true);
  rmSync(join(there, "plan"));
  await expect.poll(() => existsSync(join(here, "plan")), soon).toBe(false);
  for (const line of [
    "kv put key value",
    "kv del key",
    "log append diary item",
    "log del diary",
    "namespace create @pay",
    "kv put -n @pay eve 5000",
    "namespace rm @pay --yes",
  ])
    await ann.run(line);
  await switchOff(ann, bob);

  // Ann is alone at first, and then meets a member whose clock is right.
  await ann.start(365);
  await bob.start(0);
  await expect.poll(async () => (await ann.attempt("status")).out, soon).toMatch(/ahead/);
  await switchOff(ann, bob);

  await ann.start(0);
  for (const line of ["kv undo key", "log undo diary", "namespace undo @pay"]) await ann.run(line);
  await ann.run("folder restore", join(here, "plan"));
  expect((await ann.attempt("kv get key")).out).toContain("value");
  expect((await ann.attempt("log tail diary")).out).toContain("item");
  expect((await ann.attempt("kv get -n @pay eve")).out).toContain("5000");
  expect(readFileSync(join(here, "plan"), "utf8")).toBe("the only copy");
});

test("a removed namespace goes as soon as a neighbour confirms that its days have passed", async (context) => {
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], ports);
  for (const line of ["namespace create @pay", "kv put -n @pay eve 1", "namespace rm @pay --yes"])
    await ann.run(line);
  const listed = async () => (await ann.attempt("namespace ls --removed")).out;
  await switchOff(ann, bob);
  await ann.start(8);
  expect(await listed()).toContain("@pay");
  await bob.start(8);
  await expect.poll(listed, soon).not.toContain("@pay");
});

test("work that was held for ten days has its week of history after the dismissal", async (context) => {
  const [ann, bob] = await foundGroup(context, ["ann", "bob"], ports);
  await bob.stop();
  await ann.run("kv put key unseen");
  await ann.stop();
  await bob.start(0);
  await bob.run("kv put key later");
  await ann.start(0);
  await inSync(ann, bob);
  await switchOff(ann, bob);
  await switchOn(10, ann, bob);
  await ann.run("dismiss key");
  await ann.stop();
  await ann.start(10);
  await inSync(ann, bob);
  expect((await ann.attempt("kv history key")).out).toContain("unseen");
});
