import { commandOf } from "../../../cli/next-steps.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import type { Mention, Succession } from "../../framework/succession.ts";
import type { Councils } from "./councils.ts";
import { isMajority, votersOf } from "./voters.ts";

export function councilMentions(
  { admission }: Pick<FeatureContext, "admission">,
  councils: Councils,
  { peer, replaceIn }: Succession,
): Mention[] {
  return councils.all().flatMap(({ name, voters }) => {
    if (!votersOf(voters).some((voter) => voter.peer === peer)) return [];
    const list = replaceIn(voters.voters.map((voter) => voter.peer))
      .toSorted()
      .join(",");
    const canDecide = isMajority(
      voters,
      (voter) => voter.peer !== peer && admission.roster.isMember(voter.peer),
    );
    const words = canDecide ? ["voters", name, list] : ["recover", name, "--voters", list];
    return { what: `its vote in the council ${name}`, command: commandOf("council", ...words) };
  });
}
