/** Builds the parts and groups of the report. */
import type { Group, Part, Quota } from "./schema.ts";

export const sumOf = (parts: readonly { readonly bytes: number }[]): number =>
  parts.reduce((sum, { bytes }) => sum + bytes, 0);

export const largestFirst = <T extends { readonly bytes: number }>(items: readonly T[]): T[] =>
  items.toSorted((a, b) => b.bytes - a.bytes);

export function part(
  name: string,
  bytes: number,
  advice: string | null = null,
  place: Part["place"] = "data",
): Part {
  return { name, bytes, place, advice };
}

export function group(
  kind: Group["kind"],
  name: string | null,
  parts: readonly Part[],
  quotas: Quota[] = [],
): Group {
  return {
    kind,
    name,
    bytes: sumOf(parts),
    parts: largestFirst(parts).filter(({ bytes }) => bytes > 0),
    quotas,
  };
}

/**
 * Returns a function that scales the parts down in proportion if they exceed the space that holds them. Their sizes are estimates, since
 * they share pages or blocks, but the total must be that on the disk.
 */
export function scaleToFit(parts: readonly Part[], bytesMax: number): (one: Part) => Part {
  const factor = Math.min(1, bytesMax / Math.max(1, sumOf(parts)));
  return (one) => ({ ...one, bytes: Math.floor(one.bytes * factor) });
}
