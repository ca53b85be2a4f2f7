import { CoterieError } from "../core/errors.ts";

/** The daemons of all releases accept this many in one request. */
const elementsPerRequest = 1_000;

/** Splits the elements of a set into requests. A string is one element. Throws `BAD_VALUE` for anything but strings. */
export function elementBatches(given: string | Iterable<string>): string[][] {
  const isCollection = typeof given !== "string" && Symbol.iterator in Object(given);
  const elements = (isCollection ? [...given] : [given]).map(requireElement);
  const batches: string[][] = [];
  for (let at = 0; at < elements.length; at += elementsPerRequest)
    batches.push(elements.slice(at, at + elementsPerRequest));
  return batches;
}

export function requireElement(element: unknown): string {
  if (typeof element === "string") return element;
  throw new CoterieError("BAD_VALUE", `a set cannot hold a value of type ${typeof element}`, {
    hint: "convert each element to a string",
  });
}
