/** Finds the paths that may have changed on the disk, by notifications and by comparing directories with the index. */
import { createYielder } from "../../../../core/concurrency.ts";
import { isSameAccess, isSameFile, isSameStat } from "../disk/file-system.ts";
import type { Found } from "../disk/listings.ts";
import type { Watcher } from "../disk/watcher.ts";
import { folderLimits } from "../limits.ts";
import type { IgnoreRules } from "../model/ignore-rules.ts";
import { childOf, isReserved, ownDirectory, parentOf, pathProblem } from "../model/paths.ts";
import type { Base } from "../store/folder-index.ts";
import { type Backlog, savesMax } from "./backlog.ts";
import { MissedChanges } from "./missed-changes.ts";
import type { EngineDeps, Problem } from "./parts.ts";
import { type Comparison, directoriesPerRequest, scanDirectories } from "./scan-directories.ts";
import { Timetable } from "./timetable.ts";
import type { Uncovered } from "./uncovered.ts";

type ScannerDeps = EngineDeps & {
  readonly backlog: Backlog;
  readonly uncovered: Uncovered;
  rules(): IgnoreRules;
  /** True for a path that needs an examination even if it equals its base. */
  isInDoubt(path: string): boolean;
  /** True for a path whose deletion waits already. */
  isMissing(path: string): boolean;
  doubts(): Iterable<string>;
  /** True for a path in a new directory that returns to the backlog by itself. */
  isHeld(path: string, found: Found): boolean;
  onNotified(path: string): void;
  /** Called for a path without a base that a scan finds and no rule ignores. */
  onListed(path: string): void;
  onScanned(directory: string, changed: Comparison["children"]): void;
  wake(): void;
};

type FoundDirectory = Extract<Found, { kind: "directory" }>;

/** Includes the mode, which decides what a scan can see. */
const identityOf = ({ stat, birthMs }: FoundDirectory): string =>
  [stat.ino, birthMs, stat.access?.mode].join();

/** A burst of notifications is over after this much quiet. */
const calmMs = 1_000;
const renamedKept = 64;

export class Scanner {
  /** Why the folder is scanned each minute instead of being watched, if it is. */
  watchProblem: string | undefined;
  /** Counts the notifications of paths that were created, renamed or removed. */
  renames = 0;
  /** The paths of the last few of them. */
  readonly #renamed: string[] = [];
  readonly #deps: ScannerDeps;
  readonly #watcher: Watcher;
  readonly #missed: MissedChanges;
  /** The directories that have had a watch. */
  readonly #watched = new Set<string>();
  /** Directories to scan with all that is below them, and their spelling on the disk if it is known. */
  readonly #queue = new Map<string, string | undefined>();
  /** Paths with a notification, until they have had time to rest and then until they are looked at. */
  readonly #resting: Timetable<string>;
  readonly #notified = new Set<string>();
  /** How often each was reported as created, renamed or removed. Nothing has reported the contents of such a directory. */
  readonly #appeared = new Map<string, number>();
  /** The `identityOf` each directory that is watched, or queued for that. */
  readonly #identities = new Map<string, string>();
  /** By directory: what in it cannot have a key. */
  readonly #problems = new Map<string, [string, Problem][]>();
  /** During a full scan: the directories that `#findOrphans` has yet to check. */
  #parents: Iterator<string, void> | undefined;
  #scannedMs = 0;
  /** True if the system has dropped notifications since the last full scan. */
  #hasOverflowed = false;
  #burst = { events: 0, lastMs: 0 };
  #cancelCalm: (() => void) | undefined;

