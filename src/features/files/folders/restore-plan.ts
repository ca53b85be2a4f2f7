/** Chooses the versions that a restore brings back. Each deleted file that it passes over gets a reason. */
import { type Content, hasSameBytes, isSameContent } from "./model/content.ts";
import { shortId } from "./explain.ts";
import { folderLimits } from "./limits.ts";
import { isAtOrBelow, isConflictCopy, originalOf, parentOf } from "./model/paths.ts";
import type { RestoreRequest } from "./schema.ts";
import type { SealedVersion } from "./sealed-past.ts";
import type { Base, FolderIndex, PastVersion } from "./store/folder-index.ts";

export type RestorePlan = {
  readonly versions: Map<string, Content>;
  /** The modification times of those versions, by path. */
  readonly mtimes: Map<string, number>;
  /** The reasons, by path. */
  readonly leftOut: Map<string, string>;
  /** The paths of `leftOut` that leave the restore incomplete. The others were renamed, or resolved as conflicts. */
  readonly gaps: Set<string>;
  /** The files that are newer than the requested time, and stay. The value is the restored path that one was renamed from. */
  readonly later: Map<string, string | undefined>;
};

type Breathe = () => Promise<void>;
type Earlier = PastVersion | SealedVersion;
/** Without `untilMs`, it is the base of a missing file. */
type Deleted = Base & { readonly untilMs?: number };
type Dated = Pick<Base, "content" | "mtimeMs" | "stat">;

/** The time on the disk is later than the author's if the file arrived as an update, and earlier if a user has dated it back since. */
export function choose(plan: RestorePlan, path: string, { content, mtimeMs, stat }: Dated): void {
  plan.versions.set(path, content);
  plan.mtimes.set(path, Math.min(mtimeMs, stat?.mtimeMs ?? Infinity));
}

function* parentsOf(path: string): Generator<string> {
  for (let parent = parentOf(path); parent !== ""; parent = parentOf(parent)) yield parent;
}

/** By path, the oldest first. */
export async function pastBelow(
  index: FolderIndex,
  top: string,
  breathe: Breathe,
): Promise<Map<string, PastVersion[]>> {
  const byPath = new Map<string, PastVersion[]>();
  for (const [path, past] of index.allHistory(top)) {
    await breathe();
    if (!isAtOrBelow(path, top)) continue;
    byPath.getOrInsert(path, []).push(past);
  }
  return byPath;
}

/**
 * Without a time or id, a file gets its previous version, and a directory its deleted files. With a time, a directory gets the versions of
 * that time, and the last ones of the files that were created later and then deleted. `missing` are the paths whose deletion or damage is
 * not published.
 */
export async function planRestore(
  index: FolderIndex,
  missing: ReadonlySet<string>,
  request: RestoreRequest,
  breathe: Breathe = async () => undefined,
  sealed: readonly SealedVersion[] = [],
): Promise<RestorePlan> {
  const { path: top, at, id } = request;
  const plan: RestorePlan = {
    versions: new Map(),
    mtimes: new Map(),
    leftOut: new Map(),
    gaps: new Set(),
    later: new Map(),
  };
  const deleted = new Map<string, Deleted>();
  for (const path of id === undefined ? missing : []) {
    await breathe();
    const base = index.base(path);
    if (base === undefined || !isAtOrBelow(path, top)) continue;
    if (base.id <= (at ?? Infinity)) choose(plan, path, base);
    else if (path !== top && base.content.kind !== "directory") deleted.set(path, base);
  }
  const hasUnpublished = at === undefined && plan.versions.size > 0;
  const [own, kept] = [
    await pastBelow(index, top, breathe),
    Map.groupBy(sealed, ({ path }) => path),
  ];
  const requested = new Map<string, PastVersion>();
  for (const path of [...new Set([...own.keys(), ...kept.keys()])].toSorted()) {
    await breathe();
    if (plan.versions.has(path)) continue;
    const base = index.base(path);
    const current = base?.content;
    // What this node had itself comes first.
    const list: Earlier[] = [...(kept.get(path) ?? []), ...(own.get(path) ?? [])];
    const past = list.findLast((each) => isRequested(request, path, each, base));
    if (past === undefined) {
      if (at === undefined || path === top || deleted.has(path)) continue;
      const last = list.findLast((each) => isRequested({ path: top }, path, each, base));
      if (last && last.untilMs > at && last.content.kind !== "directory") deleted.set(path, last);
      continue;
    }
    requested.set(path, past);
    deleted.delete(path);
    if (current && !missing.has(path) && isSameContent(current, past.content)) continue;
    // A missing file's deletion may have been published meanwhile.
    if (missing.has(path) && current === undefined) choose(plan, path, past);
    else if (path !== top && at === undefined) deleted.set(path, past);
    else if (!hasUnpublished) choose(plan, path, past);
  }
  await addDeleted(index, plan, deleted, hasUnpublished, breathe);
  if (at !== undefined) await addLater(index, plan, { top, at, requested }, breathe);
  return plan;
}

