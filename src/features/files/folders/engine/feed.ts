/** Finds the paths whose live versions the disk may not reflect, by the change feed, and keeps the list of conflicts. */
import { equals } from "uint8arrays/equals";
import { createYielder } from "../../../../core/concurrency.ts";
import { scopeNamespace } from "../../../../private-namespaces/genesis.ts";
import { collectedRevision, readHorizon } from "../../../../state/storage/deletions.ts";
import { folderLimits } from "../limits.ts";
import { hasSameBytes, isSameContent } from "../model/content.ts";
import { isConflictCopy, parentOf } from "../model/paths.ts";
import { contendersOf, type Version } from "../model/planner.ts";
import { covers } from "../model/vector.ts";
import type { ConflictKind, FolderIndex } from "../store/folder-index.ts";
import { sentRowsOf } from "../store/sent-rows.ts";
import { isPathKey, liveVersions, pathsBelow, withCollectedDeletion } from "../store/versions.ts";
import { type Backlog, savesMax } from "./backlog.ts";
import type { LiveCache } from "./live-cache.ts";
import type { EngineDeps } from "./parts.ts";

type FeedDeps = EngineDeps & { readonly liveCache: LiveCache };

/** How many batches `findSaves` reads in one pass. */
const batchesAhead = 8;

export class Feed {
  readonly #deps: FeedDeps;
  readonly #backlog: Backlog;
  #revision = 0n;
  /** This node's writes after this revision are the publisher's, which has dealt with them. */
  #ownAfter = 0n;
  /** The last collected deletion that `findCollected` has accounted for; undefined before its first call. */
  #collectedRevision: bigint | undefined;
  /** When the work in progress began, in Unix ms, and the revision up to which later saves were looked for. */
  #work: { readonly sinceMs: number; revision: bigint } | undefined;

  constructor(deps: FeedDeps, backlog: Backlog) {
    this.#deps = deps;
    this.#backlog = backlog;
  }

  /** Continues from the saved revision. If an earlier release has saved that, it has passed over withdrawals and ignored files. */
  open(): void {
    const { index, state } = this.#deps;
    const saved = BigInt(index.meta?.revision ?? 0);
    const hasPast = (): boolean => index.allHistory().some(() => true);
    const isRead = sentRowsOf(index.store).revision === String(saved) || !hasPast();
    this.#revision = state.hasRevision(saved) && isRead ? saved : 0n;
    this.#ownAfter = state.revision();
  }

  get isBehind(): boolean {
    return this.#deps.state.changesAfter(this.#revision, 1).length > 0;
  }

  rewind(): void {
    this.#revision = 0n;
    this.#ownAfter = this.#deps.state.revision();
    this.#deps.index.update({ revision: "0" });
  }

  /** As `rewind`, for the paths below one directory. If the folder stops before they are examined, the next start reads all. */
  async revisit(directory: string): Promise<void> {
    const { clock, index, state } = this.#deps;
    const breathe = createYielder(clock);
    index.update({ revision: "0" });
    for (let after: string | undefined; ; await breathe()) {
      const paths = [...pathsBelow(state, directory, after).take(folderLimits.batchPaths)];
      if (paths.length === 0) return;
      for (const path of paths) this.#mark(path, liveVersions(state, path));
      after = paths.at(-1);
    }
  }

  /** Call it when the disk reflects all that was read, so that the next start continues from here. */
  save(): void {
    const { index } = this.#deps;
    const revision = String(this.#revision);
    const sentRows = sentRowsOf(index.store);
    if (index.meta?.revision === revision && sentRows.revision === revision) return;
    index.store.transaction(() => {
      index.update({ revision });
      sentRows.revision = revision;
    });
  }

  /**
   * Finds the paths whose deletions were collected before they were read here, as in a folder that was paused. A repair loses the record
   * of what was collected, but the folder then joins again, which clears `hasAllEntries`. Call it before `step`.
   */
  async findCollected(): Promise<void> {
    const { index, state } = this.#deps;
    const [before, now] = [
      this.#collectedRevision,
      collectedRevision(state.signed, scopeNamespace),
    ];
    if (readHorizon(state.signed) === 0n) return;
    const isUnread = now > this.#revision && now > (before ?? 0n);
    if (isUnread || (before === undefined && !index.meta?.hasAllEntries)) await this.#searchBases();
    this.#collectedRevision = now;
  }

  async #searchBases(): Promise<void> {
    const { clock, index, state } = this.#deps;
    const breathe = createYielder(clock);
    // A folder that is joining has yet to take its bases from the shelf.
    let hasAllEntries = !index.meta?.isJoining;
    for (const parent of index.parents()) {
      for (const [path, base] of await index.readChildren(parent, breathe)) {
        const live = liveVersions(state, path);
        if (live.length === 0) {
          hasAllEntries = false;
          this.#mark(path, withCollectedDeletion(state, path, base, live));
        }
        await breathe();
      }
    }
    if (hasAllEntries !== (index.meta?.hasAllEntries ?? false)) index.update({ hasAllEntries });
  }

