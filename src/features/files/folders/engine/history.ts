/** Looks after the files that were displaced: notices late writes to them, and prunes them. */
import { createYielder } from "../../../../core/concurrency.ts";
import { historyDirectory } from "../disk/folder-disk.ts";
import { folderLimits } from "../limits.ts";
import { childOf } from "../model/paths.ts";
import { type Kept, lastCopiesIn, toPrune } from "../model/retention.ts";
import type { Base } from "../store/folder-index.ts";
import type { Backlog } from "./backlog.ts";
import { thorough, verify } from "./hidden-edits.ts";
import { type Entry, type Stray, strayAt, untouchedUntilMs } from "./history-files.ts";
import { checkPruning, passesCheck } from "./invariants.ts";
import { LateWrites } from "./late-writes.ts";
import type { Observer } from "./observer.ts";
import type { EngineDeps } from "./parts.ts";

type HistoryDeps = EngineDeps & {
  readonly backlog: Backlog;
  readonly observer: Observer;
  wake(): void;
};
/** A program that had the file open has usually written by then. */
const lateWriteMs = 2_000;
const pruneMs = 3_600_000;

export class History {
  readonly #deps: HistoryDeps;
  readonly #lateWrites: LateWrites;
  #unchecked: { readonly path: string; readonly id: number }[] = [];
  #cancelCheck: (() => void) | undefined;
  #isCheckDue = false;
  #pruneDueMs = -Infinity;
  #addedBytes = 0;

  constructor(deps: HistoryDeps) {
    this.#deps = deps;
    this.#lateWrites = new LateWrites(deps, (path, id) => this.checkSoon(path, id));
  }

  /** The files in history with a late write that could not be moved back yet. */
  get stranded(): ReadonlySet<string> {
    return this.#lateWrites.stranded;
  }

  added(path: string, { id, content }: Base): void {
    if (content.kind === "file") this.#addedBytes += content.size;
    this.checkSoon(path, id);
  }

