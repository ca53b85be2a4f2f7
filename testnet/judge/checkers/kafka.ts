/**
 * Checks append-only logs for the anomalies that invalidate Maelstrom's `kafka` workload. Each headline ends with Jepsen's name for the
 * anomaly, if it has one.
 *
 * Offsets may be sparse, so only an offset that some operation reported can be skipped. Polls may be stale, and the sends of different
 * clients need not be in real-time order.
 */
import { escapeText } from "../../../src/cli/format.ts";
import { isOpen } from "./clients.ts";
import { type Citation, cite, citeImpossibleWrite, contradictionText } from "./contradiction.ts";
import { type FinalOperations, slowReplicationAdvice } from "./final-operations.ts";
import { abridge, historyError, type Operation } from "./history.ts";
import { checkCommits } from "./kafka-commits.ts";
import { type Entry, type Step, stepOf } from "./kafka-history.ts";

/** A send or a poll reported this message at this offset. */
type Sighting = Entry & { readonly operation: Operation };

/** What a history says about one key. The maps are by message. */
type Log = {
  readonly key: string;
  readonly sends: Map<string, Operation>;
  /** In the order of the offsets. */
  readonly sightings: Sighting[];
  /** A sighting of each message, and one of the message that follows it. */
  readonly places: Map<string, { readonly own: Sighting; readonly next: Sighting | undefined }>;
};

export function checkKafka(operations: readonly Operation[]): string | undefined {
  const steps = operations.map(stepOf);
  const logs = logsOf(steps);
  const clients = [...Map.groupBy(steps, ({ operation }) => operation.process).values()];
  const finalPolls = finalPollsOf(steps);
  // The later checks rely on the first, which shows that offsets and messages correspond one to one.
  return (
    firstProblem(logs.values(), (log) => checkOffsets(log) ?? checkSources(log)) ??
    firstProblem(logs.values(), checkLost) ??
    firstProblem(clients, (client) => checkClient(client, logs)) ??
    firstProblem(logs.values(), (log) => checkUnseen(log, finalPolls.get(log.key))) ??
    checkCommits(steps)
  );
}

export function whyKafkaInconclusive(operations: readonly Operation[]): string | null {
  const steps = operations.map(stepOf);
  if (!steps.some(hasMessages))
    return "no poll returned a message, so nothing shows that the sends were kept";
  const finalPolls = finalPollsOf(steps);
  const doubt = firstProblem(logsOf(steps).values(), (log) => {
    const unseen = firstUnpolled(log);
    if (unseen === undefined || !finalPolls.has(log.key)) return undefined;
    return escapeText(
      `the final polls ended before message ${abridge(unseen.message)} of key ${abridge(log.key)}, while they still returned messages; let clients poll until they get none`,
    );
  });
  return doubt ?? null;
}

/** A node that was still returning messages at its last poll may have more. */
function hasMessages(step: Step): boolean {
  return step.f === "poll" && step.entries.values().some(({ length }) => length > 0);
}

/** Finds an acknowledged message that the final polls of a node have passed over, or stopped short of. */
export function findMissingMessage(
  load: readonly Operation[],
  nodes: FinalOperations,
): string | undefined {
  const logs = logsOf(load.map(stepOf));
  return firstProblem(nodes, ([node, operations]) => {
    const polls = operations.map(stepOf).filter((step) => step.f === "poll");
    const last = polls.findLast(({ operation }) => operation.outcome === "ok");
    if (last === undefined) return undefined;
    const copies = logsOf(polls);
    return firstProblem(logs.values(), (log) => {
      const copy = copies.get(log.key);
      const missing = log.sightings.find(({ message }) => copy?.places.has(message) !== true);
      const later = missing && copy?.sightings.find(({ offset }) => offset > missing.offset);
      if (missing === undefined || (later === undefined && hasMessages(last))) return undefined;
      const headline = `${node} did not return message ${abridge(missing.message)} after recovery, although the polls started from offset 0; ${slowReplicationAdvice}`;
      return problem(
        log,
        headline,
        citeOffset(missing),
        cite((later ?? last).operation, "lacks it"),
      );
    });
  });
}

export function whyLogsUnread(nodes: FinalOperations): string | undefined {
  return firstProblem(nodes, ([node, operations]) => {
    const polls = operations.filter(({ name }) => name === "poll");
    if (polls.length === 0 || polls.some(({ outcome }) => outcome === "ok")) return undefined;
    return contradictionText(`no poll succeeded on ${node} after recovery`, cite(polls[0]));
  });
}

