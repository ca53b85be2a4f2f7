/** The laws of values and documents. `LAW_CASES` sets the number of cases of each. */
import * as fc from "fast-check";
import { describe, test } from "vitest";
import { lawsOfDocuments, lawsOfValues } from "./laws.ts";
import { countFrom } from "../../support/counts.ts";
import { scaled } from "../../../harness/suite.ts";

describe("of values", () => {
  test.each(lawsOfValues)("$name", ({ property }) =>
    fc.assert(property, { numRuns: countFrom("LAW_CASES", scaled(250)) }),
  );
});

describe("of documents", () => {
  test.each(lawsOfDocuments)("$name", ({ property }) =>
    fc.assert(property, { numRuns: countFrom("LAW_CASES", scaled(100)) }),
  );
});
