import { expect, test } from "vitest";
import { summarizeCopies } from "../../../../src/features/status/health/copies.ts";
import { Group } from "../../../durability/group.ts";

/** Bob has confirmed everything before Ann's last write. */
async function afterWrite() {
  const group = new Group(2);
  const ann = group.members[0]!;
  const bob = group.members[1]!;
  await group.run(100_000);
  ann.put("a");
  const stateOfBob = async () => {
    const reports = await group.finish(ann.durability.refresh());
    const { peer } = reports[0]!.holders[0]!;
    const isDown = bob.link === "offline";
    const member = { peer, name: "bob", isNeighbour: !isDown, isDown, mayDiffer: false };
    return summarizeCopies(reports, [member]).members[0]!.state;
  };
  return { group, ann, bob, stateOfBob };
}

test("a member whose audit is slow is unconfirmed until it answers", async () => {
  const { group, ann, bob, stateOfBob } = await afterWrite();
  bob.latencyMs = 1_000;
  ann.sendTo(bob);
  expect(await stateOfBob()).toBe("unconfirmed");
  await group.run(5_000);
  expect(await stateOfBob()).toBe("inSync");
});

test("a member is behind once a slow audit has found a gap, but not on an old finding", async () => {
  const { group, ann, bob, stateOfBob } = await afterWrite();
  bob.latencyMs = 1_000;
  await stateOfBob();
  await group.run(5_000);
  expect(await stateOfBob()).toBe("behind");
  await group.run(20_000);
  ann.sendTo(bob);
  expect(await stateOfBob()).toBe("unconfirmed");
});

test("an offline member is behind without an audit", async () => {
  const { bob, stateOfBob } = await afterWrite();
  bob.link = "offline";
  expect(await stateOfBob()).toBe("behind");
});
