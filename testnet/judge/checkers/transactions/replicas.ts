/** Compares what the nodes read after recovery with each other, and with the acknowledged writes. */
import { plural } from "../../../../src/cli/format.ts";
import { type FinalOperations, type Recovery, slowReplicationAdvice } from "../final-operations.ts";
import { abridge, type Operation } from "../history.ts";
import {
  installedWrites,
  keyHistories,
  type KeyHistory,
  type Read,
  sawInitialState,
  sourceOf,
  type Write,
  type WriteName,
} from "./accesses.ts";
import { explain } from "./check.ts";
import type { ConsistencyModel } from "./consistency-models.ts";
import { findCycle } from "./cycles.ts";
import { type Dependency, registerDependencies } from "./dependencies.ts";
import { type Anomaly, anomaly } from "./key-anomalies.ts";

/** A key, and its last read on each node. */
type FinalState = {
  readonly key: KeyHistory;
  readonly reads: readonly (Read & { readonly node: string })[];
};

const isAcknowledged = ({ by }: Write): boolean => by.outcome === "ok";

export function checkReplicas(
  all: readonly Operation[],
  nodes: FinalOperations,
  write: WriteName,
  consistency: ConsistencyModel,
): Recovery {
  const states = finalStates(keyHistories(all, write), nodes);
  const problems = [missingWrite, divergence].flatMap((find) => {
    const found = states.flatMap((state) => find(state, write) ?? []);
    if (found[0] === undefined) return [];
    const name = `${found[0].name} (${found.length} of ${plural(states.length, "key")}); ${slowReplicationAdvice}`;
    return explain({ ...found[0], name });
  });
  if (problems.length > 0) return { problems };
  const cycle = write === "w" ? mixedWinners(all, states) : undefined;
  if (cycle !== undefined) return { problems: [explain(cycle)] };
  // Strict serializability makes any read current, so followers may refuse them.
  const unread = unreadKey(
    consistency === "strict-serializable"
      ? states.filter(({ reads }) => reads.length === 0)
      : states,
    nodes,
  );
  return { problems, doubt: unread && explain(unread) };
}

function finalStates(keys: readonly KeyHistory[], nodes: FinalOperations): FinalState[] {
  const nodeOf = new Map<Operation, string>();
  for (const [node, operations] of nodes) for (const each of operations) nodeOf.set(each, node);
  return keys.map((key) => {
    const final = key.reads.filter(({ by }) => nodeOf.has(by));
    const latest = new Map(final.map((read) => [nodeOf.get(read.by)!, read]));
    return { key, reads: Array.from(latest, ([node, read]) => ({ ...read, node })) };
  });
}

function missingWrite({ key, reads }: FinalState, write: WriteName): Anomaly | undefined {
  const acknowledged = [...key.writes.values()].filter(isAcknowledged);
  for (const read of reads) {
    const items = new Set(read.items);
    const missing = acknowledged.find((each) =>
      write === "w" ? supersedes(key, each, read) : !items.has(each.value),
    );
    if (missing === undefined) continue;
    const reason = `T2 read ${abridge(read.value)} from ${key.name} on ${read.node}, and so missed T1's write of ${abridge(missing.value)}`;
    return anomaly(
      "acknowledged writes were lost or not replicated after recovery",
      reason,
      missing.by,
      read.by,
    );
  }
  return undefined;
}

/** Logical clocks may order the writes of different clients against real time, so only a client's own order counts. */
function supersedes(key: KeyHistory, write: Write, read: Read): boolean {
  const source = sourceOf(key, read);
  if (source === undefined) return sawInitialState(key, read);
  const isLater = write.by.process === source.by.process && write.by.startedAt > source.by.endedAt;
  return isAcknowledged(source) && (isLater || source.next === write);
}

/** A write with an unknown outcome may take effect between two final reads, so it proves no divergence. */
function divergence({ key, reads }: FinalState): Anomaly | undefined {
  const [first, ...rest] = reads.filter((read) => sourceOf(key, read)?.by.outcome !== "unknown");
  const other = rest.find(({ items }) => items.join() !== first!.items.join());
  if (first === undefined || other === undefined) return undefined;
  const reason = `T1 read ${abridge(first.value)} from ${key.name} on ${first.node}, but T2 read ${abridge(other.value)} on ${other.node}`;
  return anomaly("replicas differ after recovery", reason, first.by, other.by);
}

function unreadKey(states: readonly FinalState[], nodes: FinalOperations): Anomaly | undefined {
  const written = states.filter(({ key }) => key.writes.values().some(isAcknowledged));
  for (const [node, operations] of nodes) {
    const unread = written.find(({ reads }) => !reads.some((read) => read.node === node));
    const attempt = operations.findLast(({ outcome }) => outcome !== "ok");
    if (unread === undefined || attempt === undefined) continue;
    const reason = `T1 did not succeed, and no read of ${unread.key.name} did`;
    return anomaly(`${node} could not be read after recovery`, reason, attempt);
  }
  return undefined;
}

/** The value that remains in a register was written last, which reveals cycles among writes that nobody read in time. */
function mixedWinners(
  all: readonly Operation[],
  states: readonly FinalState[],
): Anomaly | undefined {
  const dependencies = states.flatMap(({ key, reads: [read] }): Dependency[] => {
    const winner = read && sourceOf(key, read);
    if (winner === undefined || !isAcknowledged(winner)) return [];
    const from = installedWrites(key).filter(isAcknowledged);
    return [...registerDependencies(key), { kind: "ww", key, from, to: [winner] }];
  });
  const cycle = findCycle(all, dependencies, "read-uncommitted");
  return cycle && { ...cycle, name: `the values that remain after recovery imply ${cycle.name}` };
}
