/**
 * Orders the values of a register by real time, which holds only under strict serializability.
 *
 * If a transaction that wrote or read one value ended before a transaction that wrote or read another began, the first value is the
 * older one. These are the zones of Gibbons and Korach, "Testing Shared Memories" (1997).
 */
import type { Operation } from "../history.ts";
import { firstReads, installedWrites, type KeyHistory, type Read, type Write } from "./accesses.ts";
import type { Dependency } from "./dependencies.ts";

type Version = {
  readonly write: Write;
  readonly reads: readonly Read[];
  /** Among the writer and the readers, the first to end and the last to begin. */
  readonly first: Operation;
  readonly last: Operation;
};

/** Keeps the graph linear with any number of clients. The successor that ends first is enough to reveal a stale read. */
const successorsMax = 8;

/** A transaction with an unknown outcome may take effect at any later time. */
const endOf = ({ outcome, endedAt }: Operation): number =>
  outcome === "ok" ? endedAt : Number.MAX_SAFE_INTEGER;
const byEnd = (a: Version, b: Version): number => endOf(a.first) - endOf(b.first);

export function* realTimeDependencies(key: KeyHistory): Generator<Dependency> {
  const versions = versionsOf(key);
  const waiting = versions.toSorted((a, b) => a.last.startedAt - b.last.startedAt);
  // The loop goes back in time, so a version that is newer than one is also newer than the rest.
  let newer: Version[] = [];
  for (const version of versions.toSorted(byEnd).toReversed()) {
    while (waiting.length > 0 && waiting.at(-1)!.last.startedAt > endOf(version.first))
      newer.push(waiting.pop()!);
    newer = newer.toSorted(byEnd).slice(0, successorsMax);
    const others = newer.filter((other) => other !== version);
    // A version that is newer than the first successor is reached through that one.
    const successors = others.filter(
      ({ last }, at) => at === 0 || last.startedAt < endOf(others[0]!.first),
    );
    const to = successors.map(({ write }) => write);
    const witnesses: Dependency["witnesses"] = (later) => [
      version.first,
      successors.find(({ write }) => write === later)!.last,
    ];
    yield { kind: "ww", key, from: [version.write], to, witnesses };
    yield { kind: "rw", key, from: version.reads, to, witnesses };
  }
}

function versionsOf(key: KeyHistory): Version[] {
  const readsOf = Map.groupBy(firstReads(key), ({ value }) => value);
  return installedWrites(key).map((write) => {
    const reads = readsOf.get(write.value) ?? [];
    const users = [write, ...reads].map(({ by }) => by);
    const first = users.reduce((a, b) => (endOf(b) < endOf(a) ? b : a));
    const last = users.reduce((a, b) => (b.startedAt > a.startedAt ? b : a));
    return { write, reads, first, last };
  });
}
