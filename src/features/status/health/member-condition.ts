/** Words for the answer of a member, in `status --all` and on the page. */
import { humanDuration, plural } from "../../../cli/format.ts";
import type { Style } from "../../../cli/table.ts";
import { shownProblems } from "./shown-problems.ts";
import type { MemberHealth } from "./schema.ts";

/** How a member that was asked is, in the order in which `status --all` lists them. */
const conditions = ["unhealthy", "failed", "silent", "healthy", "offline"] as const;
export type MemberCondition = (typeof conditions)[number];

export function conditionOf({ contact, report, status }: MemberHealth): MemberCondition {
  if (contact === "online") return report?.healthy ? "healthy" : "unhealthy";
  return contact === "offline" && status === "failed" ? "failed" : contact;
}

export function needsAttention(member: MemberHealth): boolean {
  return ["unhealthy", "failed", "silent"].includes(conditionOf(member));
}

export const dataTexts = { copied: "copied", onlyThere: "only there", unconfirmed: "unconfirmed" };

export function inOrder(members: readonly MemberHealth[]): MemberHealth[] {
  const order = (member: MemberHealth): number => conditions.indexOf(conditionOf(member));
  const concerns = ({ report }: MemberHealth): number =>
    shownProblems(report?.problems).length + Number(report?.data === "onlyThere");
  return members.toSorted(
    (a, b) => order(a) - order(b) || concerns(b) - concerns(a) || a.name.localeCompare(b.name),
  );
}

export function verdictText(member: MemberHealth, now: number): string {
  const { contact, lastHeardAt, report } = member;
  const problems = shownProblems(report?.problems);
  if (report?.healthy && problems.length > 0) return plural(problems.length, "warning");
  if (contact !== "offline" || lastHeardAt === null) return conditionOf(member);
  const largestUnit = humanDuration(Math.max(0, now - lastHeardAt)).split(" ", 2);
  return [conditionOf(member), ...largestUnit].join(" ");
}

export function verdictStyle(member: MemberHealth): Style {
  if (needsAttention(member)) return "red";
  if (member.report === null) return "dim";
  return shownProblems(member.report.problems).length > 0 ? "yellow" : "green";
}
