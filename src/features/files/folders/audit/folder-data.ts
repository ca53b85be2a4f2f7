/** A folder as a data set. Design: docs/internals/folders.md, "Audits". */
import { createYielder, settledWithin } from "../../../../core/concurrency.ts";
import { CoterieError } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { isSettled, type Lack, nothing, sumOf } from "../../../../durability/amount.ts";
import { type DataSet, Obstacle, type Snapshot } from "../../../../durability/data-set.ts";
import { durabilityLimits } from "../../../../durability/limits.ts";
import { because, type Reason } from "../../../../durability/reasons.ts";
import { strandedData } from "../../../../durability/stranded-data.ts";
import { folderLimits } from "../limits.ts";
import { needsFirstScan } from "../model/phase.ts";
import { Barrier, checkDirectory, type Differences, type Scan } from "./barrier.ts";
import { Changes } from "./changes.ts";
import { checkedAnswerer } from "./checked-answerer.ts";
import { FolderAudit } from "./folder-audit.ts";
import { Gaps } from "./gaps.ts";
import { HeadStart } from "./head-start.ts";
import {
  areRulesRefused,
  heldCode,
  reasonOf,
  whyRefused,
  whyStalled,
  whyStopped,
  withheldOf,
} from "./obstacles.ts";
import { type AuditDeps, lackOf } from "./parts.ts";
import { PastBases } from "./past-bases.ts";
import { answerQuestion } from "./questions.ts";

export const folderDataId = (scope: string): string => `folder/${scope}`;

/** It lasts as long as the index, through pauses. */
export class FolderData {
  /** @internal */
  readonly headStart: HeadStart;
  readonly #deps: AuditDeps;
  readonly #barrier: Barrier;
  readonly #changes: Changes;
  readonly #gaps: Gaps;
  /** What the last scan left unpublished. */
  #scanned: { readonly stuck: Differences; readonly atMs: number } | undefined;
  /** Work for an answer that did not end in time. */
  #overdue: Promise<unknown> | undefined;
  #activeMs = -Infinity;
  #busySinceMs: number | undefined;

