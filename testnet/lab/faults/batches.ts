/**
 * Works on `size` items at a time, and returns the first result that is not undefined, in the order of the items. No work is left
 * behind when one fails.
 */
export async function findInBatches<T, R>(
  items: readonly T[],
  size: number,
  work: (item: T) => Promise<R | undefined>,
): Promise<R | undefined> {
  for (let at = 0; at < items.length; at += size) {
    const batch = items.slice(at, at + size).map(work);
    await Promise.allSettled(batch);
    const found = (await Promise.all(batch)).find((result) => result !== undefined);
    if (found !== undefined) return found;
  }
  return undefined;
}
