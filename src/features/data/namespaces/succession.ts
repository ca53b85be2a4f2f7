/** Where the policies of private namespaces and folders name a member. */
import { commandOf } from "../../../cli/next-steps.ts";
import { durationText } from "../../../core/units.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { keptName } from "../../framework/namespace-errors.ts";
import type { Mention, Succession } from "../../framework/succession.ts";

export function policyMentions(policy: Policy, { peer, successor }: Succession): Mention[] {
  const { name } = policy.genesis;
  const isFolder = policy.inForce.has("folder");
  const shown = isFolder ? `the folder ${name}` : `@${name}`;
  if (policy.keepers().includes(peer)) {
    // `keeper add` also denies access, so the keeper's rule needs no command.
    const { historyMs } = policy.keeperSetting(peer)!.fields;
    const history = typeof historyMs === "number" ? ["--history", durationText(historyMs)] : [];
    const command = commandOf("keeper", "add", keptName(policy), successor, ...history);
    return [{ what: `its sealed copy of ${shown}`, command }];
  }
  const mentions: Mention[] = [];
  const access = policy.rules.get(peer)?.access;
  if (access === "none") {
    const command = commandOf("namespace", "deny", `@${name}`, successor);
    mentions.push({ what: `the rule that keeps it out of ${shown}`, command });
  } else if (access !== undefined) {
    const command = commandOf("namespace", "allow", `@${name}`, successor, `--${access}`);
    mentions.push({ what: `its ${access} access to ${shown}`, command });
  }
  // Other members take over the copies of a sharded namespace by themselves.
  const hasJoined = policy.sharding ? policy.joined.has(peer) : policy.holders().includes(peer);
  if (!hasJoined) return mentions;
  const keep = policy.joined.get(peer)?.keepsCopy ? ["--keep"] : [];
  const command =
    isFolder && !policy.listOnly.has(peer)
      ? commandOf("folder", "join", name, "DIRECTORY")
      : commandOf("namespace", "join", `@${name}`, ...keep);
  return [...mentions, { what: `its copy of ${shown}`, command, onSuccessor: true }];
}
