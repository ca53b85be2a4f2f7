/**
 * Judges whether a program serves again after its last fault. It has recovered when:
 *
 * 1. Each client, and each kind of operation that is still tried, has succeeded again. The clients of one node count as one.
 * 2. No request from before is still open.
 * 3. A read has succeeded, since only a read shows what was lost; or some process leads.
 *
 * What keeps trying in vain until the deadline is a failure. Anything else that is missing makes the run inconclusive.
 */
import { clientsOf, isOpen, nodeOf } from "../../judge/checkers/clients.ts";
import { unseenWriters } from "../../judge/checkers/exchanges.ts";
import type { Operation } from "../../judge/checkers/history.ts";
import { hasSucceeded, isObservation, outcomesText } from "../../judge/checkers/inconclusive.ts";
import { type CheckResult, inconclusive } from "./check-result.ts";
import type { Judge, Judgement, Stage } from "./judge.ts";

/** A client has finished when it begins nothing for a third of the deadline, and at least this. */
const quietMsMin = 3_000;
const shownMax = 8;

/** A client, a kind of operation, or one kind by one client; `attempts` are those since the last fault. */
type Group = {
  readonly name: string;
  readonly of: "client" | "kind" | "pair";
  readonly earlier: readonly Operation[];
  readonly attempts: readonly Operation[];
};

export class Recovery implements Judge {
  readonly #stage: Stage;
  /** For each group, its number of attempts, and when that last changed or one was open. */
  readonly #activity = new Map<string, { readonly count: number; readonly atMs: number }>();
  /** The operations before this index must not stay open. */
  #awaitedCount: number | undefined;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  judge(all: readonly Operation[], nowMs: number): Judgement {
    const { countAtHeal, drivesClients, nodes, withinMs } = this.#stage;
    const clients = clientsOf(all, nodes);
    const clientOf = ({ process }: Operation): string => clients.get(process)!;
    const quietMs = Math.max(quietMsMin, withinMs / 3);
    const groups = groupsOf(all, countAtHeal, clientOf);
    const unserved = groups.filter(isUnserved);
    const active = unserved.filter((group) => this.#restedMs(group, nowMs) < quietMs);
    const stuck = active.filter(({ attempts }) => attempts.length > 1);
    const stopped = drivesClients
      ? []
      : unserved.filter((group) => group.of !== "kind" && !hasFinished(group));
    this.#awaitedCount ??= all.length;
    const hanging = hangingRequests(all, this.#awaitedCount, clientOf);
    const progress = this.#checkProgress(all, unserved.filter(hasFinished));
    let result = progress;
    if (stuck.length > 0) result = stuckResult(stuck);
    else if (hanging.length > 0) result = hangingResult(hanging.map(clientOf));
    else if (!drivesClients && hasFleetingNames(all, nodes)) result = fleetingResult;
    else if (progress.ok && stopped.length > 0) result = stoppedResult(stopped);
    const awaited = active.filter((group) => !(drivesClients && hasFinished(group)));
    const isDone = result.ok && awaited.length === 0 && !this.#hasUnseenWriter(all, clientOf);
    return { result, isSettled: nowMs >= withinMs || isDone };
  }

  /** Such a writer makes the run inconclusive (unproven.ts), so the judge waits for more operations. */
  #hasUnseenWriter(all: readonly Operation[], clientOf: (operation: Operation) => string): boolean {
    const { countAtFault, drivesClients, nodes } = this.#stage;
    if (drivesClients || nodes < 2) return false;
    return unseenWriters(all.slice(countAtFault), clientOf).length > 0;
  }

  #restedMs({ name, earlier, attempts }: Group, nowMs: number): number {
    const last = attempts.at(-1) ?? earlier.at(-1);
    const isResting =
      this.#activity.get(name)?.count === attempts.length && !(last && isOpen(last));
    if (!isResting) this.#activity.set(name, { count: attempts.length, atMs: nowMs });
    return nowMs - this.#activity.get(name)!.atMs;
  }

  #checkProgress(all: readonly Operation[], finished: readonly Group[]): CheckResult {
    const { countAtHeal, drivesClients, nodes } = this.#stage;
    const since = all.slice(countAtHeal);
    const leader =
      all.findLast(({ name, endedAt }) => name === "lead" && endedAt === Infinity) ??
      since.findLast((each) => each.name === "lead" && hasSucceeded(each));
    if (leader !== undefined) return { ok: true, seen: `process ${leader.process} led` };
    if (since.length === 0 && drivesClients) return { ok: true, seen: "the clients have finished" };
    if (all[0]?.name === "lead") return inconclusive("no process led after the faults");
    if (since.length === 0) {
      return inconclusive(
        "no operation began after the faults: all clients have finished, crashed or hung; let them go on until the test ends",
      );
    }
    const seen = outcomesText(since);
    if (!since.some(isObservation))
      return inconclusive(
        `no read succeeded after the faults, so a loss would not show: ${seen}; let clients read until the test ends`,
      );
    const untested = finished.filter(({ earlier }) => nodeOf(earlier[0]!.process, nodes));
    const note = untested.length === 0 ? "" : `; ${namesOf(untested)} had finished before`;
    return { ok: true, seen: seen + note };
  }
}

