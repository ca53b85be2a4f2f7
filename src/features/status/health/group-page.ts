/** The output of `coterie status --all` and `coterie status MEMBER`. All text in it comes from other members. */
import { escapeText, humanBytes, humanDuration, sentence } from "../../../cli/format.ts";
import { memberNames, type NameOf } from "../../../cli/member-names.ts";
import { type Column, tableLines } from "../../../cli/table.ts";
import { wrap } from "../../../cli/wrap.ts";
import { namesText } from "../../safety/sync/text.ts";
import { faultModeText, isFaultMode } from "./fault-mode.ts";
import { shownProblems } from "./shown-problems.ts";
import {
  conditionOf,
  dataTexts,
  inOrder,
  needsAttention,
  verdictStyle,
  verdictText,
} from "./member-condition.ts";
import type { GroupHealth, MemberHealth } from "./schema.ts";
import type { PageLayout } from "./status-details.ts";

const nameColumns = 16;
const membersMin = 5;

/** One line for each problem, with all members that have it. Errors come first. */
export function groupProblemLines({ members }: GroupHealth): string[] {
  const nameOf = memberNames(members);
  const all = members
    .flatMap(({ peerId, report }) =>
      shownProblems(report?.problems).map((each) => ({ ...each, peerId })),
    )
    .toSorted((a, b) => Number(b.severity === "error") - Number(a.severity === "error"));
  return Array.from(
    Map.groupBy(all, ({ message }) => message),
    ([message, same]) => {
      const names = new Set(same.map(({ peerId }) => nameOf(peerId)));
      return `${namesText([...names].toSorted())}: ${escapeText(message)}`;
    },
  );
}

function faultModeLines({ members }: GroupHealth): string[] {
  const nameOf = memberNames(members);
  const names = members
    .filter(({ report }) => report?.problems.some(isFaultMode))
    .map(({ peerId }) => nameOf(peerId));
  return names.length === 0 ? [] : [sentence(`${faultModeText} on ${namesText(names.toSorted())}`)];
}

/** Piped: the verdict, a line with tabs for each member, and the problems. */
export function plainGroupLines(group: GroupHealth, { now, paint }: PageLayout): string[] {
  const table = memberColumns(memberNames(group.members), now);
  return [
    escapeText(group.summary),
    ...tableLines(table, inOrder(group.members), { tty: false, paint }),
    ...groupProblemLines(group).map((line) => `- ${line}`),
    ...faultModeLines(group),
  ];
}

/** On a terminal. Members that need no attention get the lines that are left. */
export function groupLines(group: GroupHealth, look: PageLayout): string[] {
  const { columns, rows, now, paint } = look;
  const members = inOrder(group.members);
  const head = wrap(escapeText(group.summary), columns).map((line) =>
    paint(group.healthy ? "green" : "red", line),
  );
  const report = members.length === 1 ? members[0]?.report : null;
  if (report) {
    const about = `Up ${humanDuration(report.uptimeMs)}. It reports: ${escapeText(report.summary)}`;
    for (const line of wrap(about, columns)) head.push(paint("dim", line));
  }
  for (const line of faultModeLines(group).flatMap((text) => wrap(text, columns)))
    head.push(paint("dim", line));
  const tail = problemLines(group, look);
  // an empty line, the heading and the prompt
  const left = rows - head.length - tail.length - 3;
  const room = Math.max(left, membersMin, members.filter(needsAttention).length + 1);
  const shown = members.length > room ? members.slice(0, room - 1) : members;
  const table = memberColumns(memberNames(members, nameColumns), now);
  const lines = tableLines(table, shown, { tty: true, paint });
  const hidden = Map.groupBy(members.slice(shown.length), conditionOf);
  if (hidden.size > 0) {
    const counts = Array.from(hidden, ([text, some]) => `${some.length} ${text}`).join(", ");
    lines.push(`and ${members.length - shown.length} more (${counts}); --verbose lists all`);
  }
  return [...head, "", ...lines, ...tail];
}

function problemLines(group: GroupHealth, { columns, paint }: PageLayout): string[] {
  const lines = groupProblemLines(group).flatMap((text) =>
    wrap(text, columns - 2).map((line, at) => paint("yellow", at === 0 ? line : `  ${line}`)),
  );
  if (lines.length === 0) return [];
  const fix = "For details and fixes, run on that machine: coterie status";
  return ["", paint("bold", "PROBLEMS"), ...lines, ...wrap(fix, columns)];
}

function memberColumns(nameOf: NameOf, now: number): Column<MemberHealth>[] {
  return [
    {
      title: "MEMBER",
      plain: ({ name, peerId }) => name || peerId,
      human: ({ peerId }) => nameOf(peerId),
    },
    {
      title: "VERDICT",
      plain: conditionOf,
      human: (member) => verdictText(member, now),
      style: verdictStyle,
    },
    {
      title: "DATA",
      plain: ({ report }) => (report === null ? "-" : dataTexts[report.data]),
      style: ({ report }) => (report?.data === "onlyThere" ? "yellow" : undefined),
    },
    { title: "VERSION", plain: ({ version }) => version ?? "-", widthMax: 7 },
    { title: "SYSTEM", plain: ({ report }) => report?.system ?? "-", widthMax: 12 },
    {
      title: "FREE DISK",
      plain: ({ report }) => String(report?.freeBytes ?? "-"),
      human: ({ report }) =>
        typeof report?.freeBytes === "number" ? humanBytes(report.freeBytes) : "-",
      right: true,
    },
  ];
}
