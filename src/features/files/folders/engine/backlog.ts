import type { Clock } from "../../../../core/ports.ts";
import type { Cause } from "../disk/causes.ts";
import { parentOf } from "../model/paths.ts";
import { type Problem, retryDelayMs } from "./parts.ts";
import { Timetable } from "./timetable.ts";

/** More changes than this at once are no save by a user. Their directories are urgent too. */
export const savesMax = 16;
const urgentPathsMax = 8 * savesMax;

/** The paths to examine, now or later, and those that had a problem when they last were. */
export class Backlog {
  readonly problems = new Map<string, Problem & { isIncoming?: true }>();
  /** Consecutive failures. They outlast a path's problem while its retry runs in the background. */
  readonly #failures = new Map<string, number>();
  readonly #wake: () => void;
  readonly #ready = new Set<string>();
  readonly #urgent = new Set<string>();
  readonly #later: Timetable<string>;
  readonly #retries: Timetable<string>;
  /** Being examined, and not reported again so far. */
  readonly #doubtful = new Set<string>();

  constructor(clock: Clock, wake: () => void) {
    this.#wake = wake;
    this.#later = new Timetable(clock, (path) => this.add(path));
    this.#retries = new Timetable(clock, (path) => this.add(path));
  }

  get readyCount(): number {
    return this.#ready.size;
  }

  /** Retries do not count. */
  get size(): number {
    return this.#ready.size + this.#later.size;
  }

  add(path: string, delayMs = 0): void {
    if (delayMs > 0) return this.#later.add(path, delayMs);
    this.#ready.add(path);
    this.#wake();
  }

  /** The paths that were saved last. They are examined and downloaded before all others. */
  get urgent(): ReadonlySet<string> {
    return this.#urgent;
  }

  /** Makes a path and its directories urgent, without adding them. */
  prefer(path: string): void {
    for (let at = path; at !== ""; at = parentOf(at)) {
      this.#urgent.delete(at);
      this.#urgent.add(at);
    }
    for (const oldest of this.#urgent) {
      if (this.#urgent.size <= urgentPathsMax) break;
      this.#urgent.delete(oldest);
    }
  }

  forgetUrgent(): void {
    this.#urgent.clear();
  }

  isReady(path: string): boolean {
    return this.#ready.has(path);
  }

  /** True if the path is ready, resting or being examined after a problem. Retries do not count. */
  isDue(path: string): boolean {
    return this.#ready.has(path) || this.#later.has(path) || this.#doubtful.has(path);
  }

  addParentOf(path: string): void {
    const parent = parentOf(path);
    if (parent !== "") this.add(parent);
  }

  next(max: number): string[] {
    const urgent = this.#urgent.values().filter((path) => this.#ready.has(path));
    return [...new Set([...urgent, ...this.#ready.values().take(max)])].slice(0, max);
  }

  begin(paths: readonly string[]): void {
    for (const path of paths) {
      this.#ready.delete(path);
      this.#retries.delete(path);
      if (this.#failures.has(path)) this.#doubtful.add(path);
    }
  }

  report(path: string, kind: Problem["kind"], reason: string, cause?: Cause): undefined {
    const failures = (this.#failures.get(path) ?? 0) + 1;
    this.problems.set(path, { kind, reason, cause });
    this.#failures.set(path, failures);
    this.#doubtful.delete(path);
    if (kind === "error") this.#retries.add(path, retryDelayMs(failures));
  }

  /** For a problem with another member's version, and not with what is on this disk. */
  reportIncoming(path: string, kind: Problem["kind"], reason: string, cause?: Cause): undefined {
    this.report(path, kind, reason, cause);
    this.problems.get(path)!.isIncoming = true;
  }

  retryErrors(): void {
    for (const [path, { kind }] of this.problems) if (kind === "error") this.add(path);
  }

  /** Forgets the problems that the examination did not find again. */
  finish(isBeingRead: (path: string) => boolean): void {
    for (const path of this.#doubtful) {
      this.problems.delete(path);
      // A path that is ready again may have failed in the background already.
      if (!isBeingRead(path) && !this.isReady(path)) this.#failures.delete(path);
    }
    this.#doubtful.clear();
  }

  stop(): void {
    this.#later.stop();
    this.#retries.stop();
  }
}
