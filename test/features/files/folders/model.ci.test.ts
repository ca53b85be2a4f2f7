import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { parsePastTime } from "../../../../src/cli/options.ts";
import {
  buildHashLists,
  bytesId,
  hashOf,
  levelSizes,
} from "../../../../src/features/files/folders/model/content.ts";
import { IgnoreRules } from "../../../../src/features/files/folders/model/ignore-rules.ts";
import { mergeLines } from "../../../../src/features/files/folders/model/merge-lines.ts";
import {
  conflictCopyOf,
  isConflictCopy,
  isReserved,
  linkProblem,
  pathProblem,
} from "../../../../src/features/files/folders/model/paths.ts";
import { contendersOf } from "../../../../src/features/files/folders/model/planner.ts";

describe("merging", () => {
  test.each([
    ["1\n2\n3\n", "0\n1\n2\n3\n", "1\n2\n3\n4\n", "0\n1\n2\n3\n4\n"],
    ["1\n2\n3\n", "2\n3\n", "1\n2\n", "2\n"],
    ["1\r\n2\r\n3", "one\r\n2\r\n3", "1\r\n2\r\nthree", "one\r\n2\r\nthree"],
    ["1\n2\n3\n", "x\n2\n3\n", "x\n2\ny\n", "x\n2\ny\n"],
    ["a b c\n", "A b c\n", "a b C\n", undefined],
    ["1\n2\n", "x\n2\n", "1\ny\n", undefined],
    ["1\n", "1\nann\n", "1\nbob\n", undefined],
    ["", "ann", "bob", undefined],
    ["a 1\na 2\na 3\n", "b 1\nb 2\nb 3\n", "a 1\na two\na 3\n", "b 1\nb two\nb 3\n"],
    ["a 1\na 2\na 3\n", "b 1\nb 2\nb 3\n", "a 1\nc 2\na 3\n", undefined],
    ["1\n2\n", " 1\n 2\n", "1\ntwo\nthree\n", " 1\n two\nthree\n"],
    ["1\n2\n", " 1\n 2\n", "\t1\n\t2\n", undefined],
    ["1 a\n2\n", "1 b\n2\n", "1 a\nnew\n2\n", "1 b\nnew\n2\n"],
    ["1\n2\n3\n", "3\n", "1\nnew\n2\n3\n", undefined],
    ["1\n2\n", "1\r\n2\r\n", "1\n2\n3\n", "1\r\n2\r\n3\r\n"],
    ["1\r\n2\r\n", "1\n2\n", "1\r\n2\r\n3\r\n", "1\n2\n3\n"],
    ["1\r\n2\n3\n", "x\r\n2\n3\n", "1\r\n2\ny\n", "x\r\n2\ny\n"],
  ])("%j, %j and %j give %j", (base, one, other, merged) => {
    expect([mergeLines(base, one, other), mergeLines(base, other, one)]).toEqual([merged, merged]);
  });

  test("a deletion beats an equal merge without an id, but not an equal edit", () => {
    const content = { kind: "file", hash: hashOf("a"), size: 1, isExecutable: false } as const;
    const edit = { content, vector: {}, author: "ann", atMs: 0, mtimeMs: 0, isMerge: false };
    const deletion = { ...edit, content: { kind: "deleted", removed: bytesId(content) } } as const;
    expect(contendersOf([{ ...edit, isMerge: true }, deletion])).toEqual([]);
    expect(contendersOf([edit, deletion])).toEqual([edit]);
  });

  test("keeps both sides' changes above and below a line that neither changed", async () => {
    const linesOf = (letters: string) =>
      fc
        .array(fc.stringMatching(new RegExp(`^[${letters}]{1,3}( [${letters}]{1,3})?\n$`)), {
          maxLength: 5,
        })
        .map((lines) => lines.join(""));
    const [above, below] = [linesOf("abc"), linesOf("xyz")];
    const property = fc.property(above, above, below, below, (top, newTop, end, newEnd) => {
      const text = (first: string, last: string) => `${first}---\n${last}`;
      const merged = mergeLines(text(top, end), text(newTop, end), text(top, newEnd));
      expect(merged).toBe(text(newTop, newEnd));
    });
    await fc.assert(property, { numRuns: 300 });
  });

  test("merges 100 rewritten paragraphs", () => {
    const [base, rewritten] = ["old ", "fresh "].map((word) =>
      `${word.repeat(400)}\n\n`.repeat(100),
    );
    expect(mergeLines(base!, rewritten!, `${base}more\n`)).toBe(`${rewritten}more\n`);
  });

  test("merges 500 changed lines on each side of a long text", () => {
    const edited = (...changed: number[]): string =>
      Array.from(
        { length: 10_000 },
        (_, at) => `${changed.includes(at % 20) ? "new" : "old"} ${at}\n`,
      ).join("");
    expect(mergeLines(edited(), edited(0), edited(10))).toBe(edited(0, 10));
  });

  test.each([1_000, 200_000])("merges a change between two others, %i lines apart", (lines) => {
    const text = (letters: string): string => letters.split("").join("\n".repeat(lines));
    expect(mergeLines(text("abc"), text("AbC"), text("aBc"))).toBe(text("ABC"));
  });
});

