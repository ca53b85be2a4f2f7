import * as fc from "fast-check";
import { expect, test } from "vitest";
import { matchesPattern, tagFilter } from "../../../../src/features/network/members/filter.ts";

const textOf = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 6 });

test("a pattern matches what its regular expression does", async () => {
  await fc.assert(
    fc.property(textOf("a", "数"), textOf("a", "数", "*"), (text, pattern) => {
      const expression = new RegExp(`^${pattern.replaceAll("*", ".*")}$`);
      expect(matchesPattern(text, pattern)).toBe(expression.test(text));
    }),
    { numRuns: 2_000 },
  );
});

test.each([
  ["role", true],
  ["constructor", false],
  ["role=caf\u00e9-1", true],
  ["role=caf*", false],
  ["role~caf\u00e9*", true],
  ["role~*2", false],
  ["note=a~b=c", true],
])("the condition %s is %s", (condition, isMet) => {
  expect(tagFilter([condition])({ role: "cafe\u0301-1", note: "a~b=c" })).toBe(isMet);
});

test.each(["", "=web", "role=", "role~", "Role", "role:web"])("%j is no condition", (text) => {
  expect(() => tagFilter([text])).toThrow("expected NAME, NAME=VALUE or NAME~PATTERN");
});
