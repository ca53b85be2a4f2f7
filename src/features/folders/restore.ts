/** Lists the versions that this node has had, and puts them back. */
import { CoterieError, quotePath } from "../../core/errors.ts";
import type { FeatureContext } from "../feature.ts";
import { shortId, versionView } from "./explain.ts";
import type { Folder } from "./folder.ts";
import { folderLimits } from "./limits.ts";
import { type Content, hasSameBytes, isSameContent } from "./model/content.ts";
import { isConflictCopy } from "./model/paths.ts";
import type { FileHistory, RestoreProgress, RestoreRequest } from "./schema.ts";
import type { FolderIndex, PastVersion } from "./store/folder-index.ts";

const progressMs = 100;
const problemMs = 10_000;

const isAtOrBelow = (path: string, top: string): boolean =>
  top === "" || `${path}/`.startsWith(`${top}/`);

/** By path, the oldest first. */
function pastBelow(index: FolderIndex, top: string): Map<string, PastVersion[]> {
  const entries = index.allHistory(top).filter(([path]) => isAtOrBelow(path, top));
  const byPath = Map.groupBy(entries, ([path]) => path);
  return new Map(Array.from(byPath, ([path, list]) => [path, list.map(([, past]) => past)]));
}

export function historyOf(context: FeatureContext, folder: Folder, top: string): FileHistory {
  const { index } = folder.open();
  const base = top === "" ? undefined : index.base(top);
  const past = [...pastBelow(index, top)]
    .flatMap(([path, list]) => list.map((version) => ({ path, version })))
    .filter(({ version }) => version.content.kind !== "directory")
    .toSorted((a, b) => b.version.untilMs - a.version.untilMs)
    .slice(0, folderLimits.listedMax)
    .map(({ path, version }) => {
      const { content, file, id, untilMs } = version;
      const isStored =
        file !== undefined || content.kind !== "file" || index.blocks.find(content.hash).length > 0;
      return { ...versionView(context, version), path, from: id, until: untilMs, isStored };
    });
  if (base === undefined || base.content.kind === "directory") return { versions: past };
  const current = {
    ...versionView(context, base),
    path: top,
    from: base.id,
    until: null,
    isStored: true,
  };
  return { versions: [current, ...past] };
}

/**
 * Without a time or id: the files whose deletion is not published yet; or else a file's previous version, or the deleted files of a
 * directory. Files that did not exist then are left alone.
 */
export function versionsToRestore(
  index: FolderIndex,
  missing: ReadonlySet<string>,
  { path: top, at, id }: RestoreRequest,
): Map<string, Content> {
  const wanted = new Map<string, Content>();
  for (const path of id === undefined ? missing : []) {
    const base = index.base(path);
    const existed = base !== undefined && base.id <= (at ?? Infinity);
    if (existed && isAtOrBelow(path, top)) wanted.set(path, base.content);
  }
  if (wanted.size > 0 && at === undefined) return wanted;
  for (const [path, list] of pastBelow(index, top)) {
    const current = index.base(path)?.content;
    const past = list.findLast(({ content, id: fromMs, untilMs, stat }) => {
      if (id !== undefined) return path === top && shortId(content)?.startsWith(id);
      if (at !== undefined) return fromMs <= at && at < untilMs;
      if (current === undefined) return stat !== undefined;
      return path === top && stat !== undefined && !hasSameBytes(content, current);
    });
    if (
      past === undefined ||
      (current !== undefined && !missing.has(path) && isSameContent(current, past.content))
    )
      continue;
    // renamed files and resolved conflicts are not what the user has lost
    const isUnasked = path !== top && at === undefined;
    const isKept =
      past.content.kind === "directory" || isConflictCopy(path) || isElsewhere(index, past.content);
    if (!isUnasked || !isKept) wanted.set(path, past.content);
  }
  return wanted;
}

function isElsewhere(index: FolderIndex, content: Content): boolean {
  if (content.kind !== "file" || content.size === 0) return false;
  return index.blocks.find(content.hash).some(({ path, id }) => index.base(path)?.id === id);
}

/** Ends when each version is on the disk or has a problem. Throws `NOT_FOUND` if there is nothing to restore. */
export function restore(
  { clock }: FeatureContext,
  folder: Folder,
  request: RestoreRequest,
  signal: AbortSignal,
): AsyncGenerator<RestoreProgress, void> {
  const engine = folder.requireEngine();
  const versions = versionsToRestore(folder.open().index, engine.missing, request);
  if (versions.size === 0) {
    const message = `nothing to restore: this node knows no such earlier version of ${quotePath(request.path || folder.name)}`;
    throw new CoterieError("NOT_FOUND", message, {
      hint: "list them with: coterie folder history PATH",
    });
  }
  const paths = [...versions]
    .flatMap(([path, { kind }]) => (kind === "directory" ? [] : path))
    .toSorted();
  const chosen = versions.get(request.path);
  const id = chosen && shortId(chosen);
  return (async function* () {
    const giveUp = engine.restores.add(versions);
    try {
      for (let waitedMs = 0; ; waitedMs += progressMs) {
        await clock.sleep(progressMs, signal);
        const failure = folder.requireEngine().failure;
        if (failure !== undefined) throw failure;
        const open = paths.filter((path) => engine.restores.has(path));
        const progress = {
          restored: paths.length - open.length,
          total: paths.length,
          ...(id && { id }),
        };
        const failed = open.map((path) => {
          const reason = engine.isIgnored(path) ? "it is ignored" : engine.problemOf(path)?.reason;
          return { path, reason: reason ?? "a directory with files is in its way" };
        });
        // a growing log keeps the engine from ever being idle
        const isStuck = waitedMs > problemMs && open.every((path) => engine.problemOf(path));
        if (open.length === 0 || isStuck || engine.progress.phase === "idle") {
          return yield { ...progress, failed: failed.slice(0, folderLimits.listedMax) };
        }
        yield progress;
      }
    } finally {
      giveUp();
    }
  })();
}
