/**
 * Keeps a directory and its namespace the same. One loop makes all decisions and all changes of the user's files; only hashing large
 * files and downloading run beside it. Design and invariants: docs/internals/folders.md.
 */
import { type CoterieError, toCoterieError } from "../../../core/errors.ts";
import { folderLimits } from "../limits.ts";
import { absent, hasSameBytes } from "../model/content.ts";
import { type IgnoreRules, isIgnoreFile } from "../model/ignore-rules.ts";
import { ignoreFile, ownDirectory } from "../model/paths.ts";
import { joinVectors } from "../model/vector.ts";
import type { ConfirmQuery } from "../schema.ts";
import type { BaseChange } from "../store/folder-index.ts";
import { liveVersions } from "../store/versions.ts";
import { Applier } from "./applier.ts";
import { Awaited, type Wait } from "./awaited.ts";
import { Backlog } from "./backlog.ts";
import { Deletions } from "./deletions.ts";
import { Downloads } from "./downloads.ts";
import { Examiner } from "./examiner.ts";
import { Feed } from "./feed.ts";
import { History } from "./history.ts";
import { Journal } from "./journal.ts";
import { LiveCache } from "./live-cache.ts";
import { Marker, UnknownDirectory } from "./marker.ts";
import { Observer } from "./observer.ts";
import { baseFor } from "./operations.ts";
import { type EngineDeps, type Problem, retryDelayMs } from "./parts.ts";
import { Publisher } from "./publisher.ts";
import { type JoinCause, replayJournal } from "./replay.ts";
import { Restores } from "./restores.ts";
import { RuleFiles } from "./rule-files.ts";
import { Rules } from "./rules.ts";
import { Scanner } from "./scanner.ts";
import { EntriesMissing, Shelf } from "./shelf.ts";

export type Progress = {
  readonly phase: "scanning" | "syncing" | "idle";
  /** Paths to examine, and files to download. */
  readonly pending: number;
  readonly downloads: number;
  readonly downloadBytes: number;
  readonly hashBytes: number;
  readonly heldDeletions: number;
};

const tickMs = 60_000;
/** A disk that is mounted again is noticed within this time. */
const remountMs = 5_000;

export class Engine {
  /** Why nothing is synchronized now, if so. */
  failure: CoterieError | undefined;
  readonly restores: Restores;
  readonly #deps: EngineDeps;
  readonly #stopped = new AbortController();
  readonly #opened = Promise.withResolvers<void>();
  readonly #parts;
  #feed: Feed;
  /** The rules by which the last full scan began. */
  #scannedBy: IgnoreRules;
  /** Requests of the user, which run between two passes. */
  readonly #requests: (() => Promise<void>)[] = [];
  #isOpen = false;
  /** Set until a join has succeeded. */
  #joinCause: JoinCause | undefined;
  #isWoken = false;
  #isWorking = true;
  #awaitsRules = false;
  #resume: (() => void) | undefined;
  #cancelTick: (() => void) | undefined;
  readonly #running: Promise<void>;

