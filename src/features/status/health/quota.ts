import { humanBytes } from "../../../cli/format.ts";
import { peerIdOf } from "../../../core/ids.ts";
import { footprintOf } from "../../../state/storage/usage.ts";
import type { FeatureContext } from "../../framework/feature.ts";

/** Usage of a quota is shown above this share. */
const shownShareMin = 0.8;

export const quotaFix =
  "see what takes the space, and what frees it, with: coterie usage; or raise state.quota on all nodes";

/** Returns what `status` and `doctor` say about the quotas of the replicated state. */
export function quotaProblems({
  clock,
  identity,
  members,
  state,
}: Pick<FeatureContext, "clock" | "identity" | "members" | "state">): string[] {
  const { quota } = state;
  const { stateBytes, memberBytes, footprintBytes } = quota;
  const problems: string[] = [];
  const compare = (what: string, usedBytes: number, quotaBytes: number): void => {
    if (usedBytes <= quotaBytes * shownShareMin) return;
    problems.push(`${what} ${humanBytes(usedBytes)} of a quota of ${humanBytes(quotaBytes)}`);
  };
  for (const { author, isRefused } of quota.exceeded()) {
    const peer = peerIdOf(author);
    const name = members.get(peer, clock.wallMs())?.name ?? "";
    const member = name === "" ? peer : `${name} (${peer})`;
    if (isRefused)
      problems.push(`${member} is far over its quota, so nodes may disagree about its data`);
    else if (peer !== identity.peer) problems.push(`${member} has used up its quota`);
  }
  const [own, all] = [quota.usage(identity.publicKey), quota.usage()];
  compare("this node's values take", own.values, memberBytes);
  compare("the state takes", all.values, stateBytes);
  compare("this node's values and deletions take", footprintOf(own), footprintBytes.member);
  compare("the state and its deletions take", footprintOf(all), footprintBytes.state);
  return problems;
}
