/** Sums up what the clients of each node achieved. */
import { nodeOf } from "../../judge/checkers/clients.ts";
import type { OperationSpan } from "./operations.ts";

export type Activity = {
  /** Such as `node 2`, or `client a` for a process that is not named after a node. */
  readonly name: string;
  readonly ok: number;
  readonly failed: number;
  readonly unknown: number;
  /** Latencies of successful requests; null without any. */
  readonly medianMs: number | null;
  readonly maxMs: number | null;
};

const namedClientsMax = 7;

/** The processes `2` and `2-a` belong to node 2. */
export function groupByNode(
  operations: readonly OperationSpan[],
  nodes: number,
): { readonly name: string; readonly operations: readonly OperationSpan[] }[] {
  const clients = new Set(operations.map(({ client }) => client));
  const others = [...clients].filter((client) => nodeOf(client, nodes) === undefined);
  const groups = Map.groupBy(operations, ({ client }) => {
    if (nodeOf(client, nodes) !== undefined) return `node ${nodeOf(client, nodes)}`;
    return others.length <= namedClientsMax ? `client ${client}` : "other clients";
  });
  return [...groups]
    .map(([name, ofGroup]) => ({ name, operations: ofGroup }))
    .toSorted((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

/** The length of a leader's term is no latency. */
export function isAnswered({ name, outcome }: OperationSpan): boolean {
  return outcome === "ok" && name !== "lead";
}

/** Returns the latencies of the successful requests in ascending order. */
export function latenciesOf(operations: readonly OperationSpan[]): number[] {
  return operations
    .filter(isAnswered)
    .map(({ fromMs, toMs }) => toMs - fromMs)
    .toSorted((a, b) => a - b);
}

export function activityOf(all: readonly OperationSpan[], nodes: number): Activity[] {
  return groupByNode(all, nodes).map(({ name, operations }) => {
    const count = (wanted: OperationSpan["outcome"]): number =>
      operations.filter(({ outcome }) => outcome === wanted).length;
    const latencies = latenciesOf(operations);
    return {
      name,
      ok: count("ok"),
      failed: count("fail"),
      unknown: count("unknown"),
      medianMs: latencies[Math.floor(latencies.length / 2)] ?? null,
      maxMs: latencies.at(-1) ?? null,
    };
  });
}
