/**
 * The bases of paths that were out of sight: ignored, or in a directory that has joined again. Without its base, an outdated file would
 * look like a new one, and return to members that have replaced or deleted it.
 */
import { createYielder } from "../../../core/concurrency.ts";
import { timestampMs } from "../../../state/hybrid-clock.ts";
import { folderLimits } from "../limits.ts";
import { absent, hasSameBytes } from "../model/content.ts";
import { childOf, ignoreFile, parentOf } from "../model/paths.ts";
import { covers, joinVectors } from "../model/vector.ts";
import type { Base, NewBase, Shelved } from "../store/folder-index.ts";
import { liveVersions } from "../store/versions.ts";
import type { Journal } from "./journal.ts";
import { type Marker, UnknownDirectory } from "./marker.ts";
import type { EngineDeps, Seen } from "./parts.ts";
import type { Rules } from "./rules.ts";

type ShelfDeps = EngineDeps & {
  readonly journal: Journal;
  readonly marker: Marker;
  readonly rules: Rules;
};

/** Only a pattern for all that is in a directory matches it. */
const anyName = "\u0001\u0002\u0003";

const pollMs = 100;

export class EntriesMissing extends UnknownDirectory {
  constructor() {
    super(
      "this node's data is older than its directory; it continues once another writer is online",
    );
  }
}

export class Shelf {
  readonly #deps: ShelfDeps;
  /** Saves a first sync its queries for each file. */
  #isEmpty = false;
  #awaitsEntries = true;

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

  /** True if a missing file counts as deleted. Otherwise it is fetched again: a join that the user asked for deletes nothing. */
  takesForDeleted(path: string): boolean {
    const { cause, within } = this.get(path) ?? {};
    return within !== undefined || (cause === "rollback" && path !== ignoreFile);
  }

  /** For a path that is ignored. */
  put(path: string, base: Base | undefined): void {
    const { index, rules } = this.#deps;
    const shelved = this.get(path);
    if (shelved?.cause === "rollback") index.shelf.set(path, { ...shelved, cause: "joined" });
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
      const { children, problem } = (await disk.scan([directory]))[0]!;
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
    const base = shelved || isJoining ? this.#baseOf(path, shelved, seen) : undefined;
    if (shelved === undefined && base === undefined) return undefined;
    index.store.transaction(() => {
      index.shelf.set(path, undefined);
      if (base !== undefined) index.setBase(path, base);
    });
    journal.onBase({ path, before: undefined });
    return index.base(path);
  }

  /** A version whose entry is missing is published again, although others may have deleted it. Rejects with `EntriesMissing`. */
  async awaitEntries(signal: AbortSignal): Promise<void> {
    const { clock, hasCaughtUp } = this.#deps;
    if (!this.#awaitsEntries || hasCaughtUp() || !(await this.#isAhead())) return;
    for (let waitedMs = 0; !hasCaughtUp(); waitedMs += pollMs) {
      if (waitedMs >= folderLimits.catchUpMs) throw new EntriesMissing();
      await clock.sleep(pollMs, signal);
    }
  }

  /** True for an untouched version whose entry is missing, while an absent writer may have that entry, and its deletion. */
  awaitsEntry(path: string, seen: Seen): boolean {
    const shelved = this.get(path);
    // the whole folder would wait for its ignore file
    if (shelved === undefined || !this.#awaitsEntries || path === ignoreFile) return false;
    const isRepublished =
      this.#knownAs(path, shelved, seen) !== undefined &&
      this.#baseOf(path, shelved, seen)?.content === absent;
    return isRepublished && !this.#deps.hasHeardAll();
  }

  stopWaiting(): void {
    this.#awaitsEntries = false;
  }

  async #isAhead(): Promise<boolean> {
    const breathe = createYielder(this.#deps.clock);
    for (const [path, { base }] of this.#deps.index.shelf.entries()) {
      if (!this.#hasEntries(path, base)) return true;
      await breathe();
    }
    return false;
  }

  /** The files may come from a backup, so an earlier version is no edit. */
  #knownAs(path: string, shelved: Shelved | undefined, { content }: Seen): Base | undefined {
    const { index } = this.#deps;
    const earlier = content.kind === "file" && !index.meta!.isRollback ? index.history(path) : [];
    return [...earlier, shelved?.base].findLast(
      (each) => each && hasSameBytes(each.content, content),
    );
  }

  #baseOf(path: string, shelved: Shelved | undefined, seen: Seen): NewBase | undefined {
    const [{ mayWrite }, { content, stat }] = [this.#deps, seen];
    if (stat === undefined) return this.takesForDeleted(path) ? this.versionAt(path) : undefined;
    if (shelved?.cause === "ignored") return versionOf(shelved.base);
    const [last, known] = [shelved?.base, this.#knownAs(path, shelved, seen)];
    // the rules come from the base of the ignore file, which therefore needs its bytes
    const isEdit = path !== ignoreFile && stat.mtimeMs >= (last?.stat?.mtimeMs ?? 0);
    const base = known ? { ...known, content } : isEdit ? last : undefined;
    if (base === undefined || Object.keys(base.vector).length === 0) return undefined;
    if (this.#hasEntries(path, base)) return versionOf(base);
    // its entry is lost, so it is published again
    return mayWrite ? { ...versionOf(base), content: absent } : undefined;
  }

  /** A base's vector can also include concurrent deletions, whose loss is no reason to publish it again. */
  #hasEntries(path: string, { atMs, stat, vector }: Base): boolean {
    const live = liveVersions(this.#deps.state, path);
    const own = Object.entries(vector).filter(
      ([, stamp]) => timestampMs(BigInt(`0x${stamp}`)) === atMs,
    );
    const needed = stat !== undefined && own.length > 0 ? Object.fromEntries(own) : vector;
    return covers(joinVectors(live.map((each) => each.vector)), needed);
  }
}

/** Without what says where its bytes are. The publisher takes a merge without stat data for one that it has yet to send. */
function versionOf(base: Base & { untilMs?: number; file?: string | undefined }): NewBase {
  const { stat, untilMs: _untilMs, file: _file, ...version } = base;
  return { ...version, isMerge: version.isMerge && stat === undefined };
}
