/** A conflict names the members that wrote its versions, even if another member has resolved it. */
import { describe, expect, test } from "vitest";
import type { Machine } from "../../../../sim/folders/machine.ts";
import { move, save, treeOf } from "../../../../sim/folders/user.ts";
import { sidesText } from "../../../../src/features/files/folders/conflict-text.ts";
import { sidesAt } from "../../../../src/features/files/folders/conflicts.ts";
import {
  editorsOf,
  validSides,
} from "../../../../src/features/files/folders/model/conflict-authors.ts";
import { isConflictCopy } from "../../../../src/features/files/folders/model/paths.ts";
import { group } from "./sim-of-test.ts";

const text = (...lines: string[]) => lines.join("\n-\n=\n-\n");

/** Ann's edit reaches only carl, and she is gone when bob's later edit arrives. */
async function resolvedByCarl(path: string, anns: string, bobs: string) {
  const all = await group({ [path]: text("a", "b", "c") }, {}, {}, {});
  const { ann, bob, carl, meet, settle } = all;
  bob.side = 1;
  save(ann, path, anns);
  await settle();
  ann.crash("kill");
  save(bob, path, bobs);
  await settle();
  await meet();
  const nameOf = (peer: string) => [ann, bob, carl].find((each) => each.peer === peer)!.name;
  const describeAt = (machine: Machine, at: string) => {
    const kind = machine.running!.index.conflicts.get(at)!;
    const { lost, won } = sidesAt(machine.running!, at, kind);
    return sidesText({ kind, losers: lost.map(nameOf), winners: won.map(nameOf) });
  };
  return { ...all, describeAt };
}

describe("a conflict that a third member has resolved", () => {
  test("names both authors of a copy, also after edits and a move", async () => {
    const { bob, carl, describeAt, settle } = await resolvedByCarl("f", "ann", "bob");
    const copy = Object.keys(treeOf(bob)).find(isConflictCopy)!;
    const expectBoth = (at: string) =>
      expect([bob, carl].map((each) => describeAt(each, at))).toEqual(
        Array(2).fill("ann's version lost to bob's"),
      );
    expectBoth(copy);
    save(carl, "f", "a later edit");
    move(carl, copy, `d/${copy}`);
    await settle();
    expectBoth(`d/${copy}`);
    save(carl, `d/${copy}`, "an edit of the copy");
    await settle();
    expectBoth(`d/${copy}`);
  });

  test("names both editors of a merge", async () => {
    const [anns, bobs] = [text("ann", "b", "c"), text("a", "b", "bob")];
    const { bob, carl, describeAt } = await resolvedByCarl("f.md", anns, bobs);
    expect(treeOf(bob)).toEqual({ "f.md": text("ann", "b", "bob") });
    for (const each of [bob, carl]) expect(describeAt(each, "f.md")).toBe("edits by ann and bob");
  });
});

test("an unresolved conflict names both authors", async () => {
  const { ann, bob, carl, meet, settle } = await group({ f: "old" }, {}, {}, { mayWrite: false });
  bob.side = 1;
  for (const each of [ann, bob]) {
    save(each, "f", each.name);
    await settle();
  }
  ann.crash("kill");
  await meet();
  expect(sidesAt(carl.running!, "f", "loser")).toEqual({ lost: [ann.peer], won: [bob.peer] });
});

test("a merge of three edits names all three", async () => {
  const { ann, bob, carl, apart } = await group({ "f.md": text("a", "b", "c") }, {}, {}, {});
  await apart(
    () => save(ann, "f.md", text("ann", "b", "c")),
    () => save(bob, "f.md", text("a", "bob", "c")),
    () => save(carl, "f.md", text("a", "b", "carl")),
  );
  expect(treeOf(ann)).toEqual({ "f.md": text("ann", "bob", "carl") });
  const { lost, won } = sidesAt(ann.running!, "f.md", "merge");
  expect(new Set([...lost, ...won])).toEqual(new Set([ann.peer, bob.peer, carl.peer]));
});

test("a copy is the work of the side that lost, and a merge that of both", () => {
  const version = { author: "nas", sides: { lost: ["laptop"], won: ["pi"] } };
  expect(editorsOf({ ...version, isMerge: false })).toEqual(["laptop"]);
  expect(editorsOf({ ...version, isMerge: true })).toEqual(["laptop", "pi"]);
});

test("only a few peer ids are taken from another member's entry", () => {
  const id = "a".repeat(52);
  for (const value of [null, 1, { lost: id }, { lost: ["x"], won: [id] }])
    expect(validSides(value)).toBeUndefined();
  expect(validSides({ lost: [id, [id]], won: Array(9).fill(id) })).toEqual({
    lost: [id],
    won: Array(4).fill(id),
  });
});
