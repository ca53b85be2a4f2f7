/** Finds the anomalies that one or two transactions show on a single key. */
import { abridge, type Operation } from "../history.ts";
import {
  firstReads,
  isRead,
  isWrite,
  type KeyHistory,
  lastWriteBy,
  longestRead,
  type Read,
  sawInitialState,
  sourceOf,
  type WriteName,
} from "./accesses.ts";
import type { ConsistencyModel } from "./consistency-models.ts";

export type Anomaly = {
  readonly name: string;
  /** Sentences that refer to the transactions as T1, T2 and so on. */
  readonly reasons: readonly string[];
  readonly transactions: readonly Operation[];
};

export type Finder = (key: KeyHistory, write: WriteName) => Iterable<Anomaly>;

/** The anomalies under the weakest model that forbids them. No model permits those under `always`: the steps of a transaction happen in their order. */
export const finders: Record<WriteName, Partial<Record<ConsistencyModel | "always", Finder[]>>> = {
  w: {
    "read-uncommitted": [inventedValues],
    "read-committed": [abortedReads, intermediateReads, futureReads],
    "snapshot-isolation": [inconsistentReads, lostUpdates],
    always: [futureReads, displacedWrites],
  },
  append: {
    "read-uncommitted": [garbageReads, duplicateElements],
    "read-committed": [
      abortedReads,
      intermediateReads,
      futureReads,
      incompatibleOrders,
      misplacedAppends,
    ],
    "snapshot-isolation": [inconsistentReads, lostUpdates],
    always: [futureReads, misplacedAppends, displacedWrites],
  },
};

export function anomaly(name: string, reason: string, ...transactions: Operation[]): Anomaly {
  return { name, reasons: [reason], transactions };
}

function saw(key: KeyHistory, read: Read): string {
  return `T1 read ${abridge(read.value)} from ${key.name}`;
}

function* garbageReads(key: KeyHistory): Generator<Anomaly> {
  for (const read of key.reads) {
    const item = read.items.find((each) => !key.writes.has(each));
    if (item === undefined) continue;
    const reason = `${saw(key, read)}, but no transaction reports writing ${abridge(item)} there`;
    yield anomaly("a read of a value that nobody wrote", reason, read.by);
  }
}

function inventedValues(key: KeyHistory): Iterable<Anomaly> {
  const reads = key.reads.filter((read) => !sawInitialState(key, read));
  return garbageReads({ ...key, reads });
}

export function* placeholderReads(key: KeyHistory): Generator<Anomaly> {
  for (const read of key.reads) {
    if (read.items.length === 0 || !sawInitialState(key, read)) continue;
    const reason = `${saw(key, read)}, but a missing key should read as null`;
    yield anomaly("a read of a value that nobody wrote", reason, read.by);
  }
}

/** The history cannot tell whether another transaction overwrote the value, or the read ignored a buffered write. */
function* displacedWrites(key: KeyHistory): Generator<Anomaly> {
  for (const read of key.reads) {
    const own = key.accesses.get(read.by)!;
    const written = own.slice(0, own.indexOf(read)).findLast(isWrite);
    if (written === undefined || read.items.at(-1) === written.value) continue;
    const reason = `${saw(key, read)} after writing ${abridge(written.value)} there`;
    const other = sourceOf(key, read)?.by ?? read.by;
    if (other === read.by) {
      yield anomaly("a read that misses the transaction's own write", reason, read.by);
      continue;
    }
    const name = "a dirty write, or a read that misses the transaction's own write";
    yield anomaly(name, `${reason}, so it saw T2's write instead of its own`, read.by, other);
  }
}

function* duplicateElements(key: KeyHistory): Generator<Anomaly> {
  for (const read of key.reads) {
    const lastAt = new Map(read.items.map((item, at) => [item, at]));
    const item = read.items.find((each, at) => lastAt.get(each) !== at);
    if (item === undefined) continue;
    const reason = `${saw(key, read)}, but T2 appended ${abridge(item)} only once`;
    yield anomaly("a duplicate element", reason, read.by, key.writes.get(item)!.by);
  }
}

