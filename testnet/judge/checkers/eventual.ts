/**
 * What eventual consistency adds to a model that the last reads have passed. The last reads must agree, so a write without an outcome
 * may be lost, but only on all nodes alike. Earlier reads of a set or counter may be stale, but what they showed must stay.
 */
import { cite, citeImpossibleWrite, contradictionText } from "./contradiction.ts";
import { findDecrease, type Reading, readingsOf, setbackText, toleranceOf } from "./counter.ts";
import { abridge, type Operation } from "./history.ts";
import { written } from "./register-conflict.ts";
import { type ElementKey, elementKeyOf, elementsOf, findDuplicate } from "./set.ts";

/** The operations of one key. Each list is in the order of their beginnings. */
export type EventualHistory = {
  readonly changes: readonly Operation[];
  readonly earlierReads: readonly Operation[];
  readonly lastReads: readonly Operation[];
};

const disagreement = "the final reads disagree";
const textOf = (value: unknown): string => JSON.stringify(value ?? null);

/** True if the change may explain why two reads differ: its client had not finished with it before the first of them. */
function liesBetween(change: Operation, a: Operation, b: Operation): boolean {
  return (
    change.outcome !== "fail" &&
    (change.gaveUpAt ?? change.endedAt) > Math.min(a.startedAt, b.startedAt) &&
    change.startedAt < Math.max(a.endedAt, b.endedAt)
  );
}

/** Compares each last read with the one that began before it. */
function findDisagreement(
  lastReads: readonly Operation[],
  compare: (a: Operation, b: Operation) => string | undefined,
): string | undefined {
  return lastReads
    .values()
    .drop(1)
    .map((read, at) => compare(lastReads[at]!, read))
    .find((found) => found !== undefined);
}

export function checkEventualRegister({ changes, lastReads }: EventualHistory): string | undefined {
  return findDisagreement(lastReads, (a, b) => {
    const values = new Set([textOf(a.output), textOf(b.output)]);
    const explains = (change: Operation): boolean =>
      liesBetween(change, a, b) && values.has(textOf(written(change)));
    if (values.size === 1 || changes.some(explains)) return undefined;
    return contradictionText(disagreement, cite(a), cite(b));
  });
}

export function checkEventualLog({ changes, lastReads }: EventualHistory): string | undefined {
  const byElement = Map.groupBy(changes, ({ input }) => elementKeyOf(input));
  return findDisagreement(lastReads, (a, b) => {
    const [ofFirst, ofSecond] = [elementsOf(a), elementsOf(b)];
    for (const element of [...ofFirst, ...ofSecond]) {
      if (ofFirst.has(element) && ofSecond.has(element)) continue;
      const ofElement = byElement.get(element) ?? [];
      if (ofElement.some((change) => liesBetween(change, a, b))) continue;
      return contradictionText(
        `${disagreement} about ${elementText(element)}`,
        cite(ofElement.at(-1)),
        cite(ofFirst.has(element) ? a : b, "has it"),
        cite(ofFirst.has(element) ? b : a, "lacks it"),
      );
    }
    return undefined;
  });
}

export function checkEventualSet(history: EventualHistory): string | undefined {
  const byElement = Map.groupBy(history.changes, ({ input }) => elementKeyOf(input));
  const lastSets = history.lastReads.map((read) => ({ read, elements: elementsOf(read) }));
  for (const [element, first] of firstReadsOf(history.earlierReads)) {
    const changes = byElement.get(element) ?? [];
    const possible = changes.filter(({ outcome }) => outcome !== "fail");
    const addition = possible.find(({ name }) => name === "add");
    if (addition === undefined || addition.startedAt > first.endedAt) {
      const headline = `${elementText(element)} was read, but nobody had added it`;
      const attempt = addition ?? changes.find(({ name }) => name === "add");
      return contradictionText(headline, citeImpossibleWrite(attempt), cite(first));
    }
    if (possible.some(({ name }) => name === "remove")) continue;
    const lacking = lastSets.find(
      ({ read, elements }) => read.startedAt > first.endedAt && !elements.has(element),
    );
    if (lacking === undefined) continue;
    return contradictionText(
      `${elementText(element)} had been read, but is missing from a final read`,
      cite(addition),
      cite(first, "has it"),
      cite(lacking.read, "lacks it"),
    );
  }
  return checkEventualLog(history) ?? findDuplicate([...history.changes, ...history.earlierReads]);
}

function firstReadsOf(reads: readonly Operation[]): Map<ElementKey, Operation> {
  const first = new Map<ElementKey, Operation>();
  for (const read of reads.toSorted((a, b) => a.endedAt - b.endedAt)) {
    for (const element of read.output as unknown[]) {
      const key = elementKeyOf(element);
      if (!first.has(key)) first.set(key, read);
    }
  }
  return first;
}

function elementText(element: ElementKey): string {
  return `element ${abridge(String(element))}`;
}

export function checkEventualCounter(history: EventualHistory): string | undefined {
  const { changes, earlierReads, lastReads } = history;
  const tolerance = toleranceOf(changes);
  const difference = findDisagreement(lastReads, (a, b) => {
    const explained = changes
      .filter((change) => liesBetween(change, a, b))
      .reduce((sum, { input }) => sum + Math.abs(Number(input)), tolerance);
    if (Math.abs(Number(a.output) - Number(b.output)) <= explained) return undefined;
    return contradictionText(disagreement, cite(a), cite(b));
  });
  if (difference !== undefined) return difference;
  const last = new Set(lastReads);
  const readings = readingsOf([...changes, ...earlierReads, ...lastReads], false);
  const excess = readings.find((each) => isExcess(each, tolerance));
  if (excess !== undefined) {
    const { up, down } = excess.begun;
    const headline = `a read was out of range: the additions so far allowed ${-down} to ${up}`;
    return contradictionText(headline, cite(excess.read));
  }
  const findLoss = (sign: 1 | -1, opposite: "up" | "down"): [Reading, Reading] | undefined =>
    findDecrease(
      readings,
      ({ value }) => sign * value,
      ({ read, value, begun }) =>
        last.has(read) ? sign * value + begun[opposite] + tolerance : Infinity,
    );
  const pair = findLoss(1, "down") ?? findLoss(-1, "up");
  return pair && setbackText(...pair);
}

/** True for a read that is out of range whichever additions it missed. */
function isExcess({ value, begun }: Reading, tolerance: number): boolean {
  return value < -begun.down - tolerance || value > begun.up + tolerance;
}
