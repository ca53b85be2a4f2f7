import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseExactly, StoredJson, stringifyExactly } from "../../src/api/stored-json.ts";

/** JSON as people write it: with spaces, repeated names, and numbers that JavaScript would round. */
const anyJson = fc.letrec<{ json: string }>((tie) => ({
  json: fc.oneof(
    { maxDepth: 4 },
    fc.constantFrom("12345678901234567890", "1.0", "-0", "1e400", "true", "null"),
    fc.array(tie("json"), { maxLength: 3 }).map((items) => `[ ${items.join(" , ")} ]`),
    fc
      .array(fc.tuple(fc.constantFrom("2", "1", "value", "stamp", "__proto__"), tie("json")))
      .map((items) => `{${items.map(([name, json]) => `"${name}": ${json}`).join(",")}}`),
  ),
})).json;

test("a reply is printed as it came, with the stored values in it as they were written", async () => {
  const item = fc.tuple(fc.string(), anyJson).map(([key, json]) => {
    return `{"key":${JSON.stringify(key)},"value":${json},"stamp":"00"}`;
  });
  await fc.assert(
    fc.property(fc.array(item, { maxLength: 3 }), (items) => {
      const text = `{"items":[${items.join(",")}],"next":null}`;
      expect(stringifyExactly(parseExactly(text))).toBe(text);
    }),
    { numRuns: 500 },
  );
});

test("only JSON of members stays text", () => {
  expect(parseExactly('{"value":"text","stamp":"00"}')).toEqual({ value: "text", stamp: "00" });
  expect(parseExactly('{"items":[{"value":1}]}')).toEqual({ items: [{ value: 1 }] });
  expect(parseExactly('{"values":[{"value":1,"stamp":"00"}]}')).toEqual({
    values: [{ value: new StoredJson("1"), stamp: "00" }],
  });
  expect(() => parseExactly('{"value":')).toThrow(SyntaxError);
});

test("everything else is printed as JSON.stringify does", async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.constantFrom("", "  "), (value, indent) => {
      expect(stringifyExactly(value, indent)).toBe(JSON.stringify(value, null, indent));
    }),
  );
  const odd = { a: undefined, b: [undefined], c: new Date(0) };
  expect(stringifyExactly(odd)).toBe(JSON.stringify(odd));
});
