/**
 * Divides a keeper's quota. The keeper itself evicts nothing. A checkpoint is written before the log that it replaces is deleted, so the size of
 * the largest log stays free for it. Writers also leave some slack, half of which deletions may use.
 */
import type { KeeperSizes } from "../limits.ts";
import type { Usage } from "./kept-copy.ts";

type Copy = { readonly usage: Usage; readonly diskBytes: number };

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

/** The room for one copy at one moment. Amounts are negative beyond their limit. */
export class Room {
  /** True if the disk has less room than the quota allows. */
  readonly isDiskBound: boolean;
  readonly #quotaBytes: number;
  readonly #slackBytes: number;
  readonly #copy: Copy;
  readonly #copies: readonly Copy[];
  readonly #paddingBytes: number;

  /** `copies` includes `copy`. A disk with less room than the quota lowers it. */
  constructor(
    limits: {
      readonly quotaBytes: number;
      readonly diskFreeBytes: number;
      readonly sizes: KeeperSizes;
    },
    copies: readonly Copy[],
    copy: Copy,
  ) {
    this.#copy = copy;
    this.#copies = copies;
    this.#quotaBytes = Math.min(limits.quotaBytes, this.#diskBytes + limits.diskFreeBytes);
    this.isDiskBound = this.#quotaBytes < limits.quotaBytes;
    this.#slackBytes = Math.max(0, Math.min(limits.sizes.slackBytesMax, this.#quotaBytes / 10));
    this.#paddingBytes = limits.sizes.paddingBytes;
  }

  get #diskBytes(): number {
    return sum(this.#copies.map(({ diskBytes }) => diskBytes));
  }

  #reserveBytes(own: Usage = this.#copy.usage): number {
    const usages = this.#copies.map((each) => (each === this.#copy ? own : each.usage));
    return Math.max(...usages.map(({ logBytes }) => logBytes)) + this.#slackBytes / 2;
  }

  /** What writers may fill with new data. */
  get freeBytes(): number {
    return this.uploadBytes(false) - this.#slackBytes / 2;
  }

  /** What a checkpoint may upload besides its records. */
  get repackBytes(): number {
    return this.#quotaBytes - this.#diskBytes - this.#copy.usage.logBytes - this.#slackBytes / 4;
  }

  /** Even if the quota was lowered below what is stored, there is room for a checkpoint, since only that can free any. */
  uploadBytes(isForCheckpoint: boolean): number {
    const left = this.#quotaBytes - this.#diskBytes;
    if (!isForCheckpoint) return left - this.#reserveBytes();
    const { usage, diskBytes } = this.#copy;
    const isOver =
      sum(this.#copies.map((each) => each.usage.usedBytes)) > this.#quotaBytes - usage.logBytes;
    const uploaded = diskBytes - usage.usedBytes;
    return isOver ? Math.max(left, usage.logBytes + 8 * this.#paddingBytes - uploaded) : left;
  }

  /** Whether the copy may have this usage after a commit of this size, whose objects are uploaded. */
  allows(after: Usage, commitBytes: number, isCheckpoint: boolean): boolean {
    const before = this.#copy.usage;
    if (!isCheckpoint)
      return this.#diskBytes + commitBytes + this.#reserveBytes(after) <= this.#quotaBytes;
    const stored = this.#diskBytes - this.#copy.diskBytes + after.usedBytes;
    const fits = after.usedBytes <= before.usedBytes || stored + after.logBytes <= this.#quotaBytes;
    return fits && commitBytes <= this.uploadBytes(true);
  }
}
