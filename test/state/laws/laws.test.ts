/** Each law of order and formats, with a thousand cases. `LAW_CASES` sets another number. */
import * as fc from "fast-check";
import { describe, test } from "vitest";
import { lawsOfFormats, lawsOfOrder } from "./laws.ts";
import { countFrom } from "../../support/counts.ts";
import { scaled } from "../../../harness/suite.ts";

describe.each([
  ["order", lawsOfOrder],
  ["formats", lawsOfFormats],
] as const)("of %s", (_name, laws) => {
  test.each(laws)("$name", ({ property }) =>
    fc.assert(property, { numRuns: countFrom("LAW_CASES", scaled(1_000)) }),
  );
});
