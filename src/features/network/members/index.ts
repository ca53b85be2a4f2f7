/** Who belongs to the network: members, invitations and ranks, and the peers that this node is connected to. */
import { logMembership } from "./membership-log.ts";
import { ranks } from "../../../trust/statement.ts";
import type { DoctorCheckResult, Feature, FeatureContext } from "../../framework/feature.ts";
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
    checks: async () => [checkMembership(context), checkOwners(context)],
    stop: logMembership(context),
  }),
};

function checkMembership({ admission }: FeatureContext): DoctorCheckResult {
  const name = "membership";
  if (admission.isAdmitted) {
    return { name, verdict: "ok", detail: "this node is a member", remedy: null };
  }
  const { message = "no member has admitted this node yet", hint = "wait until one is connected" } =
    admission.refusal ?? {};
  return { name, verdict: "fail", detail: message, remedy: hint };
}

/** Only an owner can remove an admin, and only the root key makes owners. */
function checkOwners(context: FeatureContext): DoctorCheckResult {
  const name = "owners";
  if (context.daemon.faultsEnabled)
    return {
      name,
      verdict: "skip",
      detail: "a network for tests needs no recovery plan",
      remedy: null,
    };
  if (context.state.isUntrusted)
    return { name, verdict: "skip", detail: "this node is an untrusted member", remedy: null };
  const standings = [...context.admission.roster.standings.byKey.values()];
  const owners = standings.filter((one) => one.kind === "member" && one.rank === ranks.owner);
  if (isRootKeyHere(context)) {
    return {
      name,
      verdict: "warn",
      detail:
        "the root key of the network is still on this disk: a thief could remove everybody with it",
      remedy: "write it down and delete it: coterie network root-key",
    };
  }
  if (refusesRootKey(context))
    return { name, verdict: "skip", detail: "this node is a keeper", remedy: null };
  if (owners.length !== 1)
    return { name, verdict: "ok", detail: `${owners.length} owners`, remedy: null };
  return {
    name,
    verdict: "warn",
    detail: "the network has a single owner",
    remedy: "on a second machine, with the root key: coterie network recover",
  };
}
