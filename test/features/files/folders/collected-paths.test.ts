/** A path is used again after its deletion was collected, and a machine that missed all that returns. */
import { expect, test } from "vitest";
import { gracePeriodMs } from "../../../../sim/folders/machine.ts";
import { remove, save } from "../../../../sim/folders/user.ts";
import { createYielder } from "../../../../src/core/concurrency.ts";
import { compactDeletions } from "../../../../src/features/files/folders/compact.ts";
import { liveVersions } from "../../../../src/features/files/folders/store/versions.ts";
import { group } from "./sim-of-test.ts";

test("a new file at a collected path survives an edit of the old one", async () => {
  const { ann, bob, meet, settle, trees, world } = await group({ x: "old" });
  world.startCollecting();
  await settle();
  ann.side = 1;
  await Promise.all([ann.running!.engine.stop(), settle()]);
  remove(bob, "x");
  await settle();
  void compactDeletions(bob.running!, createYielder(bob.running!.clock));
  await world.run(1.2 * gracePeriodMs);
  const kindsAtBob = () => liveVersions(bob.running!.state, "x").map((each) => each.content.kind);
  expect(kindsAtBob()).toEqual([]);

  save(bob, "x", "by bob");
  await settle();
  // Ann's store offers the old version, so Bob signs its deletion again, later than his new file.
  await meet();
  expect(kindsAtBob().toSorted()).toEqual(["deleted", "file"]);
  ann.crash("kill");
  save(ann, "x", "by ann");
  world.start(ann);
  await settle();
  for (const tree of trees())
    expect(Object.values(tree)).toEqual(expect.arrayContaining(["by ann", "by bob"]));
});

test("a compacted file stays deleted although its author has left and joined twice", async () => {
  const { ann, bob, settle, trees, world } = await group({});
  const leave = () => Promise.all([world.leave(bob), settle()]);
  save(bob, "x", "x");
  await settle();
  await leave();
  world.start(bob);
  await settle();
  world.startCollecting();
  await leave();
  remove(ann, "x");
  await settle();
  const compacted = compactDeletions(ann.running!, async () => undefined);
  await world.run(2 * gracePeriodMs);
  world.start(bob);
  await settle();
  expect([await compacted, ...trees()]).toEqual([1, {}, {}]);
});
