/**
 * Decides in which order the events of a history happened.
 *
 * If clients append to one file, its lines are in the true order whatever their clocks say. If their
 * files were joined afterwards, only `time` can tell. Such a history has seams: places where all
 * processes so far have written their last line. Its time jumps back at a seam, whereas skewed
 * clocks make it jump back wherever processes take turns.
 */
import { historyError, isPair, type Operation } from "./history.ts";

export const orders = ["auto", "lines", "time"] as const;
export type Order = (typeof orders)[number];

export type Ordering = {
  readonly operations: readonly Operation[];
  /** An assumption that the verdict rests on. */
  readonly note?: string;
  /** Why the order is unknown. */
  readonly doubt?: string;
};

type Event = {
  readonly operation: Operation;
  readonly isEnd: boolean;
  readonly at: number;
  /** NaN if the event has none. */
  readonly time: number;
};

/** Threads of one client log slightly out of order, so a seam's jump need only dwarf the others. */
const seamJumpFactor = 10;
/** Shorter turns are usual for a setup, a final read or a handwritten history. */
const joinedEventsMin = 20;

/** Throws `BAD_REQUEST` if the order `time` is asked for, and the times do not allow it. */
export function putInOrder(operations: readonly Operation[], order: Order): Ordering {
  if (order === "lines") return { operations };
  const events = operations.flatMap(eventsOf).toSorted((a, b) => a.at - b.at);
  const unusable = findUnusableTime(events);
  if (order === "time") {
    if (unusable === undefined) return { operations: byTime(events) };
    const problem = '"time" must be a number or an ISO 8601 date that never decreases in a process';
    throw historyError(unusable.operation.unit, unusable.at, problem);
  }
  const parts = splitAtSeams(events);
  const jump = largestJumpBack(events);
  const jumpsAtSeam = parts.every((part) => jump > seamJumpFactor * largestJumpBack(part));
  if (jumpsAtSeam && unusable === undefined) {
    const note = `the history looks like joined files, so it was ordered by "time"; if its lines are in the true order, use --order lines`;
    const reordered = byTime(events);
    const isSkewed = readsTheFuture(reordered) && !readsTheFuture(operations);
    if (!isSkewed) return { operations: reordered, note };
  }
  const hasLongTurns = turnLengths(parts).filter((length) => length >= joinedEventsMin).length > 1;
  if (unusable !== undefined && (jumpsAtSeam || (hasLongTurns && Number.isNaN(unusable.time)))) {
    const doubt = `the history looks like joined files, but ${unusable.operation.unit} ${unusable.at} has no usable "time" to order them by; if its lines are in the true order, use --order lines`;
    return { operations, doubt };
  }
  if (jump === 0) return { operations };
  const note = `"time" goes backwards, which was taken for clock skew; if files were joined, give their processes different names and use --order time`;
  return { operations, note };
}

function eventsOf(operation: Operation): Event[] {
  const { startedAt, endedAt, startTime = NaN, endTime = NaN } = operation;
  const start = { operation, isEnd: false, at: startedAt, time: startTime };
  if (endedAt === Infinity) return [start];
  return [start, { operation, isEnd: true, at: endedAt, time: endTime }];
}

function findUnusableTime(events: readonly Event[]): Event | undefined {
  const latest = new Map<string, number>();
  for (const event of events) {
    const { operation, time } = event;
    if (Number.isNaN(time) || time < (latest.get(operation.process) ?? time)) return event;
    latest.set(operation.process, time);
  }
  return undefined;
}

function splitAtSeams(events: readonly Event[]): Event[][] {
  const lastOf = new Map(events.map(({ operation }, index) => [operation.process, index]));
  const parts: Event[][] = [];
  let first = 0;
  let last = 0;
  for (const [index, { operation }] of events.entries()) {
    last = Math.max(last, lastOf.get(operation.process) ?? index);
    if (index < last) continue;
    parts.push(events.slice(first, index + 1));
    first = index + 1;
  }
  return parts;
}

/** Jepsen's clients take new names after a timeout, so a part whose last line is an `info` continues in the next. */
function turnLengths(parts: readonly (readonly Event[])[]): number[] {
  const lengths = [0];
  for (const part of parts) {
    lengths.push(lengths.pop()! + part.length);
    const endedAt = part.at(-1)!.at;
    if (!part.some(({ operation: { gaveUpAt = 0 } }) => gaveUpAt > endedAt)) lengths.push(0);
  }
  return lengths;
}

function largestJumpBack(events: readonly Event[]): number {
  const times = events.map(({ time }) => time).filter((time) => !Number.isNaN(time));
  return times.reduce((most, time, at) => Math.max(most, (times[at - 1] ?? time) - time), 0);
}

/** A value that is read before its first write begins points to a wrong order, not to a bug. */
function readsTheFuture(operations: readonly Operation[]): boolean {
  const writes = operations.filter(
    ({ name, input }) => name !== "read" && (input ?? null) !== null,
  );
  const firstAt = new Map(
    writes.toReversed().map(({ key, name, input, startedAt }) => {
      return [JSON.stringify([key, name === "cas" && isPair(input) ? input[1] : input]), startedAt];
    }),
  );
  return operations.some(({ name, outcome, key, output, endedAt }) => {
    if (name !== "read" || outcome !== "ok") return false;
    return [output]
      .flat()
      .some((item) => (firstAt.get(JSON.stringify([key, item])) ?? 0) > endedAt);
  });
}

function byTime(events: readonly Event[]): Operation[] {
  const sorted = events.toSorted((a, b) => a.time - b.time);
  const ordered = [...Map.groupBy(sorted, ({ time }) => time).values()].flatMap(breakTie);
  const ends = new Map<Operation, number>();
  for (const [at, { operation, isEnd }] of ordered.entries()) if (isEnd) ends.set(operation, at);
  return ordered.flatMap(({ operation, isEnd }, startedAt) => {
    if (isEnd) return [];
    return { ...operation, inFile: operation, startedAt, endedAt: ends.get(operation) ?? Infinity };
  });
}

/** Equal times prove no order between processes, so operations overlap and leaders do not. */
function breakTie(events: readonly Event[]): readonly Event[] {
  if (new Set(events.map(({ operation }) => operation.process)).size === 1) return events;
  const rank = ({ operation, isEnd }: Event): number => {
    if (operation.name !== "lead") return isEnd ? 1 : -1;
    if (operation.startTime === operation.endTime) return 0;
    return isEnd ? -1 : 1;
  };
  return events.toSorted(
    (a, b) => rank(a) - rank(b) || a.operation.startedAt - b.operation.startedAt,
  );
}
