/**
 * Decisions that need a majority: registers that are linearizable, and leases. A council of one to seven members decides; see
 * docs/internals/coordination.md, "Councils".
 */
import { plural } from "../../cli/format.ts";
import { toHex } from "../../core/hex.ts";
import { ranks } from "../../trust/statement.ts";
import type { DoctorCheckResult, Feature } from "../feature.ts";
import { startCollector } from "./collector.ts";
import { Councils } from "./councils.ts";
import { Leases } from "./leases.ts";
import { Links } from "./links.ts";
import { LocalVoters } from "./local-voters.ts";
import { councilPurpose } from "./protocol.ts";
import { councilRoutes } from "./routes.ts";

export type CouncilApi = { readonly councils: Councils; readonly leases: Leases };

export const feature: Feature<CouncilApi> = {
  name: "council",
  start: (context) => {
    const { admission, clock, identity, random, state, store } = context;
    const localVoters = new LocalVoters({
      clock,
      random,
      store,
      self: identity.peer,
      writer: () => toHex(state.writer),
      isAdmin: (peer) => admission.roster.hasRank(peer, ranks.admin),
    });
    const links = new Links({ ...context, voters: localVoters });
    const councils = new Councils({ ...context, links, localVoters });
    const stopAnswering = context.net.bulk.on(councilPurpose, links);
    const stopCollecting = startCollector({ ...context, councils, localVoters });
    const leases = new Leases({
      random,
      self: identity.peer,
      nameOf: (peer) => context.members.name(peer) ?? peer,
    });
    return {
      api: { councils, leases },
      routes: councilRoutes(context, councils, leases),
      status: () => ({ count: councils.all().length, problems: councils.problems() }),
      checks: async () => [checkMajorities(councils)],
      stop() {
        stopCollecting();
        stopAnswering();
      },
    };
  },
};

function checkMajorities(councils: Councils): DoctorCheckResult {
  const problems = councils.problems();
  const count = councils.all().length;
  if (problems.length === 0) {
    const detail = count === 0 ? "there is none" : `${plural(count, "council")} can decide`;
    return { name: "councils", verdict: "ok", detail, remedy: null };
  }
  const remedy = "start the missing members; `coterie council --help` shows how to replace them";
  return { name: "councils", verdict: "warn", detail: problems.join("; "), remedy };
}
