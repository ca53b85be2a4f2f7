/**
 * A Yjs text as a list of runs. Each UTF-16 unit has an id, a client and a clock, that it keeps in every copy of the document. So two
 * copies can be compared exactly, without guessing from their characters.
 */
import * as Y from "yjs";
import type { Hunk } from "../diff/hunks.ts";
import { findReturns } from "../line-breaks.ts";

export type IdRange = { readonly client: number; readonly clock: number; readonly length: number };

/** Adjacent units with consecutive ids. The origins are the neighbours that they had when they were inserted. */
export type Run = IdRange & {
  readonly origin: Y.ID | null;
  readonly rightOrigin: Y.ID | null;
  /** Empty if the daemon has dropped it after its deletion. */
  readonly text: string;
  readonly isDeleted: boolean;
};

/** Returns the items of a text in order, including deleted ones. */
export function itemsOf(text: Y.Text): Y.Item[] {
  const items: Y.Item[] = [];
  for (let item = firstItem(text); item !== null; item = item.right) items.push(item);
  return items;
}

export function firstItem(text: Y.Text): Y.Item | null {
  // eslint-disable-next-line no-underscore-dangle -- Yjs offers no other way to the items
  return text._start;
}

export function runOf({ id, length, origin, rightOrigin, content, deleted }: Y.Item): Run {
  const text = content instanceof Y.ContentString ? content.str : "";
  return {
    client: id.client,
    clock: id.clock,
    length,
    origin,
    rightOrigin,
    text,
    isDeleted: deleted,
  };
}

/** Returns what an update inserts, in no particular order, and what it deletes. */
export function readUpdate(update: Uint8Array): { inserted: Run[]; deleted: IdRange[] } {
  const { structs, ds } = Y.decodeUpdate(update);
  return {
    inserted: (structs as Y.Item[]).map(runOf),
    deleted: [...ds.clients].flatMap(([client, ranges]) =>
      ranges.map(({ clock, len }) => ({ client, clock, length: len })),
    ),
  };
}

/** Returns the part of a run from one clock up to another. */
function slice(run: Run, from: number, to: number): Run {
  const { client, clock, rightOrigin, isDeleted } = run;
  const origin = from === clock ? run.origin : Y.createID(client, from - 1);
  const text = run.text.slice(from - clock, to - clock);
  return { client, clock: from, length: to - from, origin, rightOrigin, text, isDeleted };
}

/** Ranges of ids that do not overlap. */
export class RangeIndex<Range extends IdRange> {
  readonly #byClient = new Map<number, Range[]>();

  constructor(ranges: readonly Range[]) {
    for (const range of ranges) {
      if (!this.#byClient.has(range.client)) this.#byClient.set(range.client, []);
      this.#byClient.get(range.client)!.push(range);
    }
    for (const each of this.#byClient.values()) each.sort((a, b) => a.clock - b.clock);
  }

  /** Returns the range that contains an id. */
  find({ client, clock }: Pick<IdRange, "client" | "clock">): Range | undefined {
    const range = this.#next(client, clock);
    return range !== undefined && range.clock <= clock ? range : undefined;
  }

  /** Yields the ranges that overlap another. */
  *within({ client, clock, length }: IdRange): Generator<Range> {
    let range = this.#next(client, clock);
    for (
      ;
      range && range.clock < clock + length;
      range = this.#next(client, range.clock + range.length)
    )
      yield range;
  }

  /** Divides runs, so that each part is within one range or outside all of them. */
  cut(runs: readonly Run[]): Run[] {
    const parts: Run[] = [];
    for (const run of runs) {
      const end = run.clock + run.length;
      for (let from = run.clock; from < end; from += parts.at(-1)!.length) {
        const { clock = end, length = 0 } = this.#next(run.client, from) ?? {};
        parts.push(slice(run, from, Math.min(clock > from ? clock : clock + length, end)));
      }
    }
    return parts;
  }

  /** Returns the first range of a client that ends after a clock. */
  #next(client: number, clock: number): Range | undefined {
    const ranges = this.#byClient.get(client) ?? [];
    let [low, high] = [0, ranges.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (ranges[middle]!.clock + ranges[middle]!.length > clock) high = middle;
      else low = middle + 1;
    }
    return ranges[low];
  }
}

/**
 * True if `runs` has the same insertion under the ids of `part`, which `runs.cut` must have returned. The ids alone do not prove that:
 * two editors can get the same client id, and clocks start again when a document is deleted.
 */
export function hasInsertion(runs: RangeIndex<Run>, part: Run): boolean {
  const found = runs.find(part);
  if (found === undefined) return false;
  const { origin, rightOrigin, text } = slice(found, part.clock, part.clock + part.length);
  return (
    Y.compareIDs(origin, part.origin) &&
    Y.compareIDs(rightOrigin, part.rightOrigin) &&
    (text === "" || part.text === "" || withoutSurrogates(text) === withoutSurrogates(part.text))
  );
}

/** Yjs replaces both halves of a surrogate pair by U+FFFD when an edit splits it. */
function withoutSurrogates(text: string): string {
  return text.replaceAll(/[\uD800-\uDFFF]/g, "\uFFFD");
}

export function textOfRuns(runs: readonly Run[]): string {
  return runs.map(({ text }) => text).join("");
}

/** Like `withLineFeeds`, for the runs of a text that are not deleted. */
export function withoutReturns(runs: readonly Run[]): Run[] {
  const returns = findReturns(textOfRuns(runs));
  const parts: Run[] = [];
  let [start, from, next] = [0, 0, 0];
  for (const run of runs) {
    const end = start + run.length;
    while (from < end) {
      const { at = end, length = 0 } = returns[next] ?? {};
      const to = Math.min(at, end);
      if (to > from) parts.push(slice(run, run.clock + from - start, run.clock + to - start));
      if (to < end) next++;
      from = to < end ? to + length : end;
    }
    start = end;
  }
  return parts;
}

/** Like `hunksBetween`, but a unit is unchanged if both versions have it under one id. */
export function hunksBetweenRuns(before: readonly Run[], after: readonly Run[]): Hunk[] {
  const later = new RangeIndex(after);
  const parts = new RangeIndex(before).cut(after);
  const hunks: Hunk[] = [];
  /** The next hunk replaces the units `from` to `to` by the parts `first` to `next`. */
  let [from, to, first, next] = [0, 0, 0, 0];
  for (const run of later.cut(before)) {
    if (later.find(run) !== undefined) {
      while (next < parts.length && !haveOneId(parts[next]!, run)) next++;
      if (parts[next]?.text === run.text) {
        hunks.push({ from, to, insert: textOfRuns(parts.slice(first, next)) });
        first = next + 1;
        from = to + run.length;
      }
    }
    to += run.length;
  }
  hunks.push({ from, to, insert: textOfRuns(parts.slice(first)) });
  return hunks.filter((hunk) => hunk.from < hunk.to || hunk.insert !== "");
}

function haveOneId(one: IdRange, other: IdRange): boolean {
  return one.client === other.client && one.clock === other.clock;
}
