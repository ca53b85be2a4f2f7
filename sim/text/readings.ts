/**
 * Different edits can give the same file: `to to` becomes `X to Y` whichever `to` is replaced. No merge can know which was meant, so the
 * result of either reading is right. The diff proposes the other reading, and this file admits it only where it is as simple as the real one.
 */
import { hunksBetween } from "../../src/crdt/diff/text-diff.ts";
import { type Edit, range, type Story, textOf } from "./story.ts";
import { values } from "./values.ts";
import type { Sight } from "./oracle.ts";

/** Two lists of one author's edits that do the same to a part of the text. */
type Choice = { readonly real: Edit[]; readonly read: Edit[] };

/** Each separate edit counts as so many changed words. */
const editCost = 2;
const denseEditsMin = 5;
/** The combinations of so many choices are tried, beginning with those that matter. Further ones follow the diff. */
const choicesMax = 6;

/** Yields the story itself, and then its other readings. */
export function* readingsOf(told: Story, sight: Sight): Generator<Story> {
  yield told;
  if (sight === "live") return;
  const story = inCharacters(told);
  const choices = [...story.activities.keys()]
    .flatMap((author) => choicesOf(story, author))
    .filter((choice) => isAdmitted(story, choice, sight))
    .toSorted((a, b) => Number(matters(story, b)) - Number(matters(story, a)));
  for (let kept = 0; kept < Math.min(2 ** choicesMax, 2 ** choices.length - 1); kept++) {
    const taken = choices.filter((_, at) => at >= choicesMax || (kept & (1 << at)) === 0);
    const replaced = new Set(taken.flatMap(({ real }) => real));
    const edits = [
      ...story.edits.filter((edit) => !replaced.has(edit)),
      ...taken.flatMap(({ read }) => read),
    ];
    yield { ...story, edits: edits.toSorted((a, b) => a.from - b.from || a.to - b.to) };
  }
}

/** Without spaces, another reading may keep a part of a word. Names and dates stay whole. */
function inCharacters(story: Story): Story {
  const whole = new Set<string>(values.chinese.flat());
  const parts = story.atoms.map((atom) =>
    whole.has(atom) || !/^[\p{sc=Han}\p{sc=Hira}\p{sc=Kana}\p{sc=Thai}]/u.test(atom)
      ? [atom]
      : atom.match(/.\p{M}*/gu)!,
  );
  const index = [0];
  for (const { length } of parts) index.push(index.at(-1)! + length);
  const { edits, starts, reordering } = story;
  return {
    ...story,
    atoms: parts.flat(),
    starts: starts.map((at) => index[at]!),
    edits: edits.map((edit) => ({ ...edit, from: index[edit.from]!, to: index[edit.to]! })),
    reordering: reordering && {
      ...reordering,
      from: index[reordering.from]!,
      order: reordering.order.flatMap((at) => range(index[at]!, index[at + 1]!)),
    },
  };
}

/** Cuts both lists wherever they have changed the length of the text equally, since they agree on the atoms there. */
function choicesOf(story: Story, author: number): Choice[] {
  if (story.reordering?.author === author) return [];
  const real = story.edits.filter((edit) => edit.author === author);
  const all = [...real, ...proposedEdits(story, author)].toSorted((a, b) => a.from - b.from);
  const isReal = new Set(real);
  const choices: Choice[] = [];
  let [surplus, end] = [0, -1];
  for (const edit of all) {
    if (surplus === 0 && edit.from > end) choices.push({ real: [], read: [] });
    choices.at(-1)![isReal.has(edit) ? "real" : "read"].push(edit);
    const growth = edit.insert.length - removedBy(story, edit).length;
    [surplus, end] = [surplus + (isReal.has(edit) ? growth : -growth), Math.max(end, edit.to)];
  }
  const textOfEdits = (edits: Edit[]): string =>
    edits.map(({ from, to, insert }) => [from, to, insert]).join();
  return choices.filter((choice) => textOfEdits(choice.real) !== textOfEdits(choice.read));
}

