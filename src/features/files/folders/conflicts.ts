/** Lists a folder's conflicts, with the members that wrote each side. */
import type { Folder } from "./folder.ts";
import { folderLimits } from "./limits.ts";
import type { FolderStores } from "./losing-versions.ts";
import { type Sides, sidesOf } from "./model/conflict-authors.ts";
import { hasSameBytes } from "./model/content.ts";
import { originalOf } from "./model/paths.ts";
import { contendersOf, winnerOf } from "./model/planner.ts";
import type { Conflicts } from "./schema.ts";
import type { ConflictKind } from "./store/folder-index.ts";
import { liveVersions } from "./store/versions.ts";

type Conflict = Conflicts["conflicts"][number];

export function conflictsOf(folder: Folder, nowMs: number, isWhole = false): Conflicts {
  const all = folder.conflicts().flatMap(([path, kind]) => {
    const conflict = conflictAt(folder, path, kind);
    if (conflict === undefined) return [];
    return kind === "merge" && nowMs - conflict.at > folderLimits.historyMs ? [] : [conflict];
  });
  return { conflicts: [...all.take(isWhole ? Infinity : folderLimits.listedMax)] };
}

export function conflictAt(folder: Folder, path: string, kind: ConflictKind): Conflict | undefined {
  const stores = folder.open();
  const [latest] = contendersOf(liveVersions(stores.state, path));
  if (latest === undefined) return undefined;
  const { lost, won } = sidesAt(stores, path, kind);
  const authorIds = [...new Set([...lost, ...won])];
  const sides = { losers: folder.namesOf(lost), winners: folder.namesOf(won) };
  return { path, kind, authors: folder.namesOf(authorIds), authorIds, ...sides, at: latest.atMs };
}

/** The path must have a contender. */
export function sidesAt({ index, state }: FolderStores, path: string, kind: ConflictKind): Sides {
  const live = liveVersions(state, path);
  const versions = contendersOf(live);
  if (kind === "loser") {
    const winner = winnerOf({ live, hasLiveChild: false });
    const won = versions.filter(({ content }) => hasSameBytes(content, winner));
    return sidesOf(
      versions.filter((each) => !won.includes(each)),
      won,
    );
  }
  // A user may have edited the copy.
  const past = kind === "copy" ? index.history(path) : [];
  const sides = [...versions, ...past].find((each) => each.sides !== undefined)?.sides;
  if (sides !== undefined) return sides;
  // A copy by 0.9.0 names no winner. The original is the winner unless it was changed afterwards.
  const [original] = kind === "copy" ? contendersOf(liveVersions(state, originalOf(path))) : [];
  const isUnchanged = original !== undefined && original.atMs <= versions[0]!.atMs;
  return sidesOf(versions, isUnchanged ? [original] : []);
}
