import * as fc from "fast-check";
import { expect, test } from "vitest";
import { checkJsonBudget, type JsonBudget } from "../../src/core/json-budget.ts";

function costOf(value: unknown): JsonBudget {
  if (typeof value !== "object" || value === null) return { depthMax: 0, itemsMax: 0 };
  const costs = Object.values(value).map(costOf);
  return {
    depthMax: 1 + Math.max(0, ...costs.map(({ depthMax }) => depthMax)),
    itemsMax: costs.reduce((sum, { itemsMax }) => sum + itemsMax, costs.length),
  };
}

test("JSON passes at exactly its budget, whatever its strings and spacing", async () => {
  const property = fc.property(fc.jsonValue(), fc.nat(2), (inner, indent) => {
    const value = ['[,"{\\', inner];
    const text = JSON.stringify(value, undefined, indent);
    const { depthMax, itemsMax } = costOf(value);
    checkJsonBudget(text, { depthMax, itemsMax });
    expect(() => checkJsonBudget(text, { depthMax: depthMax - 1, itemsMax })).toThrow("nesting");
    expect(() => checkJsonBudget(text, { depthMax, itemsMax: itemsMax - 1 })).toThrow("elements");
  });
  await fc.assert(property);
});

test.each(["[", '{"a":', "[],", "{},", "0,"])("unfinished JSON of %s is refused", (unit) => {
  expect(() => checkJsonBudget(`[${unit.repeat(200)}`, { depthMax: 10, itemsMax: 100 })).toThrow(
    expect.objectContaining({ code: "TOO_LARGE" }),
  );
});

test("properties are counted for each object", () => {
  const budget = { depthMax: 10, itemsMax: 100, propertiesMax: 2 };
  checkJsonBudget('{"a":{"a":1,"b":2},"b":{"a":":","b":2}}', budget);
  expect(() => checkJsonBudget('{"a":{},"b":{},"c":{}}', budget)).toThrow("2 properties");
});
