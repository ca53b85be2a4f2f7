/** Lists the versions that this node or its keepers have had or that lose a conflict, and puts them back. */
import { isoTime } from "../../../cli/format.ts";
import { isConflictCopy, originalOf } from "./model/paths.ts";
import { absentEtag, changedError } from "../../../api/changed.ts";
import { requireMatch } from "../../../api/precondition.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { CoterieError, quotePath } from "../../../core/errors.ts";
import type { HeldScope } from "../../../private-namespaces/held-scope.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { historyDirectory } from "./disk/folder-disk.ts";
import { shortId, versionView } from "./explain.ts";
import type { Folder } from "./folder.ts";
import { folderLimits } from "./limits.ts";
import { discardedCopies, type FolderStores, losersAt, losersBelow } from "./losing-versions.ts";
import { absent, bytesId, type Content, isSameContent } from "./model/content.ts";
import { basesBelow, choose, pastBelow, planRestore, type RestorePlan } from "./restore-plan.ts";
import type { FileHistory, RestoreProgress, RestoreRequest } from "./schema.ts";
import { type KeepersPast, keepersPast } from "./sealed-past.ts";
import type { FolderIndex } from "./store/folder-index.ts";

type Context = Pick<FeatureContext, "clock">;
type Target = Pick<Folder, "name" | "requireEngine"> & {
  readonly held?: Pick<HeldScope, "access"> | undefined;
  open(): FolderStores;
};
/** `ifMatch` is the id of the file's current version. */
type Request = RestoreRequest & { readonly ifMatch?: string | undefined };
type Events = AsyncGenerator<RestoreProgress, void>;

const progressMs = 100;
const problemMs = 10_000;
/** A scan that takes longer continues after the reply has begun, so that the client does not time out. */
const silentScanMs = 5_000;

export async function historyOf(
  context: FeatureContext,
  folder: Folder,
  top: string,
): Promise<FileHistory> {
  const stores = folder.open();
  const { index } = stores;
  const breathe = createYielder(context.clock);
  const base = top === "" ? undefined : index.base(top);
  const hasBlocks = (content: Content): boolean =>
    content.kind !== "file" || index.blocks.find(content.hash).length > 0;
  const losing = (await losersBelow(stores, top, breathe))
    .toSorted((a, b) => b.lostAtMs - a.lostAtMs)
    .slice(0, folderLimits.listedMax)
    .map((version) => {
      const { path, atMs: from, lostAtMs: until, content } = version;
      const view = versionView(context, version);
      return { ...view, path, from, until, isStored: hasBlocks(content), isLosing: true };
    });
  const { versions: sealed, unlisted } = await keepersPast(folder, top, breathe);
  const gap = unlisted === undefined ? {} : { unlisted };
  const own = [...(await pastBelow(index, top, breathe))].flatMap(([path, list]) =>
    list.map((version) => ({ ...version, path })),
  );
  const nameOf = ({ atMs, content, path }: (typeof own)[number]): string =>
    `${atMs} ${bytesId(content)} ${path}`;
  const onKeeper = new Map(sealed.map((version) => [nameOf(version), version]));
  const ownNames = new Set(own.map(nameOf));
  const past = [...own, ...onKeeper.values().filter((version) => !ownNames.has(nameOf(version)))]
    .filter(({ content }) => content.kind !== "directory")
    .toSorted((a, b) => b.untilMs - a.untilMs)
    .slice(0, folderLimits.listedMax - losing.length)
    .map((version) => {
      const { content, file, id: from, path, untilMs: until } = version;
      const isStored = file !== undefined || hasBlocks(content);
      const place = onKeeper.has(nameOf(version)) && { isOnKeeper: true };
      const copy = isConflictCopy(path) && { original: originalOf(path) };
      return { ...versionView(context, version), path, from, until, isStored, ...place, ...copy };
    });
  const others = [...losing, ...past];
  if (base === undefined || base.content.kind === "directory") return { versions: others, ...gap };
  const current = {
    ...versionView(context, base),
    path: top,
    from: base.id,
    until: null,
    isStored: true,
  };
  return { versions: [current, ...others], ...gap };
}