  /** Schedules a check of a past version for late writes. */
  checkSoon(path: string, id: number): void {
    this.#unchecked.push({ path, id });
    this.#cancelCheck ??= this.#deps.clock.after(lateWriteMs, () => {
      this.#cancelCheck = undefined;
      this.#isCheckDue = true;
      this.#deps.wake();
    });
  }

  /** When history next needs a check, in monotonic ms. */
  get dueMs(): number {
    return this.#unchecked.length > 0 || this.isDue ? -Infinity : this.#pruneDueMs;
  }

  postpone(delayMs: number): void {
    this.#pruneDueMs = this.#deps.clock.monotonicMs() + delayMs;
  }

  get isDue(): boolean {
    return (
      this.#deps.clock.monotonicMs() >= this.#pruneDueMs || this.#addedBytes > this.#budget / 8
    );
  }

  get #budget(): number {
    return this.#deps.historyCap() ?? folderLimits.historyChunks * this.#deps.chunkBytes;
  }

  /** Does what is due. No intent may be open. */
  async maintain(): Promise<void> {
    const { clock, index, retention } = this.#deps;
    // It must notice if the wall clock was behind when these versions got their dates.
    if (this.#unchecked.length > 0) retention.nowMs();
    if (this.#isCheckDue) {
      this.#isCheckDue = false;
      const breathe = createYielder(clock);
      const entries: Entry[] = [];
      for (const { path, id } of this.#unchecked.splice(0)) {
        const past = index.pastVersion(path, id);
        if (past !== undefined) entries.push([path, past]);
        await breathe();
      }
      await this.#lateWrites.rescueChanged(entries);
    }
    if (!this.isDue) return;
    await this.#prune();
    this.postpone(pruneMs);
    this.#addedBytes = 0;
  }

  /** After a rollback, nothing records what was displaced since the journal was written. Its name shows a late write. */
  async rescueUnrecorded(sinceMs: number): Promise<void> {
    for (const stray of await this.#strays()) {
      if (stray.displacedMs >= sinceMs)
        await this.#lateWrites.rescueStray(stray, untouchedUntilMs(stray));
    }
  }

  /** Checks these files in history for late writes at once. No intent may be open. */
  async rescue(files: readonly string[]): Promise<void> {
    const strays = new Set([...files, ...this.stranded]);
    const entries = await Array.fromAsync(this.#entries());
    await this.#lateWrites.rescueChanged(entries.filter(([, { file }]) => strays.delete(file!)));
    for (const stray of [...strays].flatMap((file) => strayAt(file) ?? []))
      await this.#lateWrites.rescueStray(stray);
  }

  stop(): void {
    this.#cancelCheck?.();
  }

  async #prune(): Promise<void> {
    const { clock, disk, historyCap, index, retention } = this.#deps;
    const breathe = createYielder(clock);
    const entries = await Array.fromAsync(this.#entries());
    const unsafe = await this.#lateWrites.rescueChanged(entries);
    const kept: (Kept & { readonly entry: Entry })[] = [];
    for (const entry of entries.filter((each) => !unsafe.has(each))) {
      if (!index.notices.keeps(entry[0], entry[1].id))
        kept.push({ ...this.#describe(entry), entry });
      await breathe();
    }
    const [nowMs, retainedMs] = [clock.wallMs(), retention.nowMs()];
    const ageOf = (datedMs: number): number => retainedMs - retention.startOf(datedMs);
    const spare = (await disk.freeBytes()) - folderLimits.nearlyFullBytes;
    const room = { budget: this.#budget, isCap: historyCap() !== undefined, spare };
    const expired = toPrune(kept, nowMs, room, ageOf).map(({ entry }) => entry);
    const pruned = await this.#withoutHiddenEdits(await this.#withoutViolations(expired, nowMs));
    const lastCopies = new Set(room.isCap ? [] : lastCopiesIn(kept).map(({ entry }) => entry));
    const strays = await this.#checkStrays(ageOf);
    const files = [...strays, ...pruned.flatMap(([, { file }]) => file ?? [])];
    const stuck = new Set<string | undefined>(await disk.discard(files));
    for (const entry of pruned.filter(([, { file }]) => !stuck.has(file))) {
      const [path, past] = entry;
      index.store.transaction(() => {
        index.forgetPast(path, past);
        if (ageOf(past.untilMs) > folderLimits.historyMs) return;
        // The row outlasts its bytes, so that a restore asks other members for them, or names the file.
        index.setPast(path, { ...past, file: undefined });
        if (lastCopies.has(entry)) index.notices.add({ kind: "evicted", path });
      });
      await breathe();
    }
  }

  async #withoutViolations(expired: readonly Entry[], nowMs: number): Promise<Entry[]> {
    const { backlog, clock, index } = this.#deps;
    const breathe = createYielder(clock);
    const refused = new Set<string>();
    for (const [path, entries] of Map.groupBy(expired, ([each]) => each)) {
      const versions = entries.map(([, past]) => past);
      if (!passesCheck(backlog, path, () => checkPruning(index, path, versions, nowMs)))
        refused.add(path);
      await breathe();
    }
    return expired.filter(([path]) => !refused.has(path));
  }

  async *#entries(): AsyncGenerator<Entry> {
    const breathe = createYielder(this.#deps.clock);
    for (const entry of this.#deps.index.allHistory()) {
      yield entry;
      await breathe();
    }
  }

  async #strays(): Promise<Stray[]> {
    const { disk } = this.#deps;
    await disk.prepare();
    const known = new Set(await Array.fromAsync(this.#entries(), ([, { file }]) => file));
    return (await disk.names(historyDirectory)).flatMap((name) => {
      const file = childOf(historyDirectory, name);
      return known.has(file) ? [] : (strayAt(file) ?? []);
    });
  }

  /**
   * Looks for late writes to the newest strays, which a program may still have open, and to expired
   * ones. Returns the expired files that are unchanged.
   */
  async #checkStrays(ageOf: (datedMs: number) => number): Promise<string[]> {
    const { clock, disk } = this.#deps;
    const strays = (await this.#strays()).toSorted((a, b) => b.displacedMs - a.displacedMs);
    const recent = strays.filter(
      (each) => clock.wallMs() - each.displacedMs < folderLimits.mappedMsMax,
    );
    let bytesLeft: number = folderLimits.scrubbedBytesMax;
    for (const stray of recent.slice(0, folderLimits.followedFilesMax)) {
      const [found] = (await disk.inspect([stray.file])).found;
      if (found?.kind !== "file" || found.stat.size > bytesLeft) continue;
      bytesLeft -= found.stat.size;
      await this.#lateWrites.rescueStray(stray);
    }
    const unchanged: string[] = [];
    for (const stray of strays.filter((each) => ageOf(each.displacedMs) > folderLimits.historyMs)) {
      const isUnchanged =
        stray.digest === undefined || !(await this.#lateWrites.rescueStray(stray));
      if (isUnchanged) unchanged.push(stray.file);
    }
    return unchanged;
  }

  async #withoutHiddenEdits(entries: readonly Entry[]): Promise<Entry[]> {
    const files = entries.flatMap((entry) => {
      const [path, past] = entry;
      return past.file === undefined ? [] : { ...past, path, entry };
    });
    const unchanged = new Set(entries);
    for (const [{ entry, path, id }, finding] of await verify(this.#deps, files, thorough)) {
      if (finding !== "edited") continue;
      unchanged.delete(entry);
      this.checkSoon(path, id);
    }
    return [...unchanged];
  }

  #describe([path, { id, content, untilMs, file }]: Entry): Kept {
    const { chunkBytes, index } = this.#deps;
    const size = content.kind === "file" ? content.size : 0;
    const [block] = size <= chunkBytes ? index.blocks.of({ path, id }, content) : [];
    const isText = block?.bytes !== undefined;
    const bytes = size * (Number(isText) + Number(file !== undefined));
    const base = index.base(path);
    const isDeleted = base?.content.kind !== "file";
    return { path, untilMs, bytes, isAncestor: isText && base !== undefined, isDeleted };
  }
}
