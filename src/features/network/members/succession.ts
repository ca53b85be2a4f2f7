/** Collects what names a member from all features, and adds what its grant gives it. */
import { commandOf } from "../../../cli/next-steps.ts";
import type { PeerId } from "../../../core/ports.ts";
import { formatTags } from "../../../core/tags.ts";
import { ranks } from "../../../trust/statement.ts";
import { withoutUntrustedTag } from "../../../trust/untrusted.ts";
import type { DaemonControl, FeatureContext } from "../../framework/feature.ts";
import { type Mention, type Succession, successionOf } from "../../framework/succession.ts";

type Context = Pick<FeatureContext, "admission" | "members"> & {
  readonly daemon: Pick<DaemonControl, "features">;
};

/** Call it before the removal, since policies and registries forget a removed member. */
export function mentionsOf(context: Context, peer: PeerId): Mention[] {
  if (!context.admission.roster.isMember(peer)) return [];
  const succession = successionOf(context, peer);
  const features = [...context.daemon.features().values()];
  return [
    ...grantMentions(context, succession),
    ...features.flatMap((feature) => feature.mentions?.(succession) ?? []),
  ];
}

function grantMentions(
  { admission: { roster } }: Context,
  { peer, successor }: Succession,
): Mention[] {
  const mentions: Mention[] = [];
  if (roster.isUntrusted(peer))
    mentions.push({
      what: "its standing as an untrusted member, which only the ticket can give",
      command: "coterie invite --untrusted",
    });
  if (roster.hasRank(peer, ranks.owner))
    mentions.push({
      what: "its rank of owner",
      command: "coterie network recover",
      onSuccessor: true,
    });
  else if (roster.hasRank(peer, ranks.admin))
    mentions.push({
      what: "its rank of admin",
      command: commandOf("members", "promote", successor),
    });
  const tags = formatTags(withoutUntrustedTag(roster.tagsOf(peer)));
  if (tags.length > 0)
    mentions.push({ what: "its tags", command: commandOf("members", "tag", successor, ...tags) });
  return mentions;
}
