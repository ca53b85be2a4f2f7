/** Local deletions that are not published yet. They wait a moment, and a mass deletion waits for the user. */
import { createYielder } from "../../../core/concurrency.ts";
import { folderLimits } from "../limits.ts";
import type { Backlog } from "./backlog.ts";
import type { EngineDeps } from "./parts.ts";

export class Deletions {
  readonly #deps: EngineDeps;
  readonly #backlog: Backlog;
  readonly #wake: () => void;
  readonly #pending = new Set<string>();
  readonly #released = new Set<string>();
  /** How many files were deleted at which times within `massDeletionMs`. */
  #recent: { readonly atMs: number; readonly files: number }[] = [];
  #wait: { readonly sinceMs: number; readonly cancel: () => void } | undefined;
  #isDue = false;
  #restMsMax: number = folderLimits.deletionRestMsMax;
  #heldFiles = 0;

  constructor(deps: EngineDeps, backlog: Backlog, wake: () => void) {
    this.#deps = deps;
    this.#backlog = backlog;
    this.#wake = wake;
  }

  /** The number of files whose deletion waits for `confirm`. */
  get heldFiles(): number {
    return this.#heldFiles;
  }

  get paths(): ReadonlySet<string> {
    return this.#pending;
  }

  get isWaiting(): boolean {
    return this.#wait !== undefined || this.#isDue;
  }

  /** True if the deletion may be published now. Otherwise the path comes back to the backlog when it may. */
  offer(path: string): boolean {
    if (this.#released.has(path)) return true;
    if (!this.#pending.has(path)) this.#reviewSoon();
    this.#pending.add(path);
    return false;
  }

  /** The path is back, or its deletion is published. */
  forget(path: string): void {
    this.#released.delete(path);
    if (this.#pending.delete(path) && this.#heldFiles > 0) this.#reviewSoon();
  }

  /** For a path that was renamed or moved aside. */
  release(path: string): void {
    this.forget(path);
    this.#released.add(path);
  }

  /** Further deletions postpone the next review only briefly. */
  hurry(): void {
    if (this.#wait !== undefined) this.#restMsMax = folderLimits.awaitedDeletionRestMsMax;
  }

  confirm(): void {
    this.#recent = [];
    this.#releaseAll();
  }

  /** Releases or holds what has waited long enough. Call it when all that is known to be missing was offered. */
  async review(): Promise<void> {
    const { clock, index } = this.#deps;
    if (!this.#isDue) return;
    this.#isDue = false;
    const breathe = createYielder(clock);
    let files = 0;
    for (const path of this.#pending) {
      if (this.#isLoss(path)) files++;
      await breathe();
    }
    const nowMs = clock.monotonicMs();
    this.#recent = this.#recent.filter(({ atMs }) => nowMs - atMs < folderLimits.massDeletionMs);
    const before = this.#recent.reduce((sum, each) => sum + each.files, 0);
    const half = Math.floor((index.totals.files + before) / 2);
    const limit = Math.max(folderLimits.massDeletionMin, half + 1) - before;
    // once held, they stay so even when the earlier deletions are no longer recent
    const holdAt = Math.min(limit, index.meta?.holdAt ?? limit);
    if (files >= Math.max(1, holdAt)) {
      this.#heldFiles = files;
      index.update({ holdAt });
    } else {
      this.#recent.push({ atMs: nowMs, files });
      this.#releaseAll();
    }
  }

  stop(): void {
    this.#wait?.cancel();
  }

  /** False for a file whose content is still at another path, as after a rename. */
  #isLoss(path: string): boolean {
    const { index } = this.#deps;
    const content = index.base(path)?.content;
    if (content?.kind !== "file") return false;
    return !index.blocks
      .find(content.hash)
      .some((other) => !this.#pending.has(other.path) && index.base(other.path)?.id === other.id);
  }

  #releaseAll(): void {
    const { index } = this.#deps;
    if (index.meta?.holdAt !== undefined) index.update({ holdAt: undefined });
    this.#heldFiles = 0;
    for (const path of this.#pending) {
      this.release(path);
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
      this.#wait = undefined;
      this.#restMsMax = folderLimits.deletionRestMsMax;
      this.#isDue = true;
      this.#wake();
    });
    this.#wait = { sinceMs, cancel };
  }
}
