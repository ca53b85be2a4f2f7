/** Finds the live versions that lose a conflict. Only a member that has one moves it aside, so it stays live while that member is away. */
import type { State } from "../../../state/state.ts";
import { isConflictCopy, originalOf } from "./model/paths.ts";
import { hasSameBytes } from "./model/content.ts";
import { contendersOf, type Version } from "./model/planner.ts";
import type { FolderIndex, PastVersion } from "./store/folder-index.ts";
import { findWinner } from "./store/live-children.ts";
import { liveVersions } from "./store/versions.ts";

export type FolderStores = { readonly index: FolderIndex; readonly state: State };

export type LosingVersion = Version & {
  readonly path: string;
  /** When the last of the path's concurrent versions was published. Unix ms. */
  readonly lostAtMs: number;
};

/** Returns one version for each losing file or link, except the one that this node has at the path. */
export async function losersAt(
  { index, state }: FolderStores,
  path: string,
  breathe: () => Promise<void>,
): Promise<LosingVersion[]> {
  const contenders = contendersOf(liveVersions(state, path));
  if (contenders.length === 0) return [];
  const winner = await findWinner(state, path, breathe);
  const known = [winner, index.base(path)?.content ?? winner];
  const lostAtMs = Math.max(...contenders.map(({ atMs }) => atMs));
  return contenders.flatMap((version) => {
    const { content } = version;
    const hasBytes = content.kind === "file" || content.kind === "link";
    if (!hasBytes || known.some((other) => hasSameBytes(other, content))) return [];
    known.push(content);
    return { ...version, path, lostAtMs };
  });
}

/** Includes those of `top` itself. */
export async function losersBelow(
  stores: FolderStores,
  top: string,
  breathe: () => Promise<void>,
): Promise<LosingVersion[]> {
  const conflicts = [...stores.index.conflicts.entries(top === "" ? "" : `${top}/`)];
  const below = conflicts.flatMap(([path, kind]) => (kind === "loser" ? path : []));
  const losers: LosingVersion[] = [];
  for (const path of top === "" ? below : [top, ...below]) {
    for (const loser of await losersAt(stores, path, breathe)) losers.push(loser);
    await breathe();
  }
  return losers;
}

/** Returns the earlier versions of a file's conflict copies. The side that a resolution discards is among them. */
export function discardedCopies(index: FolderIndex, original: string): PastVersion[] {
  return index
    .allHistory(original.replace(/\.[^/]*$/, ""))
    .filter(([path]) => isConflictCopy(path) && originalOf(path) === original)
    .map(([, past]) => past)
    .toArray();
}
