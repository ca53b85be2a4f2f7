/** Every member that has a losing text merges it, so one merge can be published several times. Its id shows that these are the same. */
import { bytesId, type Content, hashOf } from "./content.ts";
import type { Vector } from "./vector.ts";

export const mergeIdChars = 32;

const halfOf = (text: string): string => hashOf(text).slice(0, mergeIdChars / 2);

/** `merged` is the joined vector of both sides. */
export function mergeIdOf(merged: Vector, result: Content): string {
  const stamps = Object.entries(merged).map(([writer, stamp]) => `${writer} ${stamp}`);
  return halfOf(stamps.toSorted().join("\n")) + halfOf(bytesId(result));
}

export const isResultOf = (mergeId: string, content: Content): boolean =>
  mergeId.endsWith(halfOf(bytesId(content)));
