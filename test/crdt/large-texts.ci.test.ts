import { describe, expect, test } from "vitest";
import { simulateText } from "../../sim/text/simulation.ts";
import { type Edit, inBothOrders, jsonRow, merged, rows, tableRow } from "./merged-texts.ts";

describe.each([
  ["a table", tableRow],
  ["JSON on one line", jsonRow],
  ["Chinese", (at: number) => `第${at}行的colour是red。`],
])("in %s of 600 records", (_kind, row) => {
  const base = rows(600, row);
  const typing: Edit = (text) =>
    text.replace(row(200), row(200).replace("red", "BLUE")).replace(row(300), "");

  test.each<[string, Edit]>([
    ["a respelling", (text) => text.replaceAll("colour", "color")],
    ["a replacement", (text) => text.replaceAll("colour", "hue")],
  ])("%s everywhere merges with typing, and with another one", (_what, edit) => {
    const both = edit(typing(base));
    expect(inBothOrders(base, edit, typing)).toEqual([both, both]);
    const other: Edit = (text) => text.replaceAll("red", "pink");
    expect(inBothOrders(base, edit, other)).toEqual([edit(other(base)), edit(other(base))]);
  });
});

test("a replacement in equal lines, or lines of one word, merges with a deletion", () => {
  for (const line of ["colour is red\n", "colour\n"]) {
    const replace: Edit = (text) => text.replaceAll("colour", "hue");
    const expected = replace(line.repeat(699));
    const results = inBothOrders(line.repeat(700), replace, (text) => text.slice(line.length));
    expect(results).toEqual([expected, expected]);
  }
});

test("a change is refused where the other side's cannot be followed", () => {
  const base = "a b\n".repeat(1_000);
  const mine = `${"a b\n".repeat(10)}${"x y z\n".repeat(1_000)}a c\n`;
  expect(merged(base, mine, base)).toBe(mine);
  expect(merged(base, mine, `${"a b\n".repeat(500)}new\n${"a b\n".repeat(500)}`)).toBeUndefined();
});

test("a text can be replaced by one that has nothing in common with it", () => {
  const [base, other] = [31, 57].map((salt) =>
    Array.from({ length: 20_000 }, (_, line) => `${(line * salt) % 7_919} ${salt}\n`).join(""),
  );
  expect(merged(base!, other!, base!)).toBe(other);
});

test("a document of one long word can be replaced", () => {
  const base = "я".repeat(4 * 2 ** 20);
  expect(merged(base, "x", base)).toBe("x");
});

test("the generator's stories merge exactly by every road", () => {
  const outcomes = Array.from({ length: 50 }, (_, seed) => simulateText(seed));
  expect(outcomes.flatMap(({ violations }) => violations)).toEqual([]);
  const results = new Set(outcomes.flatMap(({ happened }) => Object.keys(happened!)));
  expect([...results].filter((each) => each.endsWith(": merged"))).toHaveLength(11);
});
