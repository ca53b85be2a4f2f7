/**
 * Checks what a node shows against the history of all writes. The rules are derived from the acknowledged writes alone and
 * share no code with the replicated state. A write without an answer may have happened or not. Where the history allows
 * several results, because writes may or may not have seen each other, each of them is accepted.
 *
 *   register  the value of a write that no other acknowledged write had seen
 *   record    each field as a register
 *   multi     every value that no other write can have seen; none that an acknowledged write had seen
 *   set       an element is present if no removal had seen one of its additions; absent if removals had seen all of them
 *   counter   the sum of the increments; an interval if some may not have happened
 *   log, doc  every item or insertion once; the items of one node in the order in which it knew them
 *
 * Deleting a counter, log or document removes what the deletion had seen, and nothing written concurrently.
 */
import { plural } from "../../../src/cli/format.ts";
import { CoterieError } from "../../../src/core/errors.ts";
import { nothing, quoted } from "../evidence/evidence.ts";
import type { SnapshotContent } from "./snapshot.ts";
import { couldSee, type History, type RecordedOp } from "./history.ts";

export type Finding = {
  /** `wrong`: a value that was never written, an impossible order, half of an atomic write, or an error that no fault explains. */
  readonly kind: "lost" | "resurrected" | "wrong";
  readonly subject: string;
  readonly what: string;
  /** Phrases for `evidenceText`. Both are absent if the finding is about an error. */
  readonly expected?: string;
  readonly held?: string;
  /** The namespace or folder. */
  readonly place?: string;
  /** What else helps to find the cause. */
  readonly note?: string;
};

export function findingOf(
  kind: Finding["kind"],
  subject: string,
  expected: string,
  held: string,
): Finding {
  return { kind, subject, what: `${held} instead of ${expected}`, expected, held };
}

type SubjectType = keyof SnapshotContent | "file";

/** Names what a write changes: a key of one type, and the element of a set or the field of a record. */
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
  const found: CreateFinding = (kind, expected, held) => findingOf(kind, subject, expected, held);
  switch (type) {
    case "register":
      return checkRegister(ops, content.register.get(key)?.value, found);
    case "record":
      return checkRegister(ops, content.record.get(key)?.get(element), found);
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

type CreateFinding = (kind: Finding["kind"], expected: string, held: string) => Finding;

const choicesMax = 2;

function writeText({ id, node, deletes }: RecordedOp): string {
  return deletes ? `a deletion by node ${node}` : `${quoted(id)} from node ${node}`;
}

/** Any of these writes may have been the last. */
function choicesText(last: readonly RecordedOp[]): string {
  const choices = last.toSorted((a, b) => Number(b.acked) - Number(a.acked)).map(writeText);
  const rest = choices.splice(choicesMax);
  return [...choices, ...(rest.length > 0 ? [`${rest.length} more`] : [])].join(" or ");
}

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
    return mayBeAbsent ? [] : [found("lost", choicesText(last), nothing)];
  }
  const shown = ops.find(({ id, deletes }) => id === value && !deletes);
  if (shown === undefined) return [found("wrong", choicesText(last), quoted(value))];
  if (!gone.has(shown)) return [];
  const deleted = ops.some((op) => op.acked && op.deletes && op.knows.has(shown));
  return [found(deleted ? "resurrected" : "lost", choicesText(last), quoted(value))];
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
  const held = values.length === 0 ? nothing : `[${values.map(quoted).join(", ")}]`;
  return [
    ...values.flatMap((value, at) => {
      const op = shown[at];
      if (op === undefined) return [found("wrong", `no ${quoted(value)}`, held)];
      return gone.has(op) ? [found("resurrected", `no ${quoted(value)}`, held)] : [];
    }),
    ...missing.map((op) => found("lost", writeText(op), held)),
    ...(values.length === 0 && !mayBeAbsent && missing.length === 0
      ? [found("lost", choicesText(last), held)]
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
    if (additions.some((op) => !gone.has(op))) return [];
    return [found("resurrected", "its removal", "the element")];
  }
  const stays = additions.find((op) => op.acked && !removals.some((one) => couldSee(one, op)));
  if (stays === undefined) return [];
  return [found("lost", `the element from node ${stays.node}`, "no such element")];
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
  if (value < least) return [found("lost", range, `${value}`)];
  return value > most ? [found("resurrected", range, `${value}`)] : [];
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
  const among = plural(shown.length, "item");
  const unwanted = (kind: Finding["kind"], id: string): Finding[] => [
    found(kind, `no ${quoted(id)}`, `it among ${among}`),
  ];
  return [
    ...[...count.keys()].flatMap((id) => (ids.has(id) ? [] : unwanted("wrong", id))),
    ...items.flatMap((op) => {
      const times = count.get(op.id) ?? 0;
      const presence = presenceOf(op, ops);
      if (times === 0 && presence !== "in") return [];
      if (times === 0)
        return [found("lost", writeText(op), shown.length > 0 ? `${among} without it` : nothing)];
      if (times > 1) return [found("wrong", `${writeText(op)} once`, `it ${times} times`)];
      return presence === "out" ? unwanted("resurrected", op.id) : [];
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
      misplaced.push(
        found("wrong", `${writeText(op)} after ${quoted(before.id)}`, "the reverse order"),
      );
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
    ...[...content.record].flatMap(([key, fields]) =>
      [...fields.keys()].map((field) => subjectOf("record", key, field)),
    ),
    ...[...content.log.keys()].map((key) => subjectOf("log", key)),
    ...[...content.doc.keys()].map((key) => subjectOf("doc", key)),
  ];
  return shown
    .filter((subject) => history.on(subject).length === 0)
    .map((subject) => findingOf("wrong", subject, nothing, "a value that nobody wrote"));
}

/** All of one write; of two writes of one stamp, drawn on two sides of a cut, each key may show another. */
function checkAtomicGroup(keys: readonly string[], { register }: SnapshotContent): Finding[] {
  const shown = keys.map((key) => register.get(key));
  if (shown.every((one) => one === undefined)) return [];
  const one = shown.find((each) => each !== undefined);
  const together = shown.every((each) => each?.stamp === one?.stamp);
  if (together) return [];
  const held = shown.map((each) => (each === undefined ? nothing : quoted(each.value)));
  const expected = `one atomic write to ${keys.length} keys`;
  return [findingOf("wrong", subjectOf("register", keys[0] ?? ""), expected, held.join(" and "))];
}
