/**
 * Finds the lines in which edits of files that were made apart have met. Yjs combines such edits without looking at them. An update does
 * not say what its writer had seen, but its ids do, whichever release wrote it:
 *
 * 1. An insertion names its two neighbours. So two insertions between the same neighbours were made apart.
 * 2. An update deletes only text that its writer has. So two updates that delete the same unit were made apart.
 * 3. An update that deletes the text on both sides of an insertion, and nothing of it, has not seen it. `merge-copy.ts` keeps that true.
 *
 * | Base         | One edit        | The other   | The document      | Rule |
 * |--------------|-----------------|-------------|-------------------|------|
 * | `a b`        | `a x b`         | `a y b`     | `a x y b`         | 1    |
 * | `port 80`    | `port 81`       | `port 90`   | `port 81 90`      | 2    |
 * | `a,1⏎b,2`    | `a,5⏎b,2`       | `b,2`       | `,5b,2`           | 2    |
 * | `a b⏎c`      | `a x b⏎c`       | `c`         | `x c`             | 3    |
 *
 * A meeting ends when one of its texts is deleted, or when a writer has changed both. Text that was typed in an editor is never a rival.
 */
import type * as Y from "yjs";
import type { Span } from "../../../crdt/diff/align.ts";
import { linesAround, repeatsLines } from "../../../crdt/merge-text.ts";
import type { YjsId } from "../../../crdt/text.ts";
import { itemsOf, RangeIndex, runOf } from "../../../crdt/yjs/text-runs.ts";
import type { Edit, EditedRange, EditRecord } from "./edit-record.ts";

/** The span is in the present text, and includes what was inserted into the insertion later. */
type Insertion = Span & {
  readonly first: YjsId;
  readonly last: YjsId;
  readonly origin: YjsId | null;
  readonly rightOrigin: YjsId | null;
  /** Of its first unit and its origin, counting deleted units too. */
  readonly place: number;
  readonly originPlace: number;
  /** False once only separators are left of it. */
  readonly isLive: boolean;
  /** Shared text can have several. */
  readonly edits: readonly Edit[];
};

/** Returns ascending and separate spans of whole lines. With `areLinesRivals`, two insertions of whole lines at one place count too. */
export function findRivals(ytext: Y.Text, record: EditRecord, areLinesRivals: boolean): Span[] {
  const text = ytext.toJSON();
  const insertions = insertionsOf(ytext, text, record);
  const meetings = new Meetings(text, insertions, record.deletions, areLinesRivals);
  const found = insertions.filter(({ isLive }) => isLive).flatMap((each) => meetings.of(each));
  const lines: Span[] = [];
  for (const span of found.toSorted((a, b) => a.from - b.from)) {
    const last = lines.at(-1);
    if (last !== undefined && span.to <= last.to) continue;
    const { from, to } = linesAround(text, span);
    lines.push({ from: last !== undefined && from < last.to ? lines.pop()!.from : from, to });
  }
  return lines;
}

const keyOf = (id: YjsId | null): string => `${id?.client} ${id?.clock}`;

/** In the order of the text. */
function insertionsOf(ytext: Y.Text, text: string, { insertions }: EditRecord): Insertion[] {
  const items = itemsOf(ytext);
  const writers = new Set(insertions.map(({ client }) => client));
  const origins = items.flatMap(({ id, origin }) =>
    writers.has(id.client) && origin ? origin.client : [],
  );
  const clients = writers.union(new Set(origins));
  let [place, at] = [0, 0];
  const runs = new RangeIndex(
    items.flatMap((item) => {
      const run = clients.has(item.id.client) ? { ...runOf(item), place, at } : [];
      place += item.length;
      at += item.deleted ? 0 : item.length;
      return run;
    }),
  );
  const placeOf = (id: YjsId | null): number => {
    const run = id && runs.find(id);
    return run ? run.place + id.clock - run.clock : -1;
  };
  return Array.from(Map.groupBy(insertions, keyOf).values())
    .flatMap((copies): Insertion | [] => {
      const { client, clock, length } = copies[0]!;
      const [first, last] = [copies[0]!, { client, clock: clock + length - 1 }];
      const [head, tail] = [runs.find(first), runs.find(last)];
      // An update that refers to missing text was not applied.
      if (head === undefined || tail === undefined) return [];
      const origin = head.clock === clock ? head.origin : { client, clock: clock - 1 };
      const from = head.at + (head.isDeleted ? 0 : clock - head.clock);
      const to = tail.at + (tail.isDeleted ? 0 : last.clock + 1 - tail.clock);
      const isIntact = !head.isDeleted && !tail.isDeleted;
      return {
        from,
        to,
        first,
        last,
        origin,
        rightOrigin: head.rightOrigin,
        place: placeOf(first),
        originPlace: placeOf(origin),
        isLive: isIntact || /[^\s\p{P}|]/u.test(text.slice(from, to)),
        edits: copies.map(({ edit }) => edit),
      };
    })
    .toSorted((a, b) => a.place - b.place);
}

