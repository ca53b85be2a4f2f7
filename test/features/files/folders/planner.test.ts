import { describe, expect, test } from "vitest";
import {
  plan,
  type Situation,
  type Step,
} from "../../../../src/features/files/folders/model/planner.ts";
import { contentOf, versionOf } from "./versions-of-test.ts";

type Case = [what: string, disk: string, base: string, live: string, writer: Step, reader: Step];

const withBase: Case[] = [
  ["a file in sync", "a", "a@A1", "a@A1", "adopt", "adopt"],
  ["an outdated file", "a", "a@A1", "b@A2", "apply", "apply"],
  ["a file that another member deleted", "a", "a@A1", "-a@A2", "apply", "apply"],
  ["a file that another member made a program", "a", "a@A1", "a*@A2", "apply", "apply"],
  ["a file whose entry is lost", "a", "a@A1", "", "publish", "withhold"],
  ["an edit", "b", "a@A1", "a@A1", "publish", "withhold"],
  ["an edit of an outdated file", "c", "a@A1", "b@A2", "publish", "resolve"],
  ["an edit that another member made too", "b", "a@A1", "b@A2", "adopt", "adopt"],
  ["the same edit with another mode", "b*", "a@A1", "b@A2", "publish", "apply"],
  ["an edit of a deleted file", "c", "a@A1", "-a@A2", "publish", "withhold"],
  ["a directory in place of an outdated file", "/", "a@A1", "b@A2", "publish", "withhold"],
  ["a deletion", "-", "a@A1", "a@A1", "publish", "withhold"],
  ["a deletion of an outdated file", "-", "a@A1", "b@A2", "publish", "apply"],
  ["a version that lost", "a", "a@A1", "b@B1 a@A1", "resolve", "apply"],
  ["a merge that equals the winner", "b", "b@A1B1", "b@B1 a@A1", "publish", "adopt"],
];

const withoutBase: Case[] = [
  ["a file that has yet to arrive", "-", "", "a@A1", "apply", "apply"],
  ["a new file", "a", "", "", "publish", "withhold"],
  ["a new file where another was deleted", "b", "", "-a@A2", "publish", "withhold"],
  ["a new file where another member has one", "a", "", "b@B1", "resolve", "resolve"],
  ["a deleted file where another member has one", "a", "", "b@B1 -a@A2", "resolve", "resolve"],
  ["the same new file with another mode", "a*", "", "a@B1", "apply", "apply"],
  ["a new directory where another member has a file", "/", "", "b@B1", "publish", "withhold"],
];

function stepsOf(disk: string, base: string, live: string, rest: Partial<Situation> = {}): Step[] {
  const situation = {
    disk: contentOf(disk),
    base: base === "" ? undefined : versionOf(base),
    live: live === "" ? [] : live.split(" ").map(versionOf),
    hasLiveChild: false,
    ...rest,
  };
  return [true, false].map((mayWrite) => plan({ ...situation, mayWrite }));
}

describe("the steps of a writer and a reader", () => {
  test.each([...withBase, ...withoutBase])("for %s", (_what, disk, base, live, ...steps) => {
    expect(stepsOf(disk, base, live)).toEqual(steps);
  });
});

test.each([
  ["a", "-a@A2"],
  ["/", "-@A2"],
])("%s where the history has %s is new, and may be the only copy", (disk, live) => {
  expect(stepsOf(disk, "", live)).toEqual(["publish", "withhold"]);
});

test("a new file moves aside for a directory that only its children imply", () => {
  expect(stepsOf("a", "", "", { hasLiveChild: true })).toEqual(["resolve", "resolve"]);
});
