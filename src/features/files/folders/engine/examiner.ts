/** Examines a batch of paths: looks at the disk, asks the planner, and takes the steps. */
import { createYielder } from "../../../../core/concurrency.ts";
import { isSameStat } from "../disk/file-system.ts";
import type { Found } from "../disk/listings.ts";
import { absent, hasSameBytes, isSameContent } from "../model/content.ts";
import { isGitignore, isIgnoreFile } from "../model/ignore-rules.ts";
import { ignoreFile, isReserved, parentOf, pathProblem } from "../model/paths.ts";
import { expectsOldCopies } from "../model/phase.ts";
import { contendersOf, plan, winnerOf } from "../model/planner.ts";
import { covers, joinVectors } from "../model/vector.ts";
import { sparedReason } from "../model/withdrawal.ts";
import type { Base } from "../store/folder-index.ts";
import { liveFiles, liveVersions, withCollectedDeletion } from "../store/versions.ts";
import type { Applier } from "./applier.ts";
import type { Awaited } from "./awaited.ts";
import { heldByDatabases } from "./databases.ts";
import { isDeletion } from "./deletions.ts";
import type { LiveCache } from "./live-cache.ts";
import type { Marker } from "./marker.ts";
import type { NewDirectories } from "./new-directories.ts";
import type { Sighting } from "./observer.ts";
import { baseFor, type OperationDeps, ownsSeen } from "./operations.ts";
import type { Seen, Task } from "./parts.ts";
import type { Publisher } from "./publisher.ts";
import type { Restores } from "./restores.ts";
import { asIntact, judgeRot, withRepair } from "./rot.ts";
import type { RuleFiles } from "./rule-files.ts";
import type { Rules } from "./rules.ts";
import { type Scanner, twinReason } from "./scanner.ts";
import type { SentFiles } from "./sent-files.ts";
import type { Shelf } from "./shelf.ts";
import { type Uncovered, upFrom } from "./uncovered.ts";
import type { Withdrawals } from "./withdrawals.ts";

type ExaminerDeps = OperationDeps & {
  readonly applier: Applier;
  readonly awaited: Awaited;
  readonly liveCache: LiveCache;
  readonly marker: Marker;
  readonly newDirectories: NewDirectories;
  readonly publisher: Publisher;
  readonly restores: Restores;
  readonly ruleFiles: RuleFiles;
  readonly rules: Rules;
  readonly scanner: Scanner;
  readonly sentFiles: SentFiles;
  readonly shelf: Shelf;
  readonly uncovered: Uncovered;
  readonly withdrawals: Withdrawals;
};

const readersEdit = "it was changed here, and this node only receives";
const noLongerIgnored = "it was ignored until an ignore file changed";
const directoryInWay = "an ignored directory has its name here; rename that directory, or the file";
const entryMissing =
  "an unreachable writer may have deleted it; `coterie folder confirm --rejoin` sends it anyway";

export class Examiner {
  readonly #deps: ExaminerDeps;

  constructor(deps: ExaminerDeps) {
    this.#deps = deps;
  }

  /** Returns the tasks of the paths whose content is known. */
  async examine(paths: readonly string[]): Promise<Task[]> {
    const { applier, awaited, backlog, deletions, downloads, observer, publisher } = this.#deps;
    const onExamined = awaited.begin(paths);
    const decided = await this.#decide(paths.toSorted());
    publisher.noteVanished(decided);
    const isRenamed = (task: Task): boolean => publisher.formerPath(task) !== undefined;
    const tasks = this.#deps.newDirectories.pass(decided, isRenamed);
    const withStep = (...steps: Task["step"][]): Task[] =>
      tasks.filter(({ step }) => steps.includes(step));
    const edits = await this.#withRenames(withStep("publish"), tasks);
    for (const { path } of withStep("withhold")) backlog.report(path, "local", readersEdit);
    await this.#adopt(withStep("adopt"));
    await publisher.publish(edits);
    await applier.apply(await this.#withRenameSources(withStep("apply", "resolve"), paths));
    await this.#deps.withdrawals.apply();
    backlog.finish((path) => observer.isReading(path));
    onExamined(tasks);
    for (const { path } of edits.filter(
      (task) => deletions.guards(task) && awaited.paths.has(task.path),
    )) {
      // the old path of a rename was published without being in this batch
      if (!paths.includes(path)) backlog.add(path);
      else deletions.hurry();
    }
    downloads.start();
    return tasks;
  }

  /** Puts the deletion of a renamed file next to its new path, so that they share a batch and others rename it too. */
  async #withRenames(edits: readonly Task[], all: readonly Task[]): Promise<Task[]> {
    const { deletions, publisher } = this.#deps;
    const renames = edits.flatMap((task) => {
      const from = publisher.formerPath(task);
      return from === undefined || this.#hasExceptions(from) ? [] : [{ task, from }];
    });
    const known = new Map(all.map((task) => [task.path, task]));
    const others = new Set(renames.map(({ from }) => from).filter((from) => !known.has(from)));
    const added = others.size === 0 ? [] : await this.#decide([...others]);
    publisher.noteVanished(added);
    for (const task of added) {
      known.set(task.path, task);
      if (!isDeletion(task)) this.#deps.backlog.add(task.path);
    }
    const pairs = renames.flatMap(({ task, from }) => {
      const deletion = known.get(from);
      if (deletion === undefined || !isDeletion(deletion)) return [];
      deletions.release(from);
      return [task, deletion];
    });
    return [...new Set([...pairs, ...edits])];
  }

