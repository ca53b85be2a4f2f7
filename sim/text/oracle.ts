/**
 * The right result of a story, worked out from its edits and not from its texts. Text that nobody touched appears once, each insertion
 * appears once between the atoms that it was made between, and nothing deleted returns.
 *
 * Where several authors' edits meet with only white space between them, their insertions may come in any order, and white space is free.
 * A routine change of deleted text may leave its insertion, or not.
 */
import { isRoutine } from "./ambiguity.ts";
import { type Edit, range, type Story } from "./story.ts";

/** The insertions that must appear where edits meet, and those that may. */
type Meeting = { readonly required: string[]; readonly optional: string };
type Piece = string | Meeting;

export function expectedOf({ atoms, edits, reordering }: Story): Piece[] {
  const starting = Map.groupBy(edits, ({ from }) => from);
  const removers = new Map<number, Edit[]>();
  for (const edit of edits)
    for (const at of range(edit.from, edit.to))
      removers.set(at, [...(removers.get(at) ?? []), edit]);
  const isOrphan = (edit: Edit): boolean =>
    isRoutine(edit) && (removers.get(edit.from) ?? []).some(({ author }) => author !== edit.author);

  const pieces: Piece[] = [""];
  const addText = (text: string): void => void pieces.push(`${pieces.pop() as string}${text}`);
  let [gap, inGap]: [string, Edit[]] = ["", []];
  for (const place of range(0, atoms.length + 1)) {
    const at = reordering?.order[place - reordering.from] ?? place;
    for (const edit of starting.get(at) ?? []) {
      inGap.push(edit);
      gap += edit.insert;
    }
    const atom = atoms[at] ?? "";
    if (removers.has(at)) continue;
    if (/^\s+$/.test(atom)) {
      gap += atom;
      continue;
    }
    if (inGap.every(({ author }) => author === inGap[0]!.author)) addText(gap);
    else {
      const [required, optional] = [false, true].map((wanted) =>
        inGap.filter((edit) => isOrphan(edit) === wanted).map(({ insert }) => insert.trim()),
      );
      pieces.push({ required: required!.filter(Boolean), optional: optional!.join("") }, "");
    }
    addText(atom);
    [gap, inGap] = ["", []];
  }
  return pieces;
}

/** Says where a text departs from the pieces. */
export function mismatch(pieces: readonly Piece[], text: string): string | undefined {
  let places = [0];
  for (const piece of pieces) {
    const next = typeof piece === "string" ? after(text, places, piece) : pass(text, places, piece);
    if (next.length > 0) {
      places = next;
      continue;
    }
    const expected = typeof piece === "string" ? piece : piece.required.join("|");
    const [equal, place] = places
      .map((at) => [commonLength(expected, text.slice(at)), at] as const)
      .reduce((best, each) => (each[0] >= best[0] ? each : best));
    const around = (whole: string, at: number): string =>
      JSON.stringify(`${whole.slice(Math.max(0, at - 30), at)}‸${whole.slice(at, at + 60)}`);
    return `expected ${around(expected, equal)}, found ${around(text, place + equal)}`;
  }
  return places.includes(text.length) ? undefined : "the text continues after its end";
}

function after(text: string, places: readonly number[], piece: string): number[] {
  return places.filter((at) => text.startsWith(piece, at)).map((at) => at + piece.length);
}

/** The places at which a meeting can end. */
function pass(text: string, places: readonly number[], { required, optional }: Meeting): number[] {
  const free = new Set<number>();
  for (const place of places) {
    for (let at = place, left = optional.length; left >= 0 && at <= text.length; at++) {
      free.add(at);
      if (/\S/.test(text[at] ?? "")) left = optional.includes(text[at]!) ? left - 1 : -1;
    }
  }
  if (required.length === 0) return [...free];
  return [...new Set(required)].flatMap((insert) => {
    const next = after(text, [...free], insert);
    const rest = required.toSpliced(required.indexOf(insert), 1);
    return next.length === 0 ? [] : pass(text, next, { required: rest, optional });
  });
}

function commonLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}
