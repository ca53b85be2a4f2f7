import { describe, expect, test } from "vitest";
import {
  defaultPatterns,
  IgnoreRules,
} from "../../../../src/features/files/folders/model/ignore-rules.ts";
import { save, treeOf } from "../../../../sim/folders/user.ts";
import { mistakesIn } from "../../../../src/features/files/folders/model/pattern-mistakes.ts";
import {
  childOf,
  ignoreFile,
  parentOf,
} from "../../../../src/features/files/folders/model/paths.ts";
import {
  correctedText,
  type RuleText,
  ruleTextOf,
} from "../../../../src/features/files/folders/model/rule-text.ts";
import { group, problemsOf } from "./sim-of-test.ts";

const root = "/home/ann/notes";

function fixesOf(file: string, text: string, isWindows = false): string[] {
  const context = { root, isWindows, ignoresDirectory: () => false };
  return Array.from(mistakesIn(new Map([[file, text]]), context), ({ fix }) => fix);
}

describe.each([".coterieignore", "d/.coterieignore", ".stignore"])("in %s", (file) => {
  test.each([
    ["./secret.txt", "instead of ./"],
    ["*.log # logs", "comment"],
    ["*.log // logs", "comment"],
    ["../secret", "write the path"],
    ["~/notes/secret", "write the path"],
    [`${root}/secret`, "write the path"],
    ["C:\\notes\\secret", "write the path"],
    ["a//b", "second slash"],
    ['"my taxes"', "quotes"],
    ["work\\private", "separate directories"],
    ["*.key, *.pem", "one pattern"],
    [".*\\.log$", "regular expression"],
    ["secret[", "close"],
  ])("%s is a mistake", (pattern, fix) => {
    expect(fixesOf(file, pattern)).toEqual([expect.stringContaining(fix)]);
  });

  test("sound patterns and comments are not", () => {
    const sound = ["# a # b", "// c", " ", "Track #1", "a [#] b", "a\\[1]", "a, b", "a\\\\b", "x "];
    expect(fixesOf(file, [...defaultPatterns, ...sound].join("\r\n"))).toEqual([]);
  });
});

test.each(["*.{a,b}", "(?i)a", "  a", "a\t", "a\\b"])(
  "only Syncthing on Windows reads %j",
  (text) => {
    expect(fixesOf(".coterieignore", text, true)).toHaveLength(1);
    expect(fixesOf(".stignore", text, true)).toEqual([]);
  },
);

test("an exception with the separators of Windows is a mistake", () => {
  expect(fixesOf(".stignore", "!\\a\\b", true)).toHaveLength(1);
});

test.each([
  [".stignore", "!keep/\n!Documents/work\n!*.jpg\n*", 3, "!/keep\n!/Documents/work\n*"],
  [".coterieignore", "out/\n!out/keep", 1, "out/*\n!out/keep"],
])("exceptions in %s are reported until they can apply", async (file, text, count, fixed) => {
  const { ann, settle } = await group({ [file]: text });
  expect(ann.running!.engine.patternMistakes(root)).toHaveLength(count);
  save(ann, file, fixed);
  await settle();
  expect(ann.running!.engine.patternMistakes(root)).toEqual([]);
});

describe.each([".coterieignore", "d/.coterieignore", ".stignore"])("%s", (file) => {
  const directory = parentOf(file);
  const ignores = (text: string, path: string): boolean => {
    const top = file === ignoreFile ? correctedText(text, root) : "";
    const others = ruleTextOf(new Map(file === ignoreFile ? [] : [[file, text]]), false, root);
    const { before, after } = others as RuleText;
    return new IgnoreRules(before + top + after).ignores(childOf(directory, path), false);
  };

  test.each([
    ["./secret.txt", "secret.txt", "e/secret.txt"],
    [".\\work\\pay", "work/pay", "work/cv"],
    ["*.pem # keys", "e/a.pem", "keys"],
    ["*.pem\t// keys", "a.pem", "a"],
    ["a #b", "a #b", "b"],
    ["e/../secret", "secret", "e/secret"],
    [`~/notes/${childOf(directory, "secret")}`, "secret", "e/secret"],
    [`${root}/${childOf(directory, "秘密/*")}`, "秘密/a", "a"],
    [`C:\\Users\\ann\\notes\\${childOf(directory, "secret")}`, "secret", "notes"],
    [`../../${directory || "notes"}/secret`, "secret", "e/secret"],
    ["a//b", "a/b", "b"],
    ['"my taxes",', "my taxes/a", "my"],
    ["work\\private\\", "work/private/a", "work/a"],
    ["work\\*.key", "work/a.key", "a.key"],
    ["\u200b.env\u3000", ".env", "env"],
    ["*.key, *.pem;*.crt", "a.pem", "a.txt"],
    ["*.key *.pem", "a.pem", "a.txt"],
    [".*\\.log$", "e/a.log", "a.logs"],
    ["^(pay|tax)-\\d+\\.pdf$", "tax-2026.pdf", "tax-a.pdf"],
    ["secret[", "secret[", "secret"],
    ["*.py[cod", "a.pyc", "a.py"],
    ["*.{key,pem}", "a.pem", "a.txt"],
    ["(?i)secret", "SECRET", "secrets"],
    ['  "./my keys/" # private', "my keys/a", "a"],
  ])("with %j ignores %j, but not %j", (pattern, ignored, sent) => {
    expect([ignores(pattern, ignored), ignores(pattern, sent)]).toEqual([true, false]);
  });

  test("sends nothing by a corrected exception", () => {
    const lines = ["*.key", "!./a.key", '"!a.key"', " !a.key # mine"];
    const text = (file === ".stignore" ? lines.toReversed() : lines).join("\n");
    expect(ignores(text, "a.key")).toBe(true);
  });
});

test("an exception still overrules the correction of an earlier line", () => {
  const rules = new IgnoreRules(correctedText("*.pem # keys\n!public.pem", root));
  expect(["a.pem", "public.pem"].map((path) => rules.ignores(path, false))).toEqual([true, false]);
});

test("a file that a mistaken pattern means is not sent, even after the folder has moved", async () => {
  const { world, ann, bob, settle } = await group({
    [ignoreFile]: "./secret.txt\n/notes/pay",
    "secret.txt": "secret",
    pay: "secret",
  });
  await Promise.all([ann.stop(), settle()]);
  ann.root = "/moved";
  world.start(ann);
  await settle();
  expect([Object.keys(treeOf(bob)), Object.keys(problemsOf(ann))]).toEqual([[ignoreFile], ["pay"]]);
});
