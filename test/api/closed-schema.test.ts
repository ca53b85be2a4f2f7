import { type TSchema, Type } from "typebox";
import { expect, test } from "vitest";
import { closedSchema } from "../../src/api/closed-schema.ts";
import { validate } from "../../src/api/validate.ts";

const A = Type.Object({ a: Type.Number() });
const B = Type.Object({ b: Type.Number() });
const [good, bad] = [{ a: 1 }, { a: 1, odd: 1 }];
const check = (schema: TSchema, value: unknown): void =>
  validate(closedSchema(schema), value, "body");
const Tree = Type.Cyclic(
  { Tree: Type.Object({ a: Type.Number(), next: Type.Optional(Type.Ref("Tree")) }) },
  "Tree",
);

test.each<[string, TSchema, (inner: object) => unknown]>([
  ["an object", A, (inner) => inner],
  ["a field", Type.Object({ properties: Type.Optional(A) }), (properties) => ({ properties })],
  ["an array", Type.Array(A), (inner) => [inner]],
  ["a tuple", Type.Tuple([A]), (inner) => [inner]],
  ["a record", Type.Record(Type.String(), A), (any) => ({ any })],
  ["other fields", Type.Object({}, { additionalProperties: A }), (any) => ({ any })],
  ["a union", Type.Union([A, Type.Null()]), (inner) => inner],
  ["an intersection", Type.Intersect([A, B]), (inner) => ({ ...inner, b: 1 })],
  [
    "a union in an intersection",
    Type.Intersect([Type.Union([A, Type.Null()]), B]),
    (inner) => ({ ...inner, b: 1 }),
  ],
  [
    "nested intersections",
    Type.Intersect([Type.Intersect([A]), B]),
    (inner) => ({ ...inner, b: 1 }),
  ],
  ["a recursive type", Tree, (next) => ({ a: 1, next })],
])("an unknown field is refused in %s", (_, schema, around) => {
  check(schema, around(good));
  expect(() => check(schema, around(bad))).toThrow('unknown field "odd"');
  validate(schema, around(bad), "the original");
});

test("a schema can allow other fields, and keeps its refinements", () => {
  check(Type.Object({ a: Type.Number() }, { additionalProperties: true }), bad);
  check(Type.Intersect([A], { unevaluatedProperties: true }), bad);
  check(Type.Object({ any: Type.Unknown() }), { any: bad });
  expect(() =>
    check(
      Type.Refine(A, ({ a }) => a > 1),
      good,
    ),
  ).toThrow("body");
});

test("a misspelt field is named, and not the one that is therefore missing", () => {
  expect(() => check(Type.Object({ voters: Type.String() }), { votres: "" })).toThrow(
    'unknown field "votres"',
  );
});

test("in a union, the error is that of the variant which otherwise fits", () => {
  for (const variants of [
    [A, B],
    [B, A],
  ])
    expect(() => check(Type.Union(variants), bad)).toThrow('unknown field "odd"');
  expect(() => check(Type.Union([A, B]), { a: "1" })).toThrow("a must be a number");
});
