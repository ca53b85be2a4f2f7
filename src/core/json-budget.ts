/**
 * Bounds the cost of JSON before it is parsed. Its length does not: `JSON.parse` copies a long string at once, but takes seconds
 * and fifty times the memory for as many bytes of `[[[...` or `{},{},...`.
 */
import { CoterieError } from "./errors.ts";

export type JsonBudget = {
  /** Levels of arrays and objects. */
  readonly depthMax: number;
  /** Elements of arrays and properties of objects, over all levels. */
  readonly itemsMax: number;
  /** Properties of one object, which cost far more than elements. */
  readonly propertiesMax?: number;
};

/** Throws `TOO_LARGE` as soon as the text exceeds the budget. The text may be invalid JSON, which is left to the parser. */
export function checkJsonBudget(text: string, budget: JsonBudget): void {
  const { depthMax, itemsMax, propertiesMax = itemsMax } = budget;
  if (text.length <= Math.min(depthMax, itemsMax, propertiesMax)) return;
  const propertiesAtDepth = [0];
  let depth = 0;
  let items = 0;
  let isFirstItem = false;
  for (let at = 0; at < text.length; at++) {
    const char = text[at]!;
    if (text.charCodeAt(at) <= 0x20) continue;
    if (char === "]" || char === "}") depth--;
    else if ((isFirstItem || char === ",") && ++items > itemsMax) {
      throw tooLarge(`more than ${itemsMax} elements and properties`);
    }
    isFirstItem = char === "[" || char === "{";
    if (isFirstItem && ++depth > depthMax)
      throw tooLarge(`more than ${depthMax} levels of nesting`);
    if (isFirstItem) propertiesAtDepth[depth] = 0;
    else if (char === ":" && ++propertiesAtDepth[depth]! > propertiesMax) {
      throw tooLarge(`an object with more than ${propertiesMax} properties`);
    } else if (char === '"') at = closingQuote(text, at);
    if (depth <= 0) return; // the parser stops at whatever follows the first value
  }
}

function tooLarge(what: string): CoterieError {
  return new CoterieError("TOO_LARGE", `the JSON has ${what}`, {
    hint: "split it into smaller parts",
  });
}

/** The position of the quote that ends the string at `from`, or the length of the text if there is none. */
export function closingQuote(text: string, from: number): number {
  let end = text.indexOf('"', from + 1);
  while (end >= 0 && isEscaped(text, end)) end = text.indexOf('"', end + 1);
  return end < 0 ? text.length : end;
}

function isEscaped(text: string, at: number): boolean {
  let first = at;
  while (text[first - 1] === "\\") first--;
  return (at - first) % 2 === 1;
}