  /** With `joins`, it starts over with whatever the directory has. */
  constructor(deps: EngineDeps, joins = false) {
    this.#deps = deps;
    const wake = (): void => this.#wake();
    const backlog = new Backlog(deps.clock, wake);
    const rules = new Rules(deps);
    const awaited = new Awaited(deps.index);
    const observer = new Observer({ ...deps, awaited }, backlog, this.#stopped.signal);
    const deletions = new Deletions(deps, backlog, wake);
    const isInDoubt = (path: string): boolean =>
      deletions.paths.has(path) || backlog.problems.has(path);
    const shared = {
      ...deps,
      awaited,
      backlog,
      observer,
      ruleFiles: new RuleFiles({ ...deps, backlog, observer, rules }),
      marker: new Marker(deps),
      liveCache: new LiveCache(deps.state),
      journal: new Journal(deps),
      restores: (this.restores = new Restores(backlog)),
      deletions,
      downloads: new Downloads(deps, backlog, wake),
      history: new History({ ...deps, backlog, observer, wake }),
      scanner: new Scanner({ ...deps, backlog, rules: () => rules.current, isInDoubt, wake }),
    };
    const applier = new Applier({ ...shared, beforeNewRules: (task) => rules.beforeChange(task) });
    const shelf = new Shelf({ ...shared, rules });
    const examiner = new Examiner({
      ...shared,
      applier,
      rules,
      shelf,
      publisher: new Publisher(shared),
    });
    this.#parts = { ...shared, applier, examiner, rules, shelf };
    this.#feed = new Feed(shared, backlog);
    this.#scannedBy = rules.current;
    this.#tick();
    this.#joinCause = joins ? "joined" : undefined;
    this.#running = this.#run();
  }

  get progress(): Progress {
    const { backlog, deletions, downloads, observer, scanner } = this.#parts;
    const isScanning = scanner.isScanning || observer.bytesLeft > 0;
    const isSyncing = this.isBusy || !this.#isQuiet;
    const isStuck = this.#awaitsRules && this.problemOf(ignoreFile) !== undefined;
    return {
      phase: isStuck ? "idle" : isScanning ? "scanning" : isSyncing ? "syncing" : "idle",
      pending: backlog.size,
      downloads: downloads.size,
      downloadBytes: downloads.bytesLeft,
      hashBytes: observer.bytesLeft,
      heldDeletions: deletions.heldFiles,
    };
  }

  /** True while the ignore file is refused or cannot be read. */
  get isStuck(): boolean {
    return this.#awaitsRules && this.problemOf(ignoreFile)?.kind === "error";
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

  /** Resolves after the first pass, even one that fails. */
  get opened(): Promise<void> {
    return this.#opened.promise;
  }

  get isBusy(): boolean {
    return this.#isWorking || this.#isWoken;
  }

  get rules(): IgnoreRules {
    return this.#parts.rules.current;
  }

  get renames(): number {
    return this.#parts.scanner.renames;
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
    const { backlog, deletions, scanner } = this.#parts;
    return new Set([
      ...deletions.paths,
      ...backlog.problems.keys(),
      ...scanner.problems.map(([path]) => path),
    ]);
  }

  /** The problems that keep something on this disk from being published. */
  *unsent(): Generator<[string, Problem]> {
    const { backlog, scanner } = this.#parts;
    yield* scanner.problems;
    yield* backlog.problems.entries().filter(([, { isIncoming }]) => !isIncoming);
  }

  /** See `Observer.unread`. */
  unread(): Iterable<[path: string, bytes: number]> {
    return this.#parts.observer.unread();
  }

  /** Examines a path that has changed, without waiting long for it to rest. */
  expedite(path: string): Wait {
    this.#parts.backlog.add(path);
    return this.#parts.awaited.add(path);
  }

  hurryDeletions(): void {
    this.#parts.deletions.hurry();
  }

  isAwaited(path: string): boolean {
    return this.#parts.awaited.paths.has(path);
  }

  /** True if the path only waits for its turn. */
  isQueued(path: string): boolean {
    return !this.#awaitsRules && this.#parts.backlog.isReady(path);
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
    const { backlog, downloads, scanner } = this.#parts;
    yield* scanner.problems;
    yield* backlog.problems;
    yield* downloads.problems();
  }

  problemOf(path: string): Problem | undefined {
    return this.#parts.downloads.problemOf(path) ?? this.#parts.backlog.problems.get(path);
  }

  isIgnored(path: string): boolean {
    const isDirectory = this.#deps.index.base(path)?.content.kind !== "file";
    return this.#parts.rules.current.ignores(path, isDirectory);
  }

  /** Call it when other members may have content that was missing. */
  onNewSources(): void {
    this.#parts.downloads.retryAll();
  }

  /** Also retries what has failed. */
  rescan(): void {
    const { backlog, downloads, scanner } = this.#parts;
    scanner.scanAll();
    downloads.retryAll();
    for (const path of backlog.problems.keys()) backlog.add(path);
    this.#resume?.();
  }

  /** Agrees to what waits for the user: to everything, unless there are `answers`. */
  confirm(answers: ConfirmQuery = {}): Promise<void> {
    const { deletions, rules, shelf } = this.#parts;
    const agrees = (question: keyof ConfirmQuery): boolean =>
      answers[question] ?? Object.keys(answers).length === 0;
    return this.#request(async () => {
      if (this.failure instanceof UnknownDirectory) {
        if (!agrees("rejoin")) throw this.failure;
        return this.failure instanceof EntriesMissing ? shelf.stopWaiting() : this.#join();
      }
      if (answers.rejoin === true) {
        shelf.stopWaiting();
        this.rescan();
      }
      if (agrees("deletions")) deletions.confirm();
      if (agrees("unignored")) rules.forgetFormer();
      return this.#retryUnconfirmed();
    });
  }

