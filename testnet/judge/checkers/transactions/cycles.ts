/**
 * Finds the cycles of dependencies that a consistency model forbids.
 *
 * Under snapshot isolation a transaction has two vertices, its snapshot and its commit, since it may miss a write that commits between
 * them. Under the other models it takes effect at one point. Auxiliary vertices keep the graph linear in the size of the history.
 */
import type { Operation } from "../history.ts";
import type { ConsistencyModel } from "./consistency-models.ts";
import { type Dependency, dependencyText } from "./dependencies.ts";
import { type Edge, shortestCycle } from "./graph.ts";
import type { Anomaly } from "./key-anomalies.ts";

/** Why a transaction precedes the next one of a cycle. Without a dependency, the reason is real time. */
type Step = { readonly from: Operation; readonly dependency?: Dependency };

const shownStepsMax = 20;

export function findCycle(
  operations: readonly Operation[],
  dependencies: readonly Dependency[],
  model: ConsistencyModel,
): Anomaly | undefined {
  const graph = new PrecedenceGraph(operations, model === "snapshot-isolation");
  for (const dependency of dependencies) {
    if (model === "read-uncommitted" && dependency.kind !== "ww") continue;
    if (dependency.kind !== "rw") graph.addDependency(dependency);
    else if (model !== "read-committed") graph.addAntiDependency(dependency);
  }
  if (model === "strict-serializable") graph.addRealTime(operations);
  const cycle = shortestCycle(graph.edges);
  if (cycle === undefined) return undefined;
  const shown = cycle.slice(0, shownStepsMax);
  const witnesses = shown.map((_, at) => witnessesOf(cycle, at));
  const members = cycle.map(({ from }) => from);
  // The numbers after those shown belong to the rest of a long cycle, so its witnesses get none.
  const isWhole = shown.length === cycle.length;
  const transactions = isWhole
    ? [...new Set([...members, ...witnesses.flat()])]
    : members.slice(0, shown.length);
  const reasons = witnesses.map((pair, at) => {
    if (pair.length === 0 || !isWhole) return stepText(cycle, at);
    const [ended, began] = pair.map((each) => `T${transactions.indexOf(each) + 1}`);
    return `${stepText(cycle, at)} (${ended} had the old value, and ended before ${began} began)`;
  });
  if (!isWhole) reasons.push(`and so on until T${cycle.length}, which precedes T1`);
  return { name: cycleName(cycle), reasons, transactions };
}

function witnessesOf(cycle: readonly Step[], at: number): readonly Operation[] {
  const { dependency } = cycle[at]!;
  const next = cycle[(at + 1) % cycle.length]!.from;
  return dependency?.witnesses?.(dependency.to.find(({ by }) => by === next)!) ?? [];
}

class PrecedenceGraph {
  readonly edges: Edge<Step>[][] = [];
  readonly #snapshots = new Map<Operation, number>();
  readonly #commits = new Map<Operation, number>();

  constructor(operations: readonly Operation[], hasSnapshots: boolean) {
    for (const operation of operations) {
      const commit = this.#addVertex([]);
      this.#commits.set(operation, commit);
      this.#snapshots.set(operation, hasSnapshots ? this.#addVertex([commit]) : commit);
    }
  }

  addDependency(dependency: Dependency): void {
    for (const { by: from } of dependency.from) {
      const edges = this.edges[this.#commits.get(from)!]!;
      for (const { by } of dependency.to) {
        if (by !== from) edges.push({ to: this.#snapshots.get(by)!, label: { from, dependency } });
      }
    }
  }

  /** The readers share a vertex that leads to all writers. A reader that is one of the writers gets its own, to avoid a loop. */
  addAntiDependency(dependency: Dependency): void {
    if (dependency.from.length === 0) return;
    const writers = new Set(dependency.to.map(({ by }) => this.#commits.get(by)!));
    const shared = this.#addVertex(writers);
    for (const { by: from } of dependency.from) {
      const own = this.#commits.get(from)!;
      const to = writers.has(own)
        ? this.#addVertex(new Set([...writers].filter((writer) => writer !== own)))
        : shared;
      this.edges[this.#snapshots.get(from)!]!.push({ to, label: { from, dependency } });
    }
  }

  /** A chain of vertices stands for the time. A transaction with an unknown outcome may take effect at any later point. */
  addRealTime(operations: readonly Operation[]): void {
    const succeeded = operations.filter(({ outcome }) => outcome === "ok");
    const events = [
      ...operations.map((from) => ({ from, at: from.startedAt, isEnd: false })),
      ...succeeded.map((from) => ({ from, at: from.endedAt, isEnd: true })),
    ];
    let future = this.#addVertex([]);
    for (const { from, isEnd } of events.toSorted((a, b) => b.at - a.at)) {
      if (isEnd) this.edges[this.#commits.get(from)!]!.push({ to: future, label: { from } });
      else future = this.#addVertex([this.#snapshots.get(from)!, future]);
    }
  }

  #addVertex(successors: Iterable<number>): number {
    return this.edges.push(Array.from(successors, (to) => ({ to }))) - 1;
  }
}

/** The terms in brackets are Adya's and Elle's, for users to look up. */
function cycleName(cycle: readonly Step[]): string {
  const kinds = cycle.map(({ dependency }) => dependency?.kind ?? "time");
  const misses = kinds.filter((kind) => kind === "rw").length;
  const named = (words: string, term: string): string =>
    cycle.some(({ dependency }) => dependency === undefined || dependency.witnesses !== undefined)
      ? `an order that contradicts real time (${term}-realtime)`
      : `${words} (${term})`;
  if (misses === 0 && kinds.includes("wr")) return named("a circular flow of information", "G1c");
  if (misses === 0) return named("a cycle of writes", "G0");
  if (misses === 1) return named("read skew", "G-single");
  if (kinds.some((kind, at) => kind === "rw" && kinds.at(at - 1) === "rw"))
    return named("write skew", "G2-item");
  return named("a cycle of missed writes", "G-nonadjacent");
}

function stepText(cycle: readonly Step[], at: number): string {
  const { from, dependency } = cycle[at]!;
  const nextAt = (at + 1) % cycle.length;
  const first = `T${at + 1}`;
  const second = `T${nextAt + 1}`;
  const claim = `${nextAt === 0 ? "but " : ""}${first} precedes ${second}`;
  if (dependency === undefined) return `${claim}: ${first} ended before ${second} began`;
  const earlier = dependency.from.find(({ by }) => by === from)!;
  const later = dependency.to.find(({ by }) => by === cycle[nextAt]!.from)!;
  const reason = dependencyText(
    dependency,
    { name: first, value: earlier.value },
    { name: second, value: later.value },
  );
  return `${claim}: ${reason}`;
}
