/**
 * Decisions that need a majority: registers that are linearizable, and leases. A council of one to seven members decides; see
 * docs/internals/coordination.md, "Councils".
 */
import { councilMentions } from "./succession.ts";
import { changeLogger, type Facts } from "../../framework/change-logger.ts";
import { decodeUtf8, encodeUtf8 } from "../../../core/codec.ts";
import { ranks } from "../../../trust/statement.ts";
import type { Feature } from "../../framework/feature.ts";
import { memberCalls } from "../../framework/member-calls.ts";
import { messagesOf } from "../../framework/problem.ts";
import { CouncilNode } from "./council-node.ts";
import type { Councils } from "./councils.ts";
import { directoryInState, directoryNamespace } from "./directory.ts";
import { LeaseQueues } from "./leases/lease-queues.ts";
import type { Leases } from "./leases/leases.ts";
import { Links } from "./links.ts";
import { LocalVoters } from "./voting/local-voters.ts";
import { MarkFolder } from "./voting/mark-folder.ts";
import { councilPurpose, wakeProtocol } from "./protocol.ts";
import { councilRoutes } from "./routes.ts";
import { VoteWitness } from "./voting/vote-witness.ts";
import { councilWipeRisks } from "./wipe-risks.ts";

export type CouncilApi = { readonly councils: Councils; readonly leases: Leases };

export const feature: Feature<CouncilApi> = {
  name: "council",
  start: (context) => {
    const { admission, clock, identity, members, net, random, state, store } = context;
    const localVoters = new LocalVoters({
      clock,
      random,
      store,
      marks: new MarkFolder(context.paths.votes, context.log),
      log: context.log,
      self: identity.peer,
      writer: () => state.author.writer.toHex(),
      isAdmin: (peer) => admission.roster.hasRank(peer, ranks.admin),
    });
    const links = new Links({
      ...context,
      voters: localVoters,
      isUntrusted: (peer) => admission.roster.isUntrusted(peer),
    });
    const nameOf = (peer: string): string => members.label(peer);
    const node = new CouncilNode({
      ...context,
      links,
      localVoters,
      directory: directoryInState(context),
      witness: new VoteWitness(context),
      nameOf,
      hasRank: (rank) => admission.roster.hasRank(identity.peer, ranks[rank]),
      isRemoved: (peer) => (admission.roster.standingOf(peer)?.kind ?? "member") !== "member",
    });
    const { councils, health, leases } = node;
    const stopped = new AbortController();
    const wakes = memberCalls(context, wakeProtocol);
    const queues = new LeaseQueues({
      ...context,
      leases,
      nameOf,
      self: identity.peer,
      wake: ({ id, peer }) => wakes.call(peer, encodeUtf8(id), stopped.signal),
    });
    const stopWaking = wakes.serve(async (_peer, request) => {
      queues.onWake(decodeUtf8(request));
      return new Uint8Array();
    });
    const stopAnswering = net.bulk.on(councilPurpose, links);
    const logVoters = changeLogger(context.log, "voters changed", () =>
      voterFacts(councils, nameOf),
    );
    const stopFollowing = context.node.onChange(() => {
      node.onDirectoryChanged();
      logVoters();
    }, directoryNamespace);
    const stopWatching = members.onChange((peers) => {
      for (const peer of peers) node.onMember(peer, members.isConnected(peer));
    });
    return {
      api: { councils, leases },
      routes: councilRoutes(context, councils, leases, queues),
      status: () => ({ count: councils.all().length, problems: messagesOf(health.problems()) }),
      problems: () => health.problems(),
      examine: () => health.examine(),
      holdings: () =>
        councils.all().map(({ name, voters }) => ({
          kind: "council",
          name,
          holders: voters.voters.map(({ peer }) => peer),
          needsMajority: true,
        })),
      mentions: (succession) => councilMentions(context, councils, succession),
      wipeRisks: () => councilWipeRisks(context, councils),
      stop() {
        stopWatching();
        stopFollowing();
        stopAnswering();
        stopWaking();
        stopped.abort();
        node.stop();
      },
    };
  },
};

function voterFacts(councils: Councils, nameOf: (peer: string) => string): Facts {
  return new Map(
    councils.all().map(({ id, name, voters }) => {
      const peers = voters.voters.map(({ peer }) => peer).toSorted();
      const fields = () => ({ council: name, voters: peers.map(nameOf).toSorted().join(",") });
      return [[id, ...peers].join(), fields];
    }),
  );
}
