/** Up to a hundred cases of each law of merging. `LAW_CASES` sets another number. */
import * as fc from "fast-check";
import { describe, test } from "vitest";
import { lawsOfCrowds, lawsOfMerge } from "./laws.ts";
import { countFrom } from "../../support/counts.ts";
import { scaled } from "../../../harness/suite.ts";

describe("of merging", () => {
  test.each(lawsOfMerge)("$name", ({ property }) =>
    fc.assert(property, { numRuns: countFrom("LAW_CASES", scaled(100)) }),
  );
});

describe("of crowded keys, with fewer cases of more entries each", () => {
  test.each(lawsOfCrowds)("$name", ({ property }) =>
    fc.assert(property, { numRuns: countFrom("LAW_CASES", scaled(30)) }),
  );
});
