/**
 * Works out which edits turned one text into another: by lines (`lines.ts`), then by words and letters (`words.ts`). A hunk must not
 * include unchanged text, since a merge would insert that text again. Where that cannot be avoided, as for moved text, the result says so.
 */
import { crdtLimits } from "../limits.ts";
import type { Span } from "./align.ts";
import { growthOf, type Hunk, settle, trimLines } from "./hunks.ts";
import { compareLines, reordered } from "./lines.ts";
import { movedPassages } from "./moves.ts";
import { compareWords, repetitionOf } from "./words.ts";

export type Change = Hunk & {
  /** True for a change of white space, and for one that is made in many places, as by search and replace. */
  readonly isRoutine: boolean;
};

export type Difference = {
  /** Ascending. Only replacements can be adjacent. */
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

export function differenceBetween(base: string, other: string): Difference {
  const { changes, unsure } = compareTexts(base, other);
  const moved = movedPassages(base, other, changes, ({ isRoutine }) => !isRoutine);
  return {
    changes: changes.flatMap((change) => splitOffSpace(base, change)),
    unsure: [...unsure, ...moved].toSorted((a, b) => a.from - b.from),
  };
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
  const [{ from }, { to }] = [changes[0]!, changes.at(-1)!];
  const parts = changes.map(
    (each, at) => base.slice(changes[at - 1]?.to ?? from, each.from) + each.insert,
  );
  return { from, to, insert: parts.join(""), isRoutine: false };
}
