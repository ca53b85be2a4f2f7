/** A trace for people: a sentence, and a table with a bar for each member from the arrival until the write was applied. */
import { humanDuration, plural } from "../../../cli/format.ts";
import { memberNames, type NameOf } from "../../../cli/member-names.ts";
import type { Column } from "../../../cli/table.ts";
import type { Trace, TracedMember } from "./schema.ts";

const barColumns = 16;
const namesMax = 3;

export function summaryOf({ key, others, reached, startedAt, withinMs, members }: Trace): string {
  if (others === 0) return `${key} is on this node only: the network has no other members`;
  const span = withinMs === null ? "" : humanDuration(withinMs);
  const sinceWrite =
    startedAt === null ? `, the last one ${span} after the first` : ` within ${span}`;
  const time = withinMs === null ? "" : sinceWrite;
  const nameOf = memberNames(members, Infinity);
  const of = (outcome: TracedMember["outcome"], words: string): string => {
    const names = members.flatMap((each) => (each.outcome === outcome ? nameOf(each.peerId) : []));
    if (names.length === 0) return "";
    const more = names.length > namesMax ? ` and ${names.length - namesMax} more` : "";
    return `; ${words} ${names.slice(0, namesMax).join(", ")}${more}`;
  };
  const gaps = of("missing", "missing on") + of("unknown", "no answer from");
  return `${key} reached ${reached} of ${plural(others, "other member")}${time}${gaps}`;
}

export function precisionOf({ members }: Trace): string {
  const errors = members.map(({ receivedAt, clockErrorMs }) =>
    receivedAt === null ? 0 : (clockErrorMs ?? 0),
  );
  return `Times are accurate to within ${humanDuration(Math.ceil(Math.max(...errors)))}.`;
}

/** Times count from the write, or from its first known arrival if the writer has no record of it. */
export function columnsFor({ startedAt, members }: Trace, tty: boolean): Column<TracedMember>[] {
  const beganAt = startedAt ?? members[0]?.receivedAt ?? 0;
  const endAt = Math.max(...members.map(({ appliedAt }) => appliedAt ?? beganAt));
  const nameOf = memberNames(members, tty ? 16 : Infinity);
  const time = (
    title: string,
    read: (member: TracedMember) => number | null,
  ): Column<TracedMember> => ({
    title,
    right: true,
    plain: (member) => {
      const at = read(member);
      return at === null ? "-" : (at - beganAt).toFixed(1);
    },
    human: (member) => {
      const at = read(member);
      return at === null ? "-" : humanDuration(at - beganAt);
    },
  });
  return [
    { title: "MEMBER", plain: ({ peerId }) => nameOf(peerId) },
    time("ARRIVED", ({ receivedAt }) => receivedAt),
    time("APPLIED", ({ appliedAt }) => appliedAt),
    time("ON DISK", ({ durableAt }) => durableAt),
    ...(tty ? [{ title: "", plain: barWithin(beganAt, endAt) }] : []),
    { title: "HOW", plain: (member) => howItArrived(member, nameOf) },
  ];
}

function howItArrived({ outcome, reason, via, from }: TracedMember, nameOf: NameOf): string {
  if (outcome === "unknown") return reason ?? "";
  if (outcome === "missing") return "does not have it";
  if (outcome === "stored") return "has it, but no record of its arrival";
  if (from === null) return "wrote it";
  return `${via} from ${nameOf(from)}`;
}

function barWithin(beganAt: number, endAt: number): (member: TracedMember) => string {
  const columnOf = (at: number): number => {
    const share = Math.max(0, at - beganAt) / Math.max(1, endAt - beganAt);
    return Math.round(share * barColumns);
  };
  return ({ receivedAt, appliedAt }) => {
    if (receivedAt === null || appliedAt === null) return "";
    const from = Math.min(columnOf(receivedAt), barColumns - 1);
    return " ".repeat(from) + "█".repeat(Math.max(1, columnOf(appliedAt) - from));
  };
}
