/**
 * A *source* is what one writer has added to a counter in one epoch, or what it has subtracted. An undo adds the part of each erased source
 * that is not back yet, and lists these amounts. Its origin has the totals that they complete, so that undos which did not know of each
 * other count once:
 *
 *     Ann restores 25 of a source                  amount 25, total 25
 *     Bob knows 30 of it, and has Ann's undo       amount 5, total 30
 *     Cat knows 28, and has neither undo           amount 28, total 28: the sums have 58, and a read takes 30
 *
 * An undo of 0.9.0 has no totals, and its amounts count in full.
 */
import type { Entry } from "../state/format/entry.ts";
import { decodeMarks, originOf, restoredSourcesOf } from "../state/format/extensions.ts";

/** The lowest two bits of a source's subject. 0.9.0 restored old writers together, and noted the timestamp `upTo` which it had. */
export const sourceKinds = { added: 0, taken: 1, upTo: 2 } as const;

/** Returns the sum of the amounts of one kind. */
export function sumOf(
  sources: Iterable<readonly [number, bigint]>,
  kind: "added" | "taken",
): bigint {
  let sum = 0n;
  for (const [subject, amount] of sources) if ((subject & 3) === sourceKinds[kind]) sum += amount;
  return sum;
}

export type MissingSource = {
  readonly subject: number;
  readonly amount: bigint;
  readonly total: bigint;
};

type Restored = { amounts: bigint; withoutTotal: bigint; total: bigint };

/** Sums up what the entries of a counter have restored. */
export class RestoredCounts {
  readonly #sources = new Map<number, Restored>();

  add(entry: Entry): void {
    if (entry.extensions === undefined) return;
    const totals = decodeMarks(originOf(entry) ?? new Uint8Array(0));
    for (const [subject, amount] of restoredSourcesOf(entry)) {
      const source = this.#sources.getOrInsert(subject, {
        amounts: 0n,
        withoutTotal: 0n,
        total: 0n,
      });
      const total = (subject & 3) === sourceKinds.upTo ? amount : totals.get(subject);
      source.amounts += amount;
      if (total === undefined) source.withoutTotal += amount;
      else if (total > source.total) source.total = total;
    }
  }

  /** How much of each source is back. */
  get sources(): Map<number, bigint> {
    return new Map(this.#sources.entries().map(([subject, source]) => [subject, countOf(source)]));
  }

  /** Returns what an undo has to list so that this much of a source is back, unless it is. */
  missing(subject: number, wanted: bigint): MissingSource | undefined {
    const source = this.#sources.get(subject) ?? { amounts: 0n, withoutTotal: 0n, total: 0n };
    const back = countOf(source);
    if (wanted <= back) return undefined;
    const amount = (subject & 3) === sourceKinds.upTo ? wanted : wanted - back;
    return { subject, amount, total: wanted - source.withoutTotal };
  }

  /** What the sums of the entries contain more than once. */
  get repeated(): bigint {
    const excess = Array.from(
      this.#sources,
      ([subject, source]) => [subject, source.amounts - countOf(source)] as const,
    );
    return sumOf(excess, "added") - sumOf(excess, "taken");
  }
}

function countOf({ amounts, withoutTotal, total }: Restored): bigint {
  return amounts < total + withoutTotal ? amounts : total + withoutTotal;
}
