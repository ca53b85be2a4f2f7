/** Writes a program's value as JSON, and reports what `JSON.stringify` drops without a word. Runs in browsers too. */
import { CoterieError } from "../core/errors.ts";
import { emitWarning } from "./warning.ts";

/** Something that JSON does not keep. If `isWhole` is false, some or all of its content may survive. */
type Loss = { readonly type: string; readonly isWhole: boolean };

const root = "value";
const shownPathsMax = 5;

/**
 * Throws `BAD_VALUE` if nothing of the value would be stored. A lost part only causes a warning, since a program may rely on the rest.
 * `name` is the key or field that gets the value.
 */
export function valueJson(value: unknown, name: string): string {
  const { text, losses } = stringify(value);
  if (text === undefined) throw noValueError(value);
  const loss = losses.get(root);
  if (loss?.isWhole) throw lostValueError(`the value of ${JSON.stringify(name)}`, loss);
  if (losses.size > 0) warnOfLosses(name, losses);
  return text;
}

/** Throws `BAD_VALUE` for an argument such as a `Map` or a promise, whose content is not in its properties. */
export function requireProperties(argument: object, what: string): void {
  const loss = lossOf(argument);
  if (loss?.isWhole) throw lostValueError(what, loss);
}

/** Returns the built-in type of a value, such as `Map`. Unlike `instanceof`, this works across frames and `vm` contexts. */
export function typeTagOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}

/** True for an object such as `new Number(1)`, which JSON writes as its primitive. */
export function isBoxed(value: object): boolean {
  return ["Boolean", "Number", "String"].includes(typeTagOf(value));
}

/** Returns the JSON, and its losses by their paths. */
function stringify(value: unknown): { text: string | undefined; losses: Map<string, Loss> } {
  const losses = new Map<string, Loss>();
  const paths = new Map<unknown, string>();
  function inspect(this: Record<string, unknown>, property: string, part: unknown): unknown {
    // `part` is the result of `toJSON`, which is null for an invalid date.
    const isInvalidDate = part === null && typeTagOf(this[property]) === "Date";
    const loss = isInvalidDate ? { type: "Invalid Date", isWhole: true } : lossOf(part);
    if (loss === undefined && typeof part !== "object") return part;
    const parent = paths.get(this);
    const path = parent === undefined ? root : parent + accessor(property);
    paths.set(part, path);
    if (loss !== undefined) losses.set(path, loss);
    return part;
  }
  try {
    return { text: JSON.stringify(value, inspect), losses };
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new CoterieError("BAD_VALUE", `the value cannot be written as JSON: ${reason}`, {
      cause,
    });
  }
}

function accessor(property: string): string {
  if (/^\d+$/.test(property)) return `[${property}]`;
  return /^\w+$/.test(property) ? `.${property}` : `[${JSON.stringify(property)}]`;
}

function lossOf(value: unknown): Loss | undefined {
  switch (typeof value) {
    case "number":
      return Number.isFinite(value) ? undefined : { type: String(value), isWhole: true };
    case "function":
    case "symbol":
      return { type: typeof value, isWhole: true };
    case "object":
      return value === null || Array.isArray(value) ? undefined : lossOfObject(value);
    default:
      return undefined;
  }
}

/** JSON keeps only an object's own enumerable properties. */
function lossOfObject(value: object): Loss | undefined {
  if ("then" in value && typeof value.then === "function")
    return { type: "Promise", isWhole: true };
  const prototype = Object.getPrototypeOf(value) as object | null;
  const isPlain = prototype === null || Object.getPrototypeOf(prototype) === null;
  if (isPlain) return undefined;
  if (isBoxed(value)) return lossOf(value.valueOf());
  const type = typeTagOf(value);
  if (["Map", "Set", "DataView"].includes(type)) return { type, isWhole: true };
  if (ArrayBuffer.isView(value)) return { type, isWhole: false };
  if (Object.keys(value).length > 0) return type === "Error" ? { type, isWhole: false } : undefined;
  if (type !== "Object") return { type, isWhole: true };
  // An instance without properties is either empty or has private fields. A getter or an iterator shows that it has content.
  const members = Object.values(Object.getOwnPropertyDescriptors(prototype));
  const isWhole = Symbol.iterator in value || members.some((member) => "get" in member);
  return { type: value.constructor?.name || type, isWhole };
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

function lostValueError(what: string, { type }: Loss): CoterieError {
  return new CoterieError("BAD_VALUE", `JSON cannot express ${what} (${type})`, {
    hint: hints.get(type) ?? "convert it to a string, an array or a plain object",
  });
}

/** For each list of lost parts, the keys and fields that were reported. A loop over many keys must not flood the console. */
const reported = new Map<string, Set<string>>();
const reportedListsMax = 1_000;
const reportedNamesMax = 10;

function warnOfLosses(name: string, losses: ReadonlyMap<string, Loss>): void {
  const shown = [...losses].slice(0, shownPathsMax);
  const parts = shown.map(([path, { type }]) => `${path} (${type})`).join(", ");
  const names = reported.get(parts) ?? new Set();
  if (names.has(name) || names.size >= reportedNamesMax) return;
  if (reported.size >= reportedListsMax) reported.clear();
  reported.set(parts, names.add(name));
  const more = losses.size > shown.length ? ` and ${losses.size - shown.length} more` : "";
  const message = `${JSON.stringify(name)} will not be read as it was written: JSON cannot express ${parts}${more}`;
  emitWarning(message, "COTERIE_LOST_VALUE");
}
