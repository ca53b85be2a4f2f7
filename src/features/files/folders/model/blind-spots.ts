/**
 * Any start may be from a snapshot, and a vector includes all earlier versions by its writer, even those that the writer has forgotten.
 * So a node's first version of a path after a start notes a *blind spot*: the time since its last known version of that path. Edits
 * inherit it. Only a rollback puts a version into a blind spot, and a member that has such a version keeps it as a conflict copy.
 *
 *     Ann writes at 1, takes a snapshot, and writes at 2      Bob has version 2
 *     the snapshot starts, and Ann writes at 3 and 4          version 4 covers 2, and has the blind spot from 1 to 3
 *
 * A writer id for each start would do that too (state/author/start-writer.ts), but no vector can drop a writer, and 256 are the limit.
 */
import { timestampMs } from "../../../../state/hybrid-clock.ts";
import { folderLimits } from "../limits.ts";
import { memberOf, type Vector } from "./vector.ts";

/** The end of the author's peer id, and two times in Unix ms that are outside the blind spot. */
export type BlindSpot = readonly [author: string, afterMs: number, beforeMs: number];

type Lineage = { readonly vector: Vector; readonly blindSpots?: readonly BlindSpot[] | undefined };
type Write = { readonly author: string; readonly atMs: number };

const authorChars = 8;
const authorPattern = new RegExp(`^\\w{${authorChars}}$`);

export function isBlindTo({ blindSpots = [] }: Lineage, write: Write): boolean {
  return blindSpots.some((spot) => contains(spot, write));
}

const contains = ([end, afterMs, beforeMs]: BlindSpot, { author, atMs }: Write): boolean =>
  author.endsWith(end) && afterMs < atMs && atMs < beforeMs;

/** The latest write of each writer. */
export function writesOf(vector: Vector): Write[] {
  return Object.entries(vector).map(([writer, stamp]) => ({
    author: memberOf(writer),
    atMs: timestampMs(BigInt(`0x${stamp}`)),
  }));
}

/** What a store had at its start: no write after `startMs`, and no deletion that was collected before `horizonMs`. */
export type Start = { readonly startMs: number; readonly horizonMs: number };

/** Returns the blind spot of a write, if it is its author's first since the start. `known` are the path's versions. */
export function blindSpotOf(
  { author, atMs }: Write,
  known: readonly Lineage[],
  { startMs, horizonMs }: Start,
): BlindSpot[] {
  const own = known.flatMap(({ vector }) => writesOf(vector)).filter((w) => w.author === author);
  const lastMs = Math.max(0, ...own.map((write) => write.atMs));
  return lastMs > startMs ? [] : [[author.slice(-authorChars), Math.max(lastMs, horizonMs), atMs]];
}

/** Returns the latest of these blind spots. Each begins after the versions in it that `parents` derive from. */
export function inheritBlindSpots(
  spots: readonly BlindSpot[],
  parents: readonly Lineage[],
): BlindSpot[] | undefined {
  if (spots.length === 0) return undefined;
  const seen = parents.flatMap(({ vector }) => writesOf(vector));
  const copies = Map.groupBy(spots, ([author, , beforeMs]) => `${author} ${beforeMs}`);
  return Array.from(copies.values(), (same): BlindSpot => {
    const spot = same[0]!;
    const inside = seen.filter((write) => contains(spot, write)).map(({ atMs }) => atMs);
    return [spot[0], Math.max(...same.map(([, afterMs]) => afterMs), ...inside), spot[2]];
  })
    .toSorted((a, b) => a[2] - b[2])
    .slice(-folderLimits.blindSpotsMax);
}

export function validBlindSpots(spots: readonly unknown[]): BlindSpot[] {
  return spots.slice(-folderLimits.blindSpotsMax).filter((spot): spot is BlindSpot => {
    if (!Array.isArray(spot) || spot.length !== 3) return false;
    const [author, ...times] = spot;
    const isAuthor = typeof author === "string" && authorPattern.test(author);
    return isAuthor && times.every(Number.isSafeInteger);
  });
}
