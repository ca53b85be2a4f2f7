/** Who belongs to the network: members, invitations and ranks, and the peers that this node is connected to. */
import { plural } from "../../../cli/format.ts";
import { logMembership } from "./membership-log.ts";
import { ranks } from "../../../trust/statement.ts";
import type { Examination, Feature, FeatureContext } from "../../framework/feature.ts";
import { dhtRoutes } from "./dht-routes.ts";
import { faultRoutes } from "./faults.ts";
import { gossipRoutes } from "./gossip-routes.ts";
import { invitationRoutes } from "./invitations.ts";
import { rankRoutes } from "./ranks.ts";
import { isRootKeyHere, recoveryRoutes, refusesRootKey } from "./recovery.ts";
import { memberRoutes } from "./routes.ts";

export const feature: Feature = {
  name: "members",
  start: (context) => ({
    routes: [
      ...memberRoutes(context),
      ...dhtRoutes(context),
      ...gossipRoutes(context),
      ...invitationRoutes(context),
      ...rankRoutes(context),
      ...recoveryRoutes(context),
      ...faultRoutes(context),
    ],
    examine: () => ({ name: "owners", ...describeOwners(context) }),
    stop: logMembership(context),
  }),
};

/**
 * Only an owner can remove an admin, and only the root key makes owners. Every new network has one owner with the root key on its disk,
 * so that is no warning. `invite` and `network root-key` give the advice when it is due.
 */
function describeOwners(context: FeatureContext): Examination {
  if (context.daemon.faultsEnabled)
    return { skipped: "a network for tests needs no recovery plan" };
  if (context.state.isUntrusted) return { skipped: "this node is an untrusted member" };
  const standings = [...context.admission.roster.standings.byKey.values()];
  const owners = standings.filter((one) => one.kind === "member" && one.rank === ranks.owner);
  const count = plural(owners.length, "owner");
  if (isRootKeyHere(context))
    return { passed: `${count}; the root key is still on this disk: see coterie network root-key` };
  return refusesRootKey(context) ? { skipped: "this node is a keeper" } : { passed: count };
}
