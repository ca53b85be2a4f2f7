import type { MemberHealth } from "./schema.ts";

/** How a member that was asked is, in the order in which `status --all` lists them. */
export const conditions = [
  "unhealthy",
  "failed",
  "silent",
  "tooOld",
  "healthy",
  "offline",
] as const;
export type MemberCondition = (typeof conditions)[number];

export function conditionOf({ contact, report, status }: MemberHealth): MemberCondition {
  if (contact === "online") return report?.healthy ? "healthy" : "unhealthy";
  return contact === "offline" && status === "failed" ? "failed" : contact;
}

export function needsAttention(member: MemberHealth): boolean {
  return ["unhealthy", "failed", "silent"].includes(conditionOf(member));
}
