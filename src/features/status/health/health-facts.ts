/** Collects what `judgeHealth` needs from the running node. */
import { memberNames } from "../../../cli/member-names.ts";
import { limits } from "../../../core/limits.ts";
import type { PeerId } from "../../../core/ports.ts";
import { ticketPeers } from "../../../core/ticket.ts";
import { sumOf } from "../../../durability/amount.ts";
import type { DataReport } from "../../../durability/auditor.ts";
import { publicDhtAdvice } from "../../../net/public-dht/causes.ts";
import type { LinkFaults } from "../../../net/types.ts";
import { oldestRelease } from "../../../core/versions.ts";
import type { MemberView } from "../../../membership/members.ts";
import { runsVersionBefore } from "../../../membership/versions.ts";
import { ranks } from "../../../trust/statement.ts";
import type { FeatureContext, Gauge } from "../../framework/feature.ts";
import { memberName } from "../../framework/namespace-errors.ts";
import type { Advice, Problem } from "../../framework/problem.ts";
import { absenceProblems } from "./absence-problems.ts";
import { isError } from "./consequences.ts";
import { type ComparedMember, summarizeCopies } from "./copies.ts";
import { withDialBack } from "./dial-back.ts";
import { damagedFileProblems, diskProblems, lostFileProblems } from "./disk-problems.ts";
import { faultProblems } from "./fault-problems.ts";
import { forkProblems } from "./fork-problems.ts";
import { invariantProblems } from "./invariant-problems.ts";
import {
  allProblems,
  type HealthFacts,
  judgeHealth,
  type NodeFacts,
  type OtherMember,
} from "./health.ts";
import { quotaProblems } from "./quota.ts";
import type { CopiesSummary, Health } from "./schema.ts";
import { stateProblems } from "./status-problems.ts";
import { versionProblems } from "./version-problems.ts";

/** First audits the neighbours whose receipts are outdated. */
export async function currentHealth(context: FeatureContext): Promise<Health> {
  return judgeHealth(healthFacts(context, await context.node.durability.refresh()));
}

/** For hooks, whose commands pass the problems on to people. */
export async function causesOnly(context: FeatureContext): Promise<Health> {
  const health = await currentHealth(context);
  return { ...health, problems: health.problems.filter(({ causedBy }) => causedBy === undefined) };
}

/** For polling. It needs no audits, since who has what never makes a node unhealthy. */
export function isHealthy(context: FeatureContext): boolean {
  const { paths } = context;
  if ([lostFileProblems(paths), damagedFileProblems(paths), invariantProblems()].flat().length > 0)
    return false;
  return !allProblems(nodeFacts(context, featureProblems(context))).some(isError);
}

/** Without those of features. */
export function nodeProblems(context: FeatureContext): Problem[] {
  return allProblems(nodeFacts(context, foundProblems(context, [])));
}

export function healthFacts(context: FeatureContext, reports: readonly DataReport[]): HealthFacts {
  return {
    ...nodeFacts(context, foundProblems(context, featureProblems(context))),
    copies: summarizeCopies(reports, comparedMembers(context)),
  };
}

function foundProblems(context: FeatureContext, ofFeatures: readonly Problem[]): Problem[] {
  return [
    ...lostFileProblems(context.paths),
    ...damagedFileProblems(context.paths),
    ...ofFeatures,
    ...stateWarnings(context),
    ...faultProblems(context),
    ...forkProblems(context),
    ...invariantProblems(),
    ...diskProblems(context.paths, context.store),
    ...absenceProblems(context),
    ...versionProblems(context.daemon.canRestart === true),
  ];
}

function featureProblems({ daemon }: FeatureContext): Problem[] {
  return [...daemon.features().values()].flatMap((feature) => feature.problems?.() ?? []);
}

function stateWarnings({ clock, daemon, node, state }: FeatureContext): Problem[] {
  const { quarantined } = state;
  return stateProblems({
    state: { quarantined, namespaces: state.namespaces(limits.namespacesMax) },
    sync: node.sync.status(),
    clock: { neighbours: node.clocks.neighbours, leadMs: state.clock.leadMs(clock.wallMs()) },
    faultsEnabled: daemon.faultsEnabled,
  });
}