function logsOf(steps: readonly Step[]): Map<string, Log> {
  const logs = new Map<string, Log>();
  const logOf = (key: string): Log => {
    return logs.getOrInsert(key, { key, sends: new Map(), sightings: [], places: new Map() });
  };
  for (const step of steps) {
    const { operation } = step;
    if (step.f === "send") addSend(logOf(step.key), step);
    if (step.f !== "poll") continue;
    for (const [key, entries] of step.entries) {
      const { sightings } = logOf(key);
      for (const { offset, message } of entries) sightings.push({ offset, message, operation });
    }
  }
  for (const { sightings, places } of logs.values()) {
    sightings.sort((a, b) => Number(a.offset - b.offset));
    const order = sightings.filter(({ offset }, at) => offset !== sightings[at - 1]?.offset);
    for (const [at, own] of order.entries()) places.set(own.message, { own, next: order[at + 1] });
  }
  return logs;
}

function addSend(
  { sends, sightings }: Log,
  { operation, message, offset }: Step & { f: "send" },
): void {
  if (sends.has(message)) {
    throw historyError(
      operation.unit,
      operation.startedAt,
      "each send to a key must have a different message",
    );
  }
  sends.set(message, operation);
  if (offset !== undefined) sightings.push({ offset, message, operation });
}

function checkOffsets(log: Log): string | undefined {
  for (const [at, sighting] of log.sightings.entries()) {
    const { offset, message } = sighting;
    const previous = log.sightings[at - 1];
    if (previous?.offset === offset && previous.message !== message) {
      const both = `${abridge(previous.message)} and ${abridge(message)}`;
      const headline = `${offsetText(sighting)} holds two messages, ${both} (inconsistent-offsets)`;
      return problem(log, headline, citeOffset(previous), citeOffset(sighting));
    }
    const { own } = log.places.get(message)!;
    if (own.offset !== offset) {
      const headline = `message ${abridge(message)} was sent at most once, but has two offsets (duplicate)`;
      return problem(log, headline, citeOffset(sighting), citeOffset(own));
    }
  }
  return undefined;
}

function checkSources(log: Log): string | undefined {
  return firstProblem(log.sightings, (sighting) => {
    const send = log.sends.get(sighting.message);
    const impossible = (reason: string): string => {
      const headline = `message ${abridge(sighting.message)} was polled ${reason}`;
      return problem(log, headline, citeImpossibleWrite(send), citeOffset(sighting));
    };
    if (send === undefined) return impossible("although nobody sent it to this key");
    if (send.outcome === "fail") return impossible("although its send failed (G1a)");
    if (send.startedAt <= sighting.operation.endedAt) return undefined;
    return impossible("before it was sent (G1c-realtime)");
  });
}

function checkLost(log: Log): string | undefined {
  const lost = firstUnpolled(log);
  const later = lost && log.sightings.find((one) => isPolled(one) && one.offset > lost.offset);
  if (lost === undefined || later === undefined) return undefined;
  const headline = `message ${abridge(lost.message)} was acknowledged and never polled, although a later one was (lost-write)`;
  return problem(log, headline, citeOffset(lost), citeOffset(later));
}

/** The end of a log may stay unobserved, unless a final poll asked for it and got nothing. */
function checkUnseen(log: Log, finalPoll: Step | undefined): string | undefined {
  const unseen = firstUnpolled(log);
  if (unseen === undefined || finalPoll === undefined || hasMessages(finalPoll)) return undefined;
  const headline = `message ${abridge(unseen.message)} was acknowledged, but not even the final polls returned it (unseen)`;
  const result = finalPoll.operation.outcome === "ok" ? "lacks it" : "did not succeed";
  return problem(
    log,
    headline,
    citeOffset(unseen),
    cite(finalPoll.operation, `the last poll of this key ${result}`),
  );
}

/** Finds the last poll of each key among the clients that were assigned it after every acknowledged send. */
function finalPollsOf(steps: readonly Step[]): Map<string, Step> {
  const sentAt = steps
    .filter(({ f, operation }) => f === "send" && operation.outcome === "ok")
    .reduce((latest, { operation }) => Math.max(latest, operation.endedAt), 0);
  const assigned = new Map<string, ReadonlySet<string>>();
  const polls = new Map<string, Step>();
  for (const step of steps) {
    const { process, startedAt, outcome } = step.operation;
    if (startedAt < sentAt) continue;
    if (step.f === "assign" && outcome === "ok") assigned.set(process, step.keys);
    if (step.f === "crash") assigned.delete(process);
    if (step.f !== "poll" || isOpen(step.operation)) continue;
    for (const key of assigned.get(process) ?? []) polls.set(key, step);
  }
  return polls;
}

