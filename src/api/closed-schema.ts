/** JSON Schema allows unknown fields by default, so a route would ignore an option such as `dryRun` in its body. */
import type { TSchema } from "typebox";

type Schema = Readonly<Record<string, unknown>>;

const closed = new WeakMap<TSchema, TSchema>();

/** Returns a copy that refuses unknown fields at any depth, except in objects that say what they do with them. */
export function closedSchema(schema: TSchema): TSchema {
  return closed.getOrInsertComputed(schema, () => close(schema, false) as TSchema);
}

/** `isPart`: the schema describes only some of an object's fields, as each operand of an intersection does. */
function close(given: unknown, isPart: boolean): unknown {
  if (Array.isArray(given)) return given.map((each) => close(each, isPart));
  if (typeof given !== "object" || given === null) return given;
  const schema = given as Schema;
  // TypeBox keeps refinements in properties that are not enumerable.
  const hidden = Object.entries(Object.getOwnPropertyDescriptors(schema)).filter(
    ([, { enumerable }]) => !enumerable,
  );
  const copy: Record<string, unknown> = { ...schema };
  const isIntersection = "allOf" in schema;
  for (const keyword of ["properties", "patternProperties", "$defs"]) {
    if (!(keyword in schema)) continue;
    const named = Object.entries(schema[keyword] as Schema);
    copy[keyword] = Object.fromEntries(named.map(([name, each]) => [name, close(each, false)]));
  }
  for (const keyword of ["items", "prefixItems", "additionalProperties"])
    if (keyword in schema) copy[keyword] = close(schema[keyword], false);
  for (const keyword of ["anyOf", "oneOf", "allOf"])
    if (keyword in schema) copy[keyword] = close(schema[keyword], isPart || isIntersection);
  const hasRule = "additionalProperties" in schema || "unevaluatedProperties" in schema;
  if (!isPart && !hasRule && isIntersection) copy["unevaluatedProperties"] = false;
  else if (!isPart && !hasRule && "properties" in schema) copy["additionalProperties"] = false;
  return Object.defineProperties(copy, Object.fromEntries(hidden));
}
