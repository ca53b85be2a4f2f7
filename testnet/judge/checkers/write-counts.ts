/**
 * Counts what became of the writes to a set or log, in time linear in the size of the history. The terms follow Jepsen's `set-full`
 * checker, whose "stale" is `late` here. But Jepsen lets the one final read decide, which may come from a replica that lags. Here a
 * write is lost only if the last read of every client lacks it.
 */
import { plural } from "../../../src/cli/format.ts";
import type { ModelName } from "./check.ts";
import { clientsOf, isOpen, nodeOf } from "./clients.ts";
import type { Operation } from "./history.ts";
import { type ElementKey, elementKeyOf } from "./set.ts";

/** A value counts once, however often it was written. One that a client tried to remove does not count. */
export type WriteCounts = Readonly<Record<Fate, number>> & {
  readonly attempted: number;
  /** The sum of the five fates. */
  readonly acknowledged: number;
  /** Values that one read returned more often than it should, acknowledged or not. */
  readonly duplicated: number;
};

/**
 * Of the reads that began after its acknowledgement: all have a write that is `timely`; some lack one that is `late`, but no client's
 * last read does; a last read lacks one that is `undecided`, without proof that it is `lost`; and one that is `unread` has none.
 */
export type Fate = "timely" | "late" | "lost" | "undecided" | "unread";

export type CountedWrite = {
  /** The first that was acknowledged, or else the first attempt. */
  readonly operation: Operation;
  /** Undefined unless it was acknowledged. */
  readonly fate: Fate | undefined;
  readonly isDuplicated: boolean;
};

/** What can prove a loss, as indexes of operations. */
export type Proof = {
  /** Earlier reads may have met a fault. */
  readonly readsFrom: number;
  /** Later writes may still be on their way. */
  readonly writesUntil: number;
};

export type WriteTally = {
  readonly counts: WriteCounts;
  readonly writes: readonly CountedWrite[];
  /** True if all clients have read from `readsFrom` on, and agree about the writes before `writesUntil`. */
  readonly isAgreed: boolean;
};

export const noProof: Proof = { readsFrom: 0, writesUntil: 0 };

const isAnswer = ({ name, outcome, output }: Operation): boolean =>
  name === "read" && outcome === "ok" && Array.isArray(output);

export function hasWriteCounts(model: ModelName | undefined): model is "set" | "log" {
  return model === "set" || model === "log";
}

/** `all` are in the order of their beginnings. By default, the history is taken to end after the system has settled. */
export function countWrites(
  all: readonly Operation[],
  model: "set" | "log",
  { nodes = 0, readsFrom = 0, writesUntil = Infinity }: Partial<Proof & { nodes: number }> = {},
): WriteTally {
  const clients = clientsOf(all, nodes);
  const clientOf = ({ process }: Operation): string => clients.get(process)!;
  // A client that is named after a node is awaited even if it is silent, since it may be restarting.
  const present = new Set(
    all
      .filter((each, at) => at >= readsFrom || isOpen(each) || nodeOf(each.process, nodes))
      .map(clientOf),
  );
  const readers = new Set(
    all
      .filter(isAnswer)
      .map(clientOf)
      .filter((client) => present.has(client)),
  );
  const positionOf = (index: number): number => all[index]?.startedAt ?? Infinity;
  const bounds = { readsFrom: positionOf(readsFrom), writesUntil: positionOf(writesUntil) };
  const writes = [...Map.groupBy(all, ({ key }) => key).values()].flatMap((ofKey) => {
    const reads = ofKey.filter(isAnswer);
    const last = new Map(reads.map((read) => [clientOf(read), read]));
    const lastReads = [...last].flatMap(([client, read]) => (readers.has(client) ? read : []));
    return judge(valuesOf(ofKey, model), reads, new Set(lastReads), bounds);
  });
  const recent = new Set(all.slice(readsFrom).filter(isAnswer).map(clientOf));
  const isOpenQuestion = ({ fate, operation }: CountedWrite): boolean =>
    fate === "undecided" && operation.startedAt < bounds.writesUntil;
  const isAgreed =
    recent.size > 0 &&
    [...readers].every((client) => recent.has(client)) &&
    !writes.some(isOpenQuestion);
  return { counts: countsOf(writes), writes, isAgreed };
}

