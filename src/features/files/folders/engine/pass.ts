/** The work of one pass over an open folder: first the ignore file, then a batch of other paths. */
import { folderLimits } from "../limits.ts";
import { hasSameBytes } from "../model/content.ts";
import { ignoreFile, parentOf } from "../model/paths.ts";
import { needsFirstScan } from "../model/phase.ts";
import type { Parts } from "./assemble.ts";
import { upFrom } from "./uncovered.ts";

export class Pass {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Returns false while the ignore file may be about to change, so old rules send nothing. */
  async settleRules(): Promise<boolean> {
    const { backlog, deletions, examiner, index, mayWrite, rules } = this.#parts;
    const [task] = await examiner.examine([ignoreFile]);
    rules.reload();
    await this.#followRules();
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
    return !(needsFirstScan(index.meta) && task.winner.kind === "file" && base === undefined);
  }

  async examineBatch(): Promise<void> {
    const { backlog, deletions, downloads, examiner, feed } = this.#parts;
    const { history, journal, observer, scanner, wake } = this.#parts;
    await feed.findCollected();
    feed.step();
    await feed.findSaves();
    await scanner.step();
    const paths = backlog.next(folderLimits.batchPaths).filter((path) => path !== ignoreFile);
    if (paths.length > 0) await examiner.examine(paths);
    await this.#followRules();
    downloads.start();
    await history.maintain();
    if (backlog.readyCount > 0 || scanner.isScanning || feed.isBehind) return wake();
    await deletions.review(this.#parts.newDirectories.isWaiting);
    await journal.save(wake);
    if (observer.bytesLeft === 0) await this.#onCaughtUp();
  }

  /** Looks again at all that the changed rules govern. */
  async #followRules(): Promise<void> {
    const { backlog, feed, rules, scanner } = this.#parts;
    const changed = new Set(rules.takeChanged());
    if (changed.size === 0) return;
    if (changed.has("")) {
      feed.rewind();
      scanner.scanAll();
      return retryUnconfirmed(this.#parts);
    }
    const isGoverned = (path: string): boolean =>
      upFrom(parentOf(path)).some((above) => changed.has(above));
    for (const path of backlog.problems.keys()) if (isGoverned(path)) backlog.add(path);
    for (const directory of changed.values().filter((each) => !isGoverned(each))) {
      scanner.scanBelow(directory);
      await feed.revisit(directory);
    }
  }

  async #onCaughtUp(): Promise<void> {
    const { backlog, deletions, downloads, feed, index, rules } = this.#parts;
    if (needsFirstScan(index.meta)) index.update({ isJoining: false });
    if (!isQuiet(this.#parts)) return;
    this.#parts.liveCache.clear();
    backlog.forgetUrgent();
    feed.onQuiet();
    const kinds = new Set(backlog.problems.values().map(({ kind }) => kind));
    if (!kinds.has("unconfirmed") && deletions.heldFiles === 0) rules.forgetFormer();
    rules.save();
    kinds.delete("local");
    if (kinds.size === 0 && downloads.size === 0) feed.save();
    const { scanner, uncovered } = this.#parts;
    const undecided = [...scanner.problems, ...backlog.problems].filter(
      ([, { kind }]) => kind === "error" || kind === "unconfirmed",
    );
    await uncovered.settle(undecided.map(([path]) => path));
    await downloads.removeStale();
  }
}

/** Returns true if no path is queued, resting or being downloaded. */
export function isQuiet({
  backlog,
  deletions,
  downloads,
  newDirectories,
  scanner,
}: Parts): boolean {
  const isResting = deletions.isWaiting || newDirectories.isWaiting || scanner.hasRestingPaths;
  return backlog.size === 0 && !downloads.isBusy && !isResting;
}

export function retryUnconfirmed({ backlog }: Parts): void {
  for (const [path, { kind }] of backlog.problems) if (kind === "unconfirmed") backlog.add(path);
}
