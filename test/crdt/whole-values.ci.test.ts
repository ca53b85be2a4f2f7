/** What a reader takes for one value or one line survives a merge whole. */
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { exchangeFiles } from "../../sim/text/roads.ts";
import { simulateText } from "../../sim/text/simulation.ts";
import { editsOfCopy } from "../../src/crdt/copy-edits.ts";
import { valueChangesBetween } from "../../src/crdt/diff/text-diff.ts";
import { docClientsMax } from "../../src/crdt/text.ts";
import { mergeCopy } from "../../src/features/data/documents/merge-copy.ts";
import { YjsText } from "../../src/features/data/documents/yjs-text.ts";
import { mergeLines } from "../../src/features/files/folders/model/merge-lines.ts";
import { type Edit, merged, rows, tableRow } from "./merged-texts.ts";
import { clashes } from "./reported-merges.ts";

/** Both orders of the authors. */
function mergedOffline(base: string, one: string, other: string): (string | undefined)[] {
  return [
    [one, other],
    [other, one],
  ].map((files) => exchangeFiles(base, files, { isApart: true }));
}

const refused = [undefined, undefined];

test.each(clashes)("$name: a folder and a document both refuse", ({ base, ann, bob }) => {
  expect([mergeLines(base, ann, bob), mergeLines(base, bob, ann)]).toEqual(refused);
  expect([merged(base, ann, bob), merged(base, bob, ann)]).toEqual(refused);
});

test.each(clashes.filter(({ name }) => !name.includes("joined")))(
  "$name: a document refuses offline edits",
  ({ base, ann, bob }) => {
    expect(mergedOffline(base, ann, bob)).toEqual(refused);
  },
);

describe.each([
  ["due % at noon", "10 March 2027", "24 March 2027", "10 April 2027"],
  ["am % um acht", "10. März 2027", "24. März 2027", "10. Mai 2027"],
  ["due %.", "March 10, 2027", "March 24, 2027", "April 10, 2027"],
  ["take % daily", "5 mg", "10 mg", "5 g"],
  ["pay % today", "1,250", "1,350", "2,250"],
  ["payer % euros", "1 250,50", "1 250,90", "2 250,50"],
  ["zahle % heute", "4,50", "4,90", "5,50"],
  ["it is % now", "5", "-5", "7"],
  ["pay % today", "1500", "150", "500"],
  ["see % too", "a.org/x?p=1", "a.com/x?p=1", "a.org/x?p=2"],
  ["7,tea,%,3", "4.50", "4.90", "5.50"],
  ['{"id":7,"price":%}', "4.50", "4.90", "5.50"],
  ["%", "4.50", "4.90", "5.50"],
  ["%: hello", "Tim", "Tom", "Tina"],
  ["会议在%举行。", "3月10日", "3月24日", "4月10日"],
  ["会议在%举行。", "三月十日", "三月十五日", "四月十日"],
  ["我们通知%开会。", "王小明", "李小明", "王小红"],
  ["我们通知%开会。", "张建国", "李建国", "张建华"],
  ["我们%开会。", "明天", "后天", "明年"],
  ["需要%。", "120个", "150个", "120箱"],
  ["これは%です。", "データベース", "データセンター", "ナレッジベース"],
])("in %j, two versions of %s", (line, old, hers, his) => {
  const text = (value: string): string => `${line.replace("%", value)}\n`;

  test("conflict in a folder, though one is a search and replace", () => {
    const three = (outer: string, middle: string): string =>
      [outer, middle, outer].map(text).join("---\n");
    expect(mergeLines(three(old, old), three(hers, hers), three(old, his))).toBeUndefined();
  });

  test("are refused in a document", () => {
    expect(merged(text(old), text(hers), text(his))).toBeUndefined();
    expect(mergedOffline(text(old), text(hers), text(his))).toEqual(refused);
  });
});

