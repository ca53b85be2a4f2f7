/**
 * The right result of a story, as a reader sees it. It is worked out from the edits, and not from the texts.
 *
 * 1. Text that nobody touched appears once, each insertion appears once and whole where it was made, and nothing deleted returns. Atoms are
 *    whole words, numbers and dates, so a mixture of two versions of one is wrong.
 * 2. Where several authors' edits meet, their insertions may come in any order, but must not run together. White space is free there, and a
 *    routine change of deleted text may stay or go.
 * 3. Letters without a separator between them, as in Chinese or `a.b`, may be one word. Where two authors edit them, the letters nearby may
 *    appear in both versions, unless the merge sees both.
 * 4. A line that nobody touched, or only one author, is a whole line (`wholeLines`).
 * 5. A road that can refuse never merges two new versions of one value (`rivalValues`).
 */
import { type Edit, isRoutine, range, type Story } from "./story.ts";

/** What is known of a place where edits meet: the texts that it must have, and the characters that it may have. */
type Meeting = {
  readonly required: readonly string[];
  /** The letters that nobody changed, in order. */
  readonly untouched: string;
  readonly allowed: string;
  /** True if no insertion may touch another letter or digit. */
  readonly isSeparated: boolean;
};
type Piece = string | Meeting;

/** What a road can promise. A `blind` one cannot add a separator that the other author deleted, and a `live` one adds none. */
export type Sight = "sees both" | "blind" | "live";

/** How much text on each side of an edit may belong to its word. */
const reachUnitsMax = 16;
const spacedLetter = /^[\p{sc=Latn}\p{sc=Arab}\d]$/u;

export function expectedOf(story: Story, sight: Sight): Piece[] {
  const { atoms, edits, reordering } = story;
  const starting = Map.groupBy(edits, ({ from }) => from);
  const removers = new Map<number, Edit[]>();
  for (const edit of edits)
    for (const at of range(edit.from, edit.to))
      removers.set(at, [...(removers.get(at) ?? []), edit]);
  const isOrphan = (edit: Edit): boolean =>
    isRoutine(edit) &&
    (removers.get(edit.from) ?? []).some(
      (other) => other.author !== edit.author && !areRivals(edit, other),
    );
  const doubted = sight === "live" ? new Set<number>() : doubtedAtoms(story);

  const pieces: Piece[] = [""];
  const addText = (text: string): void => void pieces.push(`${pieces.pop() as string}${text}`);
  let [gap, inGap, loose]: [string, Edit[], number[]] = ["", [], []];
  for (const place of range(0, atoms.length + 1)) {
    const at = reordering?.order[place - reordering.from] ?? place;
    for (const edit of starting.get(at) ?? []) {
      inGap.push(edit);
      gap += edit.insert;
    }
    const atom = atoms[at] ?? "";
    if (doubted.has(at)) loose.push(at);
    if (removers.has(at)) continue;
    if (doubted.has(at) || /^\s+$/.test(atom)) {
      gap += atom;
      continue;
    }
    if (inGap.every(({ author }) => author === inGap[0]!.author)) addText(gap);
    else {
      const inserts = inGap.filter((edit) => !isOrphan(edit)).map(({ insert }) => insert.trim());
      const untouched = loose
        .filter((each) => !removers.has(each))
        .map((each) => atoms[each])
        .join("");
      // A blind edit may bring its own copy of the punctuation beside it.
      const beside = inGap.flatMap(({ from, to }) =>
        atoms
          .slice(Math.max(0, from - 2), from)
          .concat(atoms.slice(to, to + 4))
          .filter(isMark),
      );
      const marks = sight === "blind" ? beside.join("") : "";
      const copied = loose.map((each) => atoms[each]).join("");
      const allowed =
        inGap.map(({ insert }) => insert).join("") +
        marks +
        copied.repeat(sight === "sees both" ? 1 : story.activities.length);
      const isSeparated =
        sight === "sees both" || (sight === "blind" && keepsSeparators(atoms, inGap));
      pieces.push({ required: inserts, untouched, allowed, isSeparated }, "");
    }
    addText(atom);
    [gap, inGap, loose] = ["", [], []];
  }
  return pieces;
}

function isMark(atom: string): boolean {
  return /^\p{P}$/u.test(atom);
}

/** Two new versions of one value. Neither is an edit of deleted text. */
function areRivals(one: Edit, other: Edit): boolean {
  return (
    one.from === other.from && one.to === other.to && other.insert !== "" && /\S/.test(one.insert)
  );
}

/** Names two versions of one value, which no merge may put side by side. */
export function rivalValues({ edits }: Story): string | undefined {
  const replacing = edits.filter(({ from, to, insert }) => from < to && /\S/.test(insert));
  for (const group of Map.groupBy(replacing, ({ from, to }) => `${from} ${to}`).values()) {
    const [one, other] = new Set(group.map(({ insert }) => insert));
    if (other !== undefined) return `${JSON.stringify([one, other])} are rivals`;
  }
  return undefined;
}

/** True if each author only inserted words or replaced one. */
function keepsSeparators(atoms: readonly string[], edits: readonly Edit[]): boolean {
  const isSmall = ({ from, to, insert }: Edit): boolean =>
    from === to || (to === from + 1 && insert !== "" && atoms[from] !== "\n");
  return edits.every(isSmall) && new Set(edits.map(({ author }) => author)).size === edits.length;
}

