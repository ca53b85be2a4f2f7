import { LiveMembers, type WithPublicKey } from "../src/membership/live-members.ts";

/** The members that `self` probes, in their order in `live`, which does not contain `self`. */
export function probeTargetsOf<Member extends WithPublicKey>(
  self: Uint8Array,
  live: readonly Member[],
): Member[] {
  const members = new LiveMembers<Member>(self);
  for (const member of live) members.add(member);
  const targets = new Set(members.targets());
  return live.filter((member) => targets.has(member));
}
