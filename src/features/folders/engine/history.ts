/** Looks after the files that were displaced: notices late writes to them, and prunes them. */
import { createYielder } from "../../../core/concurrency.ts";
import { toHex } from "../../../core/hex.ts";
import type { FileStat } from "../disk/file-system.ts";
import { historyDirectory } from "../disk/folder-disk.ts";
import type { Found } from "../disk/listings.ts";
import { folderLimits } from "../limits.ts";
import { bytesId, type Content, hasSameBytes } from "../model/content.ts";
import { childOf, conflictCopyOf, nameOf, parentOf, taggedName } from "../model/paths.ts";
import { type Kept, toPrune } from "../model/retention.ts";
import type { Base, PastVersion } from "../store/folder-index.ts";
import type { Backlog } from "./backlog.ts";
import { thorough, verify } from "./hidden-edits.ts";
import { checkPruning, passesCheck } from "./invariants.ts";
import type { Observer } from "./observer.ts";
import type { EngineDeps } from "./parts.ts";

type HistoryDeps = EngineDeps & {
  readonly backlog: Backlog;
  readonly observer: Observer;
  wake(): void;
};
type Entry = readonly [path: string, past: PastVersion];
/** A file in history whose row is lost, with what its name tells. */
type Stray = {
  readonly file: string;
  readonly name: string;
  readonly digest: string | undefined;
  readonly displacedMs: number;
};

/** A program that had the file open has usually written by then. */
const lateWriteMs = 2_000;
const clockTickMs = 20;
const pruneMs = 3_600_000;

const digestOf = (content: Content): string =>
  content.kind === "file" ? `_${content.hash.slice(0, 8)}` : "";

/**
 * The time and the digest tell the age of a file whose row is lost, and whether it has changed. The
 * name is for people. It all fits eCryptfs's 143 bytes.
 */
export function historyFileOf(
  path: string,
  content: Content,
  { clock, random }: Pick<EngineDeps, "clock" | "random">,
): string {
  const name = taggedName(nameOf(path), "", 96).replace(/[. ]$/, "_");
  return childOf(
    historyDirectory,
    `${Math.floor(clock.wallMs())}-${toHex(random.bytes(6))}${digestOf(content)}-${name}`,
  );
}

export class History {
  readonly #deps: HistoryDeps;
  #unchecked: { readonly path: string; readonly id: number }[] = [];
  #cancelCheck: (() => void) | undefined;
  #isCheckDue = false;
  #pruneDueMs = -Infinity;
  #addedBytes = 0;

  constructor(deps: HistoryDeps) {
    this.#deps = deps;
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
    const { clock, historyBytes } = this.#deps;
    return clock.monotonicMs() >= this.#pruneDueMs || this.#addedBytes > historyBytes() / 8;
  }

  /** Does what is due. No intent may be open. */
  async maintain(): Promise<void> {
    const { clock, index } = this.#deps;
    if (this.#isCheckDue) {
      this.#isCheckDue = false;
      const breathe = createYielder(clock);
      const entries: Entry[] = [];
      for (const { path, id } of this.#unchecked.splice(0)) {
        const past = index.pastVersion(path, id);
        if (past !== undefined) entries.push([path, past]);
        await breathe();
      }
      await this.#rescueLateWrites(entries);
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
        await this.#rescueStray(stray, stray.displacedMs - clockTickMs);
    }
  }

  stop(): void {
    this.#cancelCheck?.();
  }

