/**
 * Different edits can give the same file: deleting the first or the second "the" of "the the", for example. No merge can tell them apart,
 * so a story has no edit whose result depends on which one was meant.
 */
import type { Draft, Edit, Reordering } from "./story.ts";

/** Atoms `from` to `to`, including both ends. */
type Zone = { readonly from: number; readonly to: number };

/** Returns the edits that can stay, ascending. Routine edits go first, since they come in series. */
export function unambiguous(draft: Draft, drawn: readonly Edit[], isBlind: boolean): Edit[] {
  const { reordering } = draft;
  const reordered = reordering && {
    from: reordering.from,
    to: reordering.from + reordering.order.length,
  };
  const isUnseen = reordering !== undefined && (isBlind || isSlight(draft, reordering));
  const allowed = drawn.filter((edit) => !(isUnseen && meets(reordered, edit)));
  const cuts = reordering === undefined ? [] : cutsOf(reordering.from, reordering.order);
  // A line break after a word could also come before that word's new ending.
  const endings = new Set(allowed.filter(({ kind }) => kind === "respelling").map(({ to }) => to));
  const kept = withoutOverlaps(
    allowed.filter((edit) => isRoutine(edit) && !(edit.from === edit.to && endings.has(edit.to))),
  );
  const byHand: Edit[] = [];
  for (const edit of allowed.filter((each) => !isRoutine(each))) {
    const zone = zoneOf(draft, edit);
    const isAtCut = cuts.some((at) => meets(zone ?? edit, { from: at, to: at }));
    const isClear =
      kept.every((other) => isClearOfRoutine(edit, zone, other)) &&
      byHand.every((other) => areClear(draft, edit, other));
    if (isClear && !isAtCut) byHand.push(edit);
  }
  return [...kept, ...byHand].toSorted((a, b) => a.from - b.from || a.to - b.to);
}

export function isRoutine({ kind }: Edit): boolean {
  return kind === "routine" || kind === "respelling";
}

/** True if so little was moved that it counts as deleted and typed again, which is a documented limit. */
function isSlight({ atoms }: Draft, { from, order }: Reordering): boolean {
  const cut = order.indexOf(from);
  const parts = cutsOf(from, order).length > 3 ? [order] : [order.slice(0, cut), order.slice(cut)];
  return parts.some((part) => lettersOf(part.map((at) => atoms[at]).join("")).length < 30);
}

function meets(a: Zone | undefined, b: Zone): boolean {
  return a !== undefined && a.from <= b.to && b.from <= a.to;
}

/** The places where an order does not continue with the next atom. */
function cutsOf(from: number, order: readonly number[]): number[] {
  return [...order.filter((at, index) => at - 1 !== order[index - 1]), from + order.length];
}

function withoutOverlaps(edits: readonly Edit[]): Edit[] {
  const taken = new Set<string>();
  return edits.filter(
    ({ author, from }) => !taken.has(`${author} ${from}`) && taken.add(`${author} ${from}`),
  );
}

function isClearOfRoutine(edit: Edit, zone: Zone | undefined, routine: Edit): boolean {
  if (edit.author === routine.author && meets(edit, routine)) return false;
  const touches = [edit.from, edit.to].some((at) => meets(routine, { from: at - 1, to: at }));
  if (routine.kind === "respelling" && touches) return false;
  return !meets(zone, routine);
}

function areClear(draft: Draft, one: Edit, other: Edit): boolean {
  if (one.author === other.author && meets(one, other)) return false;
  // Records that are added near deleted ones look like changed records.
  const [added, removed] = one.insert.length > other.insert.length ? [one, other] : [other, one];
  const reach = 2 * (removed.to - removed.from);
  const around = { from: removed.from - reach, to: removed.to + reach };
  if (added.kind !== "words" && added.insert !== "" && reach > 0 && meets(around, added))
    return false;
  // A short line between two pastes can also be a line in one of them.
  const arePastes = [one, other].every(({ kind, insert }) => kind === "records" && insert !== "");
  if (arePastes && one.from !== other.from && Math.abs(one.from - other.from) < 16) return false;
  if (blursLine(draft, one, other) || blursLine(draft, other, one)) return false;
  return !meets(zoneOf(draft, one), other) && !meets(zoneOf(draft, other), one);
}

/** True if an edit changes the words of a line so short that it could then be any of the lines that are added or removed beside it. */
function blursLine({ atoms, starts }: Draft, edit: Edit, beside: Edit): boolean {
  if (edit.kind === "records" || edit.from === edit.to || beside.kind !== "records") return false;
  const next = starts.findIndex((start) => start > edit.from);
  const line = { from: starts[next - 1]!, to: starts[next]! };
  return (
    meets(line, beside) &&
    atoms.slice(line.from, line.to).filter((atom) => /\S/.test(atom)).length < 8
  );
}

/** The atoms over which an edit could also lie. Whole records are taken to be whole records, unless lines were reflowed. */
function zoneOf({ atoms, starts, isReflowed }: Draft, edit: Edit): Zone | undefined {
  const { from, to, insert, kind } = edit;
  if (kind === "rewrite") return { from: from - 1, to: to + 1 };
  if (from < to && insert !== "") return undefined;
  const letters = lettersOf(insert || atoms.slice(from, to).join(""));
  const stops = kind === "records" && !isReflowed ? new Set(starts) : undefined;
  const slide = (start: number, step: 1 | -1): number => {
    const inOrder = (each: string[]): string[] => (step === 1 ? each : each.toReversed());
    const own = inOrder(letters);
    let [end, matched] = [start, 0];
    for (let at = start; at + step >= 0 && at + step <= atoms.length; at += step) {
      for (const letter of inOrder(lettersOf(atoms[step === 1 ? at : at - 1]!))) {
        if (letter !== own[matched++ % own.length]) return end;
        if (stops === undefined) end = at + step;
      }
      if (stops?.has(at + step)) end = at + step;
    }
    return end;
  };
  const zone = { from: slide(from, -1), to: slide(to, 1) };
  return zone.from === from && zone.to === to ? undefined : zone;
}

function lettersOf(text: string): string[] {
  return Array.from(text.replaceAll(/\s/g, ""));
}
