/**
 * Lists the latest changes of a folder's files. The range index of its namespace has the live entries newest first, so the cost does
 * not depend on the folder's size. A replaced version is no longer live, so each path occurs once.
 */
import type { PeerId } from "../../../core/ports.ts";
import type { StateWithHistory } from "../../../history/state-with-history.ts";
import { scopeNamespace } from "../../../private-namespaces/genesis.ts";
import { latestEntries, type WrittenEntry } from "../../../state/storage/recent-writes.ts";
import { folderLimits } from "./limits.ts";
import { editorsOf } from "./model/conflict-authors.ts";
import { bytesId } from "./model/content.ts";
import { parentOf } from "./model/paths.ts";
import { contendersOf, type Version } from "./model/planner.ts";
import type { FileChange } from "./schema.ts";
import { isPathKey, liveVersions, versionOf } from "./store/versions.ts";

/** True for a deletion from before this node's access, whose path may be a secret itself. */
export function isPastDeletion({ history }: StateWithHistory, { content, atMs }: Version): boolean {
  return content.kind === "deleted" && history.isBeforeAccess(atMs);
}

export function recentChanges(
  state: StateWithHistory,
  nameOf: (peer: PeerId) => string,
): FileChange[] {
  const changes = new Map<string, FileChange>();
  const entries = latestEntries(state.reader(scopeNamespace), scopeNamespace);
  for (const written of entries.take(folderLimits.recentEntriesMax)) {
    const path = written.keyRef.key;
    const action = isPathKey(written.keyRef) && !changes.has(path) && actionOf(state, written);
    if (!action) continue;
    const version = versionOf(written);
    const editors = editorsOf(version);
    const by = { author: nameOf(editors[0]!), authorId: editors[0]! };
    const all = editors.length > 1 && { editors: editors.map(nameOf) };
    changes.set(path, { path, action, ...by, ...all, at: version.atMs });
    if (changes.size === folderLimits.recentChangesMax) break;
  }
  return [...changes.values()];
}

export type DeletedDirectory = { readonly path: string; readonly at: number };

const lastFound = new WeakMap<
  StateWithHistory,
  { revision: bigint; found: DeletedDirectory | undefined }
>();

/** Returns the directory with files that was deleted last, if that is among the latest changes. `status` asks often, so it is cached. */
export function lastDeletedDirectory(state: StateWithHistory): DeletedDirectory | undefined {
  const revision = state.revision();
  if (lastFound.get(state)?.revision !== revision)
    lastFound.set(state, { revision, found: findDeletedDirectory(state) });
  return lastFound.get(state)!.found;
}

function findDeletedDirectory(state: StateWithHistory): DeletedDirectory | undefined {
  const latest = latestEntries(state.reader(scopeNamespace), scopeNamespace)
    .take(folderLimits.recentEntriesMax)
    .filter(({ keyRef }) => isPathKey(keyRef))
    .map((written) => ({ ...versionOf(written), path: written.keyRef.key }))
    .filter((version) => !isPastDeletion(state, version))
    .toArray();
  // A file whose bytes have a recent path was probably renamed.
  const present = new Set(latest.map(({ content }) => bytesId(content)));
  const deleted = new Set(
    latest.flatMap(({ path, content }) => (content.kind === "deleted" ? path : [])),
  );
  const isGone = (path: string): boolean =>
    deleted.has(path) && contendersOf(liveVersions(state, path)).length === 0;
  for (const { path, content, atMs } of latest) {
    if (content.kind !== "deleted" || content.removed === undefined || present.has(content.removed))
      continue;
    let top = path;
    while (isGone(parentOf(top))) top = parentOf(top);
    if (top !== path && isGone(path)) return { path: top, at: atMs };
  }
  return undefined;
}

/** Undefined for a directory, for a deletion that lost to an edit, and for one that `folder compact` has signed again. */
function actionOf(
  state: StateWithHistory,
  written: WrittenEntry,
): FileChange["action"] | undefined {
  const version = versionOf(written);
  if (isPastDeletion(state, version)) return undefined;
  const { content } = version;
  if (content.kind === "file" || content.kind === "link")
    return written.entry.context === undefined ? "added" : "changed";
  if (content.kind !== "deleted" || content.removed === undefined) return undefined;
  return contendersOf(liveVersions(state, written.keyRef.key)).length === 0 ? "deleted" : undefined;
}
