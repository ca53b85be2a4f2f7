/**
 * Holds the ignored files that a rename takes out of their pattern's reach. A path is held if the
 * rules ignore a path that it had before. With `job/private/` ignored:
 *
 *     mv job old      the inode of `job` turns up at `old`, so `old` has moved from `job`
 *                     `old/cv` was `job/cv`, and is sent
 *                     `old/private` was `job/private`, and is held with all that is in it
 *     mv old older    `older/private` was `old/private` and `job/private`, and is still held
 */
import { createYielder } from "../../../../core/concurrency.ts";
import type { Found } from "../disk/listings.ts";
import { folderLimits } from "../limits.ts";
import { ignoreFile, parentOf } from "../model/paths.ts";
import { isPutInPlace } from "../model/temporary-names.ts";
import { type Move, type Place, RenameRows } from "../store/rename-rows.ts";
import type { EngineDeps } from "./parts.ts";
import type { Rules } from "./rules.ts";

type UncoveredDeps = Pick<EngineDeps, "clock" | "disk" | "index"> & { readonly rules: Rules };
type Present = Extract<Found, { stat: unknown }>;

export class Uncovered {
  readonly #deps: UncoveredDeps;
  readonly #rows: RenameRows;
  /** A copy of the rows, by new path. */
  readonly #moves: Map<string, Move>;
  #postponedUntilMs = -Infinity;

  constructor(deps: UncoveredDeps) {
    this.#deps = deps;
    this.#rows = new RenameRows(deps.index.store);
    this.#moves = new Map(this.#rows.moves());
  }