/** A healthy program also refuses a `cas` whose comparison fails. */
function isAnswered(operation: Operation): boolean {
  return operation.outcome === "ok" || (operation.name === "cas" && operation.outcome === "fail");
}

function groupsOf(
  all: readonly Operation[],
  countAtHeal: number,
  clientOf: (operation: Operation) => string,
): Group[] {
  const healedAt = all[countAtHeal]?.startedAt ?? Infinity;
  const requests = all.filter(({ name }) => name !== "lead");
  const groupBy = (of: Group["of"], nameOf: (operation: Operation) => string): Group[] =>
    Array.from(Map.groupBy(requests, nameOf), ([name, own]) => {
      const earlier = own.filter(({ startedAt }) => startedAt < healedAt);
      return { name, of, earlier, attempts: own.slice(earlier.length) };
    });
  const ofClients = groupBy("client", (each) => `process ${clientOf(each)}`);
  const served = new Set(ofClients.filter((group) => !isUnserved(group)).map(({ name }) => name));
  // A replica may rightly refuse one kind, such as writes, but it must answer.
  const ofPairs = groupBy("pair", (each) => `${each.name} by process ${clientOf(each)}`).filter(
    (group) => {
      const latest = latestOf(group);
      return (
        latest.every(({ outcome }) => outcome === "unknown") &&
        served.has(`process ${clientOf(latest[0]!)}`)
      );
    },
  );
  return [...groupBy("kind", ({ name }) => name), ...ofClients, ...ofPairs];
}

function latestOf({ earlier, attempts }: Group): readonly Operation[] {
  return attempts.length > 0 ? attempts : earlier.slice(-1);
}

/** What has only ever been refused is taken not to be on offer, as at a node that leaves all requests to its leader. */
function isUnserved(group: Group): boolean {
  const { of, earlier, attempts } = group;
  if (attempts.some(hasSucceeded) || (attempts.length === 0 && of === "kind")) return false;
  if (attempts.some(isAnswered) && attempts.every(({ name }) => name === "cas")) return false;
  return earlier.some(hasSucceeded) || latestOf(group).some(({ outcome }) => outcome === "unknown");
}

/** True if many processes vanish after their first success, as when each operation has a new name. A node that fails them cannot be told then. */
function hasFleetingNames(all: readonly Operation[], nodes: number): boolean {
  const processes = [...Map.groupBy(all, ({ process }) => process).values()];
  const served = processes.filter((own) => own.some(hasSucceeded));
  const fleeting = served.filter((own) => {
    const isNamed = nodeOf(own[0]!.process, nodes) !== undefined;
    return !isNamed && own.length <= 2 && own.every(hasSucceeded);
  });
  return fleeting.length > Math.max(nodes, served.length / 2);
}

/** True for a client that ended with an answer before the last fault did. */
function hasFinished({ earlier, attempts }: Group): boolean {
  return attempts.length === 0 && isAnswered(earlier.at(-1)!);
}

/** Returns the open requests among the first `count`, unless their client has had a later success. */
function hangingRequests(
  all: readonly Operation[],
  count: number,
  clientOf: (operation: Operation) => string,
): Operation[] {
  const servedAt = new Map(
    all.filter(hasSucceeded).map((each) => [clientOf(each), each.startedAt]),
  );
  return all.slice(0, count).filter((each) => {
    return (
      each.name !== "lead" && isOpen(each) && each.startedAt > (servedAt.get(clientOf(each)) ?? 0)
    );
  });
}

function namesOf(groups: readonly Pick<Group, "name">[]): string {
  const names = [...new Set(groups.map(({ name }) => name))];
  const more = names.length > shownMax ? ` and ${names.length - shownMax} more` : "";
  return names.slice(0, shownMax).join(", ") + more;
}

function stuckResult(stuck: readonly Group[]): CheckResult {
  const lines = stuck
    .slice(0, shownMax)
    .map(({ name, attempts }) => `  ${name}: ${outcomesText(attempts)}`);
  const summary = `no success since the faults ended for ${namesOf(stuck)}`;
  return { ok: false, seen: [summary, ...lines].join("\n") };
}

function hangingResult(clients: readonly string[]): CheckResult {
  const who = namesOf(clients.map((client) => ({ name: `process ${client}` })));
  return inconclusive(
    `a request of ${who} got no answer, so its node hangs or the answer was lost; give requests a timeout of a few seconds, and try again after one`,
  );
}

function stoppedResult(stopped: readonly Group[]): CheckResult {
  return inconclusive(
    `${namesOf(stopped)} stopped after an error, so nothing shows that it works again; let clients try again after an error`,
  );
}

const fleetingResult = inconclusive(
  "the clients change their names all the time, so a node that fails them would not show; name each process after its node, as in 2 or 2-a",
);
