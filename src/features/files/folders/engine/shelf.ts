/**
 * The bases of paths that were out of sight: ignored, or in a directory that has joined again. Without its base, an outdated file would
 * look like a new one, and return to members that have replaced or deleted it.
 */
import { createYielder } from "../../../../core/concurrency.ts";
import type { Found } from "../disk/listings.ts";
import { folderLimits } from "../limits.ts";
import { absent } from "../model/content.ts";
import { anyName } from "../model/glob.ts";
import { childOf, parentOf } from "../model/paths.ts";
import { expectsOldCopies, lastJoinCause } from "../model/phase.ts";
import type { Version } from "../model/planner.ts";
import { countsAsDeleted, hasEntry, type Recall, recall } from "../model/recall.ts";
import { isOwn, withdrawalsOf } from "../model/withdrawal.ts";
import type { Base, NewBase, Shelved } from "../store/folder-index.ts";
import { liveVersions, withCollectedDeletion } from "../store/versions.ts";
import type { Journal } from "./folder-journal.ts";
import type { Marker } from "./marker.ts";
import type { EngineDeps, Seen } from "./parts.ts";
import type { Rules } from "./rules.ts";

type ShelfDeps = EngineDeps & {
  readonly journal: Journal;
  readonly marker: Marker;
  readonly rules: Rules;
};

const pollMs = 100;

export class Shelf {
  readonly #deps: ShelfDeps;
  /** Saves a first sync its queries for each file. */
  #isEmpty = false;
  /** True once the user has chosen not to wait for other writers. */
  #isWaitWaived = false;

  constructor(deps: ShelfDeps) {
    this.#deps = deps;
  }

  get(path: string): Shelved | undefined {
    return this.#isEmpty ? undefined : this.#deps.index.shelf.get(path);
  }

  /** A disk without modes takes the executable bit from it. */
  versionAt(path: string): NewBase | undefined {
    const shelved = this.get(path);
    return shelved && versionOf(shelved.base);
  }

  /** True if a missing file counts as deleted. Otherwise it is fetched again. */
  takesForDeleted(path: string): boolean {
    const shelved = this.get(path);
    return shelved !== undefined && countsAsDeleted(path, shelved);
  }

  /** Call it for a path that is not ignored, but cannot take its base back yet. */
  onWaiting(path: string, found: Found): void {
    const shelved = this.get(path);
    if (shelved === undefined) this.#shelveOldCopy(path, found);
    else if (isStillThere(shelved, found)) this.markSeen(path);
  }

  /** A file that is still listed after its rule has gone was not removed to free space. */
  onListed(path: string): void {
    if (this.get(path)?.cause === "ignored") this.markSeen(path);
  }