function* abortedReads(key: KeyHistory): Generator<Anomaly> {
  for (const read of key.reads) {
    const item = read.items.find((each) => key.writes.get(each)?.by.outcome === "fail");
    if (item === undefined) continue;
    const reason = `${saw(key, read)}, but ${abridge(item)} comes from T2, which failed`;
    yield anomaly("a read of an aborted write (G1a)", reason, read.by, key.writes.get(item)!.by);
  }
}

function* intermediateReads(key: KeyHistory): Generator<Anomaly> {
  for (const read of key.reads) {
    const write = sourceOf(key, read);
    if (write?.next === undefined || write.by === read.by) continue;
    const reason = `${saw(key, read)}, between T2's writes of ${abridge(write.value)} and ${abridge(write.next.value)}`;
    yield anomaly("a read of an intermediate state (G1b)", reason, read.by, write.by);
  }
}

function* futureReads(key: KeyHistory): Generator<Anomaly> {
  for (const read of key.reads) {
    const own = key.accesses.get(read.by)!;
    const later = own.slice(own.indexOf(read)).filter(isWrite);
    const write = later.find(({ value }) => read.items.includes(value));
    if (write === undefined) continue;
    const reason = `${saw(key, read)}, and wrote ${abridge(write.value)} only afterwards`;
    yield anomaly("a read of the transaction's own later write", reason, read.by);
  }
}

function* incompatibleOrders(key: KeyHistory): Generator<Anomaly> {
  const longest = longestRead(key);
  if (longest === undefined) return;
  for (const read of key.reads) {
    const at = read.items.findIndex((item, index) => item !== longest.items[index]);
    if (at < 0) continue;
    const reason = `${saw(key, read)} and T2 read ${abridge(longest.value)}, so element ${at + 1} is both ${abridge(read.items[at]!)} and ${abridge(longest.items[at]!)}`;
    yield anomaly("an incompatible order of appends", reason, read.by, longest.by);
  }
}

function* misplacedAppends(key: KeyHistory): Generator<Anomaly> {
  const read = longestRead(key);
  if (read === undefined) return;
  const positions = new Map(read.items.map((item, at) => [item, at]));
  const positionOf = (item: string): number => positions.get(item) ?? Infinity;
  for (const { by, value, next } of key.writes.values()) {
    if (next === undefined || positionOf(value) <= positionOf(next.value)) continue;
    const reason = `${saw(key, read)}, but T2 appended ${abridge(value)} before ${abridge(next.value)}`;
    yield anomaly(
      "a read that skips or reorders the appends of one transaction",
      reason,
      read.by,
      by,
    );
  }
}

function* inconsistentReads(key: KeyHistory, write: WriteName): Generator<Anomaly> {
  for (const own of key.accesses.values()) {
    let expected: readonly string[] = [];
    /** Until its first read, a transaction knows only how a list ends. */
    let hasRead = false;
    for (const access of own) {
      if (!isRead(access)) {
        expected = write === "w" ? [access.value] : [...expected, access.value];
        continue;
      }
      const from = hasRead ? 0 : Math.max(0, access.items.length - expected.length);
      if (access.items.slice(from).join() !== expected.join()) {
        const value =
          write === "w" ? (expected[0] ?? "null") : `[${hasRead ? "" : "…,"}${expected.join()}]`;
        const reason = `${saw(key, access)}, but its own earlier steps imply ${abridge(value)}`;
        yield anomaly("an internal inconsistency", reason, access.by);
      }
      expected = access.items;
      hasRead = true;
    }
  }
}

function* lostUpdates(key: KeyHistory): Generator<Anomaly> {
  const updates = firstReads(key).filter(({ by }) => lastWriteBy(key, by) !== undefined);
  for (const [value, [first, second]] of Map.groupBy(updates, (read) => read.value)) {
    if (second === undefined) continue;
    const reason = `T1 and T2 both read ${abridge(value)} from ${key.name} and then changed it, so neither saw the other's change`;
    yield anomaly("a lost update", reason, first!.by, second.by);
  }
}
