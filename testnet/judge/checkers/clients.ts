/** Finds out which processes of a history are one client, since a client's name can change. */
import type { Operation } from "./history.ts";

/** True if the client still waits for the outcome. */
export function isOpen({ outcome, endedAt, gaveUpAt }: Operation): boolean {
  return outcome === "unknown" && endedAt === Infinity && gaveUpAt === undefined;
}

/** Returns the node that a process such as `2` or `2-a` is named after. */
export function nodeOf(process: string, nodes: number): string | undefined {
  const node = /^(\d+)(?:-|$)/.exec(process)?.[1];
  return Number(node) < nodes ? node : undefined;
}

/** Returns how many nodes a history has at least, judging by processes such as `2-a`. */
export function nodesNamedIn(operations: readonly Operation[]): number {
  return operations.reduce((nodes, { process }) => {
    return Math.max(nodes, Number(/^(\d+)-/.exec(process)?.[1] ?? -1) + 1);
  }, 0);
}

/**
 * Returns the client of each process: its node, or else the first name that it had. Jepsen's clients take a new name after each `info`,
 * so a new process continues one that was never heard of again after an operation without success.
 */
export function clientsOf(operations: readonly Operation[], nodes: number): Map<string, string> {
  const last = new Map(operations.map((operation) => [operation.process, operation]));
  const endOf = ({ endedAt, gaveUpAt }: Operation): number => gaveUpAt ?? endedAt;
  const upcoming = [...last.values()]
    .filter(({ outcome }) => outcome !== "ok")
    .toSorted((a, b) => endOf(b) - endOf(a) || 0);
  const vanished: string[] = [];
  const clients = new Map<string, string>();
  for (const { process, startedAt } of operations) {
    if (clients.has(process)) continue;
    while (upcoming.length > 0 && endOf(upcoming.at(-1)!) < startedAt)
      vanished.push(upcoming.pop()!.process);
    const former =
      nodeOf(process, nodes) === undefined ? takeFormer(vanished, process, nodes) : undefined;
    clients.set(process, nodeOf(process, nodes) ?? clients.get(former ?? process) ?? process);
  }
  return clients;
}

/** Jepsen adds the number of clients to a process, which keeps it on its node. Other clients go on at once, so the latest is likeliest. */
function takeFormer(vanished: string[], process: string, nodes: number): string | undefined {
  const at = vanished.findLastIndex((name) => (Number(process) - Number(name)) % nodes === 0);
  return vanished.splice(at, 1)[0];
}
