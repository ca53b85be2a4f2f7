/**
 * Checks the committed offsets that `assign` lists. In a history with such listings, each poll commits the last offsets that it returns.
 *
 * The contract leaves programs some freedom. They may list 0 or nothing for a key without commits, list the offset after the committed
 * one, keep either the highest or the latest commit, and lag until recovery.
 */
import { escapeText } from "../../../src/cli/format.ts";
import { type Citation, cite, contradictionText } from "./contradiction.ts";
import { type FinalOperations, slowReplicationAdvice } from "./final-operations.ts";
import { abridge, type Operation } from "./history.ts";
import { type Step, stepOf } from "./kafka-history.ts";

/** An offset that was committed or listed. A key that a listing omits has offset 0. */
type Mark = { readonly key: string; readonly offset: bigint; readonly operation: Operation };

type Commits = {
  readonly acknowledged: ReadonlyMap<string, readonly Mark[]>;
  /** The keys of unsuccessful polls, which may have committed any offset. */
  readonly uncertain: ReadonlySet<string>;
};

/** A consumer that resumed from an invented offset would skip messages. */
export function checkCommits(steps: readonly Step[]): string | undefined {
  for (const step of steps) {
    if (step.f !== "assign") continue;
    for (const listed of listedBy(step)) {
      const highest = step.listing!.requested.get(listed.key);
      if (listed.offset <= (highest ?? 0n) + 1n) continue;
      const limit = highest === undefined ? "any" : `more than ${highest}`;
      return finding(listed, `a committed offset was invented: no client had committed ${limit}`);
    }
  }
  return undefined;
}

/** Finds a client that saw a committed offset go back, although no commit asked for that. A replica that lags may cause this. */
export function commitWarnings(operations: readonly Operation[]): string[] {
  const steps = operations.map(stepOf);
  const commits = commitsIn(steps);
  const latest = new Map<string, Mark>();
  for (const listed of steps.flatMap(listedBy)) {
    const id = JSON.stringify([listed.operation.process, listed.key]);
    const before = latest.get(id);
    latest.set(id, listed);
    if (
      before === undefined ||
      listed.offset >= before.offset ||
      mayRewind(commits, before, listed)
    )
      continue;
    return [finding(listed, "the committed offset went back", citeListed(before))];
  }
  return [];
}

function mayRewind({ acknowledged, uncertain }: Commits, from: Mark, to: Mark): boolean {
  const sourcesOf = (listed: Mark): Operation[] =>
    (acknowledged.get(listed.key) ?? [])
      .filter(({ offset }) => offset === listed.offset || offset + 1n === listed.offset)
      .map(({ operation }) => operation)
      .filter(({ startedAt }) => startedAt < listed.operation.endedAt);
  if (uncertain.has(to.key)) return true;
  const higher = sourcesOf(from);
  return sourcesOf(to).some((low) =>
    higher.some((high) => low.process !== high.process || low.startedAt > high.startedAt),
  );
}

/** Compares each node's listings after recovery with the commits of the load, and with those of the other nodes. */
export function findLostCommit(
  load: readonly Operation[],
  nodes: FinalOperations,
): string | undefined {
  const commits = commitsIn(load.map(stepOf));
  const elsewhere = new Map<string, Mark>();
  for (const [node, operations] of nodes) {
    const marks = operations.map(stepOf).flatMap(listedBy);
    for (const [key, listed] of new Map(marks.map((mark) => [mark.key, mark]))) {
      if (!commits.acknowledged.has(key)) continue;
      const lost = lostCommit(commits, listed);
      if (lost !== undefined) {
        const headline = `a committed offset was lost, or not replicated to ${node} after recovery; ${slowReplicationAdvice}`;
        const note = `its commit_offsets stored ${lost.offset}`;
        return finding(listed, headline, cite(lost.operation, note));
      }
      const other = elsewhere.get(key) ?? listed;
      if (other.offset !== listed.offset) {
        const headline = `the nodes list different committed offsets after recovery; ${slowReplicationAdvice}`;
        return finding(listed, headline, citeListed(other));
      }
      elsewhere.set(key, listed);
    }
  }
  return undefined;
}

export function whyCommitsUnread(nodes: FinalOperations): string | undefined {
  for (const [node, operations] of nodes) {
    if (operations.map(stepOf).flatMap(listedBy).length > 0) continue;
    const headline = `list_committed_offsets never succeeded on ${node} after recovery`;
    return contradictionText(headline, cite(operations[0]));
  }
  return undefined;
}

/** Whichever client's commit won, the offset cannot be below the last commits of them all. */
function lostCommit({ acknowledged, uncertain }: Commits, listed: Mark): Mark | undefined {
  const commits = acknowledged.get(listed.key) ?? [];
  if (uncertain.has(listed.key)) return undefined;
  const lastOfEach = new Map(commits.map((commit) => [commit.operation.process, commit]));
  return lastOfEach.values().every(({ offset }) => offset > listed.offset)
    ? commits.at(-1)
    : undefined;
}

function commitsIn(steps: readonly Step[]): Commits {
  const marks: Mark[] = [];
  const uncertain = new Set<string>();
  const assigned = new Map<string, ReadonlySet<string>>();
  for (const step of steps) {
    const { operation } = step;
    const isOk = operation.outcome === "ok";
    if (step.f === "assign" && isOk) assigned.set(operation.process, step.keys);
    if (step.f !== "poll") continue;
    if (!isOk) for (const key of assigned.get(operation.process) ?? []) uncertain.add(key);
    for (const [key, entries] of step.entries) {
      if (entries.length > 0) marks.push({ key, offset: entries.at(-1)!.offset, operation });
    }
  }
  return { acknowledged: Map.groupBy(marks, ({ key }) => key), uncertain };
}

/** A negative offset also stands for "no commit". */
function listedBy(step: Step): Mark[] {
  if (step.f !== "assign" || step.listing === undefined) return [];
  const { keys, listing, operation } = step;
  return Array.from(keys, (key) => {
    const offset = listing.committed.get(key) ?? 0n;
    return { key, offset: offset < 0n ? 0n : offset, operation };
  });
}

function citeListed({ offset, operation }: Mark): Citation[] {
  return cite(
    operation,
    offset === 0n
      ? "its list_committed_offsets returned no offset above 0"
      : `its list_committed_offsets returned ${abridge(String(offset))}`,
  );
}

function finding(listed: Mark, headline: string, others: Citation[] = []): string {
  return contradictionText(
    escapeText(`key ${abridge(listed.key)}: ${headline}`),
    citeListed(listed),
    others,
  );
}
