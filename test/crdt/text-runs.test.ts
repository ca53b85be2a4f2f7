import { expect, test } from "vitest";
import { hunksBetweenRuns, RangeIndex, type Run } from "../../src/crdt/yjs/text-runs.ts";

/** Each letter is a run of its own client. */
function runsOf(letters: string): Run[] {
  return letters.split("").map((text) => {
    const client = text.charCodeAt(0);
    return { client, clock: 0, length: 1, origin: null, rightOrigin: null, text, isDeleted: false };
  });
}

test("a run is cut at both ends of a range", () => {
  const run = { ...runsOf("a")[0]!, length: 5, text: "abcde" };
  const index = new RangeIndex([{ client: run.client, clock: 1, length: 2 }]);
  expect(index.cut([run]).map(({ text }) => text)).toEqual(["a", "bc", "de"]);
});

test("the hunks lead to the later text even if forged origins have changed the order of ids", () => {
  expect(hunksBetweenRuns(runsOf("abc"), runsOf("acb"))).toEqual([
    { from: 1, to: 1, insert: "c" },
    { from: 2, to: 3, insert: "" },
  ]);
});
