import * as fc from "fast-check";
import { expect, test } from "vitest";
import { runsVersionBefore } from "../../src/membership/versions.ts";

function isBefore(version: string | undefined, since: string): boolean {
  const metadata = version === undefined ? undefined : { name: "", version, offline: false };
  return runsVersionBefore({ metadata: () => metadata }, "peer", since);
}

test("versions are ordered as by ICU's numeric collation", async () => {
  const part = fc.constantFrom(0, 1, 2, 9, 10, 100);
  const release = fc.tuple(part, part, part).map((parts) => parts.join("."));
  await fc.assert(
    fc.property(release, fc.constantFrom("", "-rc.1", "+build"), release, (base, suffix, since) => {
      const expected = (base + suffix).localeCompare(since, "en", { numeric: true }) < 0;
      expect(isBefore(base + suffix, since)).toBe(expected);
    }),
    { numRuns: 1_000 },
  );
});

test.each([undefined, "unknown", "0.7.0"])(
  "a member of version %s is not before 0.7.0",
  (version) => {
    expect(isBefore(version, "0.7.0")).toBe(false);
  },
);
