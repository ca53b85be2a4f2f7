/** Local deletions and damaged files that are not published yet. They wait a moment, and a mass deletion waits for the user. */
import { createYielder } from "../../../../core/concurrency.ts";
import { folderLimits } from "../limits.ts";
import { ignoreFile, nameOf } from "../model/paths.ts";
import type { Backlog } from "./backlog.ts";
import type { EngineDeps, Task } from "./parts.ts";

export const isDeletion = ({ step, seen }: Task): boolean =>
  step === "publish" && seen.content.kind === "deleted";

/** True for a local edit that leaves next to nothing of a file, or noise. The ignore file cannot wait, since all else waits for it. */
export function isDamage({ path, step, base, seen: { content } }: Task): boolean {
  if (step !== "publish" || content.kind !== "file" || base?.content.kind !== "file") return false;
  const { truncatedBytesMax, truncatedShare } = folderLimits;
  const isStub =
    content.size <= truncatedBytesMax && content.size < base.content.size * truncatedShare;
  const isWiped = content.noise !== undefined && content.noise !== base.content.noise;
  return (isStub || isWiped) && path !== ignoreFile;
}

export class Deletions {
  readonly #deps: EngineDeps;
  readonly #backlog: Backlog;
  readonly #wake: () => void;
  readonly #pending = new Set<string>();
  /** The paths that may be published, each with the time at which its wait began, if it has waited. */
  readonly #released = new Map<string, number | undefined>();
  /** The pending paths that still have a file. */
  readonly #truncated = new Set<string>();
  /** How many files were lost at which times within `massDeletionMs`, and how many of those have left the index. */
  #recent: { readonly atMs: number; readonly files: number; readonly removed: number }[] = [];
  #wait: { readonly sinceMs: number; readonly cancel: () => void } | undefined;
  #isDue = false;
  #restMsMax: number = folderLimits.deletionRestMsMax;
  #heldFiles = 0;
  /** When the first of the pending paths was offered, in Unix ms. */
  #beganMs = 0;
  /** True from a start with held deletions until they have all been found again. */
  #wasHeld: boolean;

  constructor(deps: EngineDeps, backlog: Backlog, wake: () => void) {
    this.#deps = deps;
    this.#backlog = backlog;
    this.#wake = wake;
    this.#wasHeld = deps.index.meta?.holdAt !== undefined;
  }

  /** The number of files whose deletion waits for `confirm`. */
  get heldFiles(): number {
    return this.#heldFiles;
  }

  get hasTruncations(): boolean {
    return this.#truncated.size > 0;
  }

  get paths(): ReadonlySet<string> {
    return this.#pending;
  }

  get isWaiting(): boolean {
    return this.#wait !== undefined;
  }

  /** True if the path was seen absent, and its deletion waits. */
  isMissing(path: string): boolean {
    return this.#pending.has(path) && !this.#truncated.has(path);
  }

  /** True if the task must be offered before it is published. */
  guards(task: Task): boolean {
    if (!isDamage(task)) return isDeletion(task) || this.#isReplacement(task);
    return this.#deps.index.totals.files >= folderLimits.massDeletionMin;
  }

