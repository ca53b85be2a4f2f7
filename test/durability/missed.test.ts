/** What a member that is away lacks for certain, although it could have visited a keeper before. */
import { expect, test } from "vitest";
import { summarizeCopies } from "../../src/features/status/health/copies.ts";
import { standingText } from "../../src/features/status/health/copies-text.ts";
import { Group, type Member } from "./group.ts";

test("a member lacks the changes since it left, while the keeper is there to tell of a visit", async () => {
  const group = new Group(3);
  const [ann, bob, keeper] = group.members as [Member, Member, Member];
  ann.data.keepers = [keeper.peer];
  const standing = async (): Promise<string> => {
    ann.sendTo(keeper);
    await ann.sync({ members: [keeper.peer] });
    const member = { peer: bob.peer, name: "bob", isNeighbour: false, isDown: true };
    const { members } = summarizeCopies([ann.report], [{ ...member, mayDiffer: true }]);
    return standingText(members[0]!);
  };
  ann.put("confirmed");
  ann.sendTo(bob);
  await ann.sync({ members: [bob.peer] });
  bob.link = "offline";
  ann.put("maybe", "from", "the", "keeper");
  expect(await standing()).toBe("unconfirmed");
  bob.leftAt = bob.clock.wallMs();
  expect(await standing()).toBe("unconfirmed");

  await group.run(1_000);
  ann.put("missed", "too");
  expect(await standing()).toBe("lacks 2 changes");
  keeper.link = "offline";
  expect(await standing()).toBe("unconfirmed");
});
