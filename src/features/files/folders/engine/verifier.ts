/**
 * Looks for hidden edits beside the engine's loop, since writes through a mapping cause no
 * notification. It follows the files that have just changed, and scrubs the whole index each hour.
 */
import { createYielder } from "../../../../core/concurrency.ts";
import { toCoterieError } from "../../../../core/errors.ts";
import { StatReader } from "../disk/stat-list.ts";
import { folderLimits } from "../limits.ts";
import { childOf } from "../model/paths.ts";
import { needsFirstScan } from "../model/phase.ts";
import type { Base, BaseChange } from "../store/folder-index.ts";
import type { Backlog } from "./backlog.ts";
import {
  type Belief,
  doubtsOf,
  type Effort,
  isWrittenBack,
  thorough,
  verify,
} from "./hidden-edits.ts";
import type { History } from "./history.ts";
import type { Observer } from "./observer.ts";
import type { EngineDeps } from "./parts.ts";
import type { Rules } from "./rules.ts";

type VerifierDeps = EngineDeps & {
  readonly backlog: Backlog;
  readonly history: History;
  readonly observer: Observer;
  readonly rules: Rules;
};
type Row = Base & Belief;
/** A path's base, or its past version with this id. */
type Followed = { readonly path: string; readonly pastId?: number; looksLeft: number };

export class Verifier {
  readonly #deps: VerifierDeps;
  readonly #signal: AbortSignal;
  /** The keys are where the files are. */
  readonly #followed = new Map<string, Followed>();
  #isScrubbing = false;
  /** When the last complete scrub began, in Unix ms. */
  #scrubbedAt: number | undefined;
  #dueMs = -Infinity;
  #cancelLook: (() => void) | undefined;
  #cancelScrub: (() => void) | undefined;

