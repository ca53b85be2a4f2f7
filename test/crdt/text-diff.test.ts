import { diffArrays } from "diff";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { align } from "../../src/crdt/diff/align.ts";
import { hunksBetween } from "../../src/crdt/diff/text-diff.ts";

/** Shows the hunks in the base, as `[-removed+inserted]`. */
function marked(base: string, other: string): string {
  return hunksBetween(base, other).reduceRight(
    (text, { from, to, insert }) =>
      `${text.slice(0, from)}[-${text.slice(from, to)}+${insert}]${text.slice(to)}`,
    base,
  );
}

test.each([
  "line 7[-+f] of\nline 8 [-+in front ]of\n",
  "colo[-u+]r colo[-u+]r",
  "[-red+blue] blue, x [-red+blue] blue.",
  "[-1250+1350] and 12[-+3]",
  "[-👍🏽+👍🏿], [-🇩🇪+🇩🇰], [-👨‍👩‍👧+👨‍👩‍👦]",
  "เรา[-จะ+ได้]ไป[-+แล้ว]",
  "a[-\n+ ]b[- +\n]c",
  "[-+  ]if {\n  [-+  ]}\n[-+  ]}\n",
  "a[-+ b]\n[-+  ]c",
  "row 1: [-a+b]\n[-row 2: a\n+]row 3: [-a+b]\n",
  "row 1: is [-+X ]red\n[-row 2: is red\n+]row 3: is red\n",
  "row 1: [-is+X] red\n[-+row 7: is red\nrow 8: is red\n]row 2: [-is+X] red\n",
  '{"id":1},[-{"id":2},+]{"id":3}',
  "The cat sat. [-+The bird flew. ]The dog ran.",
  `${"acgt".repeat(20)}[-+x]${"tgca".repeat(20)}[-+y]${"gatc".repeat(20)}`,
])("finds the edits in %j", (expected) => {
  const [base, other] = ["$1", "$2"].map((side) =>
    expected.replaceAll(/\[-([^+]*)\+([^\]]*)\]/g, side),
  );
  expect(marked(base!, other!)).toBe(expected);
});

test("the hunks give the other text, ascend, and do not touch", async () => {
  const pieces = [
    "one",
    "two",
    " ",
    "\n",
    "\r\n",
    "的",
    "👍🏽",
    "7",
    "},",
    "a long line that is distinct\n",
  ];
  const text = fc
    .array(fc.constantFrom(...pieces), { maxLength: 60, size: "max" })
    .map((all) => all.join(""));
  const property = fc.property(text, text, (base, other) => {
    let [result, next] = ["", -1];
    for (const { from, to, insert } of hunksBetween(base, other)) {
      expect(from).toBeGreaterThan(next);
      result += base.slice(Math.max(next, 0), from) + insert;
      next = to;
    }
    expect(result + base.slice(Math.max(next, 0))).toBe(other);
  });
  await fc.assert(property, { numRuns: 100 });
});

/** Returns the number of matches, after checking that they are matches and ascend. */
function matchCount(before: number[], after: number[], workload?: number): number {
  const { matches } = align(Int32Array.from(before), Int32Array.from(after), workload);
  const ys = [...matches].filter((y) => y >= 0);
  expect(ys.map((y) => after[y])).toEqual(before.filter((_, x) => matches[x]! >= 0));
  expect(ys).toEqual([...new Set(ys)].toSorted((a, b) => a - b));
  return ys.length;
}

test("an alignment of few differences has as many matches as that of the package diff", async () => {
  const tokens = fc.array(fc.nat(2), { maxLength: 8, size: "max" });
  const property = fc.property(tokens, tokens, (before, after) => {
    const kept = diffArrays(before, after).filter(({ added, removed }) => !added && !removed);
    expect(matchCount(before, after)).toBe(kept.flatMap(({ value }) => value).length);
  });
  await fc.assert(property, { numRuns: 300 });
});

test.each([
  ["distinct tokens", (at: number) => at],
  ["few distinct tokens", (at: number) => (Math.imul(at * at, 0x9e3779b1) >>> 28) % 5],
  ["periodic tokens", (at: number) => at % 3],
])("far beyond its reach, an alignment of %s keeps all that stayed", (_kind, tokenAt) => {
  const before = Array.from({ length: 3_000 }, (_, at) => tokenAt(at));
  const after = before.map((token, at) => (at % 20 === 0 ? -1 : token));
  after.splice(1_500, 0, ...Array.from({ length: 200 }, () => -2));
  expect(matchCount(before, after, Infinity)).toBe(2_850);
});