  step(): void {
    const { clock, index, state } = this.#deps;
    this.#work ??= { sinceMs: clock.wallMs(), revision: state.revision() };
    if (this.#backlog.readyCount >= folderLimits.batchPaths) return;
    const changes = state.changesAfter(this.#revision, folderLimits.batchPaths);
    const own = state.author.writer;
    for (const { keyRef, revision, writer } of changes) {
      this.#deps.liveCache.onChanged(keyRef.key);
      if (!isPathKey(keyRef) || (revision > this.#ownAfter && equals(writer, own))) continue;
      const path = keyRef.key;
      const live = liveVersions(state, path);
      noteConflict(index, path, live);
      this.#mark(path, live);
      if (this.#isSave(live)) this.#backlog.prefer(path);
    }
    this.#revision = changes.at(-1)?.revision ?? this.#revision;
  }

  /** Reads ahead of `step`, so that a file that another member saves does not wait for a large transfer. */
  async findSaves(): Promise<void> {
    const { clock, liveCache, state } = this.#deps;
    const work = this.#work;
    if (work === undefined) return;
    if (work.revision < this.#revision) work.revision = this.#revision;
    const breathe = createYielder(clock);
    const own = state.author.writer;
    let saves = 0;
    for (let left = batchesAhead; left > 0 && work.revision < state.revision(); left--) {
      const changes = state.changesAfter(work.revision, folderLimits.batchPaths);
      for (const { keyRef, revision, writer } of changes) {
        work.revision = revision;
        if (!isPathKey(keyRef) || equals(writer, own)) continue;
        const live = liveVersions(state, keyRef.key);
        if (!this.#isSave(live)) continue;
        liveCache.onChanged(keyRef.key);
        this.#mark(keyRef.key, live);
        this.#backlog.prefer(keyRef.key);
        if (++saves === savesMax) return;
      }
      await breathe();
    }
  }

  onQuiet(): void {
    this.#work = undefined;
  }

  /** True if a file was written after the work in progress began. */
  #isSave(live: readonly Version[]): boolean {
    const sinceMs = this.#work?.sinceMs ?? Infinity;
    return live.some(
      ({ content, atMs, mtimeMs }) => content.kind === "file" && Math.min(atMs, mtimeMs) >= sinceMs,
    );
  }

  #mark(path: string, live: readonly Version[]): void {
    const { index } = this.#deps;
    const base = index.base(path);
    const isLive = contendersOf(live).length > 0;
    const isApplied = ({ content, vector }: Version): boolean =>
      base?.stat !== undefined &&
      isSameContent(base.content, content) &&
      covers(base.vector, vector);
    if (live.every(isApplied)) return;
    // a live child implies its directories, and the last deleted one no longer does
    for (let above = parentOf(path); above !== ""; above = parentOf(above)) {
      if (isLive && index.base(above)?.content.kind === "directory") break;
      this.#backlog.add(above);
    }
    this.#backlog.add(path);
  }
}

export function noteConflict(index: FolderIndex, path: string, live: readonly Version[]): void {
  const conflict = conflictOf(path, live);
  if (conflict !== index.conflicts.get(path)) index.conflicts.set(path, conflict);
}

function conflictOf(path: string, live: readonly Version[]): ConflictKind | undefined {
  const [first, ...others] = contendersOf(live);
  if (first === undefined) return undefined;
  if (others.some(({ content }) => !hasSameBytes(content, first.content))) return "loser";
  if (isConflictCopy(path)) return "copy";
  return first.isMerge ? "merge" : undefined;
}
