/**
 * A *coverage* names edits of a document in one epoch: for each writer, those up to a timestamp. A deletion has the coverage of what it
 * erases as its origin, and an undo writes that of what it has restored. Each run has a writer of its own, so a coverage names only the
 * latest writers of an author, and one timestamp for all its earlier ones.
 */
import { bytesKey, encodeUtf8 } from "../../../core/codec.ts";
import { createYielder } from "../../../core/concurrency.ts";
import { authorBytes } from "../../../core/ids.ts";
import { docKeyRef } from "../../../crdt/text.ts";
import { subjectOf } from "../../../history/marks.ts";
import { decodeEntry } from "../../../state/format/entry.ts";
import {
  decodeMarks,
  encodeMarks,
  type Marks,
  originOf,
  withOrigin,
} from "../../../state/format/extensions.ts";
import type { ReadEntry } from "../../../state/storage/live-entries.ts";
import { type DeferredWrite, entryOverheadBytesMax, epochOf } from "../../../state/write.ts";
import type { OpenNamespace } from "../../framework/namespace-resolver.ts";

export type Covered = Marks;

const writersPerAuthorMax = 4;
/** This many subjects fit beside the marks of a deletion. */
const subjectsMax = 80;

export const lastStampOf = ({ range, stamp }: ReadEntry): bigint => range?.to ?? stamp;

export const epochTextOf = ({ encoded }: ReadEntry): string =>
  String(decodeEntry(encoded).epoch ?? 0n);

export class Coverage {
  /** The last entry of each writer. */
  readonly #last = new Map<string, { writer: Uint8Array; epoch: string; to: bigint }>();

  constructor(edits: Iterable<ReadEntry> = []) {
    for (const row of edits) this.add(row);
  }

  add(row: ReadEntry): void {
    const [id, to] = [bytesKey(row.writer), lastStampOf(row)];
    if (to > (this.#last.get(id)?.to ?? 0n))
      this.#last.set(id, { writer: row.writer, epoch: epochTextOf(row), to });
  }

  get covered(): Covered {
    const latestFirst = [...this.#last.values()].toSorted((a, b) => Number(b.to - a.to));
    const authors = Map.groupBy(latestFirst, ({ writer }) =>
      bytesKey(writer.subarray(0, authorBytes)),
    );
    return new Map(
      authors.values().flatMap((writers) =>
        writers.slice(0, writersPerAuthorMax + 1).map(({ writer, epoch, to }, at) => {
          return [
            subjectOf(at < writersPerAuthorMax ? writer : writer.subarray(0, authorBytes), epoch),
            to,
          ] as const;
        }),
      ),
    );
  }

  includes(other: Covered): boolean {
    const { covered } = this;
    return other.entries().every(([subject, to]) => covered.get(subject) === to);
  }

  /** Undefined if it has too many authors for one entry. A deletion then names nothing, like one of 0.9.0. */
  get origin(): Uint8Array | undefined {
    const { covered } = this;
    return covered.size > subjectsMax ? undefined : encodeMarks(covered);
  }
}

/** Tells how much of an entry is covered. A checkpoint can have joined covered edits with later ones. */
export function shareOf(covered: Covered, row: ReadEntry): "all" | "part" | "none" {
  const [epoch, author] = [epochTextOf(row), row.writer.subarray(0, authorBytes)];
  const ends = [row.writer, author].map((id) => covered.get(subjectOf(id, epoch)) ?? 0n);
  if (ends.some((to) => lastStampOf(row) <= to)) return "all";
  return ends.some((to) => (row.range?.from ?? row.stamp) <= to) ? "part" : "none";
}

/** Returns entries without a body that name what is back. The lasting writer signs them, so no checkpoint replaces them. */
export function coverageWrites(key: string, { covered }: Coverage): DeferredWrite[] {
  return noteOrigins([...covered]).map((origin) => noteWrite(key, origin));
}

/** Returns the origins of as many entries as the subjects need. */
export function noteOrigins(subjects: readonly (readonly [number, bigint])[]): Uint8Array[] {
  return Array.from({ length: Math.ceil(subjects.length / subjectsMax) }, (_, at) =>
    encodeMarks(subjects.slice(at * subjectsMax, (at + 1) * subjectsMax)),
  );
}

/** Returns an entry that names nothing. It says that the whole text was replaced, so that nothing is back any more. */
export const replacementWrite = (key: string): DeferredWrite => noteWrite(key, new Uint8Array(0));

/** A document that was never deleted needs no such entry. */
function noteWrite(key: string, origin: Uint8Array): DeferredWrite {
  const { class: entryClass, type } = docKeyRef("", key);
  const make: DeferredWrite["make"] = (live) => {
    const epoch = epochOf(live);
    return epoch === 0n ? undefined : withOrigin({ class: entryClass, type, key, epoch }, origin);
  };
  const bytes = origin.length + encodeUtf8(key).length + entryOverheadBytesMax;
  return { class: entryClass, type, key, bytes, make };
}

/** True for the text of a fresh copy (fresh-copy.ts), which alone has the timestamp of its epoch. */
export function isCopiedText({ encoded, stamp }: ReadEntry): boolean {
  const { body, epoch } = decodeEntry(encoded);
  return body !== undefined && epoch === stamp;
}

/** `seen` is what the last deletion has taken, unless 0.9.0 wrote it or it has not arrived. `back` is what was restored since the last replacement. */
export type Notes = {
  readonly seen: Covered | undefined;
  readonly back: Covered;
  readonly isReplaced: boolean;
  /** True if the epoch began with a fresh copy. All that this has taken is back. */
  readonly isCopy: boolean;
};

export async function readNotes(
  { state, clock, namespace }: Pick<OpenNamespace, "state" | "clock" | "namespace">,
  key: string,
): Promise<Notes> {
  const breathe = createYielder(clock);
  const all: { stamp: bigint; covered: Covered; isOpening: boolean }[] = [];
  let isCopy = false;
  for (const { encoded, stamp } of state.live(docKeyRef(namespace, key))) {
    await breathe();
    const entry = decodeEntry(encoded);
    const origin = originOf(entry);
    const isOpening = entry.epoch === stamp;
    isCopy ||= isOpening && entry.body !== undefined;
    if (origin === undefined || (entry.body !== undefined && origin.length === 0)) continue;
    all.push({ stamp, covered: decodeMarks(origin), isOpening });
  }
  const deletion = isCopy ? undefined : all.find(({ isOpening }) => isOpening);
  const sorted = all
    .filter((note) => note !== deletion)
    .toSorted((a, b) => Number(a.stamp - b.stamp));
  const replacedAt = sorted.findLastIndex(({ covered }) => covered.size === 0);
  const ends = sorted.slice(replacedAt + 1).flatMap(({ covered }) => [...covered]);
  // The subjects stay in the order of their notes, so that a fresh copy can drop the oldest.
  const back = new Map<number, bigint>();
  for (const [subject, to] of ends) if (to >= (back.get(subject) ?? 0n)) back.set(subject, to);
  return { seen: deletion?.covered, back, isReplaced: replacedAt >= 0, isCopy };
}
