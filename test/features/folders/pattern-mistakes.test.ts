import { describe, expect, test } from "vitest";
import { defaultPatterns } from "../../../src/features/folders/model/ignore-rules.ts";
import { save } from "../../../sim/folders/user.ts";
import { mistakesIn } from "../../../src/features/folders/model/pattern-mistakes.ts";
import { group } from "./sim-of-test.ts";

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
