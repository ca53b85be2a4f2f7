import * as fc from "fast-check";
import { expect, test } from "vitest";
import { isWithin } from "../../src/cli/folder-readers.ts";

type Rules = Record<string, string>;
const readers = (rules: Rules, holders: Rules = {}) => ({
  rules: Object.entries(rules).map(([who, access]) => ({ who, access })),
  holders: Object.entries(holders).map(([peerId, access]) => ({ peerId, access })),
});

test.each<[Rules, Rules, boolean]>([
  [{ ann: "write" }, { ann: "read", bob: "write" }, true],
  [{ ann: "write", bob: "none" }, { ann: "write" }, true],
  [{ bob: "read", "tag:home": "read" }, { all: "read" }, true],
  [{ "tag:home": "read" }, { "tag:home": "write", all: "none" }, true],
  [{ all: "read", bob: "none" }, { all: "read", bob: "none" }, true],
  [{ all: "read" }, { all: "read", bob: "write" }, true],
  [{ dan: "read" }, { "tag:home": "read" }, false],
  [{ cat: "read" }, { "tag:home": "read" }, true],
  [{ bob: "read" }, { "tag:home": "read" }, false],
  [{ ann: "write", all: "write" }, { ann: "write" }, false],
])("with a folder for %j and a namespace for %j, output is allowed: %s", (folder, secret, is) => {
  expect(isWithin(readers(folder), readers(secret, { cat: "read", dan: "none" }))).toBe(is);
});

test("no present or future reader of the folder learns anything new", async () => {
  const rules = fc.dictionary(
    fc.constantFrom("all", "tag:a", "tag:b", "ann", "bob"),
    fc.constantFrom("none", "read", "write"),
  );
  const mayRead = (given: Rules, who: string, tags: string[]): boolean =>
    (who in given ? [who] : ["all", ...tags]).some((rule) => (given[rule] ?? "none") !== "none");
  const check = (folder: Rules, secret: Rules): void => {
    if (!isWithin(readers(folder), readers(secret))) return;
    for (const who of ["ann", "bob", "newcomer"])
      for (const tags of [[], ["tag:a"], ["tag:b"]])
        if (mayRead(folder, who, tags)) expect(mayRead(secret, who, tags)).toBe(true);
  };
  await fc.assert(fc.property(rules, rules, check), { numRuns: 2_000 });
});