test.each([
  ["neighbouring words", "a red fox ran", "a big fox ran", "a red dog ran", "a big dog ran"],
  [
    "a word before a replaced one",
    "a red fox ran",
    "a big red fox ran",
    "a grey fox ran",
    "a big grey fox ran",
  ],
  [
    "a word after a replaced one",
    "a red fox ran",
    "a red old fox ran",
    "a grey fox ran",
    "a grey old fox ran",
  ],
  ["a word after a replaced last one", "a red fox", "a red fox ran", "a red dog", "a red dog ran"],
  [
    "a word and the space after it",
    "a red fox ran",
    "a red\nfox ran",
    "a red old fox ran",
    "a red\nold fox ran",
  ],
  ["neighbouring fields", "7,1,20,300", "7,2,20,300", "7,1,30,300", "7,2,30,300"],
  ["the first two fields", "Tim,4.50", "Tom,4.50", "Tim,4.90", "Tom,4.90"],
  ["a new field before a changed one", "a,b,c", "a,x,b,c", "a,y,c", "a,x,y,c"],
  ["a deleted field before a changed one", "a,b,c,d", "a,c,d", "a,b,y,d", "a,y,d"],
  ["a key and its value", '{"qty":1}', '{"count":1}', '{"qty":2}', '{"count":2}'],
  [
    "words of one Chinese clause",
    "我们明天在办公室开会。",
    "我们后天在办公室开会。",
    "我们明天在办公室见面。",
    "我们后天在办公室见面。",
  ],
  [
    "a date and a word in Chinese",
    "3月10日开会。",
    "3月24日开会。",
    "3月10日聚餐。",
    "3月24日聚餐。",
  ],
])("edits of %s both apply, online and offline", (_what, base, one, other, both) => {
  expect([
    merged(base, one, other),
    merged(base, other, one),
    ...mergedOffline(base, one, other),
  ]).toEqual([both, both, both, both]);
});

test.each([undefined, { env: {} }])("a browser whose process is %j divides Chinese", (shim) => {
  vi.stubGlobal("process", shim);
  try {
    expect(merged("明天在家开会。", "后天在家开会。", "明天在家见面。")).toBe("后天在家见面。");
  } finally {
    vi.unstubAllGlobals();
  }
});

test("a Node with small ICU never segments, and refuses two versions of a Chinese clause", () => {
  const { config } = process;
  const setConfig = (value: object) => void Object.defineProperty(process, "config", { value });
  setConfig({ variables: { icu_small: true } });
  onTestFinished(() => setConfig(config));
  using segment = vi.spyOn(Intl.Segmenter.prototype, "segment");
  const texts = [
    "我们明天在办公室开会。",
    "我们后天在办公室开会。",
    "我们明天在办公室见面。",
  ] as const;
  expect(mergeLines(...texts)).toBeUndefined();
  expect(merged(...texts)).toBeUndefined();
  expect(mergedOffline(...texts)).toEqual(refused);
  expect(segment).not.toHaveBeenCalled();
});

test.each([
  ["one", "a red", "a dark red", "a blue"],
  ["date", "due March 10", "due on March 10", "due April 10"],
])(
  "an offline word before a replaced last %s is refused, since both took its space",
  (_what, base, one, other) => {
    expect(mergedOffline(base, one, other)).toEqual(refused);
  },
);

test.each([
  ["the last two words", "a red fox", "a big fox", "a red dog", ["a", "big", "dog"]],
  [
    "a word before two replaced last ones",
    "a red fox",
    "a big red fox",
    "a grey dog",
    ["a", "big", "grey", "dog"],
  ],
])("offline edits of %s keep the words apart", (_what, base, one, other, words) => {
  expect(mergedOffline(base, one, other).map((text) => text?.split(/ +/))).toEqual([words, words]);
});

