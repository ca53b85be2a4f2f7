/**
 * Works out which edits turned one text into another: by lines (`lines.ts`), then by words (`words.ts`), widened to whole values
 * (`values.ts`). A hunk must not include other unchanged text, since a merge would insert that text again. Where that cannot be avoided
 * (`moves.ts`), or the edits are a guess (`lookalikes.ts`), the result says so.
 *
 *     base     tea 4.50⏎cake 4.50⏎pie 4.50 each⏎
 *     other    tea 4.90⏎cake 4.90⏎pie 4.90 a slice⏎
 *     result   three routine changes [4.50→4.90], and [each→a slice]
 */
import { crdtLimits } from "../limits.ts";
import type { Span } from "./align.ts";
import { applyHunks, type Change, growthOf, type Hunk, settle, trimLines } from "./hunks.ts";
import { compareLines, reordered } from "./lines.ts";
import { lookalikeLines } from "./lookalikes.ts";
import { movedPassages, repeatedNeighbours } from "./moves.ts";
import { widenToValues } from "./values.ts";
import { compareWords, repetitionOf } from "./words.ts";

export type Difference = {
  /** Ascending, and of whole values. */
  readonly changes: readonly Change[];
  /** The parts of the base that were moved, or could not be aligned. The changes give the right text there, but are not the real edits. */
  readonly unsure: readonly Span[];
};

const repeatsMin = 3;
/** A rewritten passage has so many replacements, and between them only what unrelated texts share: no long word. */
const rewrite = {
  replacementsMin: 5,
  gapUnitsMax: 12,
  longWord: /[\p{L}\p{N}]{5}|\p{Script=Han}{2}|\p{ExtPict}{4}/u,
};

/** For callers that only need the right text, such as one that updates an editor. */
export function hunksBetween(base: string, other: string): readonly Change[] {
  return compareTexts(base, other).changes;
}

/** As `differenceBetween`, for callers that have no other edit to merge with. */
export function valueChangesBetween(base: string, other: string): readonly Change[] {
  return wholeChanges(base, other, hunksBetween(base, other));
}

export function differenceBetween(base: string, other: string): Difference {
  const { changes, unsure } = compareTexts(base, other);
  const moved = movedPassages(base, other, changes, ({ isRoutine }) => !isRoutine);
  const whole = wholeChanges(base, other, changes);
  const guessed = lookalikeLines(base, other, whole);
  const passed = moved.length > 0 ? repeatedNeighbours(base, whole) : [];
  return {
    changes: whole,
    unsure: [...unsure, ...moved, ...passed, ...guessed].toSorted((a, b) => a.from - b.from),
  };
}

function wholeChanges(base: string, other: string, changes: readonly Change[]): Change[] {
  const separate = changes.flatMap((change) => splitOffSpace(base, change));
  return widenToValues(base, other, separate);
}

/** A moved line break and the replaced word after it are two changes, since somebody else may have typed between them. */
function splitOffSpace(base: string, change: Change): Change[] {
  const { from, to, insert } = change;
  if (![insert, base.slice(from, to)].every((text) => /^\s\S/.test(text))) return [change];
  return [
    { from, to: from + 1, insert: insert[0]!, isRoutine: true },
    { ...change, from: from + 1, insert: insert.slice(1) },
  ];
}

function compareTexts(base: string, other: string): Difference {
  const [whole] = trimLines(base, { from: 0, to: base.length, insert: other });
  if (whole === undefined) return { changes: [], unsure: [] };
  const { before, parts } = compareLines(base.slice(whole.from, whole.to), whole.insert);
  const workload = before.length + whole.insert.length;
  const budget = { cells: crdtLimits.diffCellsMax };
  const changed = parts.flatMap((part) => trimLines(before, part));
  const found = changed.map((part) => compareWords(before, part, workload, budget));
  const blanked = settle(
    before,
    found.flatMap(({ hunks }) => hunks),
  );
  const inBase = ({ from, to }: Span): Span => ({ from: whole.from + from, to: whole.from + to });
  let shift = 0;
  const hunks = blanked.map((hunk) => {
    const start = hunk.from + shift;
    shift += growthOf(hunk);
    return { ...inBase(hunk), insert: whole.insert.slice(start, start + hunk.insert.length) };
  });
  return {
    changes: joinRewrites(base, classify(base, hunks)),
    unsure: [...reordered(before, changed), ...found.flatMap(({ unsure }) => unsure)].map(inBase),
  };
}

function classify(base: string, hunks: readonly Hunk[]): Change[] {
  const repetitions = hunks.map((hunk) => repetitionOf(base, hunk));
  const counts = new Map<string, number>();
  for (const { key, times } of repetitions) counts.set(key, (counts.get(key) ?? 0) + times);
  return hunks.map(({ from, to, insert }, at) => {
    const isSpace = !/\S/.test(insert) && !/\S/.test(base.slice(from, to));
    const { key, times } = repetitions[at]!;
    // A hunk is no series by itself: "..." may be typed.
    const isSeries = counts.get(key)! >= Math.max(repeatsMin, times + 1);
    return { from, to, insert, isRoutine: isSpace || isSeries };
  });
}

/**
 * A passage and the unrelated one that replaces it share small words. If those counted as unchanged, somebody who deletes the old
 * passage would delete them from the new one.
 */
function joinRewrites(base: string, changes: readonly Change[]): Change[] {
  const groups: Change[][] = [];
  for (const [at, change] of changes.entries()) {
    const gap = base.slice(changes[at - 1]?.to, change.from);
    const isChance = at > 0 && gap.length <= rewrite.gapUnitsMax && !rewrite.longWord.test(gap);
    if (isChance) groups.at(-1)!.push(change);
    else groups.push([change]);
  }
  return groups.flatMap((group) => {
    const edits = group.filter(({ isRoutine }) => !isRoutine);
    const replacements = edits.filter(({ from, to, insert }) => from < to && insert !== "");
    if (replacements.length < rewrite.replacementsMin) return group;
    const [first, end] = [group.indexOf(edits[0]!), group.indexOf(edits.at(-1)!) + 1];
    if (2 * edits.length < end - first) return group;
    return [...group.slice(0, first), joined(base, group.slice(first, end)), ...group.slice(end)];
  });
}

function joined(base: string, changes: readonly Change[]): Change {
  const span = { from: changes[0]!.from, to: changes.at(-1)!.to };
  return { ...span, insert: applyHunks(base, changes, span), isRoutine: false };
}
