/** Infers from the reads and writes of a key which transactions must precede which. */
import { abridge, type Operation } from "../history.ts";
import {
  installedWrites,
  type KeyHistory,
  lastWriteBy,
  longestRead,
  type Read,
  sawInitialState,
  sourceOf,
  type Write,
} from "./accesses.ts";

/**
 * Each access in `from` precedes each in `to`: a write precedes the next write (`ww`) and the reads that saw it (`wr`), and a read
 * precedes the writes that it missed (`rw`).
 */
export type Dependency = {
  readonly kind: "ww" | "wr" | "rw";
  readonly key: KeyHistory;
  readonly from: readonly (Read | Write)[];
  readonly to: readonly (Read | Write)[];
  /** If real time orders two values of a register: a transaction with the old value that ended before one with the new value began. */
  readonly witnesses?: (later: Read | Write) => readonly [ended: Operation, began: Operation];
};

/**
 * A register forgets its past, so only two orders hold in every model: null comes first, and a write follows the values that its
 * transaction has read. A transaction with an unknown outcome precedes another only if it was seen, which shows that it took effect.
 */
export function* registerDependencies(key: KeyHistory): Generator<Dependency> {
  const foreign = key.reads.filter((read) => sourceOf(key, read)?.by !== read.by);
  for (const reads of Map.groupBy(foreign, (read) => read.value).values()) {
    const source = sourceOf(key, reads[0]!);
    const successors = sawInitialState(key, reads[0]!)
      ? installedWrites(key)
      : reads.flatMap((read) => lastWriteAfter(key, read) ?? []);
    yield* around(key, source && source.by.outcome !== "fail" ? [source] : [], reads, successors);
  }
}

function lastWriteAfter(key: KeyHistory, read: Read): Write | undefined {
  const own = key.accesses.get(read.by)!;
  const write = lastWriteBy(key, read.by);
  return write && own.indexOf(write) > own.indexOf(read) ? write : undefined;
}

/** The longest read of a list shows the order of its appends, and the appends that it lacks came later. */
export function* listDependencies(key: KeyHistory): Generator<Dependency> {
  if (!readsAgree(key)) return;
  const order = (longestRead(key)?.items ?? []).map((item) => key.writes.get(item)!);
  const ordered = new Set(order);
  const unseen = [...new Set(key.writes.values())].filter((write) => !ordered.has(write));
  const readsOf = Map.groupBy(key.reads, (read) => sourceOf(key, read));
  const mayCount = ({ by }: Write): boolean => by.outcome !== "fail";
  for (const [at, source] of [undefined, ...order].entries()) {
    const successors = (at < order.length ? [order[at]!] : unseen).filter(mayCount);
    yield* around(
      key,
      source && mayCount(source) ? [source] : [],
      readsOf.get(source) ?? [],
      successors,
    );
  }
}

/** `read-uncommitted` lets the reads of a list diverge, and then none of them shows the real order. Aborted appends may come and go. */
function readsAgree(key: KeyHistory): boolean {
  const lasting = (read: Read | undefined): string[] =>
    read?.items.filter((item) => key.writes.get(item)?.by.outcome !== "fail") ?? [];
  const order = lasting(longestRead(key));
  return key.reads.every((read) => lasting(read).every((item, at) => item === (order[at] ?? item)));
}

/** Returns the dependencies around one state of a key. */
function around(
  key: KeyHistory,
  source: Write[],
  reads: Read[],
  successors: Write[],
): Dependency[] {
  return [
    { kind: "wr", key, from: source, to: reads },
    { kind: "ww", key, from: source, to: successors },
    { kind: "rw", key, from: reads, to: successors },
  ];
}

/** A transaction's name in an explanation, and the value that it read or wrote. */
type Party = { readonly name: string; readonly value: string };

export function dependencyText({ kind, key }: Dependency, from: Party, to: Party): string {
  const earlier = abridge(from.value);
  const later = abridge(to.value);
  if (kind === "wr") return `${to.name} saw ${from.name}'s write of ${earlier} to ${key.name}`;
  if (kind === "ww")
    return `${to.name}'s write of ${later} to ${key.name} followed ${from.name}'s write of ${earlier}`;
  return `${from.name} read ${earlier} from ${key.name}, and so missed ${to.name}'s write of ${later}`;
}
