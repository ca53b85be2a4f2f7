/**
 * Holds a new directory back until nothing has appeared or changed in it for a moment, since its ignore file may still be on its way, as
 * when an archive is unpacked. Files that were moved or copied there from elsewhere in the folder do not wait, or their old paths would
 * look deleted.
 */
import type { Found } from "../disk/listings.ts";
import { folderLimits } from "../limits.ts";
import { needsFirstScan } from "../model/phase.ts";
import type { Awaited } from "./awaited.ts";
import type { Backlog } from "./backlog.ts";
import { type Deletions, isDeletion } from "./deletions.ts";
import type { EngineDeps, Task } from "./parts.ts";
import { Timetable } from "./timetable.ts";
import { type Uncovered, upFrom } from "./uncovered.ts";

type NewDirectoryDeps = Pick<EngineDeps, "clock" | "index"> & {
  readonly awaited: Awaited;
  readonly backlog: Backlog;
  readonly deletions: Deletions;
  readonly uncovered: Uncovered;
};

/** Times are monotonic. */
type Hold = {
  readonly sinceMs: number;
  changedMs: number;
  /** When an audit began to wait for one of its paths. */
  awaitedMs?: number;
  readonly paths: Map<string, Task["seen"]["content"]>;
};

export class NewDirectories {
  readonly #deps: NewDirectoryDeps;
  /** By the highest new directory. */
  readonly #holds = new Map<string, Hold>();
  readonly #reviews: Timetable<string>;
  /** The paths that have waited, until their next examination. */
  readonly #released = new Set<string>();

  constructor(deps: NewDirectoryDeps) {
    this.#deps = deps;
    this.#reviews = new Timetable(deps.clock, (top) => this.#review(top));
  }

  get isWaiting(): boolean {
    return this.#holds.size > 0;
  }

  /** The files that wait, with their sizes. */
  *files(): Generator<[path: string, bytes: number]> {
    for (const { paths } of this.#holds.values())
      for (const [path, content] of paths) if (content.kind === "file") yield [path, content.size];
  }

  /** Call it for each notification. */
  onChanged(path: string): void {
    const top = this.#heldAbove(path);
    if (top !== undefined) this.#holds.get(top)!.changedMs = this.#deps.clock.monotonicMs();
  }

  /** True if the path need not be read now, since it waits already and no audit has asked for it. */
  skips(path: string, found: Found): boolean {
    if (!this.isWaiting || found.kind === "absent") return false;
    const isHeld = this.#holds.get(this.#heldAbove(path) ?? "")?.paths.has(path) === true;
    return isHeld && !this.#deps.awaited.paths.has(path);
  }

  /** For a path that is ignored. */
  forget(path: string): void {
    this.#released.delete(path);
    this.#holds.get(this.#heldAbove(path) ?? "")?.paths.delete(path);
  }

  /** Returns the tasks that need not wait. The others return to the backlog when their directory is quiet. */
  pass(tasks: readonly Task[], isRenamed: (task: Task) => boolean): Task[] {
    const passed = tasks.filter((task) => !this.#hold(task, isRenamed));
    if (!this.isWaiting) return passed;
    const deleted = new Set(
      tasks
        .filter(isDeletion)
        .flatMap(({ base }) => (base?.content.kind === "file" ? base.content.hash : [])),
    );
    for (const { paths } of deleted.size === 0 ? [] : this.#holds.values())
      for (const [path, content] of paths)
        if (content.kind === "file" && deleted.has(content.hash)) this.#release(path);
    for (const { path, step } of passed) if (step === "publish") this.#release(path);
    return passed;
  }

  stop(): void {
    this.#reviews.stop();
  }

  #hold(task: Task, isRenamed: (task: Task) => boolean): boolean {
    const { awaited, clock, index } = this.#deps;
    const { path, base, step, seen } = task;
    if (this.#released.delete(path) || step !== "publish" || base !== undefined) return false;
    if (needsFirstScan(index.meta)) return false;
    const top = this.#heldAbove(path) ?? this.#newAbove(task);
    if (top === undefined || isRenamed(task) || this.#isMoved(task)) return false;
    const nowMs = clock.monotonicMs();
    const hold = this.#holds.getOrInsert(top, { sinceMs: nowMs, changedMs: 0, paths: new Map() });
    if (!hold.paths.has(path)) hold.changedMs = nowMs;
    if (awaited.paths.has(path)) hold.awaitedMs ??= nowMs;
    hold.paths.set(path, seen.content);
    this.#reviews.add(top, dueMsOf(hold) - nowMs);
    return true;
  }

  #heldAbove(path: string): string | undefined {
    return this.isWaiting ? upFrom(path).find((each) => this.#holds.has(each)) : undefined;
  }

  /** The highest directory at or above the path that has no base. */
  #newAbove({ path, seen }: Task): string | undefined {
    let top = seen.content.kind === "directory" ? path : undefined;
    for (const above of upFrom(path).drop(1)) {
      if (this.#deps.index.base(above) !== undefined) break;
      top = above;
    }
    return top;
  }

  #isMoved({ path, seen: { content } }: Task): boolean {
    const { deletions, index, uncovered } = this.#deps;
    if (uncovered.pathsBeforeMoves(path).some((former) => index.lastAt(former))) return true;
    if (content.kind !== "file" || deletions.paths.size === 0) return false;
    const equals = index.filesWith(content.hash).take(folderLimits.batchPaths);
    return equals.some(([other]) => deletions.paths.has(other));
  }

  #review(top: string): void {
    const hold = this.#holds.get(top)!;
    const leftMs = dueMsOf(hold) - this.#deps.clock.monotonicMs();
    if (leftMs >= 1) return this.#reviews.add(top, leftMs);
    this.#holds.delete(top);
    for (const path of hold.paths.keys()) this.#resume(path);
  }

  /** Ends the wait of a path, and of the directories that it needs. */
  #release(path: string): void {
    const paths = this.#holds.get(this.#heldAbove(path) ?? "")?.paths;
    for (const each of upFrom(path)) if (paths?.delete(each)) this.#resume(each);
  }

  #resume(path: string): void {
    this.#released.add(path);
    this.#deps.backlog.add(path);
  }
}

function dueMsOf({ sinceMs, changedMs, awaitedMs }: Hold): number {
  const { awaitedQuietMs, awaitedQuietMsMax, quietMs, quietMsMax } = folderLimits;
  const dueMs = Math.min(changedMs + quietMs, sinceMs + quietMsMax);
  return awaitedMs === undefined
    ? dueMs
    : Math.min(dueMs, changedMs + awaitedQuietMs, awaitedMs + awaitedQuietMsMax);
}