  constructor(deps: ScannerDeps) {
    this.#deps = deps;
    this.#resting = new Timetable(deps.clock, (path) => {
      this.#notified.add(path);
      deps.wake();
    });
    this.#missed = new MissedChanges(deps.clock, () => this.scanAll());
    this.#watcher = deps.openWatcher({
      onEvent: (path, isNew) => this.#onEvent(path, isNew),
      onFailure: (reason) => void (this.watchProblem = reason),
    });
  }

  get isScanning(): boolean {
    return this.#queue.size + this.#notified.size > 0 || this.#parents !== undefined;
  }

  get hasRestingPaths(): boolean {
    return this.#resting.size > 0 || this.#hasOverflowed;
  }

  get problems(): [string, Problem][] {
    return [...this.#problems.values()].flat();
  }

  /** Returns the paths that were reported since `renames` had this value, unless they are too many. */
  renamedSince(renames: number): string[] | undefined {
    const from = this.#renamed.length - (this.renames - renames);
    return from < 0 ? undefined : this.#renamed.slice(from);
  }

  scanAll(): void {
    this.#scannedMs = this.#deps.clock.monotonicMs();
    this.watchProblem = undefined;
    this.#hasOverflowed = false;
    this.#parents = this.#deps.index.parents(true);
    this.add("", "");
  }

  /** Scans a directory with all that is below it, if it exists and is not ignored. */
  scanBelow(directory: string): void {
    this.#appeared.set(directory, Infinity);
    this.#notified.add(directory);
    this.#deps.wake();
  }

  /** Call it every minute. */
  tick(): void {
    const { scanMs, unwatchedScanMs } = folderLimits;
    const ageMs = this.#deps.clock.monotonicMs() - this.#scannedMs;
    this.#watcher.check?.();
    const isBlind =
      this.watchProblem !== undefined || this.#hasOverflowed || this.#missed.areRecent;
    // going by its age alone, a scan that began just after one tick would skip the next
    const isDue = isBlind && (this.#queue.size === 0 || ageMs >= unwatchedScanMs);
    if (isDue || ageMs >= scanMs) this.scanAll();
    for (const [directory, [first]] of this.#problems) {
      if (first?.[1].kind === "error") this.add(directory, directory);
    }
  }

  /** Without `at`, the directory is gone or ignored, and only the bases below it are looked at. */
  add(directory: string, at: string | undefined): void {
    this.#queue.set(directory, at);
    this.#deps.wake();
  }

  /** Call it for each path that is examined. */
  onExamined(path: string, found: Found, base: Base | undefined, isIgnored: boolean): void {
    if (found.kind === "file" && !isIgnored && !isSameFile(base?.stat, found.stat))
      this.#missed.onChanged(found.stat);
    const isKept = !isIgnored && (found.kind === "directory" || found.kind === "unknown");
    if (isKept) return;
    this.#watcher.unwatch(path);
    this.#watched.delete(path);
    this.#identities.delete(path);
    this.#problems.delete(path);
    if (base?.content.kind === "directory") this.add(path, undefined);
  }

  /** Scans until the backlog has a batch. */
  async step(): Promise<void> {
    const { backlog, clock, rules } = this.#deps;
    const breathe = createYielder(clock);
    let doubts: Map<string, string[]> | undefined;
    await this.#lookAtNotified();
    await this.#findOrphans(breathe);
    for (let left: number = folderLimits.batchPaths; left > 0; left -= directoriesPerRequest) {
      if (backlog.readyCount >= folderLimits.batchPaths || this.#queue.size === 0) return;
      const present: { path: string }[] = [];
      for (const [directory, at] of this.#queue.entries().take(directoriesPerRequest)) {
        this.#queue.delete(directory);
        // The rules may have changed since it was queued.
        if (at === undefined || rules().ignores(directory, true))
          await this.#addChildren(directory, breathe);
        else {
          this.#watch(directory, at);
          present.push({ path: directory });
        }
      }
      if (present.length === 0) continue;
      doubts ??= await this.#doubtsByDirectory(breathe);
      const options = { rules: rules(), skips: "unsettled", doubts, mayMiss: true } as const;
      for await (const each of scanDirectories(this.#deps, present, options))
        await this.#compare(each, breathe);
    }
  }

  stop(): void {
    this.#cancelCalm?.();
    this.#missed.stop();
    this.#resting.stop();
    this.#watcher.close();
  }

  #watch(directory: string, at: string): void {
    this.#watcher.watch(directory, at);
    if (!this.#watched.has(directory)) this.#missed.onHeard();
    this.#watched.add(directory);
  }

  async #doubtsByDirectory(breathe: () => Promise<void>): Promise<Map<string, string[]>> {
    const doubts = new Map<string, string[]>();
    for (const path of this.#deps.doubts()) {
      doubts.getOrInsert(parentOf(path), []).push(path);
      await breathe();
    }
    return doubts;
  }

  /** A file can get a base before its directory does. If the directory is removed meanwhile, no scan leads to that file. */
  async #findOrphans(breathe: () => Promise<void>): Promise<void> {
    const { index, isMissing } = this.#deps;
    for (let left: number = folderLimits.batchPaths; left > 0 && this.#parents; left--) {
      const { done, value: parent } = this.#parents.next();
      if (done === true) this.#parents = undefined;
      else if (
        isMissing(parent) ||
        (parent !== "" && index.base(parent)?.content.kind !== "directory")
      )
        await this.#addChildren(parent, breathe);
    }
  }

  /** Leaves out the deletions that wait, or a removed tree would be examined again for each of its levels. */
  async #addChildren(directory: string, breathe: () => Promise<void>): Promise<void> {
    const { backlog, index, isMissing, rules } = this.#deps;
    for (const [path, { content }] of await index.readChildren(directory, breathe)) {
      if (!isMissing(path) || rules().ignores(path, content.kind === "directory"))
        backlog.add(path);
      await breathe();
    }
  }

  /** Most notifications are about the engine's own changes, which this drops cheaply. */
  async #lookAtNotified(): Promise<void> {
    const { backlog, disk, index, rules } = this.#deps;
    const paths = [...this.#notified.values().take(folderLimits.batchPaths)];
    if (paths.length === 0) return;
    const appearances = paths.map((path) => this.#appeared.get(path) ?? 0);
    for (const path of paths) {
      this.#notified.delete(path);
      this.#appeared.delete(path);
    }
    for (const [at, found] of (await disk.inspect(paths)).found.entries()) {
      const path = paths[at]!;
      this.#check(path, found, index.base(path));
      // a scan reports a directory that has become a data directory
      const dataDir = found.kind === "unknown" ? found.dataDir : undefined;
      if (dataDir && !rules().ignores(dataDir, true)) this.add(dataDir, dataDir);
      if (found.kind !== "directory") this.#identities.delete(path);
      else if (this.#needsScan(path, found, appearances[at]!)) {
        this.#deps.uncovered.note(path, found, false);
        this.#identities.set(path, identityOf(found));
        this.add(path, found.at);
      }
    }
    const changed = paths.filter((path) => backlog.isReady(path));
    if (changed.length <= savesMax) for (const path of changed) backlog.prefer(path);
  }

  /** Node reports `touch` on a directory as one rename. A directory that has left and returned has two. */
  #needsScan(path: string, found: FoundDirectory, appearances: number): boolean {
    const isTouched = appearances === 1 && this.#identities.get(path) === identityOf(found);
    const isNew = appearances > 0 && !isTouched;
    return (isNew || this.#problems.has(path)) && !this.#deps.rules().ignores(path, true);
  }

  #check(path: string, found: Found, base: Base | undefined): void {
    const { backlog, index, isInDoubt } = this.#deps;
    if (this.#deps.isHeld(path, found)) return;
    if (isInDoubt(path) || !equalsBase(found, base)) return backlog.add(path);
    // a path that comes back gets the access that it last had
    if ("stat" in found && !isSameAccess(found.stat.access, base!.stat!.access))
      index.setBase(path, { ...base!, stat: found.stat });
  }

  async #compare(
    { directory, bases, children, twins, skipped, problem, cause }: Comparison,
    breathe: () => Promise<void>,
  ): Promise<void> {
    const { backlog, disk, rules } = this.#deps;
    if (problem !== undefined) {
      this.#problems.set(directory, [[directory, { kind: "error", reason: problem, cause }]]);
      return this.#deps.wake(); // the next pass notices if the whole disk is gone
    }
    this.#deps.onScanned(directory, children);
    const impossible = twins.map((name) => [childOf(directory, name), twinReason] as const);
    for (const [path, found] of children) {
      await breathe();
      const base = bases.get(path);
      const isDirectory = found.kind === "directory";
      const isIgnored = rules().ignores(path, isDirectory);
      const reason =
        isIgnored || base !== undefined ? undefined : pathProblem(path, disk.isWindows);
      if (reason !== undefined) impossible.push([path, reason]);
      if (isIgnored || isDirectory) this.#deps.uncovered.note(path, found, isIgnored);
      if (isIgnored || reason !== undefined) continue;
      if (base === undefined) this.#deps.onListed(path);
      bases.delete(path);
      this.#check(path, found, base);
      if (!isDirectory) continue;
      this.#identities.set(path, identityOf(found));
      this.#queue.set(path, found.at);
    }
    for (const path of bases.keys()) backlog.add(path);
    // a deleted directory may have stayed for files that are gone now
    if (children.length + skipped === 0 && directory !== "") backlog.add(directory);
    if (impossible.length === 0) return void this.#problems.delete(directory);
    this.#problems.set(
      directory,
      impossible.map(([path, reason]) => [path, { kind: "impossible", reason }]),
    );
  }

  #onEvent(path: string, isNew: boolean): void {
    const { disk } = this.#deps;
    this.#countEvent();
    if (path === ownDirectory) this.#deps.wake(); // each pass checks the marker
    if (isReserved(path)) return;
    this.#missed.onHeard();
    if (path === "") {
      this.#hasOverflowed = true;
      return this.#scanWhenCalm();
    }
    this.#deps.onNotified(path);
    const parent = parentOf(path);
    const isImpossible = pathProblem(path, disk.isWindows) !== undefined;
    if (isImpossible || this.#problems.has(parent)) this.add(parent, parent);
    if (isImpossible) return;
    if (isNew) {
      this.renames++;
      if (this.#renamed.push(path) > renamedKept) this.#renamed.shift();
      this.#appeared.set(path, (this.#appeared.get(path) ?? 0) + 1);
    }
    this.#resting.add(path, folderLimits.restMs);
  }

  #countEvent(): void {
    const { clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const events = nowMs - this.#burst.lastMs > calmMs ? 1 : this.#burst.events + 1;
    this.#burst = { events, lastMs: nowMs };
    if (events === folderLimits.burstEvents) this.#scanWhenCalm();
  }

  #scanWhenCalm(): void {
    const { clock } = this.#deps;
    this.#cancelCalm?.();
    this.#cancelCalm = clock.after(calmMs, () => {
      if (clock.monotonicMs() - this.#burst.lastMs < calmMs) this.#scanWhenCalm();
      else this.scanAll();
    });
  }
}

/** By its stat data alone. */
export function equalsBase(found: Found, base: Base | undefined): boolean {
  const isUnseen = found.kind === "absent" || (found.kind === "unknown" && found.isInherited);
  if (isUnseen) return base === undefined;
  if (base?.stat === undefined || base.isRacy || base.content.kind !== found.kind) return false;
  return found.kind === "directory" || isSameStat(base.stat, found.stat);
}

export const twinReason: string = "another name in its directory differs only in its Unicode form";
