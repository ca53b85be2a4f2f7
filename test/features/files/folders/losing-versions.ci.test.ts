import { join } from "node:path";
import { expect, test } from "vitest";
import { restoreOn } from "../../../../sim/folders/restores.ts";
import { save, treeOf } from "../../../../sim/folders/user.ts";
import { shortId } from "../../../../src/features/files/folders/explain.ts";
import { losersBelow } from "../../../../src/features/files/folders/losing-versions.ts";
import { namedDaemons } from "../../../support/named-daemons.ts";
import {
  settled,
  sharedFolder,
  soon,
  treeOf as realTreeOf,
  write,
} from "../../../../harness/folder-of-test.ts";
import { group } from "./sim-of-test.ts";

const path = "d/plan.bin";

/** bob's edit reaches only the reader carl, and loses to ann's after bob has gone. carl keeps it in its history. */
async function abandonedConflict() {
  const story = await group({ [path]: "first", "d2/x": "x" }, {}, {}, { mayWrite: false });
  const { ann, bob, meet, settle } = story;
  ann.side = 1;
  save(bob, path, "bob's edit");
  await settle();
  await Promise.all([bob.stop(), settle()]);
  save(ann, path, "ann's edit");
  await settle();
  await meet();
  const losers = (top: string) => losersBelow(ann.running!, top, async () => undefined);
  const [loser] = await losers(path);
  expect(treeOf(ann)[path]).toBe("ann's edit");
  return { ...story, losers, id: shortId(loser!.content)! };
}

test("a losing version is found at its path and above it, and nowhere else", async () => {
  const { bob, losers } = await abandonedConflict();
  for (const top of ["", "d", path])
    expect(await losers(top)).toMatchObject([{ path, author: bob.peer }]);
  for (const top of ["d2", "d/plan"]) expect(await losers(top)).toEqual([]);
});

test("restoring an absent author's losing version ends the conflict, and keeps the winner", async () => {
  const { world, ann, bob, id, losers, settle, trees } = await abandonedConflict();
  const before = treeOf(ann);
  expect(JSON.parse(await restoreOn(world, ann, { path, id }))).toMatchObject({ restored: 1, id });
  expect(await losers("")).toEqual([]);
  world.start(bob);
  await settle();
  for (const tree of trees()) expect(tree).toEqual({ ...before, [path]: "bob's edit" });
  await restoreOn(world, ann, { path });
  expect(trees()).toEqual([before, before, before]);
});

test("only its own id restores a losing version", async () => {
  const { world, ann } = await abandonedConflict();
  expect(await restoreOn(world, ann, { path, id: "zz" })).toContain("nothing to restore");
  await restoreOn(world, ann, { path });
  expect(treeOf(ann)[path]).not.toBe("bob's edit");
});

test("the commands list a losing version, and say when no member in reach has it", async () => {
  const { daemons, output, stop } = await namedDaemons(["ann", "bob"]);
  const [one, other] = [daemons.get("ann")!, daemons.get("bob")!];
  const { name, a, b, pause } = await sharedFolder({ one, other }, { "plan.bin": "first" });
  const file = join(a, "plan.bin");
  // The daemons never run the folder together, so neither fetches the other's edit.
  await pause(one, true);
  write(b, { "plan.bin": "bob's edit" });
  await settled(other, name);
  await expect.poll(() => output("ann", "folder explain", file), soon).toMatch(/wins.*by bob/);
  await stop("bob");
  write(a, { "plan.bin": "ann's edit" });
  await pause(one, false);

  const row = /^(\w{8})\s+bob\s.*loses a conflict.*not here\s+plan\.bin$/m;
  await expect.poll(() => output("ann", "folder history", a), soon).toMatch(row);
  const [, id] = row.exec(await output("ann", "folder history", file))!;
  expect(await output("ann", `folder restore --id ${id}`, file)).toContain(
    "not restored: plan.bin: no member that has it is online",
  );
  expect(realTreeOf(a)).toEqual({ "plan.bin": "ann's edit" });
});
