/** The batches of this node's change feed that have live entries which the log lacks. Only the cursor before the first one is stored. */
import { type Lack, sumOf } from "../../../../durability/amount.ts";
import type { Reason } from "../../../../durability/reasons.ts";
import type { RawBatchRecord } from "../../../../state/change-feed.ts";
import { timestampMs } from "../../../../state/hybrid-clock.ts";
import type { BlockReader } from "./block-reader.ts";
import { Batch, type Item } from "./items.ts";
import { type Destination, destinationOf, Destinations, type Half, sourceOf } from "./moves.ts";
import type { Parts } from "./parts.ts";

/** An entry that is not in the log, and why. Without a reason, it is simply not its turn yet. */
export type Unsent = {
  readonly item: Item;
  readonly why?: Reason | undefined;
  readonly doneBytes?: number;
  /** The destination of a deletion that has its reason. */
  readonly waitsFor?: string;
  /** The room that it lacks on the keeper, in all. */
  readonly wantedBytes?: number | undefined;
};

type Waiting = {
  readonly lack: Lack;
  /** Lower goes first. */
  readonly rank: number;
  /** `held` if trying again at once would not help. */
  state: "due" | "held";
  readonly foundMs: number;
  readonly hasRemovals: boolean;
  readonly obstacle: Reason | undefined;
  /** The least that one of its entries wants, or Infinity. */
  readonly wantedBytes: number;
  /** Its files that the log lacks, and its deletions that are held back. */
  readonly destinations: readonly Destination[];
  readonly sources: readonly Half[];
};

/** A batch whose turn has come. Its large files wait for a later turn, unless `takesLarge`. */
export type Due = {
  readonly number: number;
  readonly foundMs: number;
  readonly takesLarge: boolean;
};

const sliceBytes = 256 * 1024;
const examplesMax = 3;
const afterSmallFiles = 2 ** 50;

export class Backlog {
  readonly #parts: Parts;
  readonly #blocks: BlockReader;
  readonly #waiting = new Map<number, Waiting>();
  #scanned = 0;
  /** True if the feed may have batches after `#scanned`. */
  #isBehind = true;
  #epoch = -1;
  /** True if the log may have entries without their blocks. */
  #checksBlocks = false;
  /** The ledger's epoch at the last `recheck`. */
  #recheckedEpoch = -1;

  constructor(parts: Parts, blocks: BlockReader) {
    this.#parts = parts;
    this.#blocks = blocks;
  }

  get size(): number {
    return this.#waiting.size;
  }

  /** True if the log has all of the feed, up to its latest change. */
  get isSent(): boolean {
    return !this.#isBehind && this.size === 0;
  }

