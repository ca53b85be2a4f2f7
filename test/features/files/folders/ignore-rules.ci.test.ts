import * as fc from "fast-check";
import ignore from "ignore";
import { describe, expect, test } from "vitest";
import { chunkBytes } from "../../../../sim/folders/machine.ts";
import { remove, save, treeOf } from "../../../../sim/folders/user.ts";
import { Patterns } from "../../../../src/features/files/folders/model/ignore-rules.ts";
import { ignoreFile } from "../../../../src/features/files/folders/model/paths.ts";
import { liveVersions } from "../../../../src/features/files/folders/store/versions.ts";
import { group, problemsOf } from "./sim-of-test.ts";
import { scaled } from "../../../../harness/suite.ts";

const joined = (part: fc.Arbitrary<string>, maxLength: number, separator = "") =>
  fc.array(part, { minLength: 1, maxLength }).map((parts) => parts.join(separator));

test("patterns match as in the package that earlier releases use", async () => {
  const parts = [
    ..."aab//*?![]- #^".split(""),
    "**",
    "**/",
    "\\*",
    "\\ ",
    "[a-c]",
    "[!a]",
    "[[:alpha:]]",
  ];
  const texts = joined(joined(fc.constantFrom(...parts), 5), 4, "\n");
  const paths = joined(joined(fc.constantFrom(..."aaaabb-] *!".split("")), 2), 3, "/");
  const property = fc.property(texts, fc.array(paths), (text, asked) => {
    const [ours, theirs] = [new Patterns(text), ignore({ ignorecase: false }).add(text)];
    expect(asked.map((path) => [ours.matches(path), ours.matches(path, true)])).toEqual(
      asked.map((path) => [theirs.ignores(path), theirs.ignores(`${path}/`)]),
    );
  });
  await fc.assert(property, { numRuns: scaled(3_000) });
});

test.each([
  ["repeated **", `${"**/a/".repeat(14)}b`, "a/".repeat(40)],
  ["repeated *", `${"*a".repeat(30)}*b`, "a".repeat(200)],
  ["repeated classes", `${"*[+-a]".repeat(30)}*b`, "a".repeat(200)],
  ["a long line", `${"x".repeat(100_000)}\nb`, ""],
  ["malformed classes", "[c\n[z-a]\n[[:c:]]\n[c\\\nc\\\nb", ""],
  ["many blank lines and comments", `${"\n#*\n".repeat(200_000)}b`, ""],
  ["later rules that overrule earlier ones", "!b\n?\n!c", ""],
])("a file with %s matches what it names", (_what, text, prefix) => {
  const patterns = new Patterns(text);
  expect([patterns.matches(`${prefix}b`), patterns.matches(`${prefix}c`)]).toEqual([true, false]);
});

test.each([
  ["50000 patterns", "x\n".repeat(50_001)],
  ["65536 characters", "*a".repeat(50_000)],
  ["30 combining marks", "\u0301\u0323".repeat(200_000)],
])("a file with over %s is refused", (limit, text) => {
  expect(new Patterns(text).problem).toContain(limit);
});

describe.each([
  ["refused", "secret\n\0"],
  ["oversized", `secret${"\n".repeat(chunkBytes)}`],
])("what the %s ignore file names", (_what, text) => {
  test("is not sent while an editor replaces that file", async () => {
    const { world, ann, bob, settle } = await group({ [ignoreFile]: text, secret: "s", x: "x" });
    expect(problemsOf(ann)[ignoreFile]).toContain("nothing is synchronized");
    remove(ann, ignoreFile);
    await world.run(1_500);
    save(ann, ignoreFile, "secret\n");
    await settle();
    expect(treeOf(bob)).toEqual({ [ignoreFile]: "secret\n", x: "x" });
    expect(liveVersions(bob.running!.state, "secret")).toEqual([]);
  });

  test("waits for confirmation if another member deletes that file", async () => {
    const { ann, bob, settle } = await group({ [ignoreFile]: text, secret: "s" });
    remove(bob, ignoreFile);
    await settle();
    expect(treeOf(bob)).toEqual({});
    await Promise.all([ann.running!.engine.confirm(), settle()]);
    expect(treeOf(bob)).toEqual({ secret: "s" });
  });
});
