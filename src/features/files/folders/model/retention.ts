import { folderLimits } from "../limits.ts";

/** A past version. `bytes` is the space that it takes on this node. */
export type Kept = {
  readonly path: string;
  readonly untilMs: number;
  readonly bytes: number;
  /** Text that a merge may need, however long another member was away. */
  readonly isAncestor: boolean;
  /** True if no file has its path any more. */
  readonly isDeleted: boolean;
};

/** The bytes that history may take. */
export type Room = {
  readonly budget: number;
  /** True if the user has set the budget. It then includes the last versions of deleted files. */
  readonly isCap: boolean;
  /** How much more the disk can take before it is nearly full. Negative if it is. */
  readonly spare: number;
};

/**
 * The versions that have expired, and then the oldest until the rest fits the budget. The first and the last version of each file from
 * the last day always stay. Those between them may go, or a growing log would fill the disk. The last version of a deleted file may be its
 * only copy. Without a cap, it stays until it expires or the disk is nearly full.
 *
 * Versions expire by `ageOf`, which reads the retention clock. That can lag by weeks, so "the last day" goes by `nowMs`, or no limit would hold.
 */
export function toPrune<T extends Kept>(
  all: readonly T[],
  nowMs: number,
  room: Room,
  ageOf: (untilMs: number) => number,
): T[] {
  const sorted = all.toSorted((a, b) => a.untilMs - b.untilMs);
  const recent = sorted.filter(
    ({ untilMs, bytes }) => bytes > 0 && nowMs - untilMs < folderLimits.historyRecentMs,
  );
  const byPath = Map.groupBy(recent, ({ path }) => path);
  const pinned = new Set(byPath.values().flatMap((list) => [list[0], list.at(-1)]));
  const hasExpired = ({ untilMs, isAncestor }: T): boolean =>
    !isAncestor && ageOf(untilMs) > folderLimits.historyMs;
  const rest = sorted.filter((each) => !hasExpired(each));
  const stored = rest.filter(({ bytes }) => bytes > 0);
  const lastCopies = new Set(lastCopiesIn(stored));
  /** Returns the first versions that must go for the others to fit. */
  const overflow = (versions: readonly T[], bytes: number): T[] => {
    let excess = bytesOf(versions) - bytes;
    return versions.filter((each) => {
      if (excess <= 0 || pinned.has(each)) return false;
      excess -= each.bytes;
      return true;
    });
  };
  const replaced = stored
    .filter((each) => !lastCopies.has(each))
    .toSorted((a, b) => Number(a.isAncestor) - Number(b.isAncestor));
  const last = stored.filter((each) => lastCopies.has(each));
  const limit = room.isCap ? room.budget : Math.max(room.budget, bytesOf(stored) + room.spare);
  const unfit = new Set([
    ...overflow(replaced, room.budget),
    ...overflow([...replaced, ...last], limit),
  ]);
  return [...sorted.filter(hasExpired), ...unfit];
}

/** The last stored version of each deleted file. */
export function lastCopiesIn<T extends Kept>(all: readonly T[]): T[] {
  const deleted = all
    .filter(({ isDeleted, bytes }) => isDeleted && bytes > 0)
    .toSorted((a, b) => a.untilMs - b.untilMs);
  return [...new Map(deleted.map((each) => [each.path, each])).values()];
}

function bytesOf(versions: readonly Kept[]): number {
  return versions.reduce((sum, { bytes }) => sum + bytes, 0);
}
