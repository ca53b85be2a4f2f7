/** What `history` and `undo` need of a data type. */
import { plural } from "../../../../cli/format.ts";
import type { Value } from "../../../../core/value.ts";
import type { ErasedEntry } from "../../../../history/erasure-rows.ts";
import type { Documents } from "../../documents/documents.ts";
import { entriesOf, type KeyErasure, type TypePlace } from "../erased-keys.ts";

export type Selection<Chosen = KeyErasure> = {
  readonly place: TypePlace;
  readonly documents: Documents;
  readonly key: string;
  /** At least one, the latest first. */
  readonly erasures: readonly Chosen[];
  /** False to pass over what an undo has erased. */
  readonly includesUndone: boolean;
  readonly signal: AbortSignal;
};

export type Undo<Chosen = KeyErasure> = Selection<Chosen> & {
  /** The erasures whose erasing writes it may replace. */
  readonly yielding: readonly Chosen[];
  /** True to replace later writes too. */
  readonly replace: boolean;
  readonly dryRun: boolean;
  /** Takes the number of items or elements that are done. */
  readonly onProgress: (done: number) => void;
};

export type Outcome = {
  readonly isWritten: boolean;
  /** Replaces the description, if less than the erased content is meant to return. */
  readonly content?: string;
  /** What it has not restored, and why. */
  readonly left?: string | undefined;
  /** The erasures whose holds must stay. */
  readonly unfinished?: readonly KeyErasure[];
};

export type Restorer<Chosen = KeyErasure> = {
  /** Lists the erasures of a key, the latest first, if the history does not have them under that key. */
  list?(place: TypePlace, key: string, signal: AbortSignal): Promise<Iterable<Chosen>>;
  /** `content` is a text such as `3 items: a, b, c`, which may end early. `count` is what the progress counts up to. */
  describe(selection: Selection<Chosen>): Promise<{ content: string; count?: number }>;
  restore(undo: Undo<Chosen>): Promise<Outcome>;
};

export function wantedEntries({ includesUndone }: Selection, erasure: KeyErasure): ErasedEntry[] {
  return entriesOf(erasure).filter(({ isByUndo }) => includesUndone || !isByUndo);
}

export const shownPartsMax = 20;
const shownCharsMax = 200;

/** `texts` are those of at least the first `shownPartsMax` parts. */
export function listed(noun: string, texts: readonly string[], count = texts.length): string {
  return `${plural(count, noun)}: ${startOf(texts.slice(0, shownPartsMax).join(", "), count > shownPartsMax)}`;
}

export function startOf(text: string, hasMore = false): string {
  const start = text.slice(0, shownCharsMax).toWellFormed();
  return hasMore || text.length > shownCharsMax ? `${start}…` : start;
}

export const textOf = ({ kind, bytes }: Value): string =>
  kind === "bytes" ? `(${plural(bytes.length, "byte")})` : Buffer.from(bytes).toString();