/** The events end when each version is on the disk or has a problem. Fails with `NOT_FOUND` if there is nothing to restore, and `REFUSED` for a reader. */
export async function restore(
  context: Context,
  folder: Target,
  request: Request,
  signal: AbortSignal,
  readStopped: () => Promise<KeepersPast> = async () => ({ versions: [] }),
): Promise<Events> {
  const begin = async (): Promise<Events> => {
    const content = folder.open().index.base(request.path)?.content ?? absent;
    requireMatch(quotePath(request.path), request.ifMatch, () => shortId(content) ?? absentEtag);
    const replaces = request.ifMatch === undefined ? undefined : content;
    const sealed = await readStopped();
    const plan = await planOf(context, folder, request, sealed);
    const unlisted = await gapOf(context, folder, request, plan, sealed);
    return carryOut(context, folder, request, { ...plan, unlisted, replaces }, signal);
  };
  const engine = folder.requireEngine();
  if (!mayBeDirectory(folder.open().index, request.path)) return begin();
  // A restore that follows `rm -r` at once would otherwise cover only the deletions noticed so far.
  engine.rescan();
  if (await catchesUp(context, folder, signal)) return begin();
  return (async function* () {
    do yield { restored: 0, total: 0 };
    while (!(await catchesUp(context, folder, signal)));
    yield* await begin();
  })();
}

/** Says why the plan may lack versions that the user has asked for. One file is whole, unless its previous version had to be taken from a keeper. */
async function gapOf(
  { clock }: Context,
  folder: Target,
  { path, at, id }: RestoreRequest,
  { versions }: RestorePlan,
  { sinceMs = Infinity, unlisted, unlistedUntilMs = Infinity }: KeepersPast,
): Promise<string | undefined> {
  const { index } = folder.open();
  const isFile = (versions.get(path)?.kind ?? "directory") !== "directory";
  const isOwn = index.history(path).length > 0 || folder.requireEngine().missing.has(path);
  if (isFile && (isOwn || (at ?? id) !== undefined)) return undefined;
  if (unlisted !== undefined && (at ?? 0) < unlistedUntilMs) return unlisted;
  if (at === undefined || at >= sinceMs) return undefined;
  const breathe = createYielder(clock);
  if (at >= clock.wallMs() - folderLimits.historyMs && (await hadFolder(index, at, breathe)))
    return undefined;
  return `this node's history does not go back to ${isoTime(at)}, so versions of that time may be missing; a member or a backup with a longer one may have them`;
}

async function hadFolder(
  index: FolderIndex,
  atMs: number,
  breathe: () => Promise<void>,
): Promise<boolean> {
  for await (const [, { id }] of basesBelow(index, "", breathe)) if (id <= atMs) return true;
  const lists = (await pastBelow(index, "", breathe)).values();
  return lists.some(([first]) => first!.id <= atMs);
}

function mayBeDirectory(index: FolderIndex, path: string): boolean {
  const last = index.base(path) ?? index.history(path).at(-1);
  return path === "" || last?.content.kind === "directory";
}

/** Resolves with false if the engine still has paths to examine after `silentScanMs`. */
async function catchesUp(
  { clock }: Context,
  folder: Target,
  signal: AbortSignal,
): Promise<boolean> {
  const deadlineMs = clock.monotonicMs() + silentScanMs;
  while (clock.monotonicMs() < deadlineMs) {
    const engine = folder.requireEngine();
    await engine.afterPass();
    if (engine.failure !== undefined || !engine.hasUnexamined) return true;
    await clock.sleep(progressMs, signal);
  }
  return false;
}

async function planOf(
  { clock }: Context,
  folder: Target,
  request: RestoreRequest,
  sealed: KeepersPast,
): Promise<RestorePlan> {
  const { missing } = folder.requireEngine();
  const { path: top, id } = request;
  const breathe = createYielder(clock);
  const plan = await planRestore(folder.open().index, missing, request, breathe, sealed.versions);
  if (plan.versions.size === 0 && id !== undefined) {
    const losers = await losersAt(folder.open(), top, breathe);
    const hasId = ({ content }: { content: Content }): boolean =>
      shortId(content)?.startsWith(id) === true;
    const { index } = folder.open();
    const base = missing.has(top) ? undefined : index.base(top);
    if (base !== undefined && hasId(base) && index.history(top).some(hasId))
      throw new CoterieError(
        "NOT_FOUND",
        `nothing to restore: ${quotePath(top)} already has this content`,
      );
    const loser = losers.find(hasId) ?? discardedCopies(index, top).find(hasId);
    if (loser !== undefined) choose(plan, top, loser);
  }
  if (plan.versions.size > 0)
    return folder.held?.access === "read" ? forReader(folder, request, plan) : plan;
  if (plan.leftOut.size === 0) {
    const message = `nothing to restore: this node knows no such earlier version of ${quotePath(request.path || folder.name)}`;
    throw new CoterieError("NOT_FOUND", message, {
      hint: sealed.unlisted ?? "list them with: coterie folder history PATH",
    });
  }
  const named = [...plan.leftOut]
    .slice(0, folderLimits.leftOutShownMax)
    .map(([path, reason]) => `${quotePath(path)} (${reason})`);
  if (named.length < plan.leftOut.size) named.push(`and ${plan.leftOut.size - named.length} more`);
  throw new CoterieError("NOT_FOUND", `nothing to restore; left out: ${named.join(", ")}`, {
    hint: "to restore such a file anyway, give its own path, or a time with --at",
  });
}