  /** Takes the places of directories from their bases, if an earlier release wrote the index. */
  async open(): Promise<void> {
    const { clock, index } = this.#deps;
    if (this.#rows.checkedMs !== undefined) return;
    const breathe = createYielder(clock);
    for (const parent of index.parents()) {
      for (const [path, { content, stat }] of await index.readChildren(parent, breathe))
        if (content.kind === "directory" && stat !== undefined)
          this.#rows.setPlace(stat.ino, { path, isDirectory: true });
      await breathe();
    }
    this.#rows.checkedMs = clock.wallMs();
  }

  /** Notes a directory, or a path that is new or ignored. Returns true if it was renamed. */
  note(path: string, found: Found, isIgnored: boolean): boolean {
    if (!("stat" in found)) return false;
    const { ino } = found.stat;
    const place = placeOf(path, found);
    const last = this.#rows.place(ino);
    const isKnown = last !== undefined && isSameInode(last, place);
    const hasMoved = isKnown && last.path !== path;
    const isCurrent = isKnown && !hasMoved && !last.isMissing && last.birthMs === place.birthMs;
    if (isIgnored) this.#setMove(path, undefined);
    if (isCurrent || !(hasMoved || isIgnored || place.isDirectory)) return false;
    this.#deps.index.store.transaction(() => {
      if (hasMoved) this.#follow(last.path, place, isIgnored);
      this.#rows.setPlace(ino, place);
    });
    return hasMoved && !isIgnored;
  }

  /** Holds a new path if it was ignored under another name, and returns that name. */
  hold(path: string, found: Found): string | undefined {
    if (this.#moves.size === 0 || path === ignoreFile || !("stat" in found)) return undefined;
    const ignoredAs = this.#ignoredAs(path, found.kind === "directory");
    if (ignoredAs === undefined) this.#demote(path);
    else if (!this.#isHeld(parentOf(path))) {
      this.#setMove(path, { from: this.#formerPaths(path), isHeld: true });
      this.#rows.setPlace(found.stat.ino, placeOf(path, found));
    }
    return ignoredAs;
  }

  /** Delays the search for inodes that are gone. */
  postpone(delayMs: number): void {
    this.#postponedUntilMs = this.#deps.clock.monotonicMs() + delayMs;
  }

  /** Ends all holds. */
  release(): void {
    for (const path of this.#moves.keys()) this.#setMove(path, undefined);
  }

  /** Forgets the moves with nothing held or undecided below them. Call it when no work is left. */
  async settle(undecided: readonly string[]): Promise<void> {
    const unfinished = new Set(undecided.flatMap((path) => [...upFrom(path)]));
    for (const [path, { isHeld }] of this.#moves)
      if (!isHeld && !unfinished.has(path)) this.#setMove(path, undefined);
    if (this.#deps.clock.monotonicMs() < this.#postponedUntilMs) return;
    const nowMs = this.#deps.clock.wallMs();
    if (Math.abs(nowMs - (this.#rows.checkedMs ?? 0)) < folderLimits.placeCheckMs) return;
    this.#rows.checkedMs = nowMs;
    await this.#checkPlaces();
  }

  #follow(from: string, { path, isDirectory }: Place, isIgnored: boolean): void {
    const earlier = this.#formerPaths(from);
    const isHeld = this.#moves.get(from)?.isHeld ?? false;
    this.#demote(from);
    const isFinished =
      this.#deps.rules.current.ignores(from, isDirectory) && isPutInPlace(from, path, isDirectory);
    if (isIgnored || isFinished) return;
    const all = new Set([...(this.#moves.get(path)?.from ?? []), ...earlier, from]);
    all.delete(path);
    this.#setMove(path, { from: [...all].slice(0, folderLimits.movesPerPathMax), isHeld });
  }

  /** A hold on something inside a renamed directory is still recorded under the old name. */
  #formerPaths(path: string): string[] {
    const direct = this.pathsBeforeMoves(path);
    const all = new Set([...direct.flatMap((each) => this.pathsBeforeMoves(each)), ...direct]);
    return [...all].slice(0, folderLimits.movesPerPathMax);
  }

  /** Where the path was before it, or a directory above it, was renamed. */
  pathsBeforeMoves(path: string): string[] {
    return [...upFrom(path)].flatMap(
      (top) => this.#moves.get(top)?.from.map((from) => from + path.slice(top.length)) ?? [],
    );
  }

  #ignoredAs(path: string, isDirectory: boolean): string | undefined {
    const { rules } = this.#deps;
    return this.#formerPaths(path).find(
      (from) => rules.current.ignores(from, isDirectory) || rules.wasIgnored(from, isDirectory),
    );
  }

  #isHeld(path: string): boolean {
    return upFrom(path).some((top) => this.#moves.get(top)?.isHeld);
  }

  /** Lets the next `settle` forget the move. */
  #demote(path: string): void {
    const move = this.#moves.get(path);
    if (move?.isHeld) this.#setMove(path, { ...move, isHeld: false });
  }

  #setMove(path: string, move: Move | undefined): void {
    if (move !== undefined) this.#moves.set(path, move);
    else if (!this.#moves.delete(path)) return;
    this.#rows.setMove(path, move);
  }

  /** Forgets the inodes that two checks have missed. A scan in between finds those that moved. */
  async #checkPlaces(): Promise<void> {
    const { disk, index } = this.#deps;
    for (let after: number | undefined; ;) {
      const places = [...this.#rows.places(after).take(folderLimits.batchPaths)];
      if (places.length === 0) return;
      const { found } = await disk.inspect(places.map(([, { path }]) => path));
      index.store.transaction(() => {
        for (const [at, [ino, place]] of places.entries()) {
          const now = found[at];
          if (now === undefined || now.kind === "unknown") continue;
          if (now.kind !== "absent" && now.stat.ino === ino) continue;
          this.#rows.setPlace(ino, place.isMissing ? undefined : { ...place, isMissing: true });
          if (place.isMissing && now.kind === "absent") this.#setMove(place.path, undefined);
        }
      });
      after = places.at(-1)?.[0];
    }
  }
}

/** The path and the directories above it, without the folder's own. */
export function* upFrom(path: string): Generator<string> {
  for (let at = path; at !== ""; at = parentOf(at)) yield at;
}

function placeOf(path: string, { kind, stat, birthMs }: Present): Place {
  const isDirectory = kind === "directory";
  const mtimeMs = isDirectory || birthMs !== undefined ? undefined : stat.mtimeMs;
  return { path, isDirectory, birthMs, mtimeMs };
}

/** File systems reuse the number of a deleted inode at once. */
function isSameInode(last: Place, now: Place): boolean {
  const isAsOld = last.birthMs === undefined || last.birthMs === now.birthMs;
  return isAsOld && last.isDirectory === now.isDirectory && last.mtimeMs === now.mtimeMs;
}