test.each([
  ["typing in a deleted line", "a\nb c\n# d\n", "a\nb x c\n# d\n", "a\n# d\n"],
  ["typing in a deleted first line", "b c\n# d\n", "b x c\n# d\n", "# d\n"],
  ["a new line between joined ones", "a\nb\n", "a b\n", "a\n# new\nb\n"],
  ["a blank line between joined ones", "a\nb\n", "a b\n", "a\n\nb\n"],
  ["a new paragraph between joined lines", "a\nb\n", "a b\n", "a\n\nnew\nb\n"],
  ["a new heading after a joined and deleted line", "a\nb\nc d\n", "a b\nc d\n", "a\n# c d\n"],
  ["a joined line that became a list item", "a\nb c\n", "a b c\n", "a\n- b c\n"],
  ["a rival of a word that ends a split line", "a b c\n", "a x\nc\n", "a y c\n"],
  [
    "a change in a deleted line, before a changed one",
    "a\nb c\nd.e\n",
    "a\nx c\nd.e\n",
    "a\nd.f\n",
  ],
  ["two changes, one of them in a deleted line", "a 1.\n\n1 b\n", "a 2.\n\n2 b\n", "1 b\n"],
  ["a word that the deletion of a separator would join", "a,b c", "a,x b c", "ab c"],
  ["one of two overlapping changes", "a b c d\n", "a x d\n", "a b y\n"],
])("%s is refused", (_what, base, one, other) => {
  expect([merged(base, one, other), merged(base, other, one)]).toEqual(refused);
  expect([mergeLines(base, one, other), mergeLines(base, other, one)]).toEqual(refused);
});

test.each([
  [
    "a blank line and a word before one line",
    "a\n  b\n",
    "a\n\n  b\n",
    "a\n  x b\n",
    "a\n\n  x b\n",
  ],
  [
    "deleted blank lines before a changed word",
    "a\n\n\nb c\n",
    "a\nb c\n",
    "a\n\n\nx c\n",
    "a\nx c\n",
  ],
])("%s has the right line breaks", (_what, base, one, other, both) => {
  expect([merged(base, one, other), merged(base, other, one)]).toEqual([both, both]);
});

describe("another member's edit of a changed line", () => {
  const base = "shopping\nbuy 2 red pens\nthe end\n";
  const edit = base.replace("pens", "pens today");

  test.each([
    ["pasted after it", "buy 2 blue pens\nbuy 5 red pens\n"],
    ["pasted before it", "buy 5 red pens\nbuy 2 blue pens\n"],
  ])("is refused if a similar line was %s", (_where, lines) => {
    const mine = base.replace("buy 2 red pens\n", lines);
    expect([merged(base, mine, edit), merged(base, edit, mine)]).toEqual([undefined, undefined]);
  });

  test("merges if the pasted line is different", () => {
    const mine = base.replace("2 red pens\n", "3 red pens\ncall Tim about it\n");
    expect(merged(base, mine, edit)).toBe(mine.replace("pens", "pens today"));
  });

  test.each([
    ["merges if a rare word tells it from the pasted line", "row 7: colour is not red", true],
    ["is refused if only the pasted line ends like it", "line 7: colour is red", false],
  ])("%s", (_what, line, merges) => {
    const table = rows(20, tableRow);
    const mine = table.replace(
      tableRow(7),
      `${line}\n${merges ? "row 40: size is big\n" : tableRow(40)}`,
    );
    const replace: Edit = (text) => text.replace("7: colour", "7: hue");
    expect(merged(table, mine, replace(table))).toBe(merges ? replace(mine) : undefined);
  });
});

/** Shows hunks in the base, as `[removed→inserted]`. */
function marked(
  base: string,
  hunks: readonly { from: number; to: number; insert: string }[],
): string {
  return hunks.reduceRight(
    (text, { from, to, insert }) =>
      `${text.slice(0, from)}[${text.slice(from, to)}→${insert}]${text.slice(to)}`,
    base,
  );
}

const sidesOf = (text: string) =>
  ["$1", "$2"].map((side) => text.replaceAll(/\[([^→]*)→([^\]]*)\]/g, side)) as [string, string];

