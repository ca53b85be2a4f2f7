import { expect, test } from "vitest";
import { diffLines } from "../../../../src/features/status/ui/page/line-diff.ts";

const marks = { first: "-", second: "+", both: "", gap: "..." };

test.each([
  ["a b c", "a x c", "a -b +x c"],
  ["b", "a b c", "+a b +c"],
  ["a b c", "b", "-a b -c"],
  ["a b c d e f g h i", "a b c d X f g h i", "... c d -e +X f g ..."],
  ["a\r b", "a b", "..."],
])("the lines %j and %j differ as %j", (first, second, expected) => {
  const lines = diffLines(first.replaceAll(" ", "\n"), second.replaceAll(" ", "\n"));
  expect(lines?.map(({ kind, text }) => marks[kind] + text).join(" ")).toBe(expected);
});

test("long texts with nothing in common are not compared", () => {
  expect(diffLines("a\n".repeat(5_000), "b\n".repeat(5_000))).toBeUndefined();
});
