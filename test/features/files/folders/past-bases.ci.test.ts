/** Which later files stand for those that a snapshot had. */
import { expect, test } from "vitest";
import { PastBases } from "../../../../src/features/files/folders/audit/past-bases.ts";
import { indexOfTest } from "./index-of-test.ts";
import { contentOf, versionOf } from "./versions-of-test.ts";

/**
 * Starts with `x=a1`, which gives `x` the bytes `a` and the inode 1. `x=` removes it, `x=a` has no stat data, `!` moves the old file to
 * history, and `|` takes the snapshot.
 */
function play(steps: string): PastBases {
  const { index } = indexOfTest();
  const take = (step: string): void => {
    const [, path = "", text, ino, bang] = /^(\w)=(\D)?(\d)?(!)?$/.exec(step)!;
    const stat = ino ? { ino: Number(ino), size: 1, mtimeMs: 0, ctimeMs: 0 } : undefined;
    const base = text ? { ...versionOf(text), stat } : undefined;
    index.setBase(path, base, bang ? { displacedTo: "kept" } : {});
  };
  take("x=a1");
  const bases = new PastBases(index);
  for (const step of steps.split(" ")) {
    if (step === "|") bases.fix();
    else take(step);
  }
  return bases;
}

test.each<[what: string, steps: string, heirs: string, departures: number[], movedHeirs: number]>([
  ["a rename", "| x= y=a1", "y=a", [1], 0],
  ["a rename whose new name comes first", "| y=a1 x=", "y=a", [1], 0],
  ["a rename and an edit", "| x= y=b1", "y=b", [1], 0],
  ["a move by copying", "| x= y=a2", "y=a", [1], 0],
  ["a deletion and another file", "| x= y=b2", "", [1], 0],
  ["an edit", "| x=b1", "", [], 0],
  ["an update from another member", "| x=b2!", "", [], 0],
  ["a rename across the snapshot", "x= | y=a1", "y=a", [1], 0],
  ["a new name that the snapshot has", "y=a1 | x=", "", [1], 0],
  ["a rename of a later file", "| n=b2 n= m=b2", "", [], 0],
  ["two renames", "| x= y=a1 y= z=a1", "y=a z=a", [1, 1], 1],
  ["a rename of a file that came after a gap", "| x= x=b2 x= y=b2", "", [1], 0],
  ["a gap before the snapshot", "x= x=b2 | x= y=b2", "y=b", [1, 2], 0],
  ["a save, a rename and an edit", "| x=b2 x= y=c2", "y=c", [1, 2], 0],
  ["a file that is replaced as it moves", "| x=b2 y=c1", "y=c", [1], 0],
  ["an inode that saves have used", "| x=b2 x=c3 y=d2", "", [1, 2], 0],
  ["saves of an heir", "| x= y=a1 y=b2 y=c3", "y=a", [1, 1, 2], 1],
  ["saves of an heir that reuse its inode", "| x= y=a1 y=b2 y=c1", "y=a", [1, 1, 2], 1],
  ["a rename onto an heir", "w=b2 | x= y=a1 w= y=b2", "y=b", [1, 2, 1], 1],
  ["the removal of a directory", "d=/2 | d=", "", [], 0],
  ["the removal of a base without a file", "n=b | n=", "", [], 0],
])("after %s (%s), the heirs are %j", (_what, steps, heirs, departures, movedHeirs) => {
  const bases = play(steps);
  const expected = Array.from(heirs.matchAll(/(\w)=(\w)/g), (at) => [at[1], contentOf(at[2]!)]);
  expect(Array.from(bases.heirs, ([path, { content }]) => [path, content])).toEqual(expected);
  expect([bases.departures, bases.movedHeirs]).toEqual([departures, movedHeirs]);
});

test("the bases are those at the snapshot, however often they change", () => {
  const bases = play("x=b1 y=e2 | x=c1 x=d1 n=f3");
  const contents = ["x", "y", "n"].map((path) => bases.at(path)?.content);
  expect(contents).toEqual([contentOf("b"), contentOf("e"), undefined]);
});
