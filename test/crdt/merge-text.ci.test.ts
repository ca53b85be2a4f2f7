/** Worked cases of the three-way merge. `npm run sim -- --text` has the generator. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type Edit, inBothOrders, jsonRow, merged, rows, tableRow } from "./merged-texts.ts";

const words = fc
  .array(fc.constantFrom("one", "two", "\u{1f600}", "\u{1f680}", " ", "\n", ",", "é", "line\n"), {
    maxLength: 25,
  })
  .map((parts) => parts.join(""));

describe("merged", () => {
  test("with nothing changed since, it is mine; with nothing changed by me, it is theirs", async () => {
    await fc.assert(
      fc.property(words, words, (base, other) => {
        expect(merged(base, other, base)).toBe(other);
        expect(merged(base, base, other)).toBe(other);
      }),
      { numRuns: 300 },
    );
  });

  test("a change that both made is taken once", async () => {
    await fc.assert(
      fc.property(words, words, (base, other) => {
        expect(merged(base, other, other)).toBe(other);
      }),
      { numRuns: 300 },
    );
  });

  test("no character is cut, whatever both did, and no insertion of either is lost", async () => {
    await fc.assert(
      fc.property(words, words, words, (base, mine, current) => {
        const text = merged(base, mine, current);
        fc.pre(text !== undefined);
        expect(text.isWellFormed()).toBe(true);
        const left = (letter: string, of: string): number => of.split(letter).length - 1;
        for (const letter of ["\u{1f600}", "é", ","]) {
          const added = left(letter, mine) - left(letter, base);
          const theirs = left(letter, current) - left(letter, base);
          if (added > 0 && theirs <= 0) expect(left(letter, text)).toBeGreaterThan(0);
        }
      }),
      { numRuns: 300 },
    );
  });

  test("a change that both made is taken once, though they changed the text around it too", () => {
    const base = "one\ntwo\n";
    const text = merged(base, "one\nmine\ntwo\n", "theirs\none\nmine\ntwo\n");
    expect(text).toBe("theirs\none\nmine\ntwo\n");
  });

  test.each([
    ["edits of different lines", "a\nb\nc\n", "a1\nb\nc\n", "a\nb\nc2\n", "a1\nb\nc2\n"],
    [
      "edits of different words of a line",
      "the quick fox",
      "the slow fox",
      "the quick dog",
      "the slow dog",
    ],
    ["insertions at one place", "a b", "a 1 b", "a 2 b", undefined],
    [
      "a deletion around their insertion",
      "one two three four",
      "one four",
      "one two 2 three four",
      undefined,
    ],
    ["an insertion where they deleted", "a\nb\nc\n", "a\nb\nnew\nc\n", "a\n", "a\nnew\n"],
    [
      "a replacement of what they replaced",
      "colour: red",
      "colour: blue",
      "colour: green",
      undefined,
    ],
    ["a line among deleted ones", "a\nb\nc\nd\n", "a\nb\nnew\nc\nd\n", "a\nd\n", "a\nnew\nd\n"],
    ["overlapping deletions", "a\nb\nc\nd\ne\n", "a\nd\ne\n", "a\nb\ne\n", "a\ne\n"],
    ["lines after a last one without a break", "a", "a\nmine", "a\ntheirs", "a\ntheirs\nmine"],
    ["new lines that include theirs", "a\n", "a\nb\nc\n", "a\nb\n", undefined],
    ["one new value before an equal field", "a,5,0\nb\n", "a,0,0\nb\n", "a,0,0\nc\n", "a,0,0\nc\n"],
    ["both at the end of the file", "a\n", "a\nmine\n", "a\ntheirs\n", "a\ntheirs\nmine\n"],
    ["a change of theirs before and after mine", "1 2 3", "1 two 3", "0 1 2 3 4", "0 1 two 3 4"],
    ["two new values of a number", "pay 100", "pay 150", "pay 200", undefined],
    ["two new values of a repeated word", "x a a a", "x b b b", "x c c c", undefined],
  ])("%s", (_what, base, mine, current, expected) => {
    expect(merged(base, mine, current)).toBe(expected);
  });

  test.each([
    [
      "two changes each in one Chinese clause",
      "我们明天在办公室开会讨论预算。",
      "他们明天在会议厅开会讨论预算。",
      "我们后天在办公室见面讨论预算。",
      "他们后天在会议厅见面讨论预算。",
    ],
    ["a word before a replaced one", "a red b", "a blue b", "a dark red b", "a dark blue b"],
    ["a line before an indented one", "a\nb\n", "a\n  b\n", "a\nnew\nb\n", "a\nnew\n  b\n"],
    ["a word in an indented line", "a\nb\n", "a\n  b\n", "a\nnew b\n", "a\n  new b\n"],
    ["a word and a line at the end", "a", "a\nnew", "a b", "a b\nnew"],
    ["an ending and a word", "a cat", "a cats", "a cat sat", "a cats sat"],
    ["a deleted line that was indented", "a\nb\nc\n", " a\n b\n c\n", "a\nc\n", " a\n c\n"],
    ["a deleted first word that was indented", "a\nb c\n", "a\n b c\n", "a\nc\n", "a\n c\n"],
    ["a deleted word that got an ending", "a, a, b a.", "as, as, b as.", "a, a, b.", "as, as, b."],
    ["one replacement by both", "a, a, a.", "b, b, b.", "b, b, b c.", "b, b, b c."],
    [
      "a replacement in a rewritten phrase",
      "a, a, on a mat",
      "b, b, on b mat",
      "a, a, here",
      "b, b, here",
    ],
    [
      "a word that was replaced twice in a row",
      "的，的，的的好",
      "之，之，之之好",
      "的，的，好",
      "之，之，好",
    ],
    ["typing where both reflowed", "a b\nc d", "a\nb c d", "a b x\nc d", "a\nb x c d"],
  ])("%s, in either order", (_what, base, one, other, expected) => {
    expect([merged(base, one, other), merged(base, other, one)]).toEqual([expected, expected]);
  });
});

test("typed insertions at one place both apply, but two typed values do not", () => {
  expect(merged("", " world", "hello", { isTyped: true })).toBe("hello world");
  expect(merged("pay 100", "pay 150", "pay 200", { isTyped: true })).toBeUndefined();
});

const backwards = (at: number): number => (at * 37) % 60;

describe("moved text", () => {
  const sentence = "The committee approved the budget for the coming year. ";
  const filler = rows(12, (at) => `Item ${at} was noted without any discussion. `);
  const cases: [string, string, string, string][] = [
    [
      "sorted lines",
      rows(60, tableRow),
      rows(60, (at) => tableRow(backwards(at))),
      "row 7: colour",
    ],
    ["sorted records", rows(60, jsonRow), rows(60, (at) => jsonRow(backwards(at))), '7,"colour"'],
    [
      "lines that were sorted and all changed",
      rows(60, tableRow),
      rows(60, (at) => tableRow(backwards(at))).replaceAll("colour", "hue"),
      "row 7: colour",
    ],
    ["a chapter", rows(60, tableRow), rows(60, (at) => tableRow((at + 10) % 60)), "row 7: colour"],
    [
      "a chapter in which every line was changed",
      rows(60, tableRow),
      rows(60, (at) => tableRow((at + 10) % 60)).replaceAll("colour", "hue"),
      "row 7: colour",
    ],
    ["a sentence", sentence + filler, filler + sentence, "the budget"],
    [
      "a Chinese sentence",
      `我们明天在办公室开会讨论下一年度的预算和计划。${filler}`,
      `${filler}我们明天在办公室开会讨论下一年度的预算和计划。`,
      "开会讨论",
    ],
  ];

  test.each(cases)(
    "a change in %s is refused, and one elsewhere merges",
    (_what, text, moved, inside) => {
      const [base, mine] = [text, moved].map((each) => `title\n\n${each}`);
      const edit: Edit = (whole) => whole.replace(inside, `${inside} NEW`);
      expect(inBothOrders(base!, () => mine!, edit)).toEqual([undefined, undefined]);
      const retitle: Edit = (whole) => whole.replace("title", "a title");
      expect(inBothOrders(base!, () => mine!, retitle)).toEqual([retitle(mine!), retitle(mine!)]);
    },
  );

  test("a chapter that both moved, to different places, is refused", () => {
    const order = (...starts: number[]): string =>
      starts.map((start) => rows(start === 0 ? 5 : 20, (at) => tableRow(start + at))).join("");
    expect(merged(order(0, 100, 200), order(100, 0, 200), order(100, 200, 0))).toBeUndefined();
  });

  test("the indentation of a moved line is not dropped", () => {
    const [base, mine] = [rows(9, tableRow), rows(9, (at) => tableRow((at + 1) % 9))];
    expect(merged(base, mine, `  ${base}`)).toBeUndefined();
  });

  test("a deleted row and a similar new one are no move, and neither is renumbering", () => {
    const replace: Edit = (text) => text.replaceAll("colour", "hue");
    const base = rows(60, tableRow);
    const mine = base.replace(tableRow(7), "") + tableRow(60);
    expect(merged(base, mine, replace(base))).toBe(
      replace(mine.replace(tableRow(60), "")) + tableRow(60),
    );
    const list = (first: number): string =>
      rows(26, (at) => `${first + at}. colour ${(at + 10).toString(36)}x\n`);
    expect(merged(list(1), list(2), replace(list(1)))).toBe(replace(list(2)));
  });
});

test("a passage that replaces an unrelated one is not merged with the deletion of that one", () => {
  const [old, fresh] = [
    "Yesterday the committee discussed a budget, and the chairman thanked a visitor of Paris. Minutes",
    "Afterwards the children painted a fence, and the neighbours brought a cake of lemons. Everyone",
  ];
  expect(merged(`A\n${old}\nZ\n`, `A\n${fresh}\nZ\n`, "A\n\nZ\n")).toBeUndefined();
});