  constructor(deps: AuditDeps) {
    this.#deps = deps;
    this.#barrier = new Barrier(deps);
    this.#changes = new Changes(deps);
    this.#gaps = new Gaps(deps);
    this.headStart = new HeadStart(deps, this.#gaps);
  }

  /** @internal As `DataSet.changesSince`. */
  readonly changesSince = (
    version: string | undefined,
    isRough?: boolean,
  ): ReadonlyMap<PeerId, Lack> => this.#changes.since(version, isRough);

  /** `entries` is the data set of its namespace. */
  dataSet(id: string, name: string, entries: DataSet): DataSet {
    return {
      ...entries,
      id,
      name,
      kind: "folder",
      includes: entries.id,
      changesSince: this.changesSince,
      withheld: () => this.#withheld(entries.withheld?.() ?? nothing),
      withheldPaths: () =>
        Array.from(this.#unsent(), ([path, { reason = "it is not sent yet" }]) => ({
          path,
          reason,
        })),
      hasFixedHolders: true,
      uncovered: () => {
        const { text, isCut } = this.#barrier.uncovered ?? {};
        return isCut ? `${text}; list all with: coterie folder status ${name} --all` : text;
      },
      uncoveredPaths: () => this.#barrier.uncovered?.paths ?? [],
      whyStalled: (lack) => {
        const engine = this.#deps.engine();
        return engine && whyStalled(engine, this.#gaps.due, lack);
      },
      missing: () => this.#missing(),
      losingPaths: () => this.#gaps.missingLosers,
      isBusy: () => this.#isBusy(),
      incoming: () => {
        const { downloads = 0, downloadBytes = 0 } = this.#deps.engine()?.progress ?? {};
        return { items: downloads, bytes: downloadBytes };
      },
      snapshot: async (options) => {
        const bases = new PastBases(this.#deps.index);
        return this.#snapshot(id, entries, bases, options).catch((error: unknown) => {
          bases.release();
          throw error;
        });
      },
      answer: (_peer, question) => this.#answer(question),
    };
  }

  /** Call it when an engine starts or stops. */
  forgetScan(): void {
    this.#scanned = undefined;
  }

  onServed(): void {
    this.#activeMs = this.#deps.clock.monotonicMs();
  }

  #isBusy(): boolean {
    const nowMs = this.#deps.clock.monotonicMs();
    const { phase = "idle" } = this.#deps.engine()?.progress ?? {};
    if (phase !== "idle") this.#activeMs = nowMs;
    const isActive = nowMs - this.#activeMs < folderLimits.servingMs;
    const isBusy = needsFirstScan(this.#deps.index.meta) || (isActive && this.#gaps.isFarBehind);
    this.#busySinceMs = isBusy ? (this.#busySinceMs ?? nowMs) : undefined;
    return nowMs - (this.#busySinceMs ?? -Infinity) < folderLimits.busyMsMax;
  }

  async #snapshot(
    id: string,
    entries: DataSet,
    bases: PastBases,
    { scan, signal, withinMs }: Parameters<DataSet["snapshot"]>[0],
  ): Promise<Snapshot> {
    const { clock, state } = this.#deps;
    if (scan) this.#deps.engine()?.retryNow();
    const endMs =
      withinMs === undefined
        ? undefined
        : clock.monotonicMs() + folderLimits.rereadShare * withinMs;
    const { stuck, caveats }: Scan = scan
      ? await this.#barrier.pass(signal, endMs)
      : { stuck: new Map(), caveats: {} };
    if (scan) this.#scanned = { stuck, atMs: clock.monotonicMs() };
    await this.#gaps.update();
    bases.fix();
    const [moment, version] = [
      { bases, revision: state.revision() },
      this.#changes.version(this.#gaps.span),
    ];
    const ofEntries = await entries.snapshot({ scan, signal });
    const withheld = withheldOf(stuck, ofEntries.withheld?.());
    let followed = 0;
    return {
      ...caveats,
      version,
      isEmpty: ofEntries.isEmpty && stuck.size === 0,
      withheld: () => withheld,
      audit: async (ask, peer) => {
        const audit = new FolderAudit(this.#deps, moment, (question) => ask(id, question));
        const unheard = await ofEntries.audit(ask, peer);
        await audit.compareGaps();
        await audit.addEntries(unheard);
        // without a scan the result is only a receipt, to which heirs are later changes
        if (!scan) return audit.lack;
        while (isSettled(audit.lack)) {
          const { length } = bases.departures;
          const inodes = new Set(bases.departures.slice(followed));
          const hidden =
            inodes.size === 0 ? [] : [...(await this.#barrier.follow(inodes, signal, endMs))];
          const lost = lackOf(new Map(hidden.filter(([path]) => !stuck.has(path))));
          if (lost.items > 0) return sumOf([lost, audit.lack]);
          followed = length;
          const { movedHeirs } = bases;
          await audit.compareHeirs();
          if (bases.movedHeirs === movedHeirs) break;
        }
        // a member cannot fetch a file that has been deleted since
        if (!isSettled(audit.lack)) this.#deps.engine()?.hurryDeletions();
        return audit.lack;
      },
      release: () => {
        bases.release();
        ofEntries.release();
      },
    };
  }

  async #answer(question: Uint8Array): Promise<Uint8Array> {
    const { clock, index } = this.#deps;
    this.#checkRuns();
    const work = this.#overdue ? undefined : this.#prepare();
    if (work === undefined || !(await settledWithin(clock, folderLimits.answerMsMax, work))) {
      this.#overdue ??= Promise.allSettled([work]).then(() => (this.#overdue = undefined));
      throw new CoterieError("OVERLOADED", "the folder is still being compared with its entries");
    }
    await work;
    const answerer = checkedAnswerer(this.#deps, this.#gaps);
    const answer = await answerQuestion(answerer, question, createYielder(clock));
    await index.store.flushed();
    this.#checkRuns();
    return answer;
  }

  async #missing(): Promise<Lack> {
    this.#checkRuns();
    await this.#prepare();
    const lack = this.#gaps.missingWinners;
    await this.#deps.index.store.flushed();
    return lack;
  }

  async #prepare(): Promise<void> {
    await this.#deps.engine()?.opened;
    await checkDirectory(this.#deps);
    await this.#gaps.flush();
  }

  #checkRuns(): void {
    const engine = this.#deps.engine();
    if (this.#deps.isPaused()) throw new Obstacle(because("paused"), { isPause: true });
    if (engine === undefined || engine.failure !== undefined || engine.isStuck)
      throw new Obstacle(whyStopped(engine?.failure));
  }

  #withheld(ofEntries: Lack): Lack {
    const engine = this.#deps.engine();
    const { stuck = new Map() as Differences, atMs = -Infinity } = this.#scanned ?? {};
    if (engine === undefined || engine.failure !== undefined) {
      // a farewell reads this after its scan and its audits
      const isFresh = this.#deps.clock.monotonicMs() - atMs < 1.5 * durabilityLimits.checkMs;
      if (engine === undefined && (isFresh || stuck.size > 0)) return withheldOf(stuck, ofEntries);
      const why: Reason = this.#deps.isPaused()
        ? { code: "paused", reason: "the folder is paused, so edits go unnoticed" }
        : whyStopped(engine?.failure);
      return sumOf([ofEntries, { ...lackOf(stuck), ...why }]);
    }
    return withheldOf(this.#unsent(), ofEntries);
  }

  #unsent(): Differences {
    const engine = this.#deps.engine();
    const { stuck = new Map() as Differences } = this.#scanned ?? {};
    if (engine === undefined || engine.failure !== undefined) return stuck;
    const paths: Differences = new Map(stuck.entries().filter(([path]) => engine.isAwaited(path)));
    const refused = areRulesRefused(engine) ? whyRefused(engine) : undefined;
    for (const [path, problem] of engine.unsent())
      paths.set(path, { bytes: stuck.get(path)?.bytes ?? 0, ...(refused ?? reasonOf(problem)) });
    const held = { ...because("deletionsHeld"), code: heldCode(engine) };
    for (const path of engine.heldPaths) paths.set(path, { bytes: 0, ...held });
    for (const [path, bytes] of engine.unread()) if (!paths.has(path)) paths.set(path, { bytes });
    return paths;
  }
}

/** A folder whose namespace was purged, and the index with it. */
export function orphanedData(id: string, name: string): DataSet {
  return strandedData({ id, name, kind: "folder" }, because("orphaned"));
}
