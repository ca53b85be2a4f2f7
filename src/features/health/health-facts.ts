/** Collects what `judgeHealth` needs from the running node. */
import { limits } from "../../core/limits.ts";
import type { FeatureContext, Gauge } from "../feature.ts";
import { type HealthFacts, judgeHealth } from "./health.ts";
import { quotaProblems } from "./quota.ts";
import type { HealthProblem } from "./schema.ts";

export function healthFacts(context: FeatureContext): HealthFacts {
  const { node } = context;
  return {
    refusal: refusalOf(context),
    writable: node.writable,
    clock: { offsetMs: node.clocks.offsetMs() ?? null, neighbours: node.clocks.neighbours },
    quotaProblems: quotaProblems(context),
    ...memberFacts(context),
    unsyncedForMs: unsyncedForMs(context),
    stalledForMs: node.stalledForMs(),
  };
}

/** Why no member admits this node; undefined if one does. */
export function refusalOf({
  admission,
  daemon,
  net,
}: Pick<FeatureContext, "admission" | "daemon" | "net">): HealthProblem | undefined {
  if (admission.isAdmitted) return undefined;
  const { refusal } = admission;
  if (refusal !== undefined) return { message: refusal.message, hint: refusal.hint ?? "" };
  const ofTicket = daemon.bootstrap.slice(0, limits.ticketAddressesMax);
  if (ofTicket.length > 0 && net.peers().length === 0) {
    const tried = new Set(ofTicket.map((address) => address.replace(/\/p2p\/.*/, "")));
    return {
      message: `no member has answered yet at ${[...tried].join(", ")}`,
      hint: "a member that the ticket names must be online: check whether this machine can reach one of these; if all are behind a router, forward a port, set network.announce there, and use a new ticket: coterie join",
    };
  }
  if (admission.roster.isMember(net.self)) {
    return {
      message: "this node has not received the list of members yet",
      hint: "leave it running while a member that the ticket names is online, or use a new ticket: coterie join",
    };
  }
  return {
    message: "no member has admitted this node yet",
    hint: "start a node of an admin, or ask for a new ticket",
  };
}

export function memberFacts({
  clock,
  members,
  net,
  node,
}: FeatureContext): Pick<HealthFacts, "others" | "offline"> {
  const listed = members.list(clock.wallMs()).filter(({ self }) => !self);
  const own = net.protocolVersion(net.self);
  const { seen, reportedBy } = net.duplicates();
  const others = listed.map(({ peer, name, status, connected }) => ({
    peer,
    name,
    status,
    connected,
    outOfSyncForMs: node.outOfSyncForMs(peer),
    isIncompatible: (net.protocolVersion(peer) ?? own) !== own,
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

/**
 * How long this node has had neighbours without being in sync with any of them; 0 without neighbours. The time without a
 * connection does not count, so that a node that was offline has time to catch up.
 */
function unsyncedForMs({ net, node }: FeatureContext): number {
  const connectedMs = Math.max(0, ...net.peers().map((peer) => peer.connectedMs));
  return Math.min(connectedMs, node.inSyncAgoMs() ?? connectedMs);
}

export function healthGauges(context: FeatureContext): Gauge[] {
  return [
    {
      name: "coterie_healthy",
      help: "1 if this node can do its work, by the verdict of coterie status --check.",
      value: judgeHealth(healthFacts(context)).healthy ? 1 : 0,
    },
    {
      name: "coterie_not_converged_seconds",
      help: "Time since this node was last in sync with a neighbour; 0 without neighbours.",
      value: unsyncedForMs(context) / 1_000,
    },
  ];
}