describe("paths", () => {
  test.each([
    ".git",
    "a/.GIT/hooks/x",
    ".git.",
    ".g\u200cit/x",
    "GIT~1/x",
    ".git::$INDEX_ALLOCATION",
    "a\\.git",
    ".Coterie/tmp",
  ])("%j is reserved", (path) => expect(isReserved(path)).toBe(true));

  test.each([".gitignore", "a.git", ".coterieignore", ".github/x"])("%j is not", (path) => {
    expect(isReserved(path)).toBe(false);
  });

  test.each(["../x", "/x", "a//b", "a/./b", "a/", "e\u0301", "x".repeat(1_025), "a\0b"])(
    "%j is refused",
    (path) => expect(pathProblem(path, false)).toBeDefined(),
  );

  test.each([
    ["a/l", "../b", true],
    ["l", "./a/b/", true],
    ["a/l", "../../..", false],
    ["l", "/etc", false],
    ["a/l", "other/../..", false],
    ["a/l", "other/..", false],
    ["l", "", false],
  ])("a link %s to %j stays inside: %s", (path, target, isInside) => {
    expect(linkProblem(path, target, false) === undefined).toBe(isInside);
  });

  test("a conflict copy has a valid name beside its file, however long that is", async () => {
    const name = fc.string({ unit: "grapheme", minLength: 1, maxLength: 120 });
    const property = fc.property(name, fc.constantFrom("", ".md"), (stem, extension) => {
      const path = `d/${stem.normalize().replaceAll(/[/\0]/g, "_")}${extension}`;
      const copy = conflictCopyOf(path, hashOf("x"), 1);
      expect([isConflictCopy(copy), pathProblem(copy, false)]).toEqual([true, undefined]);
      expect(Buffer.byteLength(copy)).toBeLessThanOrEqual(2 + 255);
      expect(copy.endsWith(extension)).toBe(true);
    });
    await fc.assert(property, { numRuns: 300, examples: [["\u2028", ".md"]] });
  });
});

test("ignore rules have gitignore's syntax, and can lift the defaults but not `.git`", () => {
  const rules = new IgnoreRules(
    "build/\r/top\r\n*.log\r\n!keep.log\r\nu\u0308\r\n!*~\r\n!.git\r\n*ignore",
  );
  const paths = [
    "build/x",
    "top",
    "a/top",
    "a.log",
    "keep.log",
    "\u00fc",
    "a~",
    ".git/x",
    ".DS_Store",
    "build",
    ".coterieignore",
  ];
  expect(paths.filter((path) => rules.ignores(path, false))).toEqual([
    "build/x",
    "top",
    "a.log",
    "\u00fc",
    ".git/x",
    ".DS_Store",
  ]);
});

test("a file is named by the hash of its hash list", () => {
  const hashes = ["a", "b", "c"].map(hashOf);
  const hashList = (list: string[]) => hashOf(Buffer.from(list.join(""), "hex"));
  expect(buildHashLists(hashes, 2 ** 20).root).toBe(hashList(hashes));
  expect(buildHashLists(hashes, 64).root).toBe(
    hashList([hashList(hashes.slice(0, 2)), hashList(hashes.slice(2))]),
  );
  expect([levelSizes(64, 64), levelSizes(129, 64)]).toEqual([[64], [64, 96, 129]]);
});

test("a past time is a duration or a date", () => {
  expect(parsePastTime("2026-12-24")).toBe(new Date(2026, 11, 24).getTime());
  expect(parsePastTime("2026-12-24 18:00")).toBe(new Date(2026, 11, 24, 18).getTime());
  expect(parsePastTime("2026-12-24T18:00:00.5Z")).toBe(Date.UTC(2026, 11, 24, 18, 0, 0, 500));
  expect(Date.now() - parsePastTime("2h ago")).toBeCloseTo(7_200_000, -5);
  for (const text of ["2026-02-30", "01/02/2026", "yesterday", ""]) {
    expect(() => parsePastTime(text)).toThrow("write a time");
  }
});
