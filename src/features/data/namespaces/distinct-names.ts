import { memberNames } from "../../../cli/member-names.ts";
import type { PrivateNamespace } from "./schema.ts";

type Named = Pick<PrivateNamespace, "holders" | "rules">;

/** Adds the end of the peer id where rules and copies name several members alike, as after a machine was replaced. */
export function withDistinctNames({ holders, rules }: Named): Named {
  const members = rules
    .filter(({ who }) => who !== "all" && !who.startsWith("tag:"))
    .map(({ who, name }) => ({ peerId: who, name }));
  const nameOf = memberNames([...members, ...holders], Infinity);
  const isMember = (who: string): boolean => members.some(({ peerId }) => peerId === who);
  return {
    holders: holders.map((holder) => ({ ...holder, name: nameOf(holder.peerId) })),
    rules: rules.map((rule) => (isMember(rule.who) ? { ...rule, name: nameOf(rule.who) } : rule)),
  };
}