  /** True if the deletion may be published now. Otherwise the path comes back to the backlog when it may. */
  offer({ path, seen, base }: Task): boolean {
    if (this.#released.has(path)) return true;
    const { clock, index } = this.#deps;
    if (this.#pending.size === 0) this.#beganMs = clock.wallMs();
    if (index.meta?.waitsSinceMs === undefined) index.update({ waitsSinceMs: this.#beganMs });
    if (!this.#pending.has(path)) this.#reviewSoon();
    this.#pending.add(path);
    if (base && seen.content.kind === "file") this.#truncated.add(path);
    else this.#truncated.delete(path);
    return false;
  }

  /** The path is back, or its deletion is published. */
  forget(path: string): void {
    this.#released.delete(path);
    this.#truncated.delete(path);
    if (this.#pending.delete(path) && this.#heldFiles > 0) this.#reviewSoon();
  }

  /** For a path that was renamed or moved aside. */
  release(path: string, sinceMs?: number): void {
    this.forget(path);
    this.#released.set(path, sinceMs);
  }

  /** When a released path began to wait, in Unix ms. That was long ago if the machine has slept or restarted, or the user had to confirm. */
  waitedSinceMs(path: string): number | undefined {
    return this.#released.get(path);
  }

  /** Further deletions postpone the next review only briefly. */
  hurry(): void {
    if (this.#wait !== undefined) this.#restMsMax = folderLimits.awaitedDeletionRestMsMax;
  }

  confirm(): void {
    this.#recent = [];
    this.#releaseAll();
  }

  /**
   * Releases or holds what has waited long enough. Call it when all that is known to be missing was offered. With
   * `awaitsFiles`, a new directory is about to be published, which may be where the missing files have gone.
   */
  async review(awaitsFiles = false): Promise<void> {
    const { clock, index } = this.#deps;
    this.#wasHeld = false;
    if (this.#pending.size === 0 && index.meta?.waitsSinceMs !== undefined)
      index.update({ waitsSinceMs: undefined });
    if (!this.#isDue) return;
    this.#isDue = false;
    // The wait ends only here, or a deletion just before the review would start it over.
    this.#wait = undefined;
    this.#restMsMax = folderLimits.deletionRestMsMax;
    const breathe = createYielder(clock);
    const lost = await this.#findLost(breathe);
    const nowMs = clock.monotonicMs();
    this.#recent = this.#recent.filter(({ atMs }) => nowMs - atMs < folderLimits.massDeletionMs);
    const before = this.#recent.reduce((sum, each) => sum + each.files, 0);
    const files = lost.length;
    const total = this.#recent.reduce((sum, each) => sum + each.removed, index.totals.files);
    // with one replacement for each lost file, a third of the total is half of what there was
    const mayBeMass =
      files > 0 && files + before >= Math.max(folderLimits.massDeletionMin, total / 3);
    const replacements = mayBeMass ? await this.#countReplacements(lost, breathe) : 0;
    const half = Math.floor((total - Math.min(replacements, files + before)) / 2);
    const limit = Math.max(folderLimits.massDeletionMin, half + 1) - before;
    // once held, they stay so even when the earlier deletions are no longer recent
    const holdAt = Math.min(limit, index.meta?.holdAt ?? limit);
    if (files >= Math.max(1, holdAt)) {
      if (awaitsFiles && index.meta?.holdAt === undefined) return this.#reviewSoon();
      this.#heldFiles = files;
      index.update({ holdAt });
    } else {
      const removed = lost.filter((path) => !this.#truncated.has(path)).length;
      this.#recent.push({ atMs: nowMs, files, removed });
      this.#releaseAll();
    }
  }

  stop(): void {
    this.#wait?.cancel();
  }

  /** True for a new file such as `x.locked` while the loss of `x` waits. */
  #isReplacement({ path, step, base, seen }: Task): boolean {
    const { index } = this.#deps;
    if (step !== "publish" || base !== undefined || seen.content.kind !== "file") return false;
    const waits = (other: string): boolean =>
      this.#pending.has(other) || (this.#wasHeld && !this.#released.has(other));
    const stems = path.matchAll(/(?<=[^/])\.(?=[^/]*$)/g).map((dot) => path.slice(0, dot.index));
    return stems.some((stem) => waits(stem) && index.base(stem)?.content.kind === "file");
  }

  /** Counts the files that were just created here, later than most of the lost ones. One that has the name of a lost file was moved and edited. */
  async #countReplacements(lost: readonly string[], breathe: () => Promise<void>): Promise<number> {
    const { index, self } = this.#deps;
    const [names, times] = [new Set<string>(), new Float64Array(lost.length)];
    for (const [at, path] of lost.entries()) {
      names.add(nameOf(path));
      times[at] = index.base(path)?.id ?? 0;
      await breathe();
    }
    const medianMs = times.toSorted()[lost.length >> 1]!;
    const sinceMs = Math.max(
      medianMs + folderLimits.restMs / 2,
      this.#beganMs - folderLimits.replacementMs,
    );
    let count = 0;
    for (const parent of index.parents()) {
      for (const [path, { author, content, id }] of await index.readChildren(parent, breathe)) {
        const isRecent = content.kind === "file" && author === self && id > sinceMs;
        const isEdit = (): boolean => index.history(path).some(({ untilMs }) => untilMs >= id);
        if (isRecent && !names.has(nameOf(path)) && !isEdit()) count++;
        await breathe();
      }
    }
    return count;
  }

  /**
   * Returns the pending files that were not renamed. An equal file that was there all along is no sign of a rename. One that has the
   * inode of a pending file, or has just appeared, stands for a single one.
   */
  async #findLost(breathe: () => Promise<void>): Promise<string[]> {
    const { index } = this.#deps;
    const files: { path: string; hash: string; ino: number | undefined }[] = [];
    for (const path of this.#pending) {
      const { content, stat } = index.base(path) ?? {};
      if (content?.kind === "file") files.push({ path, hash: content.hash, ino: stat?.ino });
      await breathe();
    }
    const lost: string[] = [];
    for (const [hash, equals] of Map.groupBy(files, (file) => file.hash)) {
      const inodes = new Set(equals.map(({ ino }) => ino));
      // A renamed file has a new base, so it is among the latest.
      let renamed = 0;
      for (const [path, { id, stat }] of index.filesWith(hash).take(2 * equals.length)) {
        const isNew = id >= this.#beganMs - folderLimits.restMs;
        if (!this.#pending.has(path) && (isNew || inodes.has(stat?.ino))) renamed++;
        await breathe();
      }
      for (const { path } of equals.slice(renamed)) lost.push(path);
      await breathe();
    }
    return lost;
  }

  #releaseAll(): void {
    const { index } = this.#deps;
    if (index.meta?.holdAt !== undefined) index.update({ holdAt: undefined });
    this.#heldFiles = 0;
    // Neighbours then share a batch, and a directory comes after its children.
    for (const path of [...this.#pending].toSorted().toReversed()) {
      this.release(path, index.meta?.waitsSinceMs);
      this.#backlog.add(path);
    }
  }

  #reviewSoon(): void {
    const { clock } = this.#deps;
    const sinceMs = this.#wait?.sinceMs ?? clock.monotonicMs();
    if (clock.monotonicMs() - sinceMs > this.#restMsMax) return;
    this.#wait?.cancel();
    this.#isDue = false;
    const cancel = clock.after(folderLimits.deletionRestMs, () => {
      this.#isDue = true;
      this.#wake();
    });
    this.#wait = { sinceMs, cancel };
  }
}
