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
  readonly bytes = { all: 0, own: 0 };
  readonly #author: Uint8Array;
  readonly #carried: Marks[] = [];
  readonly #others = new Map<number, bigint>();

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
    for (const work of workIn(entries.filter(hasBody))) {
      const { author, subject, state, rows } = work;
      this.bytes.all += erasedBytes(rows);
      if (equals(author, this.#author)) this.#addOwn(work);
      else this.#others.set(subject, state ^ (this.#others.get(subject) ?? 0n));
    }
  }

  #addOwn(work: Work): void {
    const all = [...(this.own?.rows ?? []), ...work.rows];
    const rows = (["stamp", "batchNumber"] as const).map((by) =>
      all.reduce((latest, row) => (row[by] > latest[by] ? row : latest)),
    );
    this.bytes.own += erasedBytes(work.rows);
    this.own = { ...work, state: work.state ^ (this.own?.state ?? 0n), rows };
  }
}