/** The atoms that may be one word with the edits of two authors. */
export function doubtedAtoms({ atoms, edits }: Story): Set<number> {
  const isLetters = (at: number): boolean => /^[\p{L}\p{N}.]/u.test(atoms[at] ?? "");
  const authorsAt = new Map<number, Set<number>>();
  const reaches = edits.map((edit) => {
    let { from, to } = edit;
    const text = edit.insert + atoms.slice(from, to).join("");
    if (/\S/.test(text)) {
      for (let units = 0; units < reachUnitsMax && isLetters(from - 1);)
        units += atoms[--from]!.length;
      for (let units = 0; units < reachUnitsMax && isLetters(to);) units += atoms[to++]!.length;
    }
    for (const at of range(from, to + 1))
      authorsAt.set(at, (authorsAt.get(at) ?? new Set()).add(edit.author));
    return { all: range(from, to + 1), around: [...range(from, edit.from), ...range(edit.to, to)] };
  });
  const shared = reaches.filter(({ all }) => all.some((at) => authorsAt.get(at)!.size > 1));
  return new Set(shared.flatMap(({ around }) => around));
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
function pass(text: string, places: readonly number[], meeting: Meeting): number[] {
  const ends = places.flatMap((place) => {
    const left = new Map<string, number>();
    for (const unit of meeting.allowed.split("")) left.set(unit, (left.get(unit) ?? 0) + 1);
    let last = place;
    for (; /\s/.test(text[last] ?? "") || (left.get(text[last]!) ?? 0) > 0; last++)
      left.set(text[last]!, (left.get(text[last]!) ?? 0) - 1);
    const inserted = meeting.required.map((each) =>
      endOfFirst(text, each, { from: place, to: last }, meeting.isSeparated),
    );
    const kept = meeting.untouched
      .split("")
      .reduce((end, unit) => text.indexOf(unit, end) + 1 || Infinity, place);
    const first = Math.max(kept, ...inserted);
    return first > last ? [] : range(first, last + 1);
  });
  return [...new Set(ends)];
}

/** Infinity if the part of the text lacks it. */
function endOfFirst(
  text: string,
  wanted: string,
  { from, to }: { from: number; to: number },
  isSeparate: boolean,
): number {
  const isInWord = (at: number): boolean =>
    [at - 1, at].every((each) => spacedLetter.test(text[each] ?? ""));
  const part = text.slice(from, to);
  if (wanted === "") return from;
  for (let at = part.indexOf(wanted); at >= 0; at = part.indexOf(wanted, at + 1)) {
    const end = from + at + wanted.length;
    if (!isSeparate || (!isInWord(from + at) && !isInWord(end))) return end;
  }
  return Infinity;
}

function commonLength(a: string, b: string): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}

/** Names a line that should be whole, and is not. Indentation does not count. */
export function brokenLine(story: Story, text: string): string | undefined {
  const found = Map.groupBy(text.split("\n"), (line) => line.trim());
  for (const author of story.activities.keys()) {
    for (const [line, { length }] of Map.groupBy(wholeLines(story, author), (each) => each.trim()))
      if ((found.get(line)?.length ?? 0) < length)
        return `${JSON.stringify(line.slice(0, 80))} is no longer a line`;
  }
  return undefined;
}

/** The lines of an author's copy in which no other author has changed anything, nor joined them to another. */
function wholeLines(story: Story, author: number): string[] {
  const { atoms, edits, reordering } = story;
  const touched = new Set(reordering?.order).union(doubtedAtoms(story));
  const starts = new Set<number>();
  for (const { from, to, insert } of edits.filter((edit) => edit.author !== author)) {
    const keepsLines =
      (from === 0 || atoms[from - 1] === "\n") &&
      /(?:^|\n)$/.test(insert) &&
      (from === to || atoms[to - 1] === "\n");
    for (const at of range(from, keepsLines ? to : to + 1)) touched.add(at);
    starts.add(from);
  }
  const own = Map.groupBy(
    edits.filter((edit) => edit.author === author),
    ({ from }) => from,
  );
  const lines: string[] = [];
  let [line, isTouched, next] = ["", false, 0];
  const add = (text: string): void => {
    const [first, ...rest] = text.split("\n");
    line += first;
    for (const each of rest) {
      if (!isTouched) lines.push(line);
      [line, isTouched] = [each, false];
    }
  };
  for (const at of range(0, atoms.length + 1)) {
    isTouched ||= line !== "" && starts.has(at);
    for (const { to, insert } of own.get(at) ?? []) {
      const deletesLines = line === "" && insert === "" && atoms[to - 1] === "\n";
      const isShared = !deletesLines && range(at, to).some((each) => touched.has(each));
      isTouched ||=
        isShared ||
        (line !== "" && touched.has(at)) ||
        (insert.trim() === "" && at === to && starts.has(at));
      add(insert);
      isTouched ||= isShared && !insert.endsWith("\n");
      next = Math.max(next, to);
    }
    if (at < next || at === atoms.length) continue;
    isTouched ||= touched.has(at);
    add(atoms[at]!);
  }
  return lines;
}
