import { type Hunk, hunksBetween } from "../../../crdt/merge-text.ts";
import { folderLimits } from "../limits.ts";

/** Changes to whole lines: `from` and `to` are at line starts. */
type Region = { readonly from: number; to: number; readonly changes: Hunk[] };

/**
 * Three-way merge. Undefined if both changed the same or neighboring lines in different ways. Lines that could not be compared within
 * the budget count as changed.
 */
export async function mergeLines(
  base: string,
  one: string,
  other: string,
  breathe?: () => Promise<void>,
): Promise<string | undefined> {
  const ours = regionsOf(base, one);
  await breathe?.();
  const regions = [...ours, ...regionsOf(base, other)];
  const apart: Region[] = [];
  for (const region of regions.toSorted((a, b) => a.from - b.from)) {
    const last = apart.at(-1);
    if (last === undefined || last.to < region.from) apart.push(region);
    else if (!isSameChange(base, last, region)) return undefined;
  }
  const changes = apart.flatMap((region) => region.changes);
  return textOf(base, { from: 0, to: base.length, changes });
}

/** By the result, since one side's budget may have sufficed for smaller hunks. */
function isSameChange(base: string, a: Region, b: Region): boolean {
  return a.from === b.from && a.to === b.to && textOf(base, a) === textOf(base, b);
}

function textOf(base: string, region: Region): string {
  let [text, at] = ["", region.from];
  for (const { from, to, insert } of region.changes) {
    text += base.slice(at, from) + insert;
    at = to;
  }
  return text + base.slice(at, region.to);
}

function regionsOf(base: string, edited: string): Region[] {
  const startOfLine = (at: number): number => (at === 0 ? 0 : base.lastIndexOf("\n", at - 1) + 1);
  const regions: Region[] = [];
  // half for each side, so that their order does not matter
  for (const change of hunksBetween(base, edited, { steps: folderLimits.mergeStepsMax / 2 })) {
    const last = regions.at(-1);
    if (last !== undefined && change.to < last.to) {
      last.changes.push(change); // without searching a long line for its ends again
      continue;
    }
    const from = startOfLine(change.from);
    const before = base.slice(from, change.from) + change.insert;
    const isWholeLines = startOfLine(change.to) === change.to && /(?:^|\n)$/.test(before);
    const to = isWholeLines ? change.to : base.indexOf("\n", change.to) + 1 || base.length;
    if (last === undefined || last.to < from) {
      regions.push({ from, to, changes: [change] });
    } else {
      last.to = Math.max(last.to, to);
      last.changes.push(change);
    }
  }
  return regions;
}