  /** Such an ignore file must outlast the files that it includes, or other members would ignore their renames. */
  #hasExceptions(path: string): boolean {
    if (!isGitignore(path) && !isIgnoreFile(path)) return false;
    const row = this.#deps.index.ruleFiles().find(([each]) => each === path);
    return row?.[1].text.includes("!") === true;
  }

  /** Adds the old paths of received renames that the end of the batch has cut off. Those files would be copied, and go to history. */
  async #withRenameSources(tasks: Task[], batch: readonly string[]): Promise<Task[]> {
    const { backlog, index, state } = this.#deps;
    const sources = tasks.flatMap(({ base, live, winner }) => {
      const from = live[0]?.formerPaths?.[0];
      if (from === undefined || base !== undefined || winner.kind !== "file") return [];
      if (from === ignoreFile || batch.includes(from)) return [];
      const isHere = isSameContent(index.base(from)?.content ?? absent, winner);
      return isHere && contendersOf(liveVersions(state, from)).length === 0 ? from : [];
    });
    if (sources.length === 0) return tasks;
    const removals = (await this.#decide([...new Set(sources)])).filter(
      ({ step }) => step === "apply",
    );
    // Other steps, and audits that wait for these paths, need a whole examination.
    for (const path of sources) backlog.add(path);
    return [...tasks, ...removals].toSorted((a, b) => (a.path < b.path ? -1 : 1));
  }

  async #decide(paths: readonly string[]): Promise<Task[]> {
    const { backlog, clock, index, observer, ruleFiles, shelf } = this.#deps;
    backlog.begin(paths);
    const possible = paths.filter((path) => this.#isPossible(path));
    const governing = ruleFiles.governing(possible);
    const parents = new Set(possible.map(parentOf));
    const above = [...new Set(parents.values().flatMap(upFrom))].toSorted();
    const found = await this.#inspect([...possible, ...above, ...governing]);
    const gone = new Set(above.filter((_, at) => found[possible.length + at]!.kind === "absent"));
    await ruleFiles.refresh(governing, found.slice(possible.length + above.length), gone);
    this.#noteDirectories(above, found.slice(possible.length));
    const missing = possible.filter((_, at) => found[at]!.kind === "absent");
    this.#retryHeldIn(new Set(missing));
    await shelf.begin(missing);
    const breathe = createYielder(clock);
    const wanted: (Sighting & { readonly base: Base | undefined })[] = [];
    for (const [at, path] of possible.entries()) {
      const sighting = { path, found: found[at]!, base: index.base(path) };
      if (sighting.found.kind === "absent" && sighting.found.wasListed) shelf.onListed(path);
      const isIgnored = await this.#isIgnored(sighting, breathe);
      if (this.#isWanted(sighting, isIgnored)) wanted.push(sighting);
      else this.#leaveOut(sighting, isIgnored);
      if (!isIgnored) this.#deps.sentFiles.onIncluded(path);
      await breathe();
    }
    const held = await heldByDatabases(this.#deps, wanted);
    for (const { path, found: each } of wanted.filter((sighting) => held.has(sighting.path))) {
      observer.forget(path);
      this.#deps.downloads.keepOnly(path);
      this.#deps.deletions.forget(path);
      shelf.onWaiting(path, each);
    }
    const sightings = wanted.filter(({ path }) => !held.has(path));
    const observed = await observer.observe(
      sightings.map((each) => ({ ...each, base: each.base ?? shelf.versionAt(each.path) })),
    );
    const isJoining = expectsOldCopies(index.meta);
    const tasks: Task[] = [];
    for (const sighting of sightings) {
      const { path, base } = sighting;
      const seen = observed.get(path);
      const awaitsEntry = seen !== undefined && base === undefined && shelf.awaitsEntry(path, seen);
      if (awaitsEntry) backlog.report(path, "error", entryMissing);
      if (seen === undefined || awaitsEntry) shelf.onWaiting(path, sighting.found);
      else tasks.push(await this.#taskOf(path, seen, base, isJoining, breathe));
      await breathe();
    }
    const { withdrawals } = this.#deps;
    return tasks.filter(
      (task) => !withdrawals.takes(task.path, task.live) && ruleFiles.permits(task),
    );
  }

  /** For a path that is ignored, or waits for confirmation. */
  #leaveOut({ path, found }: Sighting, isIgnored: boolean): void {
    const { backlog, newDirectories, observer, rules, sentFiles, state, withdrawals } = this.#deps;
    observer.forget(path);
    newDirectories.forget(path);
    const live = liveVersions(state, path);
    if (withdrawals.takes(path, live) || !isIgnored) return;
    if (rules.current.ignores(path, false)) return sentFiles.onIgnored(path, found, live);
    sentFiles.onIncluded(path);
    if (found.kind === "directory" && liveFiles(live).length > 0)
      backlog.reportIncoming(path, "impossible", directoryInWay);
  }

  /** A synchronized path that a new spelling of its name hides is unknown, or it would look replaced, and return later. */
  async #inspect(paths: readonly string[]): Promise<Found[]> {
    const { disk, index, marker } = this.#deps;
    const { found, hidden, markers } = await disk.inspect(paths);
    marker.verify(markers);
    const tops = hidden.filter(
      ([path, ino]) => (index.base(path) ?? index.shelf.get(path)?.base)?.stat?.ino === ino,
    );
    for (const [top] of tops) if (paths.includes(top)) this.#deps.shelf.markSeen(top);
    return found.map((each, at) =>
      tops.some(([top]) => `${paths[at]}/`.startsWith(`${top}/`))
        ? { kind: "unknown", reason: twinReason }
        : each,
    );
  }

  /** A file can be examined before the renamed directory that it is in. */
  #noteDirectories(paths: readonly string[], found: readonly Found[]): void {
    for (const [at, path] of paths.entries()) {
      const each = found[at];
      if (each?.kind === "directory")
        this.#note(path, each, this.#deps.rules.current.ignores(path, true));
    }
  }

  #note(path: string, found: Found, isIgnored: boolean): void {
    const { rules, scanner, uncovered } = this.#deps;
    // The scanner does not enter ignored directories either.
    if (isIgnored && parentOf(path) !== "" && rules.current.ignores(parentOf(path), true)) return;
    const hasMoved = uncovered.note(path, found, isIgnored);
    if (hasMoved && found.kind === "directory") scanner.add(path, found.at);
  }

  /** Held paths have no base, so no scan notices that they have gone with their directory. */
  #retryHeldIn(missing: ReadonlySet<string>): void {
    const { backlog } = this.#deps;
    if (missing.size === 0) return;
    for (const [path, { kind }] of backlog.problems)
      if (kind === "unconfirmed" && missing.has(parentOf(path))) backlog.add(path);
  }

  #isPossible(path: string): boolean {
    const { backlog, disk, rules, state } = this.#deps;
    if (isReserved(path)) return false;
    const problem = pathProblem(path, disk.isWindows);
    if (problem === undefined) return true;
    const isLive = contendersOf(liveVersions(state, path)).length > 0;
    if (isLive && !rules.current.ignores(path, false))
      backlog.reportIncoming(path, "impossible", problem);
    return false;
  }

  #isWanted(
    { path, found, base }: Sighting & { readonly base: Base | undefined },
    isIgnored: boolean,
  ): boolean {
    const { backlog, deletions, downloads, rules, scanner, shelf, uncovered } = this.#deps;
    scanner.onExamined(path, found, base, isIgnored);
    if (isIgnored || base === undefined) this.#note(path, found, isIgnored);
    if (isIgnored) {
      this.#deps.awaited.dismiss(path);
      deletions.forget(path);
      downloads.keepOnly(path);
      shelf.put(path, base);
      if (base !== undefined) backlog.addParentOf(path);
      return false;
    }
    const isNew = base === undefined && (found.kind !== "absent" || shelf.takesForDeleted(path));
    const ignoredAs = isNew ? uncovered.hold(path, found) : undefined;
    if (ignoredAs !== undefined) {
      backlog.report(path, "unconfirmed", `it was ignored as ${ignoredAs} before a rename`);
      return false;
    }
    if (!isNew || !rules.wasIgnored(path, found.kind === "directory")) return true;
    shelf.onWaiting(path, found);
    const isSpared = liveVersions(this.#deps.state, path).some(
      ({ author, isWithdrawal }) => isWithdrawal && author !== this.#deps.self,
    );
    backlog.report(path, "unconfirmed", isSpared ? sparedReason : noLongerIgnored);
    return false;
  }

  /** A pattern that ends with a slash applies if the path is a directory here or for the others. */
  async #isIgnored(
    { path, found, base }: Sighting,
    breathe: () => Promise<void>,
  ): Promise<boolean> {
    const { liveCache, rules } = this.#deps;
    const [asFile, asDirectory] = [false, true].map((kind) => rules.current.ignores(path, kind));
    if (asFile === asDirectory) return asFile!;
    const isDirectory =
      found.kind === "directory" ||
      found.kind === "unknown" ||
      base?.content.kind === "directory" ||
      winnerOf(await liveCache.read(path, false, breathe)).kind === "directory";
    return isDirectory ? asDirectory! : asFile!;
  }

  async #taskOf(
    path: string,
    found: Seen,
    before: Base | undefined,
    isJoining: boolean,
    breathe: () => Promise<void>,
  ): Promise<Task> {
    const { deletions, downloads, liveCache, mayWrite, restores, state } = this.#deps;
    const rot = await judgeRot(this.#deps, path, before, found);
    const seen = rot ? asIntact(before!, found) : found;
    const former = before ?? this.#deps.shelf.recall(path, seen, isJoining);
    const base = former && (rot ? former : this.#refresh(path, former, seen));
    const isNew = base === undefined && seen.content.kind === "deleted";
    const entries = await liveCache.read(path, isNew, breathe);
    const live = withCollectedDeletion(state, path, base, entries.live);
    const situation = { disk: seen.content, base, ...entries, live, mayWrite };
    const planned = { path, seen, base, live, step: plan(situation), winner: winnerOf(situation) };
    const wanted = restores.override(planned);
    const task = rot ? withRepair(this.#deps, wanted, rot, found) : wanted;
    if (!deletions.guards(task)) deletions.forget(path);
    const isOver =
      task.step === "adopt" ||
      task.step === "withhold" ||
      (deletions.guards(task) && hasSameBytes(base?.content ?? absent, task.winner));
    downloads.keepOnly(path, isOver ? undefined : task.winner);
    return task;
  }

  /** Saves new stat data of unchanged content, so that it is not hashed again. */
  #refresh(path: string, base: Base, { content, stat, isRacy = false, blocks }: Seen): Base {
    const { index } = this.#deps;
    if (stat === undefined || !isSameContent(base.content, content)) return base;
    const isCurrent = content.kind === "directory" ? base.stat : isSameStat(base.stat, stat);
    if (isCurrent && isRacy === (base.isRacy ?? false)) return base;
    index.setBase(path, { ...base, stat, isRacy }, { blocks });
    return index.base(path)!;
  }

  async #adopt(all: readonly Task[]): Promise<void> {
    const { backlog, index, marker } = this.#deps;
    const updates = all.flatMap((task) => {
      const { base, live, seen } = task;
      if (seen.content.kind === "deleted")
        return base === undefined ? [] : { task, next: undefined };
      const version = baseFor(this.#deps, seen.content, live);
      const isSame = base !== undefined && isSameContent(base.content, seen.content);
      if (isSame && covers(base.vector, version.vector)) return [];
      const vector = joinVectors([base?.vector ?? {}, version.vector]);
      const isOwn = ownsSeen(this.#deps, task);
      return { task, next: { ...version, vector, isOwn, stat: seen.stat, isRacy: seen.isRacy } };
    });
    const isNews = ({ base, seen }: Task): boolean =>
      !base || !hasSameBytes(base.content, seen.content);
    if (updates.some(({ task }) => isNews(task))) await marker.raise();
    if (updates.length === 0) return;
    index.store.transaction(() => {
      for (const { task, next } of updates) {
        index.setBase(task.path, next, task.seen);
        if (next === undefined) backlog.addParentOf(task.path);
      }
    });
  }
}
