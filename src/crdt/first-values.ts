import { limits } from "../core/limits.ts";

/** The first items of a key, at most `countMax`, whose values have `limits.keyBytesReadMax` together. */
export function firstValues<Item>(
  items: readonly Item[],
  countMax: number,
  bytesOf: (item: Item) => number,
): Item[] {
  let bytes = 0;
  const over = items.findIndex((item, index) => {
    bytes += bytesOf(item);
    return index >= countMax || bytes > limits.keyBytesReadMax;
  });
  return items.slice(0, over < 0 ? items.length : over);
}
