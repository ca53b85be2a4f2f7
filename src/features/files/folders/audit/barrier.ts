/** Waits until the index has what the directory had at the call, or something later, and names the paths for which it does not. */
import { createYielder, raceSignal } from "../../../../core/concurrency.ts";
import { Semaphore } from "../../../../core/semaphore.ts";
import { Obstacle } from "../../../../durability/data-set.ts";
import { because, type Reason } from "../../../../durability/reasons.ts";
import type { Wait } from "../engine/awaited.ts";
import { checkMarker } from "../engine/marker.ts";
import type { Problem } from "../engine/parts.ts";
import { equalsBase } from "../engine/scanner.ts";
import { folderLimits } from "../limits.ts";
import { ignoreFile } from "../model/paths.ts";
import { LeftOut } from "./left-out.ts";
import { areRulesRefused, reasonOf, whyRefused, whyStopped } from "./obstacles.ts";
import type { AuditDeps, AuditedEngine } from "./parts.ts";
import type { Difference } from "./survey.ts";
import { type Caveats, type Survey, Surveyor } from "./surveyor.ts";

export type Differences = Map<string, Difference>;
/** What stays unpublished, and what the scan could not rule out. */
export type Scan = { readonly stuck: Differences; readonly caveats: Caveats };
type Run = {
  readonly callers: AbortSignal[];
  readonly ended: AbortController;
  readonly result: Promise<Scan>;
};

const pollMs = 20;

export const stoppedReason = (failure: unknown): string => whyStopped(failure).reason;

/** The directory has just passed its check, so the engine may recover from any failure. */
const stoppedForNow = (failure: unknown): Reason => ({ ...whyStopped(failure), code: "stopped" });

/** Rejects with an `Obstacle`. An idle engine does not notice by itself that its disk is gone. */
export async function checkDirectory(deps: AuditDeps): Promise<void> {
  await checkMarker(deps).catch((error: unknown) => {
    if (deps.engine()?.failure === undefined) deps.engine()?.rescan();
    throw new Obstacle(whyStopped(error));
  });
}

export class Barrier {
  /** What the last survey found that is never synchronized. */
  uncovered: LeftOut | undefined;
  readonly #deps: AuditDeps;
  readonly #surveyor: Surveyor;
  /** For runs without a deadline. The others cannot wait while one of those reads the whole folder. */
  readonly #turns = new Semaphore(1);
  /** The engine keeps only one wait for each path. */
  readonly #publishing = new Semaphore(1);
  /** The run that has not begun, which all callers share. */
  #next: Run | undefined;

  constructor(deps: AuditDeps) {
    this.#deps = deps;
    this.#surveyor = new Surveyor(deps);
  }

