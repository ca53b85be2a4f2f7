/** What authors of gossip protocols tune: how many messages an operation takes, and how long a value takes to reach all nodes. */
import { median } from "../../src/core/percentile.ts";
import { type Operation, parseHistory } from "../checkers/history.ts";

export type GossipFigures = {
  /** Between nodes, including those that were lost. */
  readonly messagesPerOperation: number;
  /**
   * From the acknowledgement of a value to the start of the last read that lacked it, as Maelstrom's stable latency. A counter does not
   * show single values, so only its last addition is timed. Null if no value was seen to reach all nodes.
   */
  readonly spreadMs: { readonly median: number; readonly max: number } | null;
};

/** The history must have an operation. */
export function gossipFigures(history: string): GossipFigures {
  const operations = parseHistory(history);
  const counts = history.matchAll(/"messages":(\d+),"time":\d+\}$/gm);
  const messages = counts.reduce((sum, [, count]) => sum + Number(count), 0);
  const times = spreadTimes(operations.filter(({ outcome }) => outcome === "ok"));
  const max = times.reduce((most, ms) => Math.max(most, ms), 0);
  return {
    messagesPerOperation: Number((messages / operations.length).toFixed(2)),
    spreadMs: times.length === 0 ? null : { median: Math.round(median(times)), max },
  };
}

function spreadTimes(operations: readonly Operation[]): number[] {
  const additions = operations.filter(({ name }) => name === "add");
  const reads = operations.filter(({ name }) => name === "read");
  const lastReads = [...new Map(reads.map((read) => [read.process, read])).values()];
  const timeOf = (addition: Operation, has: (read: Operation) => boolean): number[] => {
    if (!lastReads.every(has)) return [];
    const stale = reads.findLast((read) => !has(read));
    return [Math.max(0, (stale?.startTime ?? 0) - addition.endTime!)];
  };
  if (additions.length === 0 || reads.length === 0) return [];
  const { output: total } = reads.at(-1)!;
  if (!Array.isArray(total)) return timeOf(additions.at(-1)!, ({ output }) => output === total);
  const elements = new Map(reads.map((read) => [read, new Set(read.output as unknown[])]));
  return additions.flatMap((addition) =>
    timeOf(addition, (read) => elements.get(read)!.has(addition.input)),
  );
}

export function gossipText({ messagesPerOperation, spreadMs }: GossipFigures): string {
  const spread =
    spreadMs &&
    `; until all nodes had a value: median ${spreadMs.median} ms, longest ${spreadMs.max} ms`;
  return `${messagesPerOperation} messages per operation${spread ?? ""}`;
}