  /** Makes what is on the disk overwrite all live versions, even those that this node never had. */
  keep(path: string): Promise<void> {
    const { backlog, deletions, index, state } = this.#parts;
    return this.#request(async () => {
      const [base, live] = [index.base(path), liveVersions(state, path)];
      const vector = joinVectors([...live, ...(base ? [base] : [])].map((each) => each.vector));
      index.setBase(path, { ...(base ?? baseFor(this.#deps, absent, [])), vector });
      index.shelf.set(path, undefined);
      deletions.release(path);
      backlog.add(path);
    });
  }

  /** Resolves after a pass that began after the call, or when the engine stops. */
  async afterPass(): Promise<void> {
    // a request runs just before a pass
    for (let left = 2; left > 0; left--)
      await Promise.allSettled([this.#request(() => Promise.resolve())]);
  }

  /** See `Journal.saveAll`. */
  saveJournal(): Promise<void> {
    return this.#request(() => this.#parts.journal.saveAll());
  }

  async stop(): Promise<void> {
    const { backlog, deletions, downloads, history, scanner } = this.#parts;
    this.#stopped.abort(toCoterieError(new Error("the folder has stopped")));
    this.#cancelTick?.();
    this.#wake();
    await Promise.all([this.#running, downloads.stop()]);
    for (const part of [backlog, deletions, history, scanner]) part.stop();
  }

  get #isQuiet(): boolean {
    const { backlog, deletions, downloads, scanner } = this.#parts;
    return (
      backlog.size === 0 && !deletions.isWaiting && !downloads.isBusy && !scanner.hasRestingPaths
    );
  }

  #retryUnconfirmed(): void {
    const { backlog } = this.#parts;
    for (const [path, { kind }] of backlog.problems) if (kind === "unconfirmed") backlog.add(path);
  }

  #request(work: () => Promise<void>): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const { signal } = this.#stopped;
    if (signal.aborted) return Promise.reject(signal.reason);
    this.#requests.push(() =>
      (signal.aborted ? Promise.reject(signal.reason) : work()).then(resolve, reject),
    );
    this.#wake();
    return promise;
  }

  #wake(): void {
    this.#isWoken = true;
    const isResting = this.failure !== undefined && this.#requests.length === 0;
    if (!isResting || this.#stopped.signal.aborted) this.#resume?.();
  }

  /** After sleep the wall clock is ahead of the monotonic one, and notifications may have been lost. */
  #tick(): void {
    const { clock } = this.#deps;
    const epochMs = clock.wallMs() - clock.monotonicMs();
    this.#cancelTick = clock.after(tickMs, () => {
      const { scanner } = this.#parts;
      if (Math.abs(clock.wallMs() - clock.monotonicMs() - epochMs) > tickMs) scanner.scanAll();
      scanner.tick();
      if (this.#parts.history.isDue) this.#wake();
      this.#tick();
    });
  }