  /** It looks for hidden edits only until `endMs`, which is monotonic. Rejects with an `Obstacle`. */
  async pass(signal: AbortSignal, endMs?: number): Promise<Scan> {
    if (endMs !== undefined) return raceSignal(this.#run(undefined, signal, endMs), signal);
    if (this.#next === undefined || this.#next.ended.signal.aborted) {
      const ended = new AbortController();
      const begin = async (): Promise<Scan> => {
        await this.#deps.clock.sleep(0, ended.signal);
        this.#next = undefined;
        return this.#run(undefined, ended.signal);
      };
      this.#next = { callers: [], ended, result: this.#turns.run(begin, ended.signal) };
    }
    const { callers, ended, result } = this.#next;
    callers.push(signal);
    return raceSignal(result, signal).finally(() => {
      if (callers.every(({ aborted }) => aborted)) ended.abort(signal.reason);
    });
  }

  /** As `pass`, for the files with these inodes, wherever they are now. */
  async follow(
    inodes: ReadonlySet<number>,
    signal: AbortSignal,
    endMs?: number,
  ): Promise<Differences> {
    const run = (): Promise<Scan> => this.#run(inodes, signal, endMs);
    return (await (endMs === undefined ? this.#turns.run(run, signal) : run())).stuck;
  }

  async #run(
    first: ReadonlySet<number> | undefined,
    signal: AbortSignal,
    endMs?: number,
  ): Promise<Scan> {
    const deps = this.#deps;
    const stuck: Differences = new Map();
    let caveats: Caveats = {};
    await deps.engine()?.opened;
    for (let [inodes, round] = [first, 1]; inodes?.size !== 0; round++) {
      const engine = deps.engine();
      const rules = engine?.rules;
      const { found, caveats: ofRound } = await (inodes === undefined
        ? this.#surveyAfterRescue(signal, endMs)
        : this.#survey(signal, endMs));
      if (round === 1) caveats = ofRound;
      for (const [path, { ino, reason }] of inodes === undefined ? [] : found) {
        // a file may now be where it cannot be seen: behind a Unicode twin, or in an unreadable directory
        if (ino === undefined ? reason === undefined : !inodes!.has(ino)) found.delete(path);
      }
      if (
        engine === undefined ||
        engine.failure !== undefined ||
        round > folderLimits.followedMovesMax
      ) {
        const idle = deps.isPaused() ? because("paused") : stoppedForNow(engine?.failure);
        const reason =
          engine === undefined || engine.failure !== undefined ? idle : because("restless");
        for (const [path, each] of found) stuck.set(path, { ...each, ...reason });
        break;
      }
      const publish = (): Promise<Set<number>> => this.#publish(engine, found, stuck, signal);
      const moved = await (found.size === 0 ? publish() : this.#publishing.run(publish, signal));
      inodes = engine.rules === rules ? moved : first;
    }
    return { stuck, caveats };
  }

  /** Late writes come back into the folder as conflict copies, which a second survey finds. Those that stay in history are differences. */
  async #surveyAfterRescue(signal: AbortSignal, endMs: number | undefined): Promise<Survey> {
    const first = await this.#survey(signal, endMs);
    const engine = this.#deps.engine();
    if (engine === undefined || engine.failure !== undefined) {
      for (const file of first.late) first.found.set(file, { bytes: 0, ...because("stopped") });
      return first;
    }
    const stranded = (): [string, Problem][] =>
      [...engine.unsent()].filter(([, { cause }]) => cause === "lateWrite");
    if (first.late.length + stranded().length === 0) return first;
    await raceSignal(engine.rescue(first.late), signal);
    for (const [file, problem] of stranded())
      first.found.set(file, { bytes: 0, ...reasonOf(problem) });
    return joinSurveys(first, await this.#survey(signal, endMs));
  }

  async #survey(signal: AbortSignal, endMs: number | undefined): Promise<Survey> {
    const deps = this.#deps;
    await checkDirectory(deps);
    const engine = deps.engine();
    const renames = engine?.renames ?? 0;
    const uncovered = new LeftOut();
    const first = await this.#surveyor.run(signal, endMs, uncovered);
    this.uncovered = uncovered;
    await checkDirectory(deps);
    // a file may have moved to a directory that was listed already
    const renamed = engine === undefined ? [] : engine.renamedSince(renames);
    if (deps.engine() === engine && renamed && (await this.#areDownloads(renamed))) return first;
    return joinSurveys(first, await this.#surveyor.run(signal, endMs));
  }

  /** The files that arrive during a survey look like renames, but nothing can have moved unnoticed through them. */
  async #areDownloads(paths: readonly string[]): Promise<boolean> {
    const { disk, index, self } = this.#deps;
    if (paths.length === 0) return true;
    const { found } = await disk.inspect(paths);
    return found.every((each, at) => {
      const base = index.base(paths[at]!);
      return each.kind === "file" && equalsBase(each, base) && base?.author !== self;
    });
  }

  /** Returns the inodes of the files that had left their paths when the engine came to them. */
  async #publish(
    engine: AuditedEngine,
    found: Differences,
    stuck: Differences,
    signal: AbortSignal,
  ): Promise<Set<number>> {
    const { clock } = this.#deps;
    const breathe = createYielder(clock);
    const [waits, moved] = [new Map<string, Wait>(), new Set<number>()];
    for (const [path, each] of found) {
      if (each.reason === undefined) waits.set(path, engine.expedite(path));
      else stuck.set(path, each);
      await breathe();
    }
    // so that the engine watches new directories and reports impossible names, even if notifications were lost
    if (found.values().some(({ ino, reason }) => ino === undefined || reason !== undefined))
      engine.rescan();
    for (let advancedMs = clock.monotonicMs(); waits.size > 0;) {
      await clock.sleep(pollMs + waits.size / 50, signal);
      if (this.#deps.engine() !== engine || engine.failure !== undefined)
        throw new Obstacle(stoppedForNow(engine.failure));
      const isLate = clock.monotonicMs() - advancedMs > folderLimits.awaitedMsMax;
      // No other path is examined while the ignore file is refused.
      const isRefused = waits.get(ignoreFile)?.isExamined !== false && areRulesRefused(engine);
      const refused = isRefused ? whyRefused(engine) : undefined;
      for (const [path, wait] of waits) {
        const each = found.get(path)!;
        const reason =
          refused ??
          whyStuck(engine, path, wait) ??
          (isLate ? { reason: "it is not published yet" } : undefined);
        if (wait.isRecorded) {
          if (each.ino !== undefined && each.ino !== wait.ino) moved.add(each.ino);
        } else if (reason !== undefined) stuck.set(path, { ...each, ...reason });
        const isOver = wait.isRecorded || reason !== undefined;
        if (isOver) waits.delete(path);
        const isQueued = !wait.isExamined && engine.isQueued(path);
        if (isOver || isQueued || engine.isWorkingOn(path)) advancedMs = clock.monotonicMs();
      }
    }
    return moved;
  }
}

function joinSurveys(first: Survey, second: Survey): Survey {
  for (const [path, each] of second.found)
    if (first.found.get(path)?.ino === undefined) first.found.set(path, each);
  return first;
}

function whyStuck(engine: AuditedEngine, path: string, wait: Wait): Reason | undefined {
  if (!wait.isExamined) return undefined;
  if (wait.tornReads >= folderLimits.tornReadsMax) return because("restless");
  if (engine.heldPaths.has(path)) return because("deletionsHeld");
  const problem = engine.problemOf(path);
  return problem?.cause === "changing" ? undefined : problem && reasonOf(problem); // it may just have come to rest
}
