import { expect, test } from "vitest";
import { toPrune } from "../../../src/features/folders/model/retention.ts";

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
  }));
  expect(toPrune(all, 0, budget).map(({ name }) => name)).toEqual(pruned.split(" "));
});
