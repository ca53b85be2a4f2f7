/**
 * Further checks of an eventually consistent set or counter, whose final reads have passed their model. Earlier reads may be stale, but
 * they must not invent anything. Additions without an outcome may be lost, but only as a whole, and on all nodes alike.
 */
import { cite, citeImpossibleWrite, contradictionText } from "./contradiction.ts";
import { abridge, type Operation } from "./history.ts";

export type Findings = { readonly problem?: string | undefined; readonly warnings: string[] };

const isRead = ({ name, outcome }: Operation): boolean => name === "read" && outcome === "ok";
const isAddition = ({ name }: Operation): boolean => name === "add";
const elementsOf = ({ output }: Operation): unknown[] => output as unknown[];
const nameOf = (element: unknown): string => `element ${abridge(JSON.stringify(element))}`;
const disagreement = "the final reads disagree after the recovery time";

/** Each element must be a number that is added once. The final reads begin at the index `finalFrom`. */
export function checkEventualSet(all: readonly Operation[], finalFrom: number): Findings {
  const reads = all.filter(isRead);
  const finalReads = all.slice(finalFrom).filter(isRead);
  const additions = new Map(all.filter(isAddition).map((each) => [each.input, each]));
  const finalSets = finalReads.map((read) => ({ read, elements: new Set(elementsOf(read)) }));
  let difference: string | undefined;
  for (const [element, first] of firstReadsOf(reads)) {
    const addition = additions.get(element);
    if (!addition || addition.outcome === "fail" || addition.startedAt > first.endedAt) {
      const headline = `${nameOf(element)} was read, but nobody had added it`;
      const problem = contradictionText(headline, citeImpossibleWrite(addition), cite(first));
      return { problem, warnings: [] };
    }
    const lacking = finalSets.find(({ elements }) => !elements.has(element))?.read;
    if (lacking === undefined) continue;
    const cited = [cite(addition), cite(first, "has it"), cite(lacking, "lacks it")];
    if (!finalReads.includes(first)) {
      const headline = `${nameOf(element)} had been read, but is missing from a final read`;
      return { problem: contradictionText(headline, ...cited), warnings: [] };
    }
    difference ??= contradictionText(`${disagreement} about ${nameOf(element)}`, ...cited);
  }
  return { warnings: [difference, findDuplicate(reads)].filter((each) => each !== undefined) };
}

function firstReadsOf(reads: readonly Operation[]): Map<unknown, Operation> {
  const first = new Map<unknown, Operation>();
  for (const read of reads.toSorted((a, b) => a.endedAt - b.endedAt)) {
    for (const element of elementsOf(read)) if (!first.has(element)) first.set(element, read);
  }
  return first;
}

function findDuplicate(reads: readonly Operation[]): string | undefined {
  const read = reads.find((each) => new Set(elementsOf(each)).size < elementsOf(each).length);
  if (read === undefined) return undefined;
  const element = elementsOf(read).find((each, at, all) => all.indexOf(each) < at);
  return contradictionText(`${nameOf(element)} was added once, but a read repeats it`, cite(read));
}

/** The amounts must be small integers. The final reads begin at the index `finalFrom`. */
export function checkEventualCounter(all: readonly Operation[], finalFrom: number): Findings {
  const additions = all.filter((each) => isAddition(each) && each.outcome !== "fail");
  const finalReads = all.slice(finalFrom).filter(isRead);
  const isPossible = possibleSums(additions);
  const wrong = finalReads.find(({ output }) => !isPossible(Number(output)));
  const headline = "wrong count: no choice among the additions without an outcome gives this sum";
  const [first] = finalReads;
  const other = finalReads.find(({ output }) => output !== first?.output);
  return {
    problem: wrong && contradictionText(headline, cite(wrong)),
    warnings: [
      other && contradictionText(disagreement, cite(first), cite(other)),
      findExcess(additions, all.filter(isRead)),
    ].filter((each) => each !== undefined),
  };
}

/** Solves the subset sum problem with a bit set, in which bit n stands for the least sum plus n. */
function possibleSums(additions: readonly Operation[]): (sum: number) => boolean {
  let least = 0;
  let sums = 1n;
  for (const { input, outcome } of additions) {
    const amount = Number(input);
    if (outcome === "ok" || amount < 0) least += amount;
    if (outcome !== "ok") sums |= sums << BigInt(Math.abs(amount));
  }
  return (sum) => sum >= least && ((sums >> BigInt(sum - least)) & 1n) === 1n;
}

/** Finds a read that is out of range whichever additions it missed. */
function findExcess(
  additions: readonly Operation[],
  reads: readonly Operation[],
): string | undefined {
  const positionOf = (each: Operation): number => (isRead(each) ? each.endedAt : each.startedAt);
  let least = 0;
  let greatest = 0;
  for (const each of [...additions, ...reads].toSorted((a, b) => positionOf(a) - positionOf(b))) {
    if (isAddition(each)) {
      least += Math.min(0, Number(each.input));
      greatest += Math.max(0, Number(each.input));
    } else if (Number(each.output) < least || Number(each.output) > greatest) {
      const headline = `a read was out of range: the additions so far allowed ${least} to ${greatest}`;
      return contradictionText(headline, cite(each));
    }
  }
  return undefined;
}
