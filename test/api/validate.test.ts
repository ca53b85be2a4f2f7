import { Type } from "typebox";
import { expect, test } from "vitest";
import { validate } from "../../src/api/validate.ts";

test("a wrong field with a very long name is refused", () => {
  const tags = Type.Record(Type.String(), Type.String());
  expect(() => validate(tags, { ["a".repeat(1_000_000)]: 1 }, "body")).toThrow("must be string");
});
