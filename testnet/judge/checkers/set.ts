/**
 * Checks a set with `add`, `remove` and `read` (a list of all elements): each element by itself is a linearizable register that
 * says whether it is in the set.
 *
 * The time is linear in the size of the history, which is its operations plus the elements that its reads list.
 */
import { escapeText } from "../../../src/cli/format.ts";
import { type Citation, cite, citeImpossibleWrite, contradictionText } from "./contradiction.ts";
import { countWhile } from "./count-while.ts";
import { abridge, isAnswer, type Operation } from "./history.ts";
import { findImpossible } from "./linearize.ts";
import { type Conflict, findConflict } from "./register-conflict.ts";

/** An element as JSON. Numbers stay as they are, which saves most of the time for long reads. */
export type ElementKey = string | number;

export function elementKeyOf(element: unknown): ElementKey {
  return typeof element === "number" ? element : JSON.stringify(element ?? null);
}

export function elementsOf({ output }: Operation): Set<ElementKey> {
  return new Set((output as unknown[]).map(elementKeyOf));
}

/** What a history says about one element. */
type Trace = {
  readonly changes: readonly Operation[];
  /** The reads that have it. They are kept only for an element that somebody removes. */
  readonly sightings: Set<Operation> | undefined;
  /** When the first read that has it ended. */
  seenAt: number;
  /** How many of the latest reads all have it. */
  streak: number;
};

export function checkSet(operations: readonly Operation[]): string | undefined {
  const reads = operations.filter(isAnswer).toSorted((a, b) => a.startedAt - b.startedAt);
  for (const [element, trace] of tracesOf(operations, reads)) {
    const { changes, sightings } = trace;
    if (sightings ? fitsRemovals(changes, sightings, reads) : fitsAdditions(trace, reads)) continue;
    const lookups = reads.map((read) => lookupOf(read, elementsOf(read).has(element)));
    const conflict = findConflict([...changes.map(writeOf), ...lookups]);
    if (conflict !== undefined) return conflictText(conflict, abridge(String(element)), operations);
  }
  return findDuplicate(operations);
}

export function findDuplicate(operations: readonly Operation[]): string | undefined {
  const read = operations.filter(isAnswer).find((each) => {
    return elementsOf(each).size < (each.output as unknown[]).length;
  });
  if (read === undefined) return undefined;
  const copies = Map.groupBy(read.output as unknown[], elementKeyOf);
  const [element] = copies.entries().find(([, { length }]) => length > 1)!;
  const additions = operations.filter(({ name, input, outcome }) => {
    return name === "add" && outcome !== "fail" && elementKeyOf(input) === element;
  });
  const times = additions.length === 1 ? "once" : `${additions.length} times`;
  const headline = `element ${abridge(String(element))} was added ${times}, but a read repeats it`;
  return contradictionText(headline, cite(read));
}

function tracesOf(
  operations: readonly Operation[],
  reads: readonly Operation[],
): Map<ElementKey, Trace> {
  const traces = new Map<ElementKey, Trace>();
  const begin = (key: ElementKey, changes: readonly Operation[]): Trace => {
    const isRemoved = changes.some(({ name }) => name === "remove");
    const sightings = isRemoved ? new Set<Operation>() : undefined;
    const trace = { changes, sightings, seenAt: Infinity, streak: 0 };
    traces.set(key, trace);
    return trace;
  };
  const changes = operations.filter(({ name }) => name !== "read");
  for (const [key, ofKey] of Map.groupBy(changes, ({ input }) => elementKeyOf(input)))
    begin(key, ofKey);
  for (const [laterReads, read] of reads.toReversed().entries()) {
    for (const element of read.output as unknown[]) {
      const key = elementKeyOf(element);
      const trace = traces.get(key) ?? begin(key, []);
      trace.sightings?.add(read);
      trace.seenAt = Math.min(trace.seenAt, read.endedAt);
      if (trace.streak === laterReads) trace.streak++;
    }
  }
  return traces;
}

/** An element that nobody removes appears at one moment, after the last read that lacks it began. */
function fitsAdditions({ changes, seenAt, streak }: Trace, reads: readonly Operation[]): boolean {
  let possibleFrom = Infinity;
  let certainFrom = seenAt;
  for (const { outcome, startedAt, endedAt } of changes) {
    if (outcome !== "fail") possibleFrom = Math.min(possibleFrom, startedAt);
    if (outcome === "ok") certainFrom = Math.min(certainFrom, endedAt);
  }
  const lackedAt = reads[reads.length - streak - 1]?.startedAt ?? -Infinity;
  return certainFrom === Infinity || Math.max(possibleFrom, lackedAt) < certainFrom;
}

/**
 * Searches for an order, with few of the reads that lack the element. The events of its changes and sightings cut the history into
 * spans. If the element is absent at some moment of a span, it may as well be absent throughout. So of the reads that begin in one span,
 * the one that ends first stands for all.
 */
function fitsRemovals(
  changes: readonly Operation[],
  sightings: ReadonlySet<Operation>,
  reads: readonly Operation[],
): boolean {
  const steps = [...changes.map(writeOf), ...[...sightings].map((read) => lookupOf(read, true))];
  const cuts = steps.flatMap(({ startedAt, endedAt }) => [startedAt, endedAt]);
  let from = -Infinity;
  for (const until of [...cuts.toSorted((a, b) => a - b || 0), Infinity]) {
    let first: Operation | undefined;
    for (let at = countWhile(reads, (read) => read.startedAt < from); at < reads.length; at++) {
      const read = reads[at]!;
      const firstEnd = first?.endedAt ?? Infinity;
      if (read.startedAt >= Math.min(until, firstEnd)) break;
      if (read.endedAt < firstEnd && !sightings.has(read)) first = read;
    }
    if (first !== undefined) steps.push(lookupOf(first, false));
    from = until;
  }
  return findImpossible(steps) === undefined;
}

function writeOf(change: Operation): Operation {
  return { ...change, name: "write", input: change.name === "add" ? true : null };
}

function lookupOf(read: Operation, hasElement: boolean): Operation {
  return { ...read, output: hasElement ? true : null };
}

/** Translates the conflict of an element's register back into the operations of the set. */
function conflictText(
  conflict: Conflict,
  element: string,
  operations: readonly Operation[],
): string {
  const { reader, writer } = conflict;
  const original = (step: Operation | undefined): Operation | undefined =>
    operations.find(({ startedAt }) => startedAt === step?.startedAt);
  const citeStep = (step: Operation | undefined): Citation[] => {
    if (step?.name !== "read") return cite(original(step));
    return cite(original(step), step.output === null ? "lacks it" : "has it");
  };
  if (conflict.kind === "unwritten") {
    const headline = `element ${element} was read, but nobody had added it`;
    return contradictionText(headline, citeImpossibleWrite(original(writer)), citeStep(reader));
  }
  if (conflict.kind === "unordered") {
    const which = conflict.others === undefined ? "the many earlier" : "these";
    const headline = `no order of ${which} operations explains element ${element}`;
    return contradictionText(
      headline,
      [writer, ...(conflict.others ?? []), reader].flatMap(citeStep),
    );
  }
  const what = reader.output === null ? "is missing from" : "is back in";
  return contradictionText(
    `element ${element} ${what} what process ${escapeText(reader.process)} read`,
    [writer, conflict.witness, conflict.newer, reader].flatMap(citeStep),
  );
}
