/**
 * Checks what a node shows against the history of all writes. The rules are derived from the acknowledged writes alone and
 * share no code with the replicated state. A write without an answer may have happened or not. Where the history allows
 * several results, because writes may or may not have seen each other, each of them is accepted.
 *
 *   register  the value of a write that no other acknowledged write had seen
 *   multi     every value that no other write can have seen; none that an acknowledged write had seen
 *   set       an element is present if no removal had seen one of its additions; absent if removals had seen all of them
 *   counter   the sum of the increments; an interval if some may not have happened
 *   log, doc  every item or insertion once; the items of one node in the order in which it knew them
 *
 * Deleting a counter, log or document removes what the deletion had seen, and nothing written concurrently.
 */
import { CoterieError } from "../../../src/core/errors.ts";
import type { SnapshotContent } from "./snapshot.ts";
import { couldSee, type History, type RecordedOp } from "./history.ts";

export type Finding = {
  /** `wrong`: a value that was never written, an impossible order, half of an atomic write, or an error that no fault explains. */
  readonly kind: "lost" | "resurrected" | "wrong";
  readonly subject: string;
  readonly what: string;
};

type SubjectType = keyof SnapshotContent | "file";

/** Names what a write changes: a key of one type, and for sets the element. */
export function subjectOf(type: SubjectType, key: string, element = ""): string {
  return [type, key, element].join("\u0000");
}

export function parseSubject(subject: string): {
  type: SubjectType;
  key: string;
  element: string;
} {
  const [type = "", key = "", element = ""] = subject.split("\u0000");
  return { type: type as SubjectType, key, element };
}

export function findingText({ kind, subject, what }: Finding): string {
  const { type, key, element } = parseSubject(subject);
  return `${kind}: ${type} ${key}${element === "" ? "" : ` ${element}`}: ${what}`;
}

/** `groups` are sets of registers that were only ever written together, in one atomic write. */
export function checkHistory(
  history: History,
  content: SnapshotContent,
  groups: readonly (readonly string[])[] = [],
): Finding[] {
  return [
    ...history.subjects.flatMap((subject) => checkSubject(history, subject, content)),
    ...history.subjects.flatMap((subject) => history.on(subject)).flatMap(checkError),
    ...unwrittenSubjects(history, content),
    ...groups.flatMap((keys) => checkAtomicGroup(keys, content)),
  ];
}

/** Faults may make a write fail, but never with one of these. */
const defectCodes = new Set(["INTERNAL", "NO_ROUTE"]);

function checkError({ node, subject, error }: RecordedOp): Finding[] {
  if (!(error instanceof CoterieError && defectCodes.has(error.code))) return [];
  const what = `node ${node} answered a write with ${error.code}: ${error.message}`;
  return [{ kind: "wrong", subject, what }];
}

function checkSubject(history: History, subject: string, content: SnapshotContent): Finding[] {
  const { type, key, element } = parseSubject(subject);
  const ops = history.on(subject);
  const found = (kind: Finding["kind"], what: string): Finding => ({ kind, subject, what });
  switch (type) {
    case "register":
      return checkRegister(ops, content.register.get(key)?.value, found);
    case "multi":
      return checkMultiValue(ops, content.multi.get(key) ?? [], found);
    case "set":
      return checkSetElement(ops, content.set.get(key)?.has(element) === true, found);
    case "counter":
      return checkCounter(ops, content.counter.get(key) ?? 0n, found);
    case "log":
      return checkLog(ops, content.log.get(key) ?? [], found);
    default:
      return checkItems(ops, splitWords(content.doc.get(key) ?? ""), found);
  }
}

type CreateFinding = (kind: Finding["kind"], what: string) => Finding;

/** Known to an acknowledged write, and so replaced or taken away. */
function overwritten(ops: readonly RecordedOp[]): Set<RecordedOp> {
  return new Set(ops.flatMap((op) => (op.acked ? [...op.knows] : [])));
}

function checkRegister(
  ops: readonly RecordedOp[],
  value: string | undefined,
  found: CreateFinding,
): Finding[] {
  const gone = overwritten(ops);
  const last = ops.filter((op) => !gone.has(op));
  if (value === undefined) {
    const mayBeAbsent = last.some(({ deletes }) => deletes) || !ops.some(({ acked }) => acked);
    return mayBeAbsent ? [] : [found("lost", "it is not there")];
  }
  const shown = ops.find(({ id, deletes }) => id === value && !deletes);
  if (shown === undefined) return [found("wrong", `${value} was never written`)];
  if (!gone.has(shown)) return [];
  const deleted = ops.some((op) => op.acked && op.deletes && op.knows.has(shown));
  return [found(deleted ? "resurrected" : "lost", `${value} is there, which was replaced`)];
}

function checkMultiValue(
  ops: readonly RecordedOp[],
  values: readonly string[],
  found: CreateFinding,
): Finding[] {
  const gone = overwritten(ops);
  const shown = values.map((value) => ops.find(({ id, deletes }) => id === value && !deletes));
  const missing = ops.filter(
    (op) => op.acked && !op.deletes && !shown.includes(op) && !ops.some((o) => couldSee(o, op)),
  );
  const last = ops.filter((op) => !gone.has(op));
  const mayBeAbsent = last.some(({ deletes }) => deletes) || !ops.some(({ acked }) => acked);
  return [
    ...values.flatMap((value, at) => {
      const op = shown[at];
      if (op === undefined) return [found("wrong", `${value} was never written`)];
      return gone.has(op) ? [found("resurrected", `${value} is back`)] : [];
    }),
    ...missing.map(({ id }) => found("lost", `${id} is not there`)),
    ...(values.length === 0 && !mayBeAbsent && missing.length === 0
      ? [found("lost", "no value is left")]
      : []),
  ];
}