/**
 * Checks that a client's sends move forward, and that its polls continue where they left off. As in Jepsen, its place in a log is
 * forgotten after a crash, an unknown outcome, or an assignment without that key. Unlike there, it survives an empty poll.
 */
function checkClient(steps: readonly Step[], logs: ReadonlyMap<string, Log>): string | undefined {
  const sent = new Map<string, Sighting | undefined>();
  const polled = new Map<string, Sighting | undefined>();
  for (const step of steps) {
    const { operation } = step;
    if (operation.outcome === "fail") continue;
    if (step.f === "send") {
      const log = logs.get(step.key)!;
      const place = log.places.get(step.message);
      const current = place && { ...place.own, operation };
      const found = checkSendOrder(log, sent.get(step.key), current);
      if (found !== undefined) return found;
      sent.set(step.key, current);
    }
    for (const [key, entries] of step.f === "poll" ? step.entries : []) {
      const run = entries.map(({ offset, message }) => ({ offset, message, operation }));
      const found = firstProblem(run.entries(), ([at, current]) =>
        checkPollOrder(logs.get(key)!, run[at - 1] ?? polled.get(key), current),
      );
      if (found !== undefined) return found;
      if (run.length > 0) polled.set(key, run.at(-1));
    }
    for (const latest of [sent, polled]) forgetPlaces(latest, step);
  }
  return undefined;
}

function forgetPlaces(latest: Map<string, unknown>, step: Step): void {
  if (step.f === "crash" || step.operation.outcome === "unknown") latest.clear();
  if (step.f !== "assign") return;
  for (const key of latest.keys()) if (!step.keys.has(key)) latest.delete(key);
}

function checkSendOrder(log: Log, previous?: Sighting, current?: Sighting): string | undefined {
  if (previous === undefined || current === undefined || current.offset > previous.offset)
    return undefined;
  const headline = "a client's later send got a lower offset (nonmonotonic-send)";
  return problem(log, headline, citeOffset(previous), citeOffset(current));
}

function checkPollOrder(
  log: Log,
  previous: Sighting | undefined,
  current: Sighting,
): string | undefined {
  if (previous === undefined) return undefined;
  const { next } = log.places.get(previous.message)!;
  if (next?.offset === current.offset) return undefined;
  const isInternal = previous.operation === current.operation;
  const prefix = isInternal ? "int-" : "";
  const move = `${isInternal ? "one poll" : "a client's polls"} returned ${offsetText(previous)} and then ${offsetText(current)}`;
  const polls = isInternal
    ? [cite(current.operation, "returned both")]
    : [previous, current].map(citeOffset);
  if (next === undefined || current.offset <= previous.offset) {
    return problem(
      log,
      `${move}, but offsets must increase (${prefix}nonmonotonic-poll)`,
      ...polls,
    );
  }
  return problem(
    log,
    `${move}, skipping ${offsetText(next)} (${prefix}poll-skip)`,
    ...polls,
    citeOffset(next),
  );
}

function firstUnpolled({ sightings }: Log): Sighting | undefined {
  const polled = new Set(sightings.filter(isPolled).map(({ message }) => message));
  return sightings.find(({ message }) => !polled.has(message));
}

function isPolled({ operation }: Sighting): boolean {
  return operation.name === "poll";
}

function firstProblem<Item>(
  items: Iterable<Item>,
  check: (item: Item) => string | undefined,
): string | undefined {
  return Iterator.from(items)
    .map(check)
    .find((found) => found !== undefined);
}

function problem({ key }: Log, headline: string, ...citations: Citation[][]): string {
  return contradictionText(escapeText(`key ${abridge(key)}: ${headline}`), ...citations);
}

function citeOffset(sighting: Sighting): Citation[] {
  return cite(
    sighting.operation,
    `${isPolled(sighting) ? "returned" : "got"} ${offsetText(sighting)}`,
  );
}

function offsetText({ offset }: Entry): string {
  return `offset ${abridge(String(offset))}`;
}
