import { expect, test } from "vitest";
import { type Mark, VoteMark } from "../../../../../src/features/data/council/voting/vote-mark.ts";
import { MemoryMarks } from "../memory-marks.ts";

test("a copy is noticed although a power cut has undone its last write", () => {
  const marks = new MemoryMarks();
  const before = new VoteMark(marks, "v");
  const flushed = before.nextRow();
  before.advanceTo(flushed);
  const copied = before.nextRow();
  const after = new VoteMark(marks, "v", flushed);
  expect(after.isRestored).toBe(false);
  after.advanceTo(after.nextRow());
  expect(new VoteMark(marks, "v", copied).isRestored).toBe(true);
});

const born: Mark = { count: 5, birth: "1", changed: "1" };
const unborn: Mark = { count: 5, changed: "1" };

test.for<[string, Mark | undefined, Mark | undefined, boolean]>([
  ["a store from before marks", undefined, undefined, false],
  ["a mark that was made after the last row", undefined, born, false],
  ["a deleted mark", born, undefined, true],
  ["a mark at the store's count", born, { ...born, count: 7, changed: "2" }, false],
  ["a mark ahead of the store", born, { ...born, count: 8, changed: "2" }, true],
  ["a chmod", born, { ...born, changed: "2" }, false],
  ["a copied mark", born, { ...born, birth: "2" }, true],
  ["an untouched mark without a birth time", unborn, unborn, false],
  ["a renamed mark without one", unborn, { count: 6, changed: "2" }, false],
  ["a copied mark without one", unborn, { ...unborn, changed: "2" }, true],
  ["a system that no longer reports birth times", born, unborn, false],
  ["a system that now reports them", unborn, born, false],
])("a restore is told from a restart: %s", ([, saved, found, isRestored]) => {
  const marks = Object.assign(new MemoryMarks(), { find: () => found });
  expect(new VoteMark(marks, "v", { count: 7, mark: saved }).isRestored).toBe(isRestored);
});

test("a mark only moves forward, and a voter does without one that it cannot create", () => {
  const marks = new MemoryMarks();
  const mark = new VoteMark(marks, "v");
  const [first, second] = [mark.nextRow(), mark.nextRow()];
  for (const row of [second, first]) mark.advanceTo(row);
  expect(marks.find("v")?.count).toBe(second.count);
  const unmarked = new VoteMark(Object.assign(marks, { create: () => undefined }), "w");
  expect(unmarked.advanceTo(unmarked.nextRow())).toBe(false);
});

test.for([
  ["keeps its birth time", "1", "1", false],
  ["changes its birth time", "1", "2", true],
  ["has no birth time", undefined, undefined, true],
] as const)("a mark that %s in a rename is saved again if needed", ([, before, after, isSaved]) => {
  const markOf = (birth: string | undefined): Mark => ({ ...unborn, ...(birth && { birth }) });
  const marks = {
    find: () => undefined,
    create: () => markOf(before),
    rename: () => markOf(after),
  };
  const mark = new VoteMark(marks, "v");
  expect(mark.advanceTo(mark.nextRow())).toBe(isSaved);
});
