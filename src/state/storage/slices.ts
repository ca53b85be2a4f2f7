import type { LiveEntry } from "./live-entries.ts";

export type SliceSize = { readonly entries: number; readonly bytes: number };

/** Groups entries for work in steps. It reads none ahead, so the store may change between two slices. */
export function* slicesOf(entries: Iterable<LiveEntry>, size: SliceSize): Generator<LiveEntry[]> {
  let slice: LiveEntry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    bytes += entry.encoded.length;
    if (slice.push(entry) < size.entries && bytes < size.bytes) continue;
    yield slice;
    [slice, bytes] = [[], 0];
  }
  if (slice.length > 0) yield slice;
}