function comparedMembers(context: FeatureContext): ComparedMember[] {
  const { clock, members, node } = context;
  const differing = new Set(
    node.scopes
      .held()
      .flatMap(({ current, sync }) =>
        [...sync.neighbours].filter(
          (peer) => !current.isReady || (sync.runner.outOfSyncForMs(peer) ?? 0) > 0,
        ),
      ),
  );
  const others = members.list(clock.wallMs()).filter(({ self }) => !self);
  return others.map(({ peer, connected, status }) => ({
    peer,
    name: memberName(context, peer),
    isNeighbour: connected && status === "alive",
    isDown: status !== "alive",
    mayDiffer: node.sync.outOfSyncForMs(peer) !== 0 || differing.has(peer),
    isBlind: !node.isClear(peer),
  }));
}

function nodeFacts(context: FeatureContext, problems: readonly Problem[]): NodeFacts {
  const { node } = context;
  return {
    refusal: refusalOf(context),
    writable: node.disk.isWritable,
    isUntrusted: context.state.isUntrusted,
    clock: { offsetMs: node.clocks.offsetMs() ?? null, neighbours: node.clocks.neighbours },
    quotaProblems: quotaProblems(context),
    ...memberFacts(context),
    unsyncedForMs: unsyncedForMs(context),
    stalledForMs: node.sync.stalledForMs(),
    problems,
  };
}

/** Why no member admits this node; undefined if one does. */
export function refusalOf({
  admission,
  daemon,
  net,
}: Pick<FeatureContext, "admission" | "daemon" | "net">): Advice | undefined {
  if (admission.isAdmitted) return undefined;
  const { refusal } = admission;
  if (refusal !== undefined) return { message: refusal.message, fix: refusal.hint ?? "" };
  const ofTicket = daemon.bootstrap.slice(0, limits.ticketAddressesMax);
  if (ofTicket.length > 0 && net.peers().length === 0) {
    if (ticketPeers(ofTicket).some((peer) => net.wasRefusedAsTooOld(peer))) {
      return {
        message: `a member that the ticket names runs a release before ${oldestRelease}`,
        fix: "upgrade Coterie there, and restart its daemon",
      };
    }
    const failed = ticketPeers(ofTicket).flatMap((peer) => net.failedPaths(peer));
    const explained = failed.find(({ hint }) => hint !== undefined);
    if (explained?.hint !== undefined) {
      return { message: `no member has answered yet: ${explained.reason}`, fix: explained.hint };
    }
    const advice = net.publicDht === undefined ? `${publicDhtAdvice}; ` : "";
    const tried = new Set(ofTicket.map((address) => address.replace(/\/p2p\/.*/, "")));
    const general = `a member that the ticket names must be online: check whether this machine can reach one of these; ${advice}if all are behind a router, forward a port, set network.announce there, and use a new ticket: coterie join`;
    return {
      message: `no member has answered yet at ${[...tried].join(", ")}`,
      fix: withDialBack(general, net.self, net.addresses()),
    };
  }
  if (admission.roster.isMember(net.self)) {
    return {
      message: "this node has not received the list of members yet",
      fix: "leave it running while a member that the ticket names is online, or use a new ticket: coterie join",
    };
  }
  return {
    message: "no member has admitted this node yet",
    fix: "start a node of an admin, or ask for a new ticket",
  };
}