  /** It stops when the signal aborts. */
  constructor(deps: VerifierDeps, signal: AbortSignal) {
    this.#deps = deps;
    this.#signal = signal;
    const unsubscribe = deps.index.onBase((change) => this.#onBase(change));
    signal.addEventListener("abort", () => {
      unsubscribe();
      this.#cancelLook?.();
      this.#cancelScrub?.();
    });
  }

  /**
   * Starts a scrub now, and another each hour. Only those that follow leave out files that are not
   * due since `lastAt`. A folder that is joining reads all files anyway.
   */
  scrub(lastAt?: number): void {
    if (this.#signal.aborted) return;
    this.postpone(folderLimits.scanMs);
    if (this.#isScrubbing || needsFirstScan(this.#deps.index.meta)) return;
    this.#isScrubbing = true;
    void this.#scrub(lastAt)
      .catch((error: unknown) => {
        this.#dueMs = -Infinity;
        this.#onFailure(error);
      })
      .finally(() => (this.#isScrubbing = false));
  }

  /** When the next scrub is needed, in monotonic ms. An unfinished one is still due. */
  get dueMs(): number {
    return this.#isScrubbing ? -Infinity : this.#dueMs;
  }

  postpone(delayMs: number): void {
    const { clock } = this.#deps;
    if (this.#signal.aborted) return;
    this.#cancelScrub?.();
    this.#cancelScrub = clock.after(delayMs, () => this.scrub(this.#scrubbedAt));
    this.#dueMs = clock.monotonicMs() + delayMs;
  }

  async #scrub(lastAt: number | undefined): Promise<void> {
    const { clock, disk, index } = this.#deps;
    const beganAt = clock.wallMs();
    // Where a flush settles a file, it is read only once anyway.
    const readsAlways = lastAt === undefined || (await disk.showsWritesAfterFlush());
    const isDue = (row: Base): boolean => readsAlways || hasAgeDoubled(row, lastAt, beganAt);
    const isSmall = index.totals.bytes <= folderLimits.scrubbedBytesMax;
    const breathe = createYielder(clock);
    const effort: Effort = {
      folderBytesMax: folderLimits.scrubbedBytesMax,
      settles: (stat) => isWrittenBack(clock, stat),
      flushesInBulk: true,
      acceptsAliases: true,
    };
    const { readsAll } = await doubtsOf(this.#deps, effort);
    const rows: Row[] = [];
    for (const parent of index.parents(true)) {
      const bases = readsAll
        ? index.readChildren(parent, breathe)
        : this.#unsettledIn(parent, breathe);
      for (const [path, base] of await bases)
        if (isSmall || isDue(base)) rows.push({ ...base, path });
      while (rows.length >= folderLimits.batchPaths)
        await this.#verify(rows.splice(0, folderLimits.batchPaths), effort);
      await breathe();
      this.#signal.throwIfAborted();
    }
    // A small folder can have a large history, so settled files in it have a budget of their own.
    let bytes = 0;
    for (const [path, past] of index.allHistory()) {
      await breathe();
      if (past.file === undefined || past.stat === undefined) continue;
      bytes += past.stat.size;
      if (bytes <= folderLimits.scrubbedBytesMax || (!past.stat.isSettled && isDue(past)))
        rows.push({ ...past, path });
    }
    while (rows.length > 0) await this.#verify(rows.splice(0, folderLimits.batchPaths), effort);
    this.#scrubbedAt = beganAt;
  }

  async #unsettledIn(directory: string, breathe: () => Promise<void>): Promise<Map<string, Base>> {
    const { index, rules } = this.#deps;
    const bases = new Map<string, Base>();
    const known = await index.stats.read(directory, rules.current, breathe, true);
    for (const name of new StatReader(known, "settled").untrusted()) {
      const path = childOf(directory, name);
      const base = index.base(path);
      if (base !== undefined) bases.set(path, base);
      await breathe();
    }
    return bases;
  }

  #onBase({ path, before, next, displacedTo, isFlushed }: BaseChange): void {
    if (displacedTo !== undefined && before !== undefined)
      this.#follow(displacedTo, { path, pastId: before.id });
    if (next?.content.kind === "file" && !isFlushed) this.#follow(path, { path });
  }

  #follow(at: string, version: Omit<Followed, "looksLeft">): void {
    if (this.#followed.size > folderLimits.followedFilesMax) return;
    this.#followed.set(at, { ...version, looksLeft: folderLimits.looks });
    this.#scheduleLook();
  }

  #scheduleLook(): void {
    if (this.#followed.size === 0 || this.#signal.aborted) return;
    this.#cancelLook ??= this.#deps.clock.after(folderLimits.lookMs, () => {
      void this.#look()
        .catch((error: unknown) => this.#onFailure(error))
        .finally(() => {
          this.#cancelLook = undefined;
          this.#scheduleLook();
        });
    });
  }

  /** Large files are read only at their last look. A bulk change is left to the scrub. */
  async #look(): Promise<void> {
    const { chunkBytes, index } = this.#deps;
    if (this.#followed.size > folderLimits.followedFilesMax) return this.#followed.clear();
    const isLarge = ({ size }: { readonly size: number }): boolean =>
      size > folderLimits.smallFileChunks * chunkBytes;
    const rows: Row[] = [];
    for (const [at, followed] of this.#followed) {
      const { path, pastId } = followed;
      const isLast = --followed.looksLeft === 0;
      if (isLast) this.#followed.delete(at);
      const row = pastId === undefined ? index.base(path) : index.pastVersion(path, pastId);
      if (row?.stat !== undefined && (isLast || !isLarge(row.stat))) rows.push({ ...row, path });
    }
    await this.#verify(rows, { ...thorough, settles: isLarge, acceptsAliases: true });
  }

  async #verify(rows: readonly Row[], effort: Effort): Promise<void> {
    const { backlog, history, observer } = this.#deps;
    const trusted = rows.filter(({ isRacy }) => !isRacy);
    for (const [row, finding] of await verify(this.#deps, trusted, effort, this.#signal)) {
      if (finding !== "edited") continue;
      if (row.file !== undefined) history.checkSoon(row.path, row.id);
      else {
        observer.discardReading(row.path);
        backlog.add(row.path);
      }
    }
  }

  /** The engine reports a disk or store that fails, and the next scrub tries again. */
  #onFailure(error: unknown): void {
    if (this.#signal.aborted) return;
    const reason = toCoterieError(error).message;
    this.#deps.log.warn("could not check a folder's files for hidden edits", { reason });
  }
}

/**
 * True if the version was under an hour old at `lastAt`, or has become 2, 4, 8 … hours old since. An
 * edit makes a new version, so the pauses grow only while the file is found unchanged.
 */
function hasAgeDoubled({ id, stat }: Base, lastAt: number, nowAt: number): boolean {
  const changedAt = Math.max(id, stat?.ctimeMs ?? 0);
  const doublings = (at: number): number =>
    Math.floor(Math.log2((at - changedAt) / folderLimits.scanMs));
  return lastAt - changedAt < folderLimits.scanMs || doublings(lastAt) !== doublings(nowAt);
}
