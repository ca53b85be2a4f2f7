/**
 * Chooses a node's neighbours, without I/O.
 *
 * 1. A small group is a full mesh.
 * 2. In a larger one, a node keeps the live members before and after it in key order. Probe partners alone form separate cliques;
 *    this ring joins them, and mostly consists of links that exist anyway.
 * 3. It also dials the absent members that directly follow it. After a partition, each side thus looks for the other, whichever links
 *    were lost.
 * 4. A few *random links*, which nothing else requires, keep paths short and hold the network together when many members vanish.
 * 5. Surplus links close, the newest first, if both ends can spare them. A crowded node *refers* the peer instead: the peer finds
 *    another neighbour, and then closes the link.
 * 6. A sparse node keeps the ring whatever the group's size, and counts all random links as surplus.
 */
import type { PeerId, Random } from "../../core/ports.ts";
import { randomSample } from "../../core/random-sample.ts";
import { netLimits } from "../limits.ts";
import type { MemberRing } from "./member-ring.ts";

export type Link = {
  readonly peer: PeerId;
  /** Named by `keptMembers` or `Net.keepConnected`, or a relay of this node. */
  readonly isKept: boolean;
  /** Closing it now would interrupt something. */
  readonly isBusy: boolean;
  /** It was opened or used a moment ago. */
  readonly isRecent: boolean;
  /** The peer has asked this node to find another neighbour. */
  readonly isReferred: boolean;
  /** False for a while after a refusal. */
  readonly mayAsk: boolean;
};

export type Group = {
  readonly self: PeerId;
  readonly members: MemberRing;
  /** The setting; 0 is automatic. */
  readonly connectionsWanted: number;
  readonly connectionsMax: number;
  /** The setting `network.sparse`, with which `connectionsWanted` is not 0. */
  readonly isSparse?: boolean;
};

export type PartRequest = { readonly peer: PeerId; readonly isReferral: boolean };

/** The members to stay connected to, or to keep dialling. */
export function keptMembers(group: Group): PeerId[] {
  const { self, members, connectionsWanted, isSparse } = group;
  const size = members.live.length + members.absent.length;
  if (connectionsWanted > 0 && !isSparse && isSmall(size)) return [];
  const live = isMeshed(group) ? members.live : members.around(self);
  const absent = members.absentAfter(self, netLimits.absentSuccessorsMax);
  return [...live, ...absent].filter((peer) => peer !== self);
}

/** Random live members for the links that are missing. */
export function membersToDial(group: Group, links: readonly Link[], random: Random): PeerId[] {
  if (isMeshed(group)) return [];
  const { live } = group.members;
  const count = Math.min(-spareLinks(group, links), netLimits.randomDialsAtOnceMax);
  const taken = new Set([group.self, ...links.map(({ peer }) => peer)]);
  const chosen: PeerId[] = [];
  while (chosen.length < count) {
    const from = Math.floor(random.float() * live.length);
    const peer =
      live.find((each, index) => index >= from && !taken.has(each)) ??
      live.find((each) => !taken.has(each));
    if (peer === undefined) break;
    taken.add(peer);
    chosen.push(peer);
  }
  return chosen;
}

/**
 * Random absent members to try now and then, since a predecessor may not know their addresses, or have only dead successors. A small
 * part that is cut off tries more.
 */
export function membersToExplore({ members }: Group, random: Random): PeerId[] {
  const { live, absent } = members;
  if (isSmall(live.length + absent.length)) return []; // discovery dials them all
  const count = Math.min(Math.ceil(absent.length / live.length), netLimits.randomDialsAtOnceMax);
  return randomSample(absent, count, random);
}

/** The peers to ask to close their links. `links` has the oldest first. */
export function partRequests(group: Group, links: readonly Link[]): PartRequest[] {
  const overflow = links.length - roomyLinksMax(group);
  if (overflow <= 0 && !group.isSparse && isSmall(group.members.live.length)) return [];
  const idle = links.filter(
    (link) => !link.isKept && !link.isBusy && (overflow > 0 || !link.isRecent),
  );
  const random = idle.filter((link) => !link.isReferred);
  const surplus = group.isSparse
    ? Math.min(random.length, links.length - group.connectionsWanted)
    : Math.min(
        random.length - netLimits.randomLinksMax,
        links.length - 2 * group.connectionsWanted,
      );
  const isReferral = overflow > 0 || surplus > netLimits.surplusLinksMax;
  const newest = random.filter((link) => link.mayAsk).toReversed();
  const replaced = idle.filter((link) => link.isReferred && link.mayAsk);
  return [
    ...newest.slice(0, Math.max(0, surplus, overflow)).map(({ peer }) => ({ peer, isReferral })),
    ...(spareLinks(group, links) < 0 ? [] : replaced).map(({ peer }) => ({
      peer,
      isReferral: false,
    })),
  ];
}

/** Whether this node can do without a link that the peer wants to close. */
export function agreesToPart(group: Group, links: readonly Link[], peer: PeerId): boolean {
  const link = links.find((each) => each.peer === peer);
  if (link === undefined || link.isKept || link.isBusy) return false;
  const others = links.filter((each) => each !== link);
  return others.length > 0 && spareLinks(group, others) >= 0;
}

/** True for an absent member of a larger group, where other links have replaced the one to it. */
export function isReplaced(members: MemberRing, peer: PeerId): boolean {
  return (
    !isSmall(members.live.length + members.absent.length) && members.presenceOf(peer) === "absent"
  );
}

export function isSmall(members: number): boolean {
  return members <= netLimits.meshMembersMax;
}

function isMeshed(group: Group): boolean {
  const { length } = group.members.live;
  return group.connectionsWanted === 0 && isSmall(length) && length - 1 <= roomyLinksMax(group);
}

/** With more links than this, a node makes room for others. */
function roomyLinksMax({ connectionsWanted, connectionsMax }: Group): number {
  return Math.max(connectionsWanted, Math.ceil(connectionsMax * netLimits.connectionsRoomyShare));
}

/** Negative if links are missing. */
function spareLinks(group: Group, links: readonly Link[]): number {
  const staying = links.filter((link) => link.isKept || !link.isReferred);
  if (group.connectionsWanted > 0) return staying.length - group.connectionsWanted;
  const random = staying.filter((link) => !link.isKept);
  return Math.max(random.length - netLimits.randomLinksMin, staying.length - roomyLinksMax(group));
}