  get lack(): Lack {
    return sumOf(this.#waiting.values().map(({ lack }) => lack));
  }

  get hasRemovals(): boolean {
    return this.#waiting.values().some(({ hasRemovals }) => hasRemovals);
  }

  /** Why entries wait that this node could send. Those whose content it lacks may wait for ever. */
  get waitsToSend(): Reason | undefined {
    return this.#waiting.values().find(({ obstacle }) => obstacle)?.obstacle;
  }

  get lacksRoom(): boolean {
    return this.wantedBytes > 0;
  }

  /** The room for the smallest entry that does not fit, or 0. */
  get wantedBytes(): number {
    const least = this.#waiting
      .values()
      .reduce((bytes, each) => Math.min(bytes, each.wantedBytes), Infinity);
    return least === Infinity ? 0 : least;
  }

  /** The files that the log lacks, once `left` has replaced the batches with those numbers. */
  destinations(left: ReadonlyMap<number, readonly Unsent[]> = new Map()): Destinations {
    const others = [...this.#waiting].flatMap(([number, each]) =>
      left.has(number) ? [] : each.destinations,
    );
    return new Destinations([...others, ...this.#destinationsOf([...left.values()].flat())]);
  }

  /** Makes the deletions due whose destinations have been sent. Returns true if there are any. */
  releaseMoves(): boolean {
    const held = [...this.#waiting.values()].filter(({ sources }) => sources.length > 0);
    const destinations = held.length > 0 ? this.destinations() : undefined;
    const free = held.filter(({ sources }) =>
      sources.some((each) => !destinations!.obstacleOf(each)),
    );
    for (const waiting of free) waiting.state = "due";
    return free.length > 0;
  }

  /** All batches up to this number are in the log. */
  get cursor(): number {
    return this.#waiting
      .keys()
      .reduce((least, number) => Math.min(least, number - 1), this.#scanned);
  }

  /** Returns the next batches of the feed, which must be passed to `add`. None are left once it is empty. */
  nextSlice(): RawBatchRecord[] {
    const { ledger, sync } = this.#parts;
    if (this.#epoch !== ledger.epoch) {
      this.#waiting.clear();
      [this.#epoch, this.#scanned] = [ledger.epoch, ledger.position.cursor];
    }
    this.#checksBlocks =
      ledger.position.damage !== "none" || ledger.hadLost || this.#recheckedEpoch === ledger.epoch;
    const slice = sync.copy.state.batchRecordsAfter(this.#scanned, sliceBytes);
    this.#isBehind = slice.length > 0;
    return slice;
  }

  onFeedChanged(): void {
    this.#isBehind = true;
  }

  async add(slice: readonly RawBatchRecord[]): Promise<void> {
    for (const { batchNumber, bundle } of slice) {
      const items = await this.unsentOf(new Batch(bundle));
      this.set(
        batchNumber,
        items.map((item) => ({ item })),
      );
      this.#scanned = batchNumber;
      await this.#parts.breathe();
    }
  }

  /** An entry whose blocks the keeper has lost counts as unsent. */
  async unsentOf(batch: Batch): Promise<Item[]> {
    const { ledger } = this.#parts;
    if (!this.#checksBlocks) return batch.items((hash) => !ledger.hasEntry(hash));
    const unsent: Item[] = [];
    for (const item of batch.items()) {
      const { blocks = [], isWhole = true } = item.file
        ? await this.#blocks.blocksOf(item.file)
        : {};
      const hasBlocks = isWhole && blocks.every(({ hash }) => ledger.hasBlock(hash));
      if (!hasBlocks || !ledger.hasEntry(item.hash)) unsent.push(item);
    }
    return unsent;
  }

  /** Records what is left of a batch. */
  set(number: number, left: readonly Unsent[]): void {
    const { clock, ledger, sizes } = this.#parts;
    if (left.length === 0) return void this.#waiting.delete(number);
    const due = left.filter(({ why }) => why === undefined);
    const costs = due.map(({ item: { file } }) =>
      file && !ledger.hasBlock(file.hash) ? file.size : 0,
    );
    const small = costs.filter((bytes) => bytes <= sizes.smallFileBytes);
    const sum = (small.length > 0 ? small : costs).reduce((a, b) => a + b, 0);
    this.#waiting.set(number, {
      lack: this.#lackOf(left),
      rank: small.length > 0 ? sum : afterSmallFiles + sum,
      state: due.length > 0 ? "due" : "held",
      foundMs: this.#waiting.get(number)?.foundMs ?? clock.monotonicMs(),
      obstacle: left.find(({ why }) => why?.code !== "noContent" && why?.code !== "sealedDamaged")
        ?.why,
      hasRemovals: left.some(({ item }) => item.isRemoval),
      wantedBytes: left.reduce(
        (least, each) => Math.min(least, each.wantedBytes ?? Infinity),
        Infinity,
      ),
      destinations: this.#destinationsOf(left),
      sources: left.flatMap(({ item, waitsFor }) =>
        waitsFor === undefined ? [] : sourceOf(item)!,
      ),
    });
  }

  /** Compares the whole feed with the log again, without trusting that other writers have sent the blocks of their entries. */
  recheck(): void {
    this.#waiting.clear();
    this.#scanned = 0;
    this.#epoch = this.#recheckedEpoch = this.#parts.ledger.epoch;
  }

  /** Makes the held batches due again. */
  retry(): void {
    for (const waiting of this.#waiting.values()) waiting.state = "due";
  }

  /** Returns the due batches, those with little to upload first. */
  due(): Due[] {
    return [...this.#waiting]
      .filter(([, waiting]) => waiting.state === "due")
      .toSorted(([a, x], [b, y]) => x.rank - y.rank || a - b)
      .map(([number, { foundMs, rank }]) => ({
        number,
        foundMs,
        takesLarge: rank >= afterSmallFiles,
      }));
  }

  #destinationsOf(left: readonly Unsent[]): Destination[] {
    const { ledger } = this.#parts;
    return left.flatMap(
      ({ item, why }) => (!ledger.hasEntry(item.hash) && destinationOf(item, why)) || [],
    );
  }

  /** A version whose content this node has never had is not its data, unless it has replaced a file that is. */
  #lackOf(left: readonly Unsent[]): Lack {
    const contents = this.#parts.contents();
    const own = left.filter(
      ({ item: { entry, file }, why }) =>
        why?.code !== "noContent" || !file || contents?.dependsOn(entry.key, file) !== false,
    );
    const lack = sumOf(
      own.map(({ item, why, doneBytes = 0 }) => ({
        items: 1,
        bytes: Math.max(0, (item.file?.size ?? item.entryBytes) - doneBytes),
        nonFiles: Number(item.file === undefined),
        oldestAt: timestampMs(item.stamp),
        ...(why?.code !== "authorFirst" && why),
      })),
    );
    const paths = own.flatMap(({ item, waitsFor }) =>
      item.file ? item.entry.key : (waitsFor ?? []),
    );
    return paths.length === 0
      ? lack
      : { ...lack, examples: [...new Set(paths)].slice(0, examplesMax) };
  }
}
