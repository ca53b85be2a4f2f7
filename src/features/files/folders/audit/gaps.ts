/**
 * The *gaps* of this node: paths whose live versions its directory does not durably reflect. They are worked out when an audit needs
 * them, from the entries and bases that have changed since the last one.
 */
import { createYielder, settledWithin } from "../../../../core/concurrency.ts";
import { Semaphore } from "../../../../core/semaphore.ts";
import type { Lack } from "../../../../durability/amount.ts";
import { durabilityLimits } from "../../../../durability/limits.ts";
import { folderLimits } from "../limits.ts";
import { absent, hasSameBytes, isSameContent, stateId } from "../model/content.ts";
import type { IgnoreRules } from "../model/ignore-rules.ts";
import { parentOf } from "../model/paths.ts";
import { contendersOf, type Version } from "../model/planner.ts";
import { covers, joinVectors } from "../model/vector.ts";
import type { Base } from "../store/folder-index.ts";
import { isPathKey, liveVersions, revisionsOf } from "../store/versions.ts";
import { type AuditDeps, lackOf, sizeOf } from "./parts.ts";
import type { Answerer, Finding, GapPage, Verdict, Wanted } from "./questions.ts";
import { Unflushed } from "./unflushed.ts";

/** `number` ascends in the order of the map. */
type Gap = {
  readonly number: number;
  readonly isDeclined: boolean;
  readonly bytes: number;
  readonly revisions: readonly bigint[];
};

export class Gaps implements Answerer {
  readonly #deps: AuditDeps;
  readonly #gaps = new Map<string, Gap>();
  readonly #unflushed: Unflushed;
  readonly #turns = new Semaphore(1);
  readonly #outdated = new Set<string>();
  /** The gaps that were found since the search was last saved. */
  readonly #unsaved = new Set<string>();
  #revision: bigint;
  #rules: IgnoreRules | undefined;
  /** Paths whose bases may not be what the disk has. */
  #doubts = new Set<string>();
  #numbers = 0;
  #isStarted = false;
  #isFirst = true;

