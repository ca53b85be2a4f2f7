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
  /** The reasons, by path. */
  readonly leftOut: Map<string, string>;
};

type Breathe = () => Promise<void>;
type Earlier = PastVersion | SealedVersion;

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
 * Without a time or id, a file gets its previous version, and a directory its deleted files. Files that did not exist then are left
 * alone. `missing` are the paths whose deletion or damage is not published.
 */
export async function planRestore(
  index: FolderIndex,
  missing: ReadonlySet<string>,
  request: RestoreRequest,
  breathe: Breathe = async () => undefined,
  sealed: readonly SealedVersion[] = [],
): Promise<RestorePlan> {
  const { path: top, at, id } = request;
  const plan: RestorePlan = { versions: new Map(), leftOut: new Map() };
  for (const path of id === undefined ? missing : []) {
    await breathe();
    const base = index.base(path);
    const existed = base !== undefined && base.id <= (at ?? Infinity);
    if (existed && isAtOrBelow(path, top)) plan.versions.set(path, base.content);
  }
  const deleted = new Map<string, PastVersion>();
  const hasUnpublished = plan.versions.size > 0;
  const [own, kept] = [
    await pastBelow(index, top, breathe),
    Map.groupBy(sealed, ({ path }) => path),
  ];
  for (const path of [...new Set([...own.keys(), ...kept.keys()])].toSorted()) {
    await breathe();
    if (plan.versions.has(path)) continue;
    const base = index.base(path);
    const current = base?.content;
    // What this node had itself comes first.
    const list: Earlier[] = [...(kept.get(path) ?? []), ...(own.get(path) ?? [])];
    const past = list.findLast((each) => isRequested(request, path, each, base));
    if (past === undefined) continue;
    if (current && !missing.has(path) && isSameContent(current, past.content)) continue;
    // A missing file's deletion may have been published meanwhile.
    if (missing.has(path) && current === undefined) plan.versions.set(path, past.content);
    else if (path !== top && at === undefined) deleted.set(path, past);
    else if (at !== undefined || !hasUnpublished) plan.versions.set(path, past.content);
  }
  await addDeleted(index, plan, deleted, hasUnpublished, breathe);
  return plan;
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
  { versions, leftOut }: RestorePlan,
  deleted: ReadonlyMap<string, PastVersion>,
  hasUnpublished: boolean,
  breathe: Breathe,
): Promise<void> {
  const newPathOf = renameFinder(index);
  const isFile = (path: string): boolean => {
    const content = versions.get(path) ?? index.base(path)?.content;
    return content !== undefined && content.kind !== "directory";
  };
  const reasonToSkip = (path: string, past: PastVersion): string | undefined => {
    const newPath = newPathOf(path, past);
    if (newPath !== undefined) return `it was renamed to ${newPath}`;
    if (isConflictCopy(path) && index.base(originalOf(path))) return "its conflict was resolved";
    if (index.base(path) !== undefined) return "a directory has its name now";
    if (parentsOf(path).some(isFile)) return "a file has the name of its directory now";
    // Undoing a held mass deletion should not also undo a month of deliberate ones.
    return hasUnpublished ? "it was deleted earlier; run this again to restore it too" : undefined;
  };
  for (const [path, past] of deleted) {
    const reason = reasonToSkip(path, past);
    if (reason === undefined) versions.set(path, past.content);
    else if (past.content.kind !== "directory") leftOut.set(path, reason);
    await breathe();
  }
  // A renamed directory must not return empty. The engine makes the parents that restored files need.
  for (const path of leftOut.keys()) {
    for (const parent of parentsOf(path)) {
      const { content, untilMs = 0 } = deleted.get(parent) ?? {};
      const wentTogether = untilMs - deleted.get(path)!.untilMs <= folderLimits.deletionRestMsMax;
      if (content?.kind === "directory" && wentTogether) versions.delete(parent);
    }
  }
}

/**
 * Returns a function that finds where a deleted file is now. Equal content proves nothing, so the new version must also name the old
 * path, and have its modification time and, if it was ever on this disk, its inode. In doubt, the file counts as deleted.
 */
function renameFinder(index: FolderIndex): (path: string, past: PastVersion) => string | undefined {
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
