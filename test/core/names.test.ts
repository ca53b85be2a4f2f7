import { expect, test } from "vitest";
import { isSameText } from "../../src/core/names.ts";

test("names are compared in one Unicode form, but a huge text is not normalized", () => {
  expect(isSameText("caf\u00e9", "cafe\u0301")).toBe(true);
  expect(isSameText("\u0301\u0323".repeat(10_000), "\u0323\u0301".repeat(10_000))).toBe(false);
});
