import { expect, test } from "vitest";
import { lastCopiesIn, toPrune } from "../../../../src/features/files/folders/model/retention.ts";

const ageOf = (untilMs: number): number => -untilMs;

/** A version is its age in hours, with `t` for the ancestor of a text, and `e` if its bytes are gone. The others take one byte. */
test.each([
  ["within its budget, only what has expired", "800 799t 48 1", 9, "800"],
  ["what has expired takes no room", "800 48 30", 2, "800"],
  ["over its budget, the oldest", "30 48 40", 2, "48"],
  ["ancestors last", "799t 48 30", 1, "48 30"],
  ["no row that frees nothing", "50e 48 30", 1, "48"],
  ["not the first and last of the last day", "48 20 10 1", 0, "48 10"],
  ["which are those that have bytes", "22e 20 10 5 1e", 0, "10"],
])("history drops %s", (_what, versions, budget, pruned) => {
  const all = versions.split(" ").map((name) => ({
    name,
    path: "x",
    untilMs: -Number.parseInt(name) * 3_600_000,
    bytes: name.endsWith("e") ? 0 : 1,
    isAncestor: name.endsWith("t"),
    isDeleted: false,
  }));
  for (const isCap of [false, true])
    expect(toPrune(all, 0, { budget, isCap, spare: 0 }, ageOf).map(({ name }) => name)).toEqual(
      pruned.split(" "),
    );
});

/** A version is its file and its age in hours. The files a and b were deleted, and each version takes one byte. */
test.each([
  ["stay beyond the budget", { budget: 0, isCap: false, spare: 0 }, "a800 a90 x60"],
  ["take nothing from replaced versions", { budget: 2, isCap: false, spare: 0 }, "a800"],
  [
    "go last if the disk is nearly full",
    { budget: 0, isCap: false, spare: -3 },
    "a800 a90 x60 b80",
  ],
  ["keep the budget even on a full disk", { budget: 2, isCap: false, spare: -9 }, "a800 a90 x60"],
  ["go last under a cap", { budget: 2, isCap: true, spare: 9 }, "a800 a90 x60"],
  ["go if they exceed a cap", { budget: 1, isCap: true, spare: 9 }, "a800 a90 x60 b80"],
])("the last versions of deleted files %s", (_what, room, pruned) => {
  const all = ["a800", "a90", "b80", "a70", "x60"].map((name) => ({
    name,
    path: name[0]!,
    untilMs: -Number(name.slice(1)) * 3_600_000,
    bytes: 1,
    isAncestor: false,
    isDeleted: name[0] !== "x",
  }));
  expect(toPrune(all, 0, room, ageOf).map(({ name }) => name)).toEqual(pruned.split(" "));
});

test("the last copy of a deleted file is the last version that has bytes", () => {
  const version = { path: "x", isAncestor: false, isDeleted: true };
  const all = [1, 1, 0].map((bytes, untilMs) => ({ ...version, bytes, untilMs }));
  expect(lastCopiesIn(all)).toEqual([all[1]]);
});

test("a retention clock that lags lets nothing expire, but the cap still holds", () => {
  const all = [800, 48].map((hours) => ({
    path: `${hours}`,
    untilMs: -hours * 3_600_000,
    bytes: 1,
    isAncestor: false,
    isDeleted: true,
  }));
  const pruned = (budget: number) =>
    toPrune(all, 0, { budget, isCap: true, spare: 0 }, () => -1e10);
  expect([pruned(2), pruned(1)]).toEqual([[], [all[0]]]);
});
