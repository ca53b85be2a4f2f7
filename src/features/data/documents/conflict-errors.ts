/** How the commands show the lines of a conflict, and the way on. */
import type { Static } from "typebox";
import { quote } from "../../../cli/next-steps.ts";
import type { Client } from "../../../client/client.ts";
import { CoterieError } from "../../../core/errors.ts";
import { defaultNamespace } from "../../../core/ids.ts";
import type { Span } from "../../../crdt/diff/align.ts";
import { growthOf, type Hunk } from "../../../crdt/diff/hunks.ts";
import { differenceBetween, hunksBetween } from "../../../crdt/diff/text-diff.ts";
import { withLineFeeds } from "../../../crdt/line-breaks.ts";
import { linesAround, mergeDifferences } from "../../../crdt/merge-text.ts";
import { formatOfNames } from "./data-formats.ts";
import type { DocText } from "./routes.ts";
import { hasLines, linesOf, refusals, type RivalLines } from "./refusals.ts";

export type Target = {
  readonly namespace: string;
  readonly key: string;
  readonly file: string;
  readonly movedFrom?: string | undefined;
};

type CheckedText = { readonly text: string; readonly rivals?: readonly RivalLines[] };

/** Gets a document with its rival lines. A daemon of 0.9.0, which may still run after an upgrade, gives only the text. */
export async function getChecked(
  client: Client,
  { namespace: ns, key, file }: Target,
): Promise<Static<typeof DocText>> {
  const query = { check: formatOfNames(file, key) ?? "text" } as const;
  return client.request("GET /v1/doc/{ns}/{key}", { ns, key, query }).catch((error: unknown) => {
    if (!(error instanceof CoterieError) || !error.message.includes("unknown query parameter"))
      throw error;
    return client.request("GET /v1/doc/{ns}/{key}", { ns, key });
  });
}

const shownMax = { lines: 6, units: 300 };

/** Returns the first lines with their numbers, on one line as errors are. */
function listLines(passages: readonly RivalLines[], label = "line"): string {
  const rows = passages.flatMap(({ line, text }) =>
    text
      .replace(/\n$/, "")
      .split("\n")
      .map((each, at) => ({ line: line + at, text: each })),
  );
  const shown = rows.slice(0, shownMax.lines).map(({ line, text }) => {
    const start = text.length > shownMax.units ? `${text.slice(0, shownMax.units)}…` : text;
    return `${label} ${line}: «${start.toWellFormed()}»`;
  });
  const more = rows.length - shown.length;
  return [...shown, ...(more > 0 ? [`and ${more} more`] : [])].join(", ");
}

/** Flags come before the arguments, since `--` must precede one that begins with a dash. */
function editCommandLine({ namespace, key, file }: Target, ...flags: string[]): string {
  const words = [
    ...(namespace === defaultNamespace ? [] : ["-n", quote(namespace)]),
    ...flags,
    ...([key, file].some((each) => each.startsWith("-")) ? ["--"] : []),
    quote(key),
    quote(file),
  ];
  return `coterie doc edit ${words.join(" ")}`;
}

function wayOn(target: Target): string {
  const moved = target.movedFrom === undefined ? [] : ["--moved-from", quote(target.movedFrom)];
  const take = editCommandLine(target, "--with-rivals", ...moved);
  const resolve = editCommandLine(target, "--resolved");
  return `to get both versions into ${target.file}, run \`${take}\`; correct the lines there, and then run \`${resolve}\``;
}

export function rivalsError(
  target: Target,
  message: string,
  lines: readonly RivalLines[],
): CoterieError {
  return new CoterieError("CONFLICT", `${message}: ${listLines(lines)}`, {
    hint: wayOn(target),
  });
}

/** Explains the daemon's refusal to merge `mine`, the file's text, which was `base` at the last exchange. */
export function conflictError(
  target: Target,
  refusal: CoterieError,
  { base, mine }: { readonly base: string; readonly mine: string },
  { text, rivals = [] }: CheckedText,
): CoterieError {
  const message = refusal.message.replace("the copy", () => target.file);
  const current = withLineFeeds(text);
  if (refusal.message === refusals.rivals.message) {
    const unseen = rivals.filter((each) => !hasLines(base, each.text));
    return rivalsError(target, message, unseen);
  }
  if (refusal.message === refusals.invalid.message)
    return rivalsError(target, message, changedLines(current, hunksBetween(mine, current)));
  const [own, others] = [differenceBetween(base, mine), differenceBetween(base, current)];
  const { clashes = [] } = mergeDifferences(base, own, others) ?? {};
  const lines = [
    listLines(changedLines(mine, own.changes, clashes), "the file's line"),
    listLines(changedLines(current, others.changes, clashes), "the document's line"),
  ];
  return new CoterieError("CONFLICT", `${message}: ${lines.filter(Boolean).join(", ")}`, {
    hint: `nothing was changed; rename ${target.file}, run \`${editCommandLine(target)}\` to get the current text, and repeat your edit in it, or use --replace to discard the others' edits`,
    cause: refusal,
  });
}

/** Returns the lines of a text that ascending hunks have made. If any spans of their base are given, only the hunks in those count. */
function changedLines(
  text: string,
  hunks: readonly Hunk[],
  within: readonly Span[] = [],
): RivalLines[] {
  const spans: Span[] = [];
  let shift = 0;
  for (const hunk of hunks) {
    const from = hunk.from + shift;
    shift += growthOf(hunk);
    const isWithin = (span: Span): boolean => span.from <= hunk.from && hunk.to <= span.to;
    if (from < (spans.at(-1)?.to ?? 0) || (within.length > 0 && !within.some(isWithin))) continue;
    spans.push(linesAround(text, { from, to: hunk.to + shift }));
  }
  return linesOf(text, spans);
}
