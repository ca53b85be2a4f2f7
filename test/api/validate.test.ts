import { Type } from "typebox";
import { expect, test } from "vitest";
import { parseQuery, validate } from "../../src/api/validate.ts";

test("a wrong field with a very long name is refused", () => {
  const tags = Type.Record(Type.String(), Type.String());
  expect(() => validate(tags, { ["a".repeat(1_000_000)]: 1 }, "body")).toThrow("must be string");
});

test.each([
  ["uses=abc", "uses must be a whole number from 1 to 100"],
  ["uses=-1", "uses must be a whole number from 1 to 100"],
  ["uses=101", "uses must be a whole number from 1 to 100"],
  ["skip=1.5", "skip must be a whole number of at least 0"],
])("a wrong number, as in %s, is refused with the right ones", (search, message) => {
  const schema = Type.Object({
    uses: Type.Optional(Type.Integer({ minimum: 1, maximum: 100 })),
    skip: Type.Optional(Type.Integer({ minimum: 0 })),
  });
  expect(() => parseQuery(search, schema)).toThrow(new RegExp(`^${message}$`));
});