export function memberFacts({
  clock,
  members,
  net,
  node,
}: FeatureContext): Pick<HealthFacts, "others" | "offline"> {
  const all = members.list(clock.wallMs());
  const names = all.map(({ peer, name }) => ({ peerId: peer, name }));
  const nameOf = memberNames(names, Infinity);
  const listed = all.filter(({ self }) => !self);
  const own = net.protocolVersion(net.self);
  const { seen, reportedBy } = net.duplicates();
  const faults = net.linkFaults();
  const oldReleaseOf = ({ peer, status, connected, version }: MemberView): string | undefined => {
    if (connected) return undefined;
    const wasRefused = net.wasRefusedAsTooOld(peer);
    // A member that was downgraded could not send its new metadata.
    if (!runsVersionBefore(members, peer, oldestRelease))
      return wasRefused ? `a release before ${oldestRelease}` : undefined;
    // A laptop in a drawer is no problem until it is started.
    return wasRefused || status !== "offline" ? version : undefined;
  };
  const refused = new Map(listed.map((member) => [member.peer, oldReleaseOf(member)]));
  const rankOf = ({ rank = "member" }: Pick<MemberView, "rank">): number => ranks[rank];
  const ownRank = rankOf({ rank: all.find(({ self }) => self)?.rank });
  const [highest] = listed.toSorted((a, b) => rankOf(b) - rankOf(a));
  const removerOf = (rank: number): string | undefined =>
    ownRank <= rank && rank < rankOf(highest!) ? nameOf(highest!.peer) : undefined;
  const others = listed.map(({ peer, status, connected, rank }) => ({
    peer,
    name: nameOf(peer),
    status,
    connected: connected && !faults.silent.includes(peer),
    linkFault: linkFaultOf(faults, peer),
    outOfSyncForMs: node.sync.outOfSyncForMs(peer),
    stuckForMs: node.sync.stuckForMs(peer),
    isIncompatible: refused.get(peer) !== undefined || (net.protocolVersion(peer) ?? own) !== own,
    oldRelease: refused.get(peer),
    remover: removerOf(rankOf({ rank })),
    runsTwice: seen.includes(peer),
    seesUsTwice: reportedBy.includes(peer),
  }));
  // a member that restarts with another protocol cannot tell that it is back
  const present = others.filter(
    ({ status, isIncompatible }) => status !== "offline" || isIncompatible,
  );
  return {
    others: present,
    offline: listed.length - present.length,
  };
}

function linkFaultOf(faults: LinkFaults, peer: PeerId): OtherMember["linkFault"] {
  const unreachable = faults.unreachable.find((each) => each.peer === peer);
  if (unreachable !== undefined) return unreachable.isRejected ? "rejected" : "unreachable";
  return faults.withoutGossip.includes(peer) ? "noGossip" : undefined;
}

/**
 * How long this node has had neighbours without being in sync with any of them; 0 without neighbours. The time without a
 * connection does not count, so that a node that was offline has time to catch up.
 */
function unsyncedForMs({ net, node }: FeatureContext): number {
  const connectedMs = Math.max(0, ...net.peers().map((peer) => peer.connectedMs));
  return Math.min(connectedMs, node.sync.inTouchAgoMs() ?? connectedMs);
}

export function healthGauges(context: FeatureContext): Gauge[] {
  const facts = healthFacts(context, context.node.durability.report());
  const problems = allProblems(facts);
  const byCode = Map.groupBy(problems, ({ code }) => code);
  return [
    {
      name: "coterie_healthy",
      help: "1 if this node can do its work, by the verdict of coterie status --check.",
      value: problems.some(isError) ? 0 : 1,
    },
    {
      name: "coterie_not_converged_seconds",
      help: "Time since this node was last in sync with a neighbour; 0 without neighbours.",
      value: unsyncedForMs(context) / 1_000,
    },
    {
      name: "coterie_problems",
      help: "Problems that coterie status --json lists, by code.",
      value: {
        label: "code",
        values: Object.fromEntries(Array.from(byCode, ([code, { length }]) => [code, length])),
      },
    },
    ...copyGauges(facts.copies, context.clock.wallMs()),
  ];
}

function copyGauges({ onlyHere, members }: CopiesSummary, wallMs: number): Gauge[] {
  const { items, bytes, oldestAt = wallMs } = sumOf(onlyHere.map(({ amount }) => amount));
  const states = { inSync: 0, complete: 0, behind: 0, unconfirmed: 0 };
  for (const { state } of members) states[state]++;
  return [
    {
      name: "coterie_only_here_items",
      help: "Changes, files and shares that only this node has.",
      value: items,
    },
    {
      name: "coterie_only_here_bytes",
      help: "Size of what only this node has.",
      value: bytes,
    },
    {
      name: "coterie_only_here_seconds",
      help: "Age of the oldest item that only this node has; 0 if there is none.",
      value: Math.max(0, wallMs - oldestAt) / 1_000,
    },
    {
      name: "coterie_member_copies",
      help: "Other members by the state of their copies of this node's data.",
      value: { label: "state", values: states },
    },
  ];
}
