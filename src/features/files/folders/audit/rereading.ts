/**
 * The part of a survey that looks for hidden edits. With a deadline, it waits until all stat data is
 * compared, and then reads for the time that remains.
 */
import {
  type Belief,
  doubtsOf,
  type Effort,
  isWrittenBack,
  verify,
} from "../engine/hidden-edits.ts";
import { folderLimits } from "../limits.ts";
import type { Base } from "../store/folder-index.ts";
import type { AuditDeps } from "./parts.ts";

/** A path whose stat data equals that of its base. */
export type Unchanged = Base & Belief;

/** When reading must end, in monotonic ms, and whether a recent survey stands in for the settled files. */
export type Haste = { readonly endMs: number; readonly skipsSettled: boolean };

export class Rereading {
  /** The files that have other bytes, or that could not be read. */
  readonly suspects: Unchanged[] = [];
  /** False if a file that can hide an edit was left out, for the folder's size or for lack of time. */
  isComplete = true;
  readonly #deps: AuditDeps;
  readonly #effort: Effort;
  readonly #signal: AbortSignal;
  readonly #postponed: Unchanged[] = [];

  constructor(deps: AuditDeps, haste: Haste | undefined, signal: AbortSignal) {
    this.#deps = deps;
    this.#signal = signal;
    this.#effort = {
      folderBytesMax: haste?.skipsSettled ? 0 : folderLimits.surveyedBytesMax,
      // Reading a small, recent file again costs less than flushing it. A flush can outlast any deadline.
      settles: (stat) =>
        haste === undefined && (stat.size > deps.chunkBytes || isWrittenBack(deps.clock, stat)),
      flushesInBulk: haste === undefined,
      endMs: haste?.endMs,
    };
  }

  /** If not, the survey need not pass settled files to `add`. */
  async readsSettled(): Promise<boolean> {
    const { readsAll, missesSome } = await doubtsOf(this.#deps, this.#effort);
    if (missesSome && this.#deps.index.totals.files > 0) this.isComplete = false;
    return readsAll;
  }

  async add(paths: readonly Unchanged[]): Promise<void> {
    const doubted = await this.#select(paths);
    if (this.#effort.endMs === undefined) await this.#read(doubted);
    else for (const each of doubted) this.#postponed.push(each);
  }

  /** Recent files come first, since a program is likeliest to have those mapped, and small ones before large ones. */
  async finish(): Promise<void> {
    const rank = ({ stat }: Unchanged): number => Number(stat?.isSettled === true);
    // The folder may have grown past its limit meanwhile.
    const doubted = await this.#select(this.#postponed);
    await this.#read(doubted.toSorted((a, b) => rank(a) - rank(b) || a.stat!.size - b.stat!.size));
  }

  async #select(paths: readonly Unchanged[]): Promise<Unchanged[]> {
    if (paths.length === 0) return [];
    const { isInDoubt, missesSome } = await doubtsOf(this.#deps, this.#effort);
    if (missesSome) this.isComplete = false;
    return paths.filter(isInDoubt);
  }

  async #read(paths: readonly Unchanged[]): Promise<void> {
    for (const [each, finding] of await verify(this.#deps, paths, this.#effort, this.#signal)) {
      if (finding === "late") this.isComplete = false;
      else if (finding === "edited" || finding === "unknown") this.suspects.push(each);
    }
  }
}
