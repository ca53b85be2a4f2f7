/** A survey sums up the entries of a log or document, a slice at a time: what its deletion has to mark, and what the history would keep. */
import { equals } from "uint8arrays/equals";
import { decodeEntry } from "../state/format/entry.ts";
import { type Marks, marksOf } from "../state/format/extensions.ts";
import type { LiveEntry } from "../state/storage/live-entries.ts";
import { hasBody } from "../state/write.ts";
import { type Work, workIn } from "./erased-work.ts";
import { erasedBytes } from "./erasure-rows.ts";

export class EpochSurvey {
  /** The work of this node. Its rows are only the latest by timestamp and by arrival, which decide whether it was seen. */
  own: Work | undefined;
  /** The size of the erasure. */
  bytes = 0;
  readonly #author: Uint8Array;
  readonly #carried: Marks[] = [];
  readonly #others = new Map<number, bigint>();
  readonly #ownBatches = new Map<bigint, { state: bigint; bytes: number }>();

  constructor(author: Uint8Array) {
    this.#author = author;
  }

  /** The marks of earlier deletions, and then those of the work of others. */
  get marks(): Marks[] {
    return [...this.#carried, this.#others];
  }

  add(entries: readonly LiveEntry[]): void {
    for (const { isDeletion, encoded } of entries)
      if (isDeletion) this.#carried.push(marksOf(decodeEntry(encoded)));
    const erased = entries.filter(hasBody);
    this.bytes += erasedBytes(erased);
    for (const work of workIn(erased)) {
      const { author, subject, state } = work;
      if (equals(author, this.#author)) this.#addOwn(work);
      else this.#others.set(subject, state ^ (this.#others.get(subject) ?? 0n));
    }
  }

  /** Returns the timestamp and the size of this node's entries that follow those which a mark names. If none match, that is all. */
  ownAfter(mark: bigint | undefined): { after: bigint; bytes: number } {
    let [state, after, bytes] = [0n, 0n, 0];
    for (const [stamp, batch] of [...this.#ownBatches].toSorted(([a], [b]) => Number(a - b))) {
      state ^= batch.state;
      if (state === mark) [after, bytes] = [stamp, 0];
      else bytes += batch.bytes;
    }
    return { after, bytes };
  }

  #addOwn(work: Work): void {
    const all = [...(this.own?.rows ?? []), ...work.rows];
    const rows = (["stamp", "batchNumber"] as const).map((by) =>
      all.reduce((latest, row) => (row[by] > latest[by] ? row : latest)),
    );
    for (const [stamp, batch] of Map.groupBy(work.rows, (row) => row.stamp)) {
      const sums = this.#ownBatches.getOrInsert(stamp, { state: 0n, bytes: 0 });
      sums.state ^= workIn(batch)[0]!.state;
      sums.bytes += erasedBytes(batch);
    }
    this.own = { ...work, state: work.state ^ (this.own?.state ?? 0n), rows };
  }
}