function checkSetElement(
  ops: readonly RecordedOp[],
  there: boolean,
  found: CreateFinding,
): Finding[] {
  const gone = overwritten(ops);
  const additions = ops.filter(({ deletes }) => !deletes);
  const removals = ops.filter(({ deletes }) => deletes);
  if (there) {
    return additions.some((op) => !gone.has(op)) ? [] : [found("resurrected", "it was removed")];
  }
  const stays = additions.find((op) => op.acked && !removals.some((one) => couldSee(one, op)));
  return stays === undefined ? [] : [found("lost", `added by ${stays.id}, never removed since`)];
}

type Presence = "in" | "out" | "either";

/** Of an increment, item or insertion, given the deletions of its counter, log or document. */
function presenceOf(op: RecordedOp, ops: readonly RecordedOp[]): Presence {
  const deletions = ops.filter(({ deletes }) => deletes);
  const removal = ops.filter(({ removes }) => removes === op);
  if (deletions.some((one) => isDeletedBy(op, one, deletions))) return "out";
  if (removal.some(({ acked }) => acked)) return "out";
  const isSafe = deletions.every((one) => op.knows.has(one));
  return op.acked && isSafe && removal.length === 0 ? "in" : "either";
}

/** Surely: the deletion knew it, or it knew no deletion that this one did not know as well. */
function isDeletedBy(op: RecordedOp, by: RecordedOp, deletions: readonly RecordedOp[]): boolean {
  if (!by.acked) return false;
  if (by.knows.has(op)) return true;
  return deletions.every((one) => by.knows.has(one) || !couldSee(op, one));
}

function checkCounter(ops: readonly RecordedOp[], value: bigint, found: CreateFinding): Finding[] {
  let [least, most] = [0, 0];
  for (const op of ops) {
    if (op.deletes) continue;
    const presence = presenceOf(op, ops);
    if (presence === "in" || (presence === "either" && op.by < 0)) least += op.by;
    if (presence === "in" || (presence === "either" && op.by > 0)) most += op.by;
  }
  const range = least === most ? `${least}` : `${least} to ${most}`;
  if (value < least) return [found("lost", `${value} instead of ${range}`)];
  return value > most ? [found("resurrected", `${value} instead of ${range}`)] : [];
}

function checkItems(
  ops: readonly RecordedOp[],
  shown: readonly string[],
  found: CreateFinding,
): Finding[] {
  const count = new Map<string, number>();
  for (const id of shown) count.set(id, (count.get(id) ?? 0) + 1);
  const items = ops.filter(({ deletes, removes }) => !deletes && removes === undefined);
  const ids = new Set(items.map(({ id }) => id));
  return [
    ...[...count.keys()].flatMap((id) =>
      ids.has(id) ? [] : [found("wrong", `${id} was never written`)],
    ),
    ...items.flatMap((op) => {
      const times = count.get(op.id) ?? 0;
      const presence = presenceOf(op, ops);
      if (times === 0) return presence === "in" ? [found("lost", `${op.id} is not there`)] : [];
      if (times > 1) return [found("wrong", `${op.id} is there ${times} times`)];
      return presence === "out" ? [found("resurrected", `${op.id} was deleted`)] : [];
    }),
  ];
}

function checkLog(
  ops: readonly RecordedOp[],
  shown: readonly string[],
  found: CreateFinding,
): Finding[] {
  const place = new Map(shown.map((id, at) => [id, at]));
  const last = new Map<number, RecordedOp>();
  const misplaced: Finding[] = [];
  for (const op of ops) {
    const [at, before] = [place.get(op.id), last.get(op.node)];
    if (at === undefined || !op.acked) continue;
    if (before !== undefined && op.knows.has(before) && at < place.get(before.id)!) {
      misplaced.push(found("wrong", `${op.id} is out of order`));
    }
    last.set(op.node, op);
  }
  return [...checkItems(ops, shown, found), ...misplaced];
}

export function splitWords(text: string): string[] {
  return text.split(" ").filter((word) => word !== "");
}

/** Keys and elements that no write has touched. */
function unwrittenSubjects(history: History, content: SnapshotContent): Finding[] {
  const shown = [
    ...[...content.register.keys()].map((key) => subjectOf("register", key)),
    ...[...content.multi.keys()].map((key) => subjectOf("multi", key)),
    ...[...content.counter.keys()].map((key) => subjectOf("counter", key)),
    ...[...content.set].flatMap(([name, all]) =>
      [...all].map((one) => subjectOf("set", name, one)),
    ),
    ...[...content.log.keys()].map((key) => subjectOf("log", key)),
    ...[...content.doc.keys()].map((key) => subjectOf("doc", key)),
  ];
  return shown
    .filter((subject) => history.on(subject).length === 0)
    .map((subject) => ({ kind: "wrong", subject, what: "it was never written" }));
}

/** All of one write; of two writes of one stamp, drawn on two sides of a cut, each key may show another. */
function checkAtomicGroup(keys: readonly string[], { register }: SnapshotContent): Finding[] {
  const shown = keys.map((key) => register.get(key));
  if (shown.every((one) => one === undefined)) return [];
  const one = shown.find((each) => each !== undefined);
  const together = shown.every((each) => each?.stamp === one?.stamp);
  const what = `half of an atomic write: ${shown.map((each) => each?.value ?? "-").join(", ")}`;
  return together ? [] : [{ kind: "wrong", subject: subjectOf("register", keys[0] ?? ""), what }];
}
