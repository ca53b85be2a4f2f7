/**
 * Anchors are places that two lists of tokens certainly share: a token, or a run of them, that occurs exactly once in each.
 *
 *     lists           a x b x c   and   c a x x b
 *     shared places   a, b and c
 *     longest chain   a and b, since c crosses both
 */

/** An index in the first list, and one in the second. */
export type Pair = { readonly x: number; readonly y: number };

/** Short runs survive dense changes, and long ones are unique even among few distinct tokens. */
const runLengths = [1, 4, 16];
/** A small sample of the runs is usually enough, since the parts between its anchors are searched again. */
const sampleSizes = [1_024, 32_768];
const placesEnough = 16;
const hashBase = 0x01000193;

/** Returns candidates for anchors, which may cross each other. */
export function sharedPlaces(before: Int32Array, after: Int32Array): Pair[] {
  const masks = new Set(sampleSizes.map((size) => sampleMask(before.length + after.length, size)));
  let places: Pair[] = [];
  for (const mask of masks)
    if (places.length < placesEnough) places = sampledPlaces(before, after, mask);
  return places;
}

function sampledPlaces(before: Int32Array, after: Int32Array, mask: number): Pair[] {
  const pairs = runLengths.flatMap((length) => {
    const [xs, ys] = [before, after].map((tokens) => {
      const places = new Map<number, number>();
      forEachRun(tokens, length, mask, (hash, at) => notePlace(places, hash, at));
      return places;
    });
    return uniquePairs(xs!, ys!);
  });
  // Hashes can collide.
  return pairs.filter(({ x, y }) => before[x] === after[y]);
}

/** A mask for `forEachRun` that selects a bounded share of so many runs. */
export function sampleMask(runs: number, runsMax: number): number {
  return runs <= runsMax ? 0 : 2 ** Math.ceil(Math.log2(runs / runsMax)) - 1;
}

/** Visits the runs of a length whose hash the mask selects. So equal runs are all visited, or none is. */
export function forEachRun(
  tokens: Int32Array,
  length: number,
  mask: number,
  visit: (hash: number, at: number) => void,
): void {
  let firstWeight = 1;
  for (let power = 0; power < length; power++) firstWeight = Math.imul(firstWeight, hashBase);
  for (let end = 0, hash = 0; end < tokens.length; end++) {
    hash = (Math.imul(hash, hashBase) + tokens[end]!) | 0;
    if (end >= length) hash = (hash - Math.imul(tokens[end - length]!, firstWeight)) | 0;
    if (end >= length - 1 && ((Math.imul(hash, 0x9e3779b1) >>> 12) & mask) === 0)
      visit(hash, end - length + 1);
  }
}

/** Records where a key occurs, or -1 if it occurs more than once. */
export function notePlace(places: Map<number, number>, key: number, at: number): void {
  places.set(key, places.has(key) ? -1 : at);
}

export function placesOf(tokens: Int32Array): Map<number, number> {
  const places = new Map<number, number>();
  for (const [at, token] of tokens.entries()) notePlace(places, token, at);
  return places;
}

/** Pairs the places of the keys that occur once on both sides, in the order of `xs`. */
export function uniquePairs(
  xs: ReadonlyMap<number, number>,
  ys: ReadonlyMap<number, number>,
): Pair[] {
  const pairs: Pair[] = [];
  for (const [key, x] of xs) {
    const y = ys.get(key) ?? -1;
    if (x >= 0 && y >= 0) pairs.push({ x, y });
  }
  return pairs;
}

/** The most pairs that ascend in both lists (patience sorting). */
export function longestChain(unsorted: readonly Pair[]): Pair[] {
  const pairs = unsorted.toSorted((a, b) => a.x - b.x || b.y - a.y);
  /** For each length, the index of the lowest pair that ends such a chain. */
  const ends: number[] = [];
  const previous = pairs.map(({ y }, index) => {
    let [low, high] = [0, ends.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (pairs[ends[middle]!]!.y < y) low = middle + 1;
      else high = middle;
    }
    ends[low] = index;
    return low > 0 ? ends[low - 1] : undefined;
  });
  const chain: Pair[] = [];
  for (let index = ends.at(-1); index !== undefined; index = previous[index])
    chain.push(pairs[index]!);
  return chain.toReversed();
}
