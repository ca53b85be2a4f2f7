/** Why a copy is not merged into a document. The daemon's errors have none of the text, so a command looks the lines up itself. */
import type { Span } from "../../../crdt/diff/align.ts";
import { withLineFeeds } from "../../../crdt/line-breaks.ts";

export const refusals = {
  clash: {
    message: "the copy cannot be merged exactly, since its edits clash with others in the document",
    hint: "nothing was changed; get the current text, and repeat the edit in it",
  },
  rivals: {
    message: "rival edits that were made apart have met in the document",
    hint: "nothing was changed; get the current text, and correct those lines in it",
  },
  invalid: {
    message: "the copy is valid JSON, CSV or TOML, but the document with the others' edits is not",
    hint: "nothing was changed; get the current text, and correct it",
  },
} as const;

/** Whole lines, and the number of the first, from 1. */
export type RivalLines = { readonly line: number; readonly text: string };

/** Takes ascending spans of whole lines. The results refer to the text without carriage returns. */
export function linesOf(whole: string, spans: readonly Span[]): (Span & RivalLines)[] {
  let [next, end, line] = [0, 0, 1];
  return spans.map((span) => {
    const gap = withLineFeeds(whole.slice(next, span.from));
    const text = withLineFeeds(whole.slice(span.from, span.to));
    const from = end + gap.length;
    const found = { from, to: from + text.length, line: line + gap.split("\n").length - 1, text };
    [next, end, line] = [span.to, found.to, found.line + text.split("\n").length - 1];
    return found;
  });
}

export function hasLines(text: string, lines: string): boolean {
  return `\n${text}\n`.includes(lines.endsWith("\n") ? `\n${lines}` : `\n${lines}\n`);
}
