/** Writes a program's value as JSON, and refuses what `JSON.stringify` would drop without a word. Runs in browsers too. */
import { CoterieError } from "../core/errors.ts";

/** Throws `BAD_VALUE` with the path of the first part that would not be stored. `name` is the key or field that gets the value. */
export function valueJson(value: unknown, name: string): string {
  const parents = new Map<unknown, readonly [parent: unknown, property: string]>();
  function inspect(this: Record<string, unknown>, property: string, part: unknown): unknown {
    if (typeof part === "string") return part;
    const isObject = typeof part === "object";
    const lost = (isObject && lostByToJson(this[property], part)) || lostType(part);
    if (lost !== undefined) {
      const path = pathOf(this, property);
      throw lostValueError(
        `${path === "value" ? "the value" : path} of ${JSON.stringify(name)}`,
        lost,
      );
    }
    if (isObject) parents.set(part, [this, property]);
    return part;
  }
  function pathOf(parent: unknown, property: string): string {
    const above = parents.get(parent);
    return above === undefined ? "value" : pathOf(...above) + accessor(property);
  }
  let text: string | undefined;
  try {
    text = JSON.stringify(value, inspect);
  } catch (cause) {
    if (cause instanceof CoterieError) throw cause;
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new CoterieError("BAD_VALUE", `the value cannot be written as JSON: ${reason}`, {
      cause,
    });
  }
  if (text === undefined) throw noValueError(value);
  return text;
}

/** Throws `BAD_VALUE` for an argument such as a `Map`, a promise or an array, whose content is not in named properties. */
export function requireProperties(argument: unknown, what: string): void {
  const isObject = typeof argument === "object" && argument !== null && !Array.isArray(argument);
  const lost = isObject ? lostType(argument) : typeTagOf(argument);
  if (lost === undefined) return;
  throw new CoterieError("BAD_VALUE", `${what} must be the properties of an object (${lost})`, {
    hint: lost === "Map" || lost === "Promise" ? hints.get(lost)! : "write { name: value }",
  });
}

/** Returns the built-in type of a value, such as `Map`. Unlike `instanceof`, this works across frames and `vm` contexts. */
export function typeTagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/** True for an object such as `new Number(1)`, which JSON writes as its primitive. */
export function isBoxed(value: object): boolean {
  return ["Boolean", "Number", "String"].includes(typeTagOf(value));
}

function accessor(property: string): string {
  if (/^\d+$/.test(property)) return `[${property}]`;
  return /^\w+$/.test(property) ? `.${property}` : `[${JSON.stringify(property)}]`;
}

/** `toJSON` turns an invalid date into null, and a `Buffer` into an object that is not read back as bytes. */
function lostByToJson(given: unknown, part: unknown): string | undefined {
  if (given === part) return undefined;
  if (part === null && typeTagOf(given) === "Date") return "Invalid Date";
  return ArrayBuffer.isView(given) ? "Buffer" : undefined;
}

/** Returns the type of a value of which JSON would lose all or a part, not counting the values in it. */
function lostType(value: unknown): string | undefined {
  switch (typeof value) {
    case "number":
      return Number.isFinite(value) ? undefined : String(value);
    case "bigint":
    case "function":
    case "symbol":
      return typeof value;
    case "object":
      return value === null || Array.isArray(value) ? undefined : lostTypeOfObject(value);
    default:
      return undefined;
  }
}

const binaryType = /Array$|Buffer$|^(?:DataView|Blob|File)$/;

/** JSON keeps only an object's own enumerable properties. */
function lostTypeOfObject(value: object): string | undefined {
  if ("then" in value && typeof value.then === "function") return "Promise";
  const prototype = Object.getPrototypeOf(value) as object | null;
  const isPlain = prototype === null || Object.getPrototypeOf(prototype) === null;
  if (isPlain) return undefined;
  if (isBoxed(value)) return lostType(value.valueOf());
  const type = typeTagOf(value);
  if (["Map", "Set", "Error", "RegExp"].includes(type) || binaryType.test(type)) return type;
  if (Object.keys(value).length > 0) return undefined;
  // An instance without properties may have all its content in private fields.
  return type === "Object" ? value.constructor?.name || type : type;
}

export function noValueError(value: unknown): CoterieError {
  return new CoterieError("BAD_VALUE", `a value of type ${typeof value} cannot be stored`, {
    hint: "to remove the value, delete the key instead",
  });
}

const hints = new Map([
  ["Promise", "await it first"],
  ["Map", "convert it with Object.fromEntries(map)"],
  ["Set", "convert it with Array.from(set)"],
]);

function lostValueError(what: string, type: string): CoterieError {
  const otherwise = binaryType.test(type)
    ? "give the bytes a key or a record's field of their own, or encode them as base64"
    : "convert it to a string, an array or a plain object";
  return new CoterieError("BAD_VALUE", `JSON cannot express ${what} (${type})`, {
    hint: hints.get(type) ?? otherwise,
  });
}
