import { CoterieError } from "../../../core/errors.ts";
import { editsOfChanges, editsOfCopy } from "../../../crdt/copy-edits.ts";
import type { Span } from "../../../crdt/diff/align.ts";
import { applyHunks, type Hunk } from "../../../crdt/diff/hunks.ts";
import { valueChangesBetween } from "../../../crdt/diff/text-diff.ts";
import { findReturns, withLineFeeds } from "../../../crdt/line-breaks.ts";
import { mergeTexts } from "../../../crdt/merge-text.ts";
import { type DataFormat, dataFormats, isValidAs } from "./data-formats.ts";
import { hasLines, linesOf, refusals, type RivalLines } from "./refusals.ts";
import { hasBlendedField, withWholeFields } from "./whole-fields.ts";
import type { YjsText } from "./yjs-text.ts";

export type Copy = {
  readonly base: string;
  readonly text: string;
  readonly format?: DataFormat | undefined;
  /** `take` merges although the document has rival lines that the base lacks. `resolve` declares those in the base to be right. */
  readonly rivals?: "take" | "resolve" | undefined;
  readonly restores?: Uint8Array;
};

/**
 * Merges `text`, an edited copy of `base`, into a document. It yields each update once the document has it, so that the update is stored
 * even if the rest of the edit is too large. Throws `CONFLICT` before it changes anything.
 */
export function* mergeCopy(document: YjsText, client: number, copy: Copy): Generator<Uint8Array> {
  const [base, text] = [withLineFeeds(copy.base), withLineFeeds(copy.text)];
  if (document.isNew && text !== "") {
    yield* document.create(text, client);
    return;
  }
  const plain = withLineFeeds(document.toString());
  if (copy.restores !== undefined) {
    const merged = mergeTexts(base, text, plain, { isNew: true }) ?? refuse(refusals.clash);
    yield* removeReturns(document, client);
    yield* document.editShared(client, editsOfCopy(plain, merged));
    return;
  }
  const rivals = rivalLinesOf(document, copy.format);
  const unseen = rivals.filter((each) => !hasLines(base, each.text));
  if (unseen.length > 0 && copy.rivals !== "take") refuse(refusals.rivals);
  const merged = mergeValidly({ ...copy, base, text }, plain, document);
  const changes = withWholeFields(copy.format, plain, valueChangesBetween(plain, merged));
  const hunks = editsOfChanges(plain, changes);
  const isEdited = (lines: Span): boolean => hunks.some((hunk) => touches(hunk, lines));
  if (unseen.some(isEdited)) refuse(refusals.clash);
  yield* removeReturns(document, client);
  const resolved = copy.rivals === "resolve" ? rivals : rivals.filter(isEdited);
  yield* document.editCopied(client, withRewritten(plain, hunks, resolved));
  if (hunks.length === 0) return;
  // An edit can look like a rival of text that it has seen, as when it deletes on both sides of an insertion.
  const known = new Set(rivals.map((each) => each.text));
  const apparent = rivalLinesOf(document, copy.format).filter((each) => !known.has(each.text));
  yield* document.editCopied(client, withRewritten(merged, [], apparent));
}

/** Returns the lines in which edits made apart have met. Positions refer to the text without carriage returns. */
export function rivalLinesOf(document: YjsText, format?: DataFormat): (Span & RivalLines)[] {
  const text = document.toString();
  const likely =
    format ?? (text.startsWith("{") && /\}\s*$/.test(text.slice(-9)) ? "json" : undefined);
  const areLinesRivals =
    dependsOnOrder(format) || (likely !== undefined && !isValidAs(likely, text));
  return linesOf(text, document.findRivals(areLinesRivals));
}

/** In these formats, a line belongs to the table or object that was opened before it. */
function dependsOnOrder(format: DataFormat | undefined): boolean {
  return format === "json" || format === "toml";
}

/** Refuses to break a valid file, unless one author has broken the document alone. */
function mergeValidly(copy: Copy, current: string, document: YjsText): string {
  const { base, text, format } = copy;
  const merged = mergeTexts(base, text, current, { areLinesRivals: dependsOnOrder(format) });
  if (merged === undefined) refuse(refusals.clash);
  if (merged === text) return merged;
  if (hasBlendedField(format, merged, [text, current])) refuse(refusals.clash);
  const breaks = (each: DataFormat): boolean => isValidAs(each, text) && !isValidAs(each, merged);
  const broken = (format === undefined ? dataFormats : [format]).filter(breaks);
  if (broken.some((each) => isValidAs(each, current))) refuse(refusals.clash);
  // Prose can happen to look like CSV or TOML, but not like JSON.
  const isData = broken.includes(format ?? "json");
  if (isData && copy.rivals !== "take" && document.record.mayBeMergedBlindly)
    refuse(refusals.invalid);
  return merged;
}

function refuse({ message, hint }: (typeof refusals)[keyof typeof refusals]): never {
  throw new CoterieError("CONFLICT", message, { hint });
}

/** Carriage returns can come from editors. */
function removeReturns(document: YjsText, client: number): Uint8Array[] {
  const returns = findReturns(document.toString()).map(({ at, length }) => {
    return { at, remove: length, insert: "" };
  });
  return document.edit(client, returns.toReversed());
}

/** New lines before or after the lines do not touch them. */
function touches({ from, to, insert }: Hunk, lines: Span): boolean {
  if (from < lines.to && to > lines.from) return true;
  return from === to && from === lines.from && !insert.endsWith("\n");
}

/**
 * Makes one replacement of each span and the hunks in it. If a correction only deleted the unwanted version, two members who correct a
 * line apart, each for another version, would delete both.
 */
function withRewritten(text: string, hunks: readonly Hunk[], spans: readonly Span[]): Hunk[] {
  const groups: { from: number; to: number; hunks: Hunk[] }[] = [];
  const isLast = (part: Span): number => Number(part.from < part.to);
  const parts = [...spans, ...hunks].toSorted((a, b) => a.from - b.from || isLast(a) - isLast(b));
  for (const part of parts) {
    if (part.from >= (groups.at(-1)?.to ?? 0)) groups.push({ ...part, hunks: [] });
    const group = groups.at(-1)!;
    group.to = Math.max(group.to, part.to);
    if ("insert" in part) group.hunks.push(part as Hunk);
  }
  return groups.map(({ from, to, hunks: inner }) => {
    return { from, to, insert: applyHunks(text, inner, { from, to }) };
  });
}
