import { expect, test } from "vitest";
import { findLeaks } from "../../../../testnet/run/steps/status-report.ts";

test("more open files beside connections are a leak, and so is much more memory", () => {
  const before = { index: 0, rssBytes: 1e8, connections: 2, descriptors: 40 };
  expect(findLeaks([before], [{ ...before, connections: 20, descriptors: 60 }])).toEqual([]);
  expect(findLeaks([before], [{ ...before, descriptors: 73 }])).toHaveLength(1);
  expect(findLeaks([before], [{ ...before, rssBytes: 5e8 }])).toHaveLength(1);
});