type Tracked = {
  readonly operation: Operation;
  readonly copiesMax: number;
  copies: number;
  /** The latest read that has the value, and how often it does. */
  readonly latest: { at: number; copies: number };
  /** How many reads began after the acknowledgement, and how many of those have the value. */
  readonly later: { reads: number; found: number };
  /** The same for the last read of each client. */
  readonly last: { reads: number; found: number };
};

function valuesOf(
  operations: readonly Operation[],
  model: "set" | "log",
): Map<ElementKey, Tracked> {
  const changes = operations.filter(({ name }) => name !== "read");
  const values = new Map<ElementKey, Tracked>();
  for (const [value, attempts] of Map.groupBy(changes, ({ input }) => elementKeyOf(input))) {
    if (attempts.some(({ name, outcome }) => name === "remove" && outcome !== "fail")) continue;
    const writes = attempts.filter(({ name }) => name !== "remove");
    const operation = writes.find(({ outcome }) => outcome === "ok") ?? writes[0];
    if (operation === undefined) continue;
    const possible = writes.filter(({ outcome }) => outcome !== "fail").length;
    values.set(value, {
      operation,
      copiesMax: model === "log" ? Math.max(1, possible) : 1,
      copies: 0,
      latest: { at: -1, copies: 0 },
      later: { reads: 0, found: 0 },
      last: { reads: 0, found: 0 },
    });
  }
  return values;
}

/** `bounds` are positions in the history. */
function judge(
  values: ReadonlyMap<ElementKey, Tracked>,
  reads: readonly Operation[],
  lastReads: ReadonlySet<Operation>,
  bounds: Proof,
): CountedWrite[] {
  const waiting = [...values.values()]
    .filter(({ operation }) => operation.outcome === "ok")
    .toSorted((a, b) => b.operation.endedAt - a.operation.endedAt);
  let lastLeft = lastReads.size;
  for (const [at, read] of reads.entries()) {
    while (waiting.length > 0 && waiting.at(-1)!.operation.endedAt < read.startedAt) {
      const { later, last } = waiting.pop()!;
      later.reads = reads.length - at;
      last.reads = lastLeft;
    }
    const isLast = lastReads.has(read);
    if (isLast) lastLeft--;
    for (const element of read.output as unknown[]) {
      const value = values.get(elementKeyOf(element));
      if (value === undefined) continue;
      const { latest } = value;
      latest.copies = latest.at === at ? latest.copies + 1 : 1;
      latest.at = at;
      value.copies = Math.max(value.copies, latest.copies);
      if (value.later.reads === 0 || latest.copies > 1) continue;
      value.later.found++;
      if (isLast) value.last.found++;
    }
  }
  const haveAllRead = [...lastReads].every(({ startedAt }) => startedAt >= bounds.readsFrom);
  const fateOf = ({ operation, later, last }: Tracked): Fate => {
    if (later.reads === 0) return "unread";
    if (later.found === later.reads) return "timely";
    if (last.reads === 0) return "undecided";
    if (last.found === last.reads) return "late";
    const isGone = last.found === 0 && last.reads === lastReads.size;
    return isGone && haveAllRead && operation.startedAt < bounds.writesUntil ? "lost" : "undecided";
  };
  return Array.from(values.values(), (value) => ({
    operation: value.operation,
    fate: value.operation.outcome === "ok" ? fateOf(value) : undefined,
    isDuplicated: value.copies > value.copiesMax,
  }));
}

function countsOf(writes: readonly CountedWrite[]): WriteCounts {
  const fates = { timely: 0, late: 0, lost: 0, undecided: 0, unread: 0 };
  for (const { fate } of writes) if (fate !== undefined) fates[fate]++;
  return {
    attempted: writes.length,
    acknowledged: writes.filter(({ fate }) => fate !== undefined).length,
    ...fates,
    duplicated: writes.filter(({ isDuplicated }) => isDuplicated).length,
  };
}

/** Such as `170 of 180 writes acknowledged: 55 lost, 3 only late, 0 duplicated`. */
export function writeCountsText(counts: WriteCounts): string {
  const { attempted, acknowledged, lost, late, duplicated, undecided, unread } = counts;
  const parts = [
    lost === 0 && undecided > 0 ? "none proven lost" : `${lost} lost`,
    `${late} only late`,
    `${duplicated} duplicated`,
    ...(undecided > 0 ? [`${undecided} either lost or late`] : []),
    ...(unread > 0 ? [`${unread} with no later read`] : []),
  ];
  return `${acknowledged} of ${plural(attempted, "write")} acknowledged: ${parts.join(", ")}`;
}
