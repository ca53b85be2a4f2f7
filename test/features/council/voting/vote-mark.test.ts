import { expect, test } from "vitest";
import { VoteMark } from "../../../../src/features/council/voting/vote-mark.ts";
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
