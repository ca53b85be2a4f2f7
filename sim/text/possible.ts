/** Edits are drawn independently. This leaves out those that one author cannot make together, and those that need a refusal where no merge can refuse. */
import type { Draft, Edit, Reordering, Story } from "./story.ts";

/** Atoms `from` to `to`, including both ends. */
type Zone = { readonly from: number; readonly to: number };

const nearRecords = 2;

/** Returns the edits that can stay, ascending. Edits that come in series go first. */
export function possibleEdits(draft: Draft, drawn: readonly Edit[], isBlind: boolean): Edit[] {
  const { reordering } = draft;
  const order = reordering?.order ?? [];
  const reordered = { from: reordering?.from ?? 0, to: (reordering?.from ?? 0) + order.length };
  const isUnseen = reordering !== undefined && (isBlind || isSlight(draft, reordering));
  const cuts = placesAtCuts(draft, reordering === undefined ? [] : cutsOf(reordering.from, order));
  const kept: Edit[] = [];
  const taken = new Set<string>();
  const isSeries = ({ kind }: Edit): number => Number(kind === "routine");
  for (const edit of drawn.toSorted((a, b) => isSeries(b) - isSeries(a))) {
    if (isUnseen && meets(reordered, edit)) continue;
    const isJoin = draft.atoms[edit.from] === "\n";
    if ((isJoin || !isSeries(edit)) && atomsOf(edit).some((at) => cuts.has(at))) continue;
    const isFree = isSeries(edit)
      ? !taken.has(`${edit.author} ${edit.from}`)
      : kept.every((other) => other.author !== edit.author || !meets(edit, other));
    taken.add(`${edit.author} ${edit.from}`);
    if (isFree) kept.push(edit);
  }
  // Lines of prose have so many distinct words that a merge must recognize them beside a paste, even if it cannot refuse.
  const isProse = draft.kind === "prose" && kept.every(({ kind }) => kind !== "rewrite");
  const unsure = isBlind && !isProse ? lookalikeZones(draft, kept) : [];
  return kept
    .filter((edit) => !unsure.some((zone) => zone.author !== edit.author && meets(zone, edit)))
    .toSorted((a, b) => a.from - b.from || a.to - b.to);
}

/** The records that an author rewrote, or changed beside added or deleted ones. A merge may refuse others' edits there. */
export function lookalikeZones(
  { atoms, starts }: Pick<Story, "atoms" | "starts">,
  edits: readonly Edit[],
): (Zone & { readonly author: number })[] {
  const filled = starts.filter((start) => atoms[start] !== "\n");
  const hasWords = ({ from, to, insert }: Edit): boolean =>
    /\S/.test(insert + atoms.slice(from, to).join(""));
  const ofRecords = edits.filter(({ kind }) => kind === "records" || kind === "rewrite");
  return ofRecords.flatMap((edit) => {
    const [first, next] = [edit.from, edit.to].map((at) =>
      filled.findIndex((start) => start >= at),
    );
    const zone = {
      author: edit.author,
      from: filled[first! - nearRecords] ?? 0,
      to: filled[next! + nearRecords] ?? atoms.length,
    };
    const isChanged = edits.some(
      (other) =>
        other !== edit && other.author === edit.author && meets(zone, other) && hasWords(other),
    );
    return isChanged || edit.kind === "rewrite" || !starts.includes(edit.from) ? [zone] : [];
  });
}

/** True if so little was moved that it counts as deleted and typed again, which is a documented limit. */
function isSlight({ atoms }: Draft, { from, order }: Reordering): boolean {
  const cut = order.indexOf(from);
  const parts = cutsOf(from, order).length > 3 ? [order] : [order.slice(0, cut), order.slice(cut)];
  return parts.some((part) => lettersOf(part.map((at) => atoms[at]).join("")).length < 30);
}

/** The places from which only blank lines lead to a cut. */
function placesAtCuts({ atoms }: Draft, cuts: readonly number[]): Set<number> {
  const places = new Set(cuts);
  for (const cut of cuts) {
    for (let at = cut; atoms[at] === "\n"; at++) places.add(at + 1);
    for (let at = cut; atoms[at - 1] === "\n"; at--) places.add(at - 1);
  }
  return places;
}

function atomsOf({ from, to }: Zone): number[] {
  return Array.from({ length: to + 1 - from }, (_, at) => from + at);
}

export function meets(a: Zone, b: Zone): boolean {
  return a.from <= b.to && b.from <= a.to;
}

/** The places where an order does not continue with the next atom. */
function cutsOf(from: number, order: readonly number[]): number[] {
  return [...order.filter((at, index) => at - 1 !== order[index - 1]), from + order.length];
}

function lettersOf(text: string): string[] {
  return Array.from(text.replaceAll(/\s/g, ""));
}