/** Yields the bases below a directory, parents first. */
export async function* basesBelow(
  index: FolderIndex,
  top: string,
  breathe: Breathe,
): AsyncGenerator<[path: string, base: Base]> {
  for (const [path, base] of await index.readChildren(top, breathe)) {
    yield [path, base];
    if (base.content.kind === "directory") yield* basesBelow(index, path, breathe);
    await breathe();
  }
}

/** `requested` has the versions of that time. */
async function addLater(
  index: FolderIndex,
  { later, versions }: RestorePlan,
  { top, at, requested }: { top: string; at: number; requested: Map<string, PastVersion> },
  breathe: Breathe,
): Promise<void> {
  for await (const [path, { atMs, content, id }] of basesBelow(index, top, breathe)) {
    const isKnown = Math.min(atMs, id) <= at || requested.has(path) || versions.has(path);
    if (!isKnown && content.kind !== "directory") later.set(path, undefined);
  }
  const newPathOf = renameFinder(index);
  for (const [path, past] of requested) {
    const newPath = newPathOf(path, past);
    if (newPath !== undefined && later.has(newPath)) later.set(newPath, path);
    await breathe();
  }
}

function isRequested(
  { path: top, at, id }: RestoreRequest,
  path: string,
  past: Earlier,
  base: Base | undefined,
): boolean {
  const current = base?.content;
  const isSealed = "isGone" in past;
  if (id !== undefined) return path === top && shortId(past.content)?.startsWith(id) === true;
  if (at !== undefined)
    return past.id <= at && at < past.untilMs && !(isSealed && base && base.id <= at);
  if (!isSealed && (past.stat === undefined || past.isDamaged)) return false;
  // A file that is still to be downloaded is not a deleted one.
  if (current === undefined) return !isSealed || past.isGone || path === top;
  if (path === top) return !hasSameBytes(past.content, current);
  return current.kind === "directory" && past.content.kind !== "directory";
}

/** Parents come before their children in `deleted`. */
async function addDeleted(
  index: FolderIndex,
  plan: RestorePlan,
  deleted: ReadonlyMap<string, Deleted>,
  hasUnpublished: boolean,
  breathe: Breathe,
): Promise<void> {
  const { gaps, leftOut, versions } = plan;
  const newPathOf = renameFinder(index);
  const isFile = (path: string): boolean => {
    const content = versions.get(path) ?? index.base(path)?.content;
    return content !== undefined && content.kind !== "directory";
  };
  const reasonToSkip = (path: string, past: Deleted): string | undefined => {
    const newPath = newPathOf(path, past);
    if (newPath !== undefined) return `it was renamed to ${newPath}`;
    const isResolved = isConflictCopy(path) && index.base(originalOf(path)) !== undefined;
    return isResolved && past.untilMs !== undefined ? "its conflict was resolved" : undefined;
  };
  const obstacleOf = (path: string): string | undefined => {
    if (index.base(path)?.content.kind === "directory") return "a directory has its name now";
    if (parentsOf(path).some(isFile)) return "a file has the name of its directory now";
    // Undoing a held mass deletion should not also undo a month of deliberate ones.
    return hasUnpublished ? "it was deleted earlier; run this again to restore it too" : undefined;
  };
  for (const [path, past] of deleted) {
    const harmless = reasonToSkip(path, past);
    const reason = harmless ?? obstacleOf(path);
    if (reason === undefined) choose(plan, path, past);
    else if (past.content.kind !== "directory") leftOut.set(path, reason);
    if (leftOut.has(path) && harmless === undefined) gaps.add(path);
    await breathe();
  }
  // A renamed directory must not return empty. The engine makes the parents that restored files need.
  for (const path of leftOut.keys()) {
    for (const parent of parentsOf(path)) {
      const { content, untilMs = 0 } = deleted.get(parent) ?? {};
      const wentTogether = untilMs - deleted.get(path)!.untilMs! <= folderLimits.deletionRestMsMax;
      if (content?.kind === "directory" && wentTogether) versions.delete(parent);
    }
  }
}

/**
 * Returns a function that finds where a deleted file is now. Equal content proves nothing, so the new version must also name the old
 * path, and have its modification time and, if it was ever on this disk, its inode. In doubt, the file counts as deleted.
 */
function renameFinder(index: FolderIndex): (path: string, past: Base) => string | undefined {
  type Heirs = Map<string, [path: string, base: Base]>;
  const byHash = new Map<string, Heirs>();
  const heirsOf = (hash: string): Heirs => {
    const heirs: Heirs = new Map();
    for (const [path, base] of index.filesWith(hash))
      for (const former of base.formerPaths ?? []) heirs.set(former, [path, base]);
    byHash.set(hash, heirs);
    return heirs;
  };
  return (path, { content, id, mtimeMs, stat }) => {
    if (content.kind !== "file") return undefined;
    const [newPath, heir] = (byHash.get(content.hash) ?? heirsOf(content.hash)).get(path) ?? [];
    if (heir === undefined || heir.id <= id || (stat && heir.stat?.ino !== stat.ino))
      return undefined;
    return [mtimeMs, Math.floor(stat?.mtimeMs ?? mtimeMs)].includes(heir.mtimeMs)
      ? newPath
      : undefined;
  };
}
