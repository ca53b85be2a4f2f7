/**
 * A *coverage* names edits of a document in one epoch: for each writer, those up to a timestamp. A deletion has the coverage of what it
 * erases as its origin, and an undo writes that of what it has restored. Each run has a writer of its own, so a coverage names only the
 * latest writers of an author, and one timestamp for all its earlier ones.
 */
import { bytesKey, encodeUtf8 } from "../../../core/codec.ts";
import { authorBytes } from "../../../core/ids.ts";
import { docKeyRef } from "../../../crdt/text.ts";
import { subjectOf } from "../../../history/marks.ts";
import { decodeEntry } from "../../../state/format/entry.ts";
import { encodeMarks, type Marks, withOrigin } from "../../../state/format/extensions.ts";
import type { ReadEntry } from "../../../state/storage/live-entries.ts";
import { type DeferredWrite, entryOverheadBytesMax, epochOf } from "../../../state/write.ts";

export type Covered = Marks;

const writersPerAuthorMax = 4;
/** This many subjects fit beside the marks of a deletion. */
const subjectsMax = 80;

export const lastStampOf = ({ range, stamp }: ReadEntry): bigint => range?.to ?? stamp;

const epochTextOf = ({ encoded }: ReadEntry): string => String(decodeEntry(encoded).epoch ?? 0n);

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
  const subjects = [...covered];
  return Array.from({ length: Math.ceil(subjects.length / subjectsMax) }, (_, at) =>
    noteWrite(key, encodeMarks(subjects.slice(at * subjectsMax, (at + 1) * subjectsMax))),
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
