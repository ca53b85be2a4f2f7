/** What authors of gossip protocols tune, by Maelstrom's definitions. */
import { isOpen, nodeOf } from "../../judge/checkers/clients.ts";
import { hasMicroOperation, type Operation } from "../../judge/checkers/history.ts";
import type { RouterStatus } from "../../lab/processes/router-control.ts";

export type GossipFigures = Omit<RouterStatus, "problem" | "refusals"> & {
  /** The share of operations that succeeded. */
  readonly availability: number;
  /** Between nodes and services, including those that were lost. */
  readonly messagesPerOperation: number;
  /**
   * Stable latencies: from when a value was first acknowledged or read, to the start of the last read that lacked it. A counter does not
   * show single values, so only its last addition is timed. Null if no value was seen to reach all nodes.
   */
  readonly spreadMs: Readonly<Record<"min" | "median" | "p95" | "p99" | "max", number>> | null;
};

/** An operation that is still open does not count, nor do the many final reads of transactions, unless they fail. */
export function availabilityOf(operations: readonly Operation[]): number {
  const lastWriteAt = operations.findLastIndex(
    ({ name, input }) => name === "txn" && hasMicroOperation(input, ["w", "append"]),
  );
  const loadEnd = lastWriteAt < 0 ? Infinity : lastWriteAt;
  const ended = operations.filter(
    (each, at) => !isOpen(each) && (at <= loadEnd || each.outcome !== "ok"),
  );
  return ended.filter(({ outcome }) => outcome === "ok").length / Math.max(1, ended.length);
}

/** `operations` are those of the history. `wasPolled` says that the clients kept reading after the last write. */
export function gossipFigures(
  history: string,
  operations: readonly Operation[],
  { notes, requestsPerSecond, lagMs }: RouterStatus,
  wasPolled = false,
): GossipFigures {
  const counts = Array.from(history.matchAll(/"messages":(\d+),"time":\d+\}$/gm), ([, count]) =>
    Number(count),
  );
  const messages = counts.reduce((sum, count) => sum + count, 0);
  const times = stableLatencies(operations, wasPolled).toSorted((a, b) => a - b);
  const at = (share: number): number =>
    times[Math.min(times.length - 1, Math.floor(share * times.length))]!;
  return {
    availability: availabilityOf(operations),
    messagesPerOperation: Number((messages / Math.max(1, counts.length)).toFixed(2)),
    spreadMs:
      times.length === 0
        ? null
        : { min: at(0), median: at(0.5), p95: at(0.95), p99: at(0.99), max: at(1) },
    requestsPerSecond,
    lagMs,
    notes,
  };
}

function stableLatencies(operations: readonly Operation[], wasPolled: boolean): number[] {
  const additions = operations.filter(({ name, outcome }) => name === "add" && outcome !== "fail");
  const reads = operations.filter(({ name, outcome }) => name === "read" && outcome === "ok");
  const lastReads = new Set(
    new Map(reads.map((read) => [nodeOf(read.process, Infinity), read])).values(),
  );
  const total = reads.at(-1)?.output;
  if (total === undefined) return [];
  const isSet = Array.isArray(total);
  // Without polling, nobody reads while the last addition to a counter spreads.
  if (!isSet && !wasPolled) return [];
  const values = (isSet ? additions : additions.slice(-1)).map(({ input, endTime = Infinity }) => {
    return { value: isSet ? input : total, knownMs: endTime, missedMs: 0, isLost: false };
  });
  for (const read of reads) {
    const shown = new Set(isSet ? (read.output as unknown[]) : [read.output]);
    for (const each of values) {
      if (shown.has(each.value)) each.knownMs = Math.min(each.knownMs, read.endTime!);
      else if (lastReads.has(read)) each.isLost = true;
      else each.missedMs = read.startTime!;
    }
  }
  return values
    .filter(({ isLost }) => !isLost)
    .map(({ knownMs, missedMs }) => Math.max(0, missedMs - knownMs));
}

/** Returns several lines. */
export function gossipText(figures: GossipFigures): string {
  const { messagesPerOperation, spreadMs: ms, requestsPerSecond, lagMs, notes } = figures;
  // Rounding up would show 100% although a request failed.
  const percent = Math.floor(10_000 * figures.availability) / 100;
  return [
    `${messagesPerOperation} messages per operation`,
    ...(ms
      ? [
          `stable latency: median ${ms.median} ms, 95% ${ms.p95} ms, 99% ${ms.p99} ms, longest ${ms.max} ms`,
        ]
      : []),
    `availability ${percent}% at ${requestsPerSecond} requests a second; the router lagged by at most ${lagMs} ms`,
    ...notes.map((note) => `note: ${note}`),
  ].join("\n");
}