/** A reader may only undo its own changes. An earlier version would wait on its disk, and replace everyone's file once it may write. */
function forReader(folder: Target, { at }: RestoreRequest, plan: RestorePlan): RestorePlan {
  const { gaps, leftOut, versions } = plan;
  const { index } = folder.open();
  // Without a time, a reader has asked only for its own changes.
  if (at === undefined) gaps.clear();
  const reason = `this node may only read ${folder.name}, so it cannot restore an earlier version`;
  for (const [path, content] of versions) {
    if (isSameContent(index.base(path)?.content ?? absent, content)) continue;
    versions.delete(path);
    if (content.kind === "directory") continue;
    leftOut.set(path, reason);
    if (at !== undefined) gaps.add(path);
  }
  if (versions.size > 0) return plan;
  throw new CoterieError("REFUSED", reason, {
    hint: `restore it on a member that may write, or copy it from the folder's ${historyDirectory}`,
  });
}

async function* carryOut(
  { clock }: Context,
  folder: Target,
  request: RestoreRequest,
  plan: RestorePlan & {
    readonly unlisted: string | undefined;
    readonly replaces: Content | undefined;
  },
  signal: AbortSignal,
): Events {
  const { versions, mtimes, unlisted, replaces } = plan;
  const engine = folder.requireEngine();
  const paths = [...versions.keys()].toSorted();
  const isFile = (path: string): boolean => versions.get(path)!.kind !== "directory";
  const total = paths.filter(isFile).length;
  const chosen = versions.get(request.path);
  const id = chosen && shortId(chosen);
  let isChanged = false;
  const onChanged = (): void => void (isChanged = true);
  const replaced = replaces && { path: request.path, content: replaces, onChanged };
  const giveUp = engine.restores.add(versions, mtimes, replaced);
  try {
    for (let waitedMs = 0; ; waitedMs += progressMs) {
      await clock.sleep(progressMs, signal);
      const failure = folder.requireEngine().failure;
      if (failure !== undefined) throw failure;
      if (isChanged) throw changedError(quotePath(request.path));
      const isHeld = (path: string): boolean => engine.problemOf(path)?.kind === "unconfirmed";
      const isWritten = (path: string): boolean => isHeld(path) && engine.restores.isWritten(path);
      const open = paths.filter((path) => engine.restores.has(path) && !isWritten(path));
      const progress = { restored: total - open.filter(isFile).length, total, ...(id && { id }) };
      const problemOf = (path: string): string | undefined =>
        engine.isIgnored(path) ? "it is ignored" : engine.problemOf(path)?.reason;
      // a growing log keeps the engine from ever being idle
      const isStuck = waitedMs > problemMs && open.every(problemOf);
      if (open.length === 0 || isStuck || engine.progress.phase === "idle") {
        const failed = open.map((path) => {
          const reason = problemOf(path) ?? "a directory with files is in its way";
          if (engine.isIgnored(path)) return { path, reason, cause: "ignored" as const };
          return isHeld(path) ? { path, reason, cause: "unignored" as const } : { path, reason };
        });
        const unsent = paths.filter((path) => isFile(path) && isWritten(path)).length;
        return yield {
          ...progress,
          failed,
          ...(unsent > 0 && { unsent }),
          ...leftOutView(plan),
          ...laterView(plan),
          ...(unlisted && { unlisted }),
        };
      }
      yield progress;
    }
  } finally {
    giveUp();
  }
}

function leftOutView({ gaps, leftOut }: RestorePlan): Partial<RestoreProgress> {
  if (leftOut.size === 0) return {};
  const all = Array.from(leftOut, ([path, reason]) => ({
    path,
    reason,
    ...(gaps.has(path) && { isMissing: true }),
  }));
  return {
    leftOut: all.toSorted((a, b) => Number(gaps.has(b.path)) - Number(gaps.has(a.path))),
    leftOutTotal: leftOut.size,
  };
}

function laterView({ later }: RestorePlan): Partial<RestoreProgress> {
  const all = Array.from(later, ([path, from]) => ({ path, ...(from && { renamedFrom: from }) }));
  const sorted = all.toSorted((a, b) => Number("renamedFrom" in b) - Number("renamedFrom" in a));
  return all.length === 0 ? {} : { later: sorted };
}