  async #run(): Promise<void> {
    const { clock, index, node } = this.#deps;
    const subscriptions = [
      node.onChange(() => this.#wake()),
      index.onBase((change) => this.#onBase(change)),
    ];
    let failures = 0;
    while (!this.#stopped.signal.aborted) {
      [this.#isWoken, this.#isWorking] = [false, true];
      try {
        for (const request of this.#requests.splice(0)) await request();
        if (this.#joinCause !== undefined) await this.#join();
        await this.#pass();
        [this.failure, failures] = [undefined, 0];
      } catch (error) {
        this.#fail(toCoterieError(error));
        failures++;
      }
      this.#opened.resolve();
      await clock.sleep(0);
      const hasWork = this.#requests.length > 0 || (this.#isWoken && failures === 0);
      if (hasWork || this.#stopped.signal.aborted) continue;
      this.#isWorking = false;
      await this.#rest(failures);
    }
    await this.#parts.journal.stop(this.#isOpen);
    for (const unsubscribe of subscriptions) unsubscribe();
    for (const request of this.#requests.splice(0)) await request();
  }

  #onBase(change: BaseChange): void {
    const { backlog, journal, rules } = this.#parts;
    rules.onBase(change);
    journal.onBase(change);
    // the scanner drops notifications of what has arrived, but its rules have yet to be read
    if (change.path !== ignoreFile && isIgnoreFile(change.path)) backlog.add(change.path);
  }

  #rest(failures: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const delayMs = this.failure instanceof UnknownDirectory ? remountMs : retryDelayMs(failures);
    const cancel = failures === 0 ? undefined : this.#deps.clock.after(delayMs, resolve);
    this.#resume = resolve;
    return promise.finally(cancel);
  }

  /** The paths of the interrupted pass are found again by the scan and the feed. */
  #fail(error: CoterieError): void {
    const isNews = error.message !== this.failure?.message && !this.#stopped.signal.aborted;
    if (isNews)
      this.#deps.log.warn("a folder is not being synchronized", { reason: error.message });
    this.failure = error;
    this.#isOpen = false;
    if (isNews) this.#deps.onFailure?.();
  }

  async #join(): Promise<void> {
    const { marker, rules } = this.#parts;
    await marker.join(this.#joinCause === "rollback", () =>
      replayJournal({ ...this.#parts, cause: this.#joinCause ?? "joined" }),
    );
    this.#deps.onJoined();
    rules.reload();
    [this.failure, this.#isOpen, this.#joinCause] = [undefined, false, undefined];
  }

  async #open(): Promise<void> {
    const {
      applier,
      backlog,
      disk,
      index,
      journal,
      log,
      marker,
      observer,
      ruleFiles,
      scanner,
      shelf,
    } = this.#parts;
    marker.verify(await disk.markers());
    if (!(await journal.open())) {
      log.warn("this node's data is older than the folder's directory; joining it again");
      this.#joinCause = "rollback";
      await this.#join();
    }
    if (index.meta!.isJoining) await shelf.awaitEntries(this.#stopped.signal);
    await this.#probeCase();
    for (const path of ruleFiles.paths) backlog.add(path);
    observer.hasModes = await disk.hasModes(marker.name);
    await applier.recover();
    this.#feed = new Feed(this.#parts, backlog);
    scanner.scanAll();
    this.#isOpen = true;
  }

  /** As in git, ignore rules disregard case if the disk does. */
  async #probeCase(): Promise<void> {
    const { disk, index, marker } = this.#parts;
    const {
      found: [found],
      markers,
    } = await disk.inspect([`${ownDirectory}/ID-${marker.name}`]);
    marker.verify(markers);
    if (found?.kind === "unknown") throw new Error(`${ownDirectory}: ${found.reason}`);
    const foldsCase = found?.kind === "file";
    if (foldsCase !== (index.meta!.foldsCase ?? false)) index.update({ foldsCase });
  }

  #followRules(): void {
    const { rules, scanner } = this.#parts;
    if (rules.current === this.#scannedBy) return;
    this.#scannedBy = rules.current;
    this.#feed.rewind();
    scanner.scanAll();
    this.#retryUnconfirmed();
  }

  async #pass(): Promise<void> {
    const { backlog, deletions, downloads, examiner, history, observer, scanner } = this.#parts;
    if (!this.#isOpen) await this.#open();
    this.#awaitsRules = !(await this.#settleRules());
    if (this.#awaitsRules) return this.#parts.journal.save(() => this.#wake());
    this.#feed.step();
    await scanner.step();
    const paths = backlog.next(folderLimits.batchPaths).filter((path) => path !== ignoreFile);
    if (paths.length > 0) await examiner.examine(paths);
    this.#followRules();
    downloads.start();
    await history.maintain();
    if (backlog.readyCount > 0 || scanner.isScanning || this.#feed.isBehind) return this.#wake();
    await deletions.review();
    await this.#parts.journal.save(() => this.#wake());
    if (observer.bytesLeft === 0) await this.#onCaughtUp();
  }

  /** Returns false while the ignore file may be about to change, since nothing must be sent by outdated rules. */
  async #settleRules(): Promise<boolean> {
    const { backlog, deletions, examiner, index, mayWrite, rules } = this.#parts;
    const [task] = await examiner.examine([ignoreFile]);
    rules.reload();
    this.#followRules();
    if (task === undefined) return false;
    const [{ content }, base] = [task.seen, index.base(ignoreFile)];
    const problem = rules.problemOf(task.seen);
    if (problem !== undefined) {
      backlog.report(ignoreFile, "error", `nothing is synchronized, since it ${problem}`);
      return false;
    }
    if (task.step === "withhold") return true;
    if (rules.current.problem !== undefined) {
      // the refused file is gone, but until its deletion has rested, an editor may be saving it
      await deletions.review();
      return false;
    }
    if (content.kind !== "deleted") {
      return !mayWrite || (base?.stat !== undefined && hasSameBytes(base.content, content));
    }
    return !(index.meta!.isJoining && task.winner.kind === "file" && base === undefined);
  }

  async #onCaughtUp(): Promise<void> {
    const { backlog, deletions, downloads, index, rules } = this.#parts;
    if (index.meta!.isJoining) index.update({ isJoining: false });
    if (!this.#isQuiet) return;
    this.#parts.liveCache.clear();
    const kinds = new Set(backlog.problems.values().map(({ kind }) => kind));
    if (!kinds.has("unconfirmed") && deletions.heldFiles === 0) rules.forgetFormer();
    kinds.delete("local");
    if (kinds.size === 0 && downloads.size === 0) this.#feed.save();
    await downloads.sweep();
  }
}
