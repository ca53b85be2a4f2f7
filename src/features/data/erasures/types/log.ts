/** A log's items return to their positions (crdt/log-restore.ts), a slice at a time. */
import { BinaryReader } from "../../../../core/codec.ts";
import { createYielder } from "../../../../core/concurrency.ts";
import { CoterieError } from "../../../../core/errors.ts";
import { authorBytes } from "../../../../core/ids.ts";
import { decodeValue } from "../../../../core/value.ts";
import { compareItems, itemsOf, type LogItem, logKeyRef } from "../../../../crdt/log.ts";
import { logRestores, notRestored, runsOf } from "../../../../crdt/log-restore.ts";
import type { ReadEntry } from "../../../../state/storage/live-entries.ts";
import { epochOf } from "../../../../state/write.ts";
import {
  listed,
  type Restorer,
  type Selection,
  shownPartsMax,
  textOf,
  type Undo,
} from "./restorer.ts";

/** One request writes this many checkpoints. */
const runsAtOnce = 8;

function* erasedEntries({ erasures }: Selection): Generator<ReadEntry> {
  for (const erasure of erasures) yield* erasure.entries();
}

export const logRestorer: Restorer = {
  async describe(selection) {
    const breathe = createYielder(selection.place.clock);
    const positions = new Positions();
    let first: LogItem[] = [];
    for (const row of erasedEntries(selection)) {
      const items = itemsOf(row);
      for (const item of items) positions.add(item);
      if (first.length < shownPartsMax || (items[0] && compareItems(items[0], first.at(-1)!) < 0))
        first = earliest([...first, ...items.slice(0, shownPartsMax)]);
      await breathe();
      selection.signal.throwIfAborted();
    }
    const texts = first.map(({ body }) => textOf(decodeValue(body)));
    return { content: listed("item", texts, positions.countDistinct()), count: positions.length };
  },
  restore: async (undo) => ({ isWritten: await restoreLog(undo, erasedEntries(undo)) }),
};

function earliest(items: readonly LogItem[]): LogItem[] {
  return items
    .toSorted(compareItems)
    .filter((item, at, sorted) => at === 0 || compareItems(item, sorted[at - 1]!) > 0)
    .slice(0, shownPartsMax);
}

/** Counts items in 8 bytes each. An erasure has an item twice if two members had restored it. */
class Positions {
  length = 0;
  #hashes = new BigUint64Array(64);
  #writer: { readonly bytes: Uint8Array; readonly hash: bigint } | undefined;

  add({ writer, stamp, index }: LogItem): void {
    if (this.#writer?.bytes !== writer)
      this.#writer = { bytes: writer, hash: new BinaryReader(writer.subarray(authorBytes)).u64() };
    if (this.length === this.#hashes.length)
      this.#hashes = new BigUint64Array(this.#hashes.buffer.transfer(2 * this.#hashes.byteLength));
    this.#hashes[this.length++] = ((stamp << 7n) | BigInt(index)) ^ this.#writer.hash;
  }

  countDistinct(): number {
    // eslint-disable-next-line unicorn/no-array-sort -- a copy would double the memory
    const sorted = this.#hashes.subarray(0, this.length).sort();
    return sorted.reduce((count, hash, at) => (hash === sorted[at - 1] ? count : count + 1), 0);
  }
}

type LogUndo = Pick<Undo, "key" | "signal" | "dryRun" | "onProgress"> & {
  readonly place: Omit<Undo["place"], "type">;
};

/** Resolves with false if all items of the entries were back already. */
export async function restoreLog(
  undo: LogUndo,
  entries: IteratorObject<ReadEntry>,
): Promise<boolean> {
  const { place, key, signal, dryRun, onProgress } = undo;
  const { state, node, namespace, clock } = place;
  const keyRef = logKeyRef(namespace, key);
  const breathe = createYielder(clock);
  const epoch = epochOf(state.live(keyRef));
  const runs = runsOf(entries.flatMap(itemsOf));
  const missingIn = (some: readonly (readonly LogItem[])[]) =>
    some.map((run) => notRestored(state, keyRef, run)).filter(({ length }) => length > 0);
  let [done, isWritten] = [0, false];
  for (let slice = nextRuns(runs); slice.length > 0; slice = nextRuns(runs)) {
    for (let missing = missingIn(slice); missing.length > 0;) {
      if (dryRun) return true;
      if (epochOf(state.live(keyRef)) !== epoch)
        throw new CoterieError("CONFLICT", "the log was deleted again during the undo", {
          hint: "to get all items back, repeat it with --since and a time before the first deletion",
        });
      const unwritten = new Set(missing);
      const writes = logRestores(state, keyRef, missing, (run) => unwritten.delete(run));
      await node.write(namespace, writes, signal);
      isWritten = true;
      missing = missingIn([...unwritten]);
    }
    onProgress((done += slice.reduce((sum, { length }) => sum + length, 0)));
    await breathe();
    signal.throwIfAborted();
  }
  return isWritten;
}

/** Unlike `take`, it leaves the iterator open. */
function nextRuns<Run>(runs: Iterator<Run, void>): Run[] {
  return Iterator.from({ next: () => runs.next() })
    .take(runsAtOnce)
    .toArray();
}