  /** Only the first scan looks for old copies in history, and a waiting path can outlast it. */
  #shelveOldCopy(path: string, found: Found): void {
    const { index } = this.#deps;
    if (!expectsOldCopies(index.meta) || found.kind === "directory") return;
    const shelved = this.#historyOf(path)
      .map((base): Shelved => ({ base, cause: "joined" }))
      .findLast((each) => isStillThere(each, found));
    if (shelved === undefined || index.base(path) !== undefined) return;
    this.#isEmpty = false;
    index.shelf.set(path, { ...shelved, wasSeen: true });
  }

  /** A file that this node has kept through a withdrawal must not get its base back. */
  #historyOf(path: string): Base[] {
    const { index, self, state } = this.#deps;
    const history = index.history(path);
    const live = history.length === 0 ? [] : liveVersions(state, path);
    return history.filter((past) => withdrawalsOf(past, live).length === 0 || !isOwn(past, self));
  }

  /** Records that the shelved file is on the disk, so that later changes count as the user's. */
  markSeen(path: string): void {
    const { shelf } = this.#deps.index;
    const shelved = shelf.get(path);
    if (shelved !== undefined && !shelved.wasSeen) shelf.set(path, { ...shelved, wasSeen: true });
  }

  /** For a path that is ignored. */
  put(path: string, base: Base | undefined): void {
    const { index, rules } = this.#deps;
    const shelved = this.get(path);
    if (shelved?.cause === "rollback" || shelved?.wasSeen === true) {
      const cause = shelved.cause === "rollback" ? "joined" : shelved.cause;
      index.shelf.set(path, { ...shelved, cause, wasSeen: undefined });
    }
    if (base === undefined) return;
    let within: string | undefined;
    for (let above = parentOf(path); above !== ""; above = parentOf(above))
      if (rules.current.ignores(childOf(above, anyName), false)) within = above;
    this.#isEmpty = false;
    index.store.transaction(() => {
      index.shelf.set(path, { base, cause: "ignored", within });
      index.setBase(path, undefined);
    });
  }

  /**
   * Call it before each batch, with the paths that are not on the disk. People empty or remove an ignored directory to free space, so
   * that is no deletion.
   */
  async begin(missing: readonly string[]): Promise<void> {
    const { clock, disk, index, marker } = this.#deps;
    this.#isEmpty = index.shelf.seek("") === undefined;
    const breathe = createYielder(clock);
    for (const directory of new Set(missing.flatMap((path) => this.get(path)?.within ?? []))) {
      const { children, problem } = (await disk.scan([{ path: directory }]))[0]!;
      marker.verify(await disk.markers());
      if (problem !== undefined) throw new Error(`${directory}: ${problem}`);
      if (children.some(([path]) => this.get(path) ?? index.history(path).length > 0)) continue;
      for (const [path, shelved] of index.shelf.entries(`${directory}/`)) {
        index.shelf.set(path, { ...shelved, within: undefined });
        await breathe();
      }
    }
  }

  /** Gives a path without a base the one that its content derives from, if that is known. */
  recall(path: string, seen: Seen, isJoining: boolean): Base | undefined {
    const { index, journal } = this.#deps;
    const shelved = this.get(path);
    const base = shelved || isJoining ? baseOf(this.#decide(path, seen)) : undefined;
    if (shelved === undefined && base === undefined) return undefined;
    index.store.transaction(() => {
      index.shelf.set(path, undefined);
      if (base !== undefined) index.setBase(path, base);
    });
    journal.onBase({ path, before: undefined });
    return index.base(path);
  }

  /** Resolves with false if entries of shelved versions are missing, and no writer answers in time. */
  async awaitEntries(signal: AbortSignal): Promise<boolean> {
    const { clock, hasCaughtUp } = this.#deps;
    if (this.#isWaitWaived || hasCaughtUp() || !(await this.#isAhead())) return true;
    for (let waitedMs = 0; !hasCaughtUp(); waitedMs += pollMs) {
      if (waitedMs >= folderLimits.catchUpMs) return false;
      await clock.sleep(pollMs, signal);
    }
    return true;
  }

  /** True if the path must wait for the entries of an absent writer. */
  awaitsEntry(path: string, seen: Seen): boolean {
    return this.get(path) !== undefined && this.#decide(path, seen).kind === "wait";
  }

  stopWaiting(): void {
    this.#isWaitWaived = true;
  }

  async #isAhead(): Promise<boolean> {
    const { clock, index, state } = this.#deps;
    const breathe = createYielder(clock);
    for (const [path, { base }] of index.shelf.entries()) {
      if (!hasEntry(base, withCollectedDeletion(state, path, base, liveVersions(state, path))))
        return true;
      await breathe();
    }
    return false;
  }

  #decide(path: string, disk: Seen): Recall<Base> {
    const { hasHeardAll, index, mayWrite, state } = this.#deps;
    const shelved = this.get(path);
    const history = this.#historyOf(path);
    // A first sync has nothing to recall, and is spared the queries below.
    if (shelved === undefined && history.length === 0) return { kind: "forget" };
    const earlier = lastJoinCause(index.meta) === "joined" ? history : [];
    const live = [...earlier, shelved?.base].reduce<readonly Version[]>(
      (versions, base) => withCollectedDeletion(state, path, base, versions),
      liveVersions(state, path),
    );
    return recall<Base>({
      path,
      disk,
      shelved,
      earlier,
      live,
      mayWrite,
      awaitsWriters: !this.#isWaitWaived && !hasHeardAll(),
    });
  }
}

/** After a join, a file with another time or size may come from a backup. */
function isStillThere({ base, cause }: Shelved, found: Found): boolean {
  if (!("stat" in found) || found.kind !== base.content.kind) return false;
  if (cause === "ignored" || found.kind === "directory") return true;
  return found.stat.mtimeMs === base.stat?.mtimeMs && found.stat.size === base.stat.size;
}

function baseOf(decision: Recall<Base>): NewBase | undefined {
  if (decision.kind === "resume") return versionOf(decision.base);
  // The planner publishes whatever differs from its base.
  if (decision.kind === "republish") return { ...versionOf(decision.base), content: absent };
  return undefined;
}

/** Without what says where its bytes are. The publisher takes a merge without stat data for one that it has yet to send. */
function versionOf(base: Base & { untilMs?: number; file?: string | undefined }): NewBase {
  const { stat, untilMs: _untilMs, file: _file, ...version } = base;
  return { ...version, isMerge: version.isMerge && stat === undefined };
}