  constructor(deps: AuditDeps) {
    this.#deps = deps;
    const { gaps, meta } = deps.index;
    // A repair numbers the revisions anew.
    const isSameStore = meta?.storeId === deps.state.storeId.toHex();
    this.#revision = isSameStore && deps.state.hasRevision(gaps.revision) ? gaps.revision : 0n;
    this.#unflushed = new Unflushed(deps, (path) => this.#outdated.add(path));
    deps.index.onBase((change) => {
      if (!this.#isStarted) return;
      this.#outdated.add(change.path);
      this.#unflushed.onBase(change);
    });
  }

  /** The first and the last revision that this node has yet to apply. */
  get span(): readonly [bigint, bigint] | undefined {
    const all = [...this.#gaps.values()].flatMap((gap) => (gap.isDeclined ? [] : gap.revisions));
    const { state } = this.#deps;
    if (state.changesAfter(this.#revision, 1).length > 0)
      all.push(this.#revision + 1n, state.revision());
    if (all.length === 0) return undefined;
    return [all.reduce((a, b) => (a < b ? a : b)), all.reduce((a, b) => (a > b ? a : b))];
  }

  /** The paths that this node had yet to take at the last update. */
  get due(): string[] {
    return [...this.#gaps].flatMap(([path, { isDeclined }]) => (isDeclined ? [] : path));
  }

  /** Those of `due` where only a losing version is missing, and nothing is left to do about it here. */
  get missingLosers(): string[] {
    const { index, state } = this.#deps;
    if (this.#deps.engine()?.progress.phase !== "idle") return [];
    return this.due.filter((path) => {
      const [base, [winner, loser]] = [index.base(path), contendersOf(liveVersions(state, path))];
      return (
        loser !== undefined &&
        this.#isOnDisk(path, base) &&
        isSameContent(base.content, winner!.content)
      );
    });
  }

  /** The amount of the rest of `due`. */
  get missingWinners(): Lack {
    const engine = this.#deps.engine();
    const losers = new Set(this.missingLosers);
    const paths = this.due.filter((path) => !losers.has(path));
    const bytesOf = (path: string): number =>
      this.#gaps.get(path)!.bytes - (engine?.downloadedBytes(path) ?? 0);
    return lackOf(new Map(paths.map((path) => [path, { bytes: Math.max(0, bytesOf(path)) }])));
  }

  /** True if an update would have more than a batch of paths to judge. */
  get isFarBehind(): boolean {
    const { batchPaths } = folderLimits;
    const { state } = this.#deps;
    if (this.#outdated.size >= batchPaths) return true;
    const last = state.changesAfter(this.#revision, batchPaths - 1).at(-1);
    return last !== undefined && state.changesAfter(last.revision, 1).length > 0;
  }

  /** Takes in all that has changed before the call. */
  update(): Promise<void> {
    return this.#turns.run(() => this.#update());
  }

  /** As `update`, but first flushes the files that users have written. Those that take longer stay gaps meanwhile. */
  async flush(): Promise<void> {
    if (this.#isFirst) await this.update();
    await settledWithin(this.#deps.clock, folderLimits.answerMsMax / 4, this.#unflushed.flush());
    await this.update();
  }

  page(after: number, withDeclined: boolean): GapPage {
    const engine = this.#deps.engine();
    const [due, declined] = [
      { items: 0, bytes: 0 },
      { items: 0, bytes: 0 },
    ];
    const paths: string[] = [];
    let [last, next, room] = [0, 0, durabilityLimits.questionBytes];
    for (const [path, { number, isDeclined, bytes }] of this.#gaps) {
      if (number <= after || (isDeclined && !withDeclined)) continue;
      if (room > 0 && paths.length < folderLimits.batchPaths) {
        paths.push(path);
        [last, room] = [number, room - Buffer.byteLength(path)];
        continue;
      }
      const rest = isDeclined ? declined : due;
      rest.items++;
      rest.bytes += Math.max(0, bytes - (engine?.downloadedBytes(path) ?? 0));
      next = last;
    }
    return { paths, next, due, declined };
  }

  find(wanted: Wanted): Finding {
    const doneBytes = this.#deps.engine()?.downloadedBytes(wanted.path) ?? 0;
    return { verdict: this.#verdictOf(wanted), doneBytes };
  }

  #verdictOf({ path, id, vector }: Wanted): Verdict {
    const { index, state } = this.#deps;
    const [base, live] = [index.base(path), liveVersions(state, path)];
    const isHeard = covers(joinVectors(live.map((each) => each.vector)), vector);
    const isHeld =
      this.#isOnDisk(path, base) && (stateId(base.content) === id || covers(base.vector, vector));
    if (isHeld && (isHeard || live.some(({ content }) => stateId(content) === id))) return "has";
    if (!isHeard) return "unheard";
    const isGone = id === stateId(absent) && base === undefined;
    if (isGone || this.#isReflected(path, base, live)) return "has";
    return this.#isDeclined(path, live) ? "declined" : "due";
  }

  async #update(): Promise<void> {
    const { clock, index, state } = this.#deps;
    const engine = this.#deps.engine();
    const breathe = createYielder(clock);
    this.#isStarted = true;
    const paths = this.#outdated;
    if (this.#isFirst) for (const path of await index.gaps.load(breathe)) paths.add(path);
    let revision = this.#revision;
    // to the very end, since an entry that is overwritten meanwhile moves there
    for (let isBehind = true; isBehind; await breathe()) {
      const changes = state.changesAfter(revision, folderLimits.batchPaths);
      for (const { keyRef } of changes) if (isPathKey(keyRef)) paths.add(keyRef.key);
      revision = changes.at(-1)?.revision ?? revision;
      isBehind = state.changesAfter(revision, 1).length > 0;
    }
    this.#doubts = engine?.doubts ?? new Set();
    for (const path of this.#doubts) paths.add(path);
    const rules = engine?.rules;
    if (rules !== this.#rules) for (const path of this.#gaps.keys()) paths.add(path);
    // a path leaves the set only when it is judged, so a failure forgets nothing
    for (const path of Array.from(paths)) {
      if (this.#judge(path)) paths.delete(path);
      await breathe();
    }
    [this.#revision, this.#rules, this.#isFirst] = [revision, rules, false];
    const isOpen = (path: string): boolean => this.#gaps.has(path) || paths.has(path);
    if (await index.gaps.save(revision, this.#unsaved, isOpen, breathe)) this.#unsaved.clear();
  }

  /** Returns false if the result can change without a new entry or base. */
  #judge(path: string): boolean {
    const { index, state } = this.#deps;
    const [base, live] = [index.base(path), liveVersions(state, path)];
    if (this.#isFirst) this.#unflushed.add(path, base);
    if (this.#isReflected(path, base, live)) {
      this.#gaps.delete(path);
      return true;
    }
    if (!this.#gaps.has(path)) this.#unsaved.add(path);
    const isDeclined = this.#isDeclined(path, live);
    if (this.#gaps.get(path)?.isDeclined !== isDeclined) this.#gaps.delete(path);
    const number = this.#gaps.get(path)?.number ?? ++this.#numbers;
    const bytes = sizeOf(contendersOf(live)[0]?.content);
    this.#gaps.set(path, { number, isDeclined, bytes, revisions: revisionsOf(state, path) });
    return !this.#doubts.has(path) && base?.content.kind !== "directory";
  }

  #isOnDisk(path: string, base: Base | undefined): base is Base {
    const isInDoubt = this.#doubts.has(path) || this.#deps.index.rot.distrusts(path);
    return base?.stat !== undefined && !isInDoubt && !this.#unflushed.has(path);
  }

  #isReflected(path: string, base: Base | undefined, live: readonly Version[]): boolean {
    const contents = contendersOf(live).map(({ content }) => content);
    if (contents.length === 0) {
      // a deleted directory that the engine has left has ignored or live files
      const isKept = base?.content.kind === "directory" && this.#deps.engine()?.isBusy !== true;
      return base === undefined || isKept;
    }
    return (
      this.#isOnDisk(path, base) &&
      contents.every((content) => hasSameBytes(content, base.content)) &&
      isSameContent(contents[0]!, base.content)
    );
  }

  #isDeclined(path: string, live: readonly Version[]): boolean {
    const engine = this.#deps.engine();
    if (engine === undefined) return false;
    for (let at = path; at !== ""; at = parentOf(at))
      if (engine.problemOf(at)?.cause === "caseTwin") return true;
    const kind = engine.problemOf(path)?.kind;
    const isDirectory = live.some(({ content }) => content.kind === "directory");
    return kind === "impossible" || kind === "local" || engine.rules.ignores(path, isDirectory);
  }
}