/** The diff's hunks, widened to whole atoms. */
function proposedEdits(story: Story, author: number): Edit[] {
  const [base, copy, { atoms }] = [textOf(story), textOf(story, author), story];
  const edits: Edit[] = [];
  /** `at` is an atom that begins at `offset`. The last edit begins at `inCopy` in the copy. */
  let [at, offset, shift, inCopy] = [0, 0, 0, 0];
  const areJoined = (left = "", right = ""): boolean =>
    /^[\p{sc=Latn}\p{sc=Arab}\d]{2}$/u.test(left + right);
  for (const { from, to, insert, isRoutine } of hunksBetween(base, copy)) {
    // Letters that are added to a word replace it.
    const start = from - Number(areJoined(base[from - 1], insert[0]));
    const end = to + Number(areJoined(insert.at(-1), base[to]));
    const continued = offset > start ? edits.pop() : undefined;
    while (at < atoms.length && offset + atoms[at]!.length <= start) offset += atoms[at++]!.length;
    const first = continued?.from ?? at;
    if (continued === undefined) inCopy = offset + shift;
    while (offset < end) offset += atoms[at++]!.length;
    shift += insert.length - (to - from);
    const edit = { author, from: first, to: at, insert: copy.slice(inCopy, offset + shift) };
    const hasLines =
      /\n|\},/.test(edit.insert + base.slice(from, to)) ||
      isPastedAgain(story, { ...edit, kind: "words" });
    const byHand = !hasLines ? "words" : from < to && insert !== "" ? "rewrite" : "records";
    edits.push({
      ...edit,
      kind:
        isRoutine && (continued === undefined || continued.kind === "routine") ? "routine" : byHand,
    });
  }
  return edits;
}

/** True if another author has an edit near it. */
function matters({ edits }: Story, { real, read }: Choice): boolean {
  const own = [...real, ...read];
  const [from, to] = [
    Math.min(...own.map((edit) => edit.from)),
    Math.max(...own.map((edit) => edit.to)),
  ];
  return edits.some(
    (edit) => edit.author !== own[0]!.author && edit.from <= to + 8 && edit.to >= from - 8,
  );
}

function isAdmitted(story: Story, { real, read }: Choice, sight: Sight): boolean {
  const [reading, truth] = [sizesOf(story, read), sizesOf(story, real)];
  // Rewriting a passage and making many edits in it give the same file, so each can be read as the other.
  const ofRecords = real.filter(({ kind }) => kind === "records" || kind === "rewrite");
  if (ofRecords.some(({ from, to }) => from < to) && ofRecords.some(({ insert }) => insert !== ""))
    return true;
  if (truth.length >= denseEditsMin && reading.length < truth.length) return true;
  if (read.some((edit) => isPastedAgain(story, edit))) return true;
  const surplus = costOf(reading) - costOf(truth);
  if (sight === "sees both" && takesPasteForOld(story, real, read)) return surplus < 0;
  // Each edit may be read as two.
  return surplus <= editCost * real.length;
}

/** The number of words that each edit removes and inserts. Edits of white space are left out. */
function sizesOf(story: Story, edits: readonly Edit[]): number[] {
  const word = /[\p{sc=Latn}\p{sc=Arab}]+|\d+|\S/gu;
  return edits.flatMap(
    (edit) => `${removedBy(story, edit)} ${edit.insert}`.match(word)?.length ?? [],
  );
}

function costOf(sizes: readonly number[]): number {
  return sizes.reduce((sum, words) => sum + words + editCost, 0);
}

/** True if the author has pasted the very line that an edit replaces. That line may then have moved. */
function isPastedAgain(story: Story, edit: Edit): boolean {
  const line = removedBy(story, edit).trim();
  const isSame = (pasted: string): boolean => pasted.trim() === line;
  return (
    line !== "" &&
    story.edits.some(
      ({ author, insert }) =>
        author === edit.author && insert.includes("\n") && insert.split("\n").some(isSame),
    )
  );
}

/** True if a reading finds a line that two authors changed among pasted ones. Unless it is simpler, the merge must refuse instead. */
function takesPasteForOld(story: Story, real: readonly Edit[], read: readonly Edit[]): boolean {
  const recordOf = ({ from }: Edit): number => story.starts.findLastIndex((start) => start <= from);
  const isInLine = ({ kind, insert }: Edit): boolean =>
    kind === "words" || (kind === "routine" && /\S/.test(insert));
  const changed = new Set(real.filter(isInLine).map(recordOf));
  const others = story.edits.filter((edit) => edit.author !== real[0]?.author && isInLine(edit));
  const inserted = read.map(({ insert }) => insert).join("\0");
  const pasted = real.flatMap(({ kind, insert }) =>
    kind === "records" ? insert.split(/\n|(?<=\},)/) : [],
  );
  return (
    others.some((edit) => changed.has(recordOf(edit))) &&
    pasted.some((line) => !inserted.includes(line.trim()))
  );
}

function removedBy({ atoms }: Story, { from, to }: Edit): string {
  return atoms.slice(from, to).join("");
}
