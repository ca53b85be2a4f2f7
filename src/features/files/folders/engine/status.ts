/** The read-only side of an engine, for commands, health checks and audits. */
import type { CoterieError } from "../../../../core/errors.ts";
import type { IgnoreRules } from "../model/ignore-rules.ts";
import { ignoreFile } from "../model/paths.ts";
import type { Mistake } from "../model/pattern-mistakes.ts";
import { failureOf, type Phase } from "../model/phase.ts";
import type { Parts } from "./assemble.ts";
import type { Problem } from "./parts.ts";
import { isQuiet } from "./pass.ts";

export type Progress = {
  readonly phase: "scanning" | "syncing" | "idle";
  /** Paths to examine, and files to download. */
  readonly pending: number;
  readonly downloads: number;
  readonly downloadBytes: number;
  readonly hashBytes: number;
  readonly heldDeletions: number;
};

const lateWrite: Problem = {
  kind: "waiting",
  reason: "it may have been written to after it was replaced, and cannot be moved back yet",
  cause: "lateWrite",
};

export abstract class EngineStatus {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  abstract get phase(): Phase;

  /** True while a pass is running or due. */
  abstract get isBusy(): boolean;

  /** Why nothing is synchronized now, if so. */
  get failure(): CoterieError | undefined {
    return failureOf(this.phase);
  }

  get progress(): Progress {
    const { backlog, deletions, downloads, observer, scanner } = this.#parts;
    const isScanning = scanner.isScanning || observer.bytesLeft > 0;
    const isSyncing = this.isBusy || !isQuiet(this.#parts);
    const activity = isScanning ? "scanning" : isSyncing ? "syncing" : "idle";
    return {
      phase: this.#rulesProblem === undefined ? activity : "idle",
      pending: backlog.size,
      downloads: downloads.size,
      downloadBytes: downloads.bytesLeft,
      hashBytes: observer.bytesLeft,
      heldDeletions: deletions.heldFiles,
    };
  }

  /** @internal True while changes on the disk or by other members wait for their turn. */
  get hasUnexamined(): boolean {
    const { backlog, feed, scanner } = this.#parts;
    if (this.#rulesProblem !== undefined) return false;
    return scanner.isScanning || backlog.readyCount > 0 || feed.isBehind;
  }

  /** True while the ignore file is refused or cannot be read. */
  get isStuck(): boolean {
    return this.#rulesProblem?.kind === "error";
  }

  get watchProblem(): string | undefined {
    return this.#parts.scanner.watchProblem;
  }

  /** Paths whose deletion is not published, and those that a reader has changed. */
  get missing(): Set<string> {
    const { backlog, deletions } = this.#parts;
    const local = backlog.problems.entries().filter(([, { kind }]) => kind === "local");
    return new Set([...deletions.paths, ...local.map(([path]) => path)]);
  }

  get rules(): IgnoreRules {
    return this.#parts.rules.current;
  }

  /** See `Rules.mistakes`. */
  patternMistakes(root: string): readonly Mistake[] {
    return this.#parts.rules.mistakes(root);
  }

  get renames(): number {
    return this.#parts.scanner.renames;
  }

  /** See `Scanner.renamedSince`. */
  renamedSince(renames: number): string[] | undefined {
    return this.#parts.scanner.renamedSince(renames);
  }

  /** Those whose deletion waits for `confirm`. */
  get heldPaths(): ReadonlySet<string> {
    const { deletions } = this.#parts;
    return deletions.heldFiles > 0 ? deletions.paths : new Set();
  }

  get holdsTruncations(): boolean {
    return this.#parts.deletions.hasTruncations;
  }

  /** The paths where the disk may not have the base, or cannot get the winner. */
  get doubts(): Set<string> {
    const { backlog, deletions, index, scanner } = this.#parts;
    return new Set([
      ...index.rot.distrusted,
      ...deletions.paths,
      ...backlog.problems.keys(),
      ...scanner.problems.map(([path]) => path),
    ]);
  }

  /** The problems that keep something on this disk from being published. */
  *unsent(): Generator<[string, Problem]> {
    const { backlog, scanner } = this.#parts;
    yield* scanner.problems;
    yield* this.#stranded();
    yield* backlog.problems.entries().filter(([, { isIncoming }]) => !isIncoming);
  }

  /** See `Observer.unread`. Includes the files of new directories that are not quiet yet. */
  *unread(): Iterable<[path: string, bytes: number]> {
    yield* this.#parts.observer.unread();
    yield* this.#parts.newDirectories.files();
  }

  /** @internal */
  isDamaged(path: string): boolean {
    return this.#parts.index.rot.all.has(path);
  }

  /** @internal True while a damaged file's repair has neither ended nor failed. */
  isRepairing(path: string): boolean {
    const { backlog, downloads, observer } = this.#parts;
    if (observer.isReading(path) || backlog.isDue(path)) return true;
    return downloads.isPending(path);
  }

  isAwaited(path: string): boolean {
    return this.#parts.awaited.paths.has(path);
  }

  /** True if the path only waits for its turn. */
  isQueued(path: string): boolean {
    return this.phase.name !== "awaiting-rules" && this.#parts.backlog.isReady(path);
  }

  /** True while the path is being hashed or downloaded. */
  isWorkingOn(path: string): boolean {
    const { downloads, observer } = this.#parts;
    return (
      observer.isReading(path) || (downloads.isBusy && downloads.doneBytesOf(path) !== undefined)
    );
  }

  downloadedBytes(path: string): number {
    return this.#parts.downloads.doneBytesOf(path) ?? 0;
  }

  *problems(): Generator<[string, Problem]> {
    const { backlog, downloads, index, scanner } = this.#parts;
    yield* scanner.problems;
    yield* this.#stranded();
    yield* backlog.problems;
    // Damage says more than the wait for a copy that repairs it.
    yield* downloads
      .problems()
      .filter(([path, { kind }]) => kind === "error" || !index.rot.all.has(path));
  }

  problemOf(path: string): Problem | undefined {
    return this.#parts.downloads.problemOf(path) ?? this.#parts.backlog.problems.get(path);
  }

  isIgnored(path: string): boolean {
    const isDirectory = this.#parts.index.base(path)?.content.kind !== "file";
    return this.#parts.rules.current.ignores(path, isDirectory);
  }

  *#stranded(): Generator<[string, Problem]> {
    for (const file of this.#parts.history.stranded) yield [file, lateWrite];
  }

  /** The problem of the ignore file that the whole folder waits for, if any. */
  get #rulesProblem(): Problem | undefined {
    return this.phase.name === "awaiting-rules" ? this.problemOf(ignoreFile) : undefined;
  }
}