  async #prune(): Promise<void> {
    const { clock, disk, historyBytes, index } = this.#deps;
    const breathe = createYielder(clock);
    const entries = await Array.fromAsync(this.#entries());
    const unsafe = await this.#rescueLateWrites(entries);
    const kept: (Kept & { readonly entry: Entry })[] = [];
    for (const entry of entries.filter((each) => !unsafe.has(each))) {
      kept.push({ ...this.#describe(entry), entry });
      await breathe();
    }
    const nowMs = clock.wallMs();
    const expired = toPrune(kept, nowMs, historyBytes()).map(({ entry }) => entry);
    const pruned = await this.#withoutHiddenEdits(await this.#withoutViolations(expired, nowMs));
    const strays = await this.#checkStrays();
    await disk.unlink([...strays, ...pruned.flatMap(([, { file }]) => file ?? [])]);
    for (const [path, past] of pruned) {
      index.store.transaction(() => {
        index.forgetPast(path, past);
        // The row outlasts its bytes, so that a restore asks other members for them, or names the file.
        if (clock.wallMs() - past.untilMs <= folderLimits.historyMs)
          index.setPast(path, { ...past, file: undefined });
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
    return (await disk.names(historyDirectory)).flatMap((kept) => {
      const [, time, digest, name] = /^(\d{13})-\w+?(_\w+)?-(.+)/s.exec(kept) ?? [];
      const file = childOf(historyDirectory, kept);
      if (name === undefined || known.has(file)) return [];
      return { file, name, digest, displacedMs: Number(time) };
    });
  }

  /**
   * Looks for late writes to the newest strays, which a program may still have open, and to expired
   * ones. Returns the expired files that are unchanged.
   */
  async #checkStrays(): Promise<string[]> {
    const { clock, disk } = this.#deps;
    const strays = (await this.#strays()).toSorted((a, b) => b.displacedMs - a.displacedMs);
    const ageMs = ({ displacedMs }: Stray): number => clock.wallMs() - displacedMs;
    const recent = strays.filter((stray) => ageMs(stray) < folderLimits.mappedMsMax);
    let bytesLeft: number = folderLimits.sweptBytesMax;
    for (const stray of recent.slice(0, folderLimits.followedFilesMax)) {
      const [found] = (await disk.inspect([stray.file])).found;
      if (found?.kind !== "file" || found.stat.size > bytesLeft) continue;
      bytesLeft -= found.stat.size;
      await this.#rescueStray(stray);
    }
    const unchanged: string[] = [];
    for (const stray of strays.filter((each) => ageMs(each) > folderLimits.historyMs)) {
      const isUnchanged = stray.digest === undefined || !(await this.#rescueStray(stray));
      if (isUnchanged) unchanged.push(stray.file);
    }
    return unchanged;
  }

  /** Moves the file back if it has other bytes or a later time. Returns false if it is unchanged. */
  async #rescueStray({ file, name, digest }: Stray, mtimeMsMax = Infinity): Promise<boolean> {
    const seen = await this.#deps.observer.observeNow(file);
    if (seen?.stat === undefined) return true;
    const hasSameDigest = digest === undefined || digest === digestOf(seen.content);
    if (hasSameDigest && seen.stat.mtimeMs <= mtimeMsMax) return false;
    await this.#moveBack(file, seen.content, seen.stat, name, true);
    return true;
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
    return { path, untilMs, bytes, isAncestor: isText && index.base(path) !== undefined };
  }

  /** Moves files that changed after they were displaced back into the folder. Returns those that must not be pruned now. */
  async #rescueLateWrites(all: readonly Entry[]): Promise<Set<Entry>> {
    const entries = all.filter(([, { file }]) => file !== undefined);
    const changed = new Set<Entry>();
    for (let from = 0; from < entries.length; from += folderLimits.batchPaths) {
      const batch = entries.slice(from, from + folderLimits.batchPaths);
      const { found } = await this.#deps.disk.inspect(batch.map(([, { file }]) => file!));
      for (const [at, entry] of batch.entries()) {
        if (!hasChanged(found[at]!, entry[1])) continue;
        changed.add(entry);
        await this.#rescue(entry);
      }
    }
    return changed;
  }

  async #rescue([path, past]: Entry): Promise<void> {
    const { index, observer } = this.#deps;
    const seen = await observer.observeNow(past.file!);
    if (seen?.stat === undefined) return this.added(path, past);
    const { content, stat } = seen;
    if (hasSameBytes(content, past.content))
      return index.setPast(path, {
        ...past,
        isRacy: false,
        stat: { ...stat, access: past.stat?.access },
      });
    return this.#moveBack(past.file!, content, stat, path, false);
  }

  /** With `isGuess`, the file may have been in another directory than that of `path`. */
  async #moveBack(
    file: string,
    content: Content,
    stat: FileStat,
    path: string,
    isGuess: boolean,
  ): Promise<void> {
    const { backlog, disk, log, observer } = this.#deps;
    if (await disk.hasOtherName(file)) return disk.unlink([file]);
    // its directory may be gone
    const copies = [path, nameOf(path)].flatMap((beside) =>
      [0, 1, 2, 3].map((attempt) => conflictCopyOf(beside, bytesId(content), attempt)),
    );
    for (const copy of copies) {
      const isPrivate = observer.hasModes && (isGuess || parentOf(copy) !== parentOf(path));
      const { outcomes } = await disk.change([
        { kind: "move", path: copy, from: file, stat, isPrivate },
      ]);
      if (outcomes[0]!.kind !== "done") continue;
      log.info("a program wrote to a file after it was replaced; kept as a conflict copy", {
        copy,
      });
      return backlog.add(copy);
    }
  }
}

function hasChanged(found: Found, { stat, isRacy = false }: PastVersion): boolean {
  if (found.kind !== "file") return false;
  return isRacy || found.stat.size !== stat?.size || found.stat.mtimeMs !== stat.mtimeMs;
}