class Meetings {
  readonly #text: string;
  readonly #areLinesRivals: boolean;
  readonly #deleters: ReadonlyMap<string, readonly Edit[]>;
  /** The insertions with each right origin, and those that begin or end at each position of the text. */
  readonly #byRightOrigin: Map<string, Insertion[]>;
  readonly #byStart: Map<number, Insertion[]>;
  readonly #byEnd: Map<number, Insertion[]>;
  /** For each insertion, the one before it with the same right origin. */
  readonly #previous = new Map<Insertion, Insertion | undefined>();

  constructor(
    text: string,
    insertions: readonly Insertion[],
    deletions: readonly EditedRange[],
    areLinesRivals: boolean,
  ) {
    this.#text = text;
    this.#areLinesRivals = areLinesRivals;
    const ids = insertions
      .filter(({ isLive }) => isLive)
      .flatMap(({ first, last, origin, rightOrigin }) => [first, last, origin, rightOrigin]);
    this.#deleters = deletersOf(ids, deletions);
    this.#byRightOrigin = Map.groupBy(insertions, ({ rightOrigin }) => keyOf(rightOrigin));
    this.#byStart = Map.groupBy(insertions, ({ from }) => from);
    this.#byEnd = Map.groupBy(insertions, ({ to }) => to);
    for (const group of this.#byRightOrigin.values())
      for (const [at, each] of group.entries()) this.#previous.set(each, group[at - 1]);
  }

  /** Returns the spans in which a live insertion has met another edit. */
  of(insertion: Insertion): Span[] {
    const rivals = [...this.#atSamePlace(insertion), ...this.#inDeletedText(insertion)];
    return rivals
      .filter((rival) => rival === insertion || !this.#haveCommonWriter(insertion, rival))
      .map(({ from, to }) => ({
        from: Math.min(from, insertion.from),
        to: Math.max(to, insertion.to),
      }));
  }

  /** Rule 1. A line break between two insertions keeps them apart, and so does indentation before words. */
  #atSamePlace(second: Insertion): Insertion[] {
    let first = this.#previous.get(second);
    while (first?.isLive === false && first.place > second.originPlace)
      first = this.#previous.get(first);
    if (first === undefined || first.place <= second.originPlace) return [];
    // Somebody who has changed their border may have joined them on purpose.
    if ([first.last, second.first].some((id) => this.#deletersOf(id).length > 0)) return [];
    const [left, right] = [this.#textOf(first), this.#textOf(second)];
    const areApart =
      left.endsWith("\n") || right.startsWith("\n")
        ? !(this.#areLinesRivals && left.includes("\n") && right.includes("\n"))
        : left.trim() === "" && /^\S.*$/.test(right);
    return areApart && !repeatsLines(left, right) ? [] : [first];
  }

  /** Rules 2 and 3. Returns what the other edits have put there, or the insertion itself if they have only deleted. */
  #inDeletedText(insertion: Insertion): Insertion[] {
    const { from, to, edits, origin, rightOrigin } = insertion;
    const isOwn = (edit: Edit): boolean => edits.includes(edit);
    const [before, after] = [this.#deletersOf(origin), this.#deletersOf(rightOrigin)];
    const replaced = [after, before].find((deleters) => deleters.some(isOwn));
    const others =
      replaced?.filter((edit) => !isOwn(edit)) ??
      before.filter((edit) => !edit.isTyped && after.includes(edit));
    if (others.length === 0) return [];
    const near = [
      this.#byRightOrigin.get(keyOf(rightOrigin)),
      this.#byStart.get(to),
      this.#byEnd.get(from),
    ].flatMap((group = []) => group.filter((each) => others.some((e) => each.edits.includes(e))));
    if (near.length > 0) return replaced ? near.filter(({ isLive }) => isLive) : [];
    const isChanged = !replaced && this.#deletersOf(insertion.last).length > 0;
    return isChanged || this.#textOf(insertion).endsWith("\n") ? [] : [insertion];
  }

  #haveCommonWriter(one: Insertion, other: Insertion): boolean {
    const writersOf = ({ edits, first, last }: Insertion): Set<number> =>
      new Set(
        [...edits, ...this.#deletersOf(first), ...this.#deletersOf(last)].map(
          ({ writer }) => writer,
        ),
      );
    return !writersOf(one).isDisjointFrom(writersOf(other));
  }

  #deletersOf(id: YjsId | null): readonly Edit[] {
    return this.#deleters.get(keyOf(id)) ?? [];
  }

  #textOf({ from, to }: Span): string {
    return this.#text.slice(from, to);
  }
}

/** Returns the edits that have deleted each of the ids. */
function deletersOf(
  ids: readonly (YjsId | null)[],
  deletions: readonly EditedRange[],
): Map<string, Edit[]> {
  const units = new Map(ids.flatMap((id) => (id ? [[keyOf(id), id] as const] : [])));
  const index = new RangeIndex(Array.from(units.values(), (id) => ({ ...id, length: 1 })));
  const deleters = new Map<string, Edit[]>();
  for (const deletion of deletions)
    for (const unit of index.within(deletion))
      deleters.getOrInsert(keyOf(unit), []).push(deletion.edit);
  return deleters;
}