test.each([
  "a [foo bar→foobar] b",
  "a [foobar→foo bar] b",
  "on 10[ →\n]March 2027",
  "a[ →\n]b[\n→ ]c",
  "我们在开[→\n]会。",
  "([→ ]a[→ ])",
  "在[李明华→李明强]。",
  "是[500个→600个]。",
])("changes are widened to %j", (expected) => {
  const [base, other] = sidesOf(expected);
  expect(marked(base, valueChangesBetween(base, other))).toBe(expected);
});

test.each([
  "a [re→blue ][d →]fox ran",
  "a [red →]fox ran",
  "a[ re→ blue][d→]",
  "a [re→reds ][d →][fo→foxes][x→]",
  "a,[→x ]b c,d",
  "a[→,x],b",
  "a[\n→ ]b[→\n][ →]c",
  "x\n  [red→blue\n][\n→]y",
  "好！[→🚀][😀→]！",
])("a copy gives the edits %j", (expected) => {
  const [base, other] = sidesOf(expected);
  expect(marked(base, editsOfCopy(base, other))).toBe(expected);
});

test("the edits of a copy make exactly that copy", async () => {
  const pieces = [
    "a",
    "Tim",
    "4.50",
    " ",
    "  ",
    "\n",
    ",",
    "!",
    "😀",
    "𠀀",
    "张",
    "- [ ] ",
    "10 March",
  ];
  const text = fc
    .array(fc.constantFrom(...pieces), { minLength: 1, maxLength: 12 })
    .map((all) => all.join(""));
  const property = fc.property(text, text, (base, copy) => {
    const document = new YjsText();
    document.create(base);
    Array.from(mergeCopy(document, docClientsMax, { base, text: copy }));
    expect(document.toString()).toBe(copy);
  });
  await fc.assert(property, { numRuns: 500 });
});

test("a folder has a conflict where a search and replace reaches out of deleted text", () => {
  const text = (value: string): string => `${value}\n--\n${value}\n--\nx y ${value}\n`;
  const base = text("5 mg");
  expect(mergeLines(base, text("7 mg"), base.replace("y 5 ", ""))).toBeUndefined();
});

test.each([
  ["after", "buy 2 blue pens now\nbuy 2 green pens now\n"],
  ["before", "buy 2 red pens soon\nget 2 red pens now\n"],
  ["around", "buy 2 red\nx y z\nw pens now\n"],
])("an edit is refused if lines like its own are pasted %s it", (_where, lines) => {
  const base = "shopping list\nbuy 2 red pens now\nthe end\n";
  expect(
    merged(base, base.replace("buy 2 red pens now\n", lines), base.replace("2", "3")),
  ).toBeUndefined();
});

test.each([
  ["after", "buy 2 red pens\nbuy 2 red caps\n"],
  ["before", "buy 2 red caps\nbuy 2 red pens\n"],
])("an unchanged line is edited, though a similar one is pasted %s it", (_where, lines) => {
  const base = "list\nbuy 2 red pens\nend\n";
  const mine = base.replace("buy 2 red pens\n", lines);
  expect(merged(base, mine, base.replace("2", "3"))).toBe(mine.replace("2 red pens", "3 red pens"));
});

test("a change that both made merges in either order, though it is beside pasted lines", () => {
  const base = "list\nbuy 2 red pens\nand so on\nthe end\n";
  const both = base.replace("red pens\n", "blue pens\nbuy 2 green pens\n");
  const more = both.replace("the end", "done");
  expect([merged(base, both, more), merged(base, more, both)]).toEqual([more, more]);
});

test.each([
  ["a changed line and its changed copy look like one line that was split", 34_001_195],
  ["a moved passage lands beside a line like its first", 34_005_094],
])("an edit is not misplaced where %s", (_, seed) => {
  expect(simulateText(seed).violations).toEqual([]);
});
