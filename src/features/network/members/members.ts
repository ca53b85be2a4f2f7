/** Lists, watches and hides members, in the form in which the API shows them. */
import { BoundedQueue } from "../../../core/bounded-queue.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import type { MemberView } from "../../../membership/members.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { comparedText } from "./compared-text.ts";
import { MemberReturns } from "./returns.ts";
import type { Member, MemberNames } from "./routes.ts";

type MembersContext = Pick<FeatureContext, "admission" | "members" | "clock" | "net">;

export function listMembers(context: MembersContext): Member[] {
  const { admission, members, clock } = context;
  const toMember = memberReader(context);
  const listed = members.list(clock.wallMs()).map(toMember);
  const known = new Set(listed.map(({ peerId }) => peerId));
  const waiting = [...admission.waiting.keys()].filter((peer) => !known.has(peer));
  return [...listed, ...waiting.map(waitingMember)];
}

export function listMemberNames({ admission, members }: MembersContext): MemberNames {
  const named = members.all().flatMap((peerId) => {
    const name = members.name(peerId);
    const standing = admission.roster.standingOf(peerId);
    return name && standing ? { peerId, name, removed: standing.kind === "removed" } : [];
  });
  return { members: named };
}

/** One that nothing is known about except that it tried to connect with a void grant. */
function waitingMember(peerId: PeerId): Member {
  return {
    peerId,
    name: "",
    version: "",
    protocol: null,
    status: "failed",
    tags: {},
    labels: {},
    offlineSince: null,
    lastHeardAt: null,
    connected: false,
    rttMs: null,
    self: false,
    rank: null,
    fork: null,
  };
}

function memberReader({ admission, net }: MembersContext): (member: MemberView) => Member {
  const rtts = new Map(net.peers().map(({ peerId, rttMs }) => [peerId, rttMs]));
  return ({
    peer,
    offlineSince,
    lastHeardAt,
    fork,
    rank,
    offline: _offline,
    labels,
    addresses,
    ...member
  }) => ({
    peerId: peer,
    ...member,
    protocol: net.protocolVersion(peer) ?? null,
    tags: admission.roster.tagsOf(peer),
    labels: labels ?? {},
    ...(addresses && { addresses: [...addresses] }),
    offlineSince: offlineSince ?? null,
    lastHeardAt: lastHeardAt ?? null,
    rttMs: rtts.get(peer) ?? null,
    rank: rank ?? null,
    ...(admission.roster.isUntrusted(peer) && { untrusted: true }),
    fork: fork ?? null,
  });
}

/**
 * Yields the members that match, then each one that changes or no longer matches. Of several changes in quick succession only the latest
 * is seen. The last line of a member has the tags and labels with which it matched.
 */
export async function* watchMembers(
  context: MembersContext & Pick<FeatureContext, "node">,
  signal: AbortSignal,
  isIncluded: (member: Member) => boolean = () => true,
): AsyncGenerator<Member> {
  const { admission, members, clock } = context;
  const changed = new Set<PeerId>();
  const changes = new BoundedQueue<true>(1);
  const onChange = (peers: readonly PeerId[]): void => {
    for (const peer of peers) changed.add(peer);
    changes.put(true);
  };
  const stop = members.onChange(onChange);
  const returns = new MemberReturns(context, onChange);
  const away = new Set<PeerId>();
  const sent = new Map<PeerId, Member>();
  function* report(peer: PeerId, member: Member | undefined): Generator<Member> {
    if (members.isDown(peer)) {
      away.add(peer);
      returns.forget(peer);
    } else if (away.has(peer)) {
      if (member !== undefined && returns.isPending(peer)) return;
      away.delete(peer);
    }
    const before = sent.get(peer);
    if (member !== undefined && isIncluded(member)) {
      sent.set(peer, member);
      if (before === undefined || comparedText(before) !== comparedText(member)) yield member;
    } else if (before !== undefined) {
      sent.delete(peer);
      // Readers that do not know `gone` must not take the member for a live one.
      const { tags, labels } = before;
      yield {
        ...(member ?? before),
        tags,
        labels,
        status: "offline",
        connected: false,
        gone: true,
      };
    }
  }
  try {
    for (const member of listMembers(context)) yield* report(member.peerId, member);
    for (;;) {
      await changes.take(signal);
      const peers = [...changed];
      changed.clear();
      const toMember = memberReader(context);
      for (const peer of peers) {
        const found = members.get(peer, clock.wallMs());
        const waiting = admission.waiting.has(peer) ? waitingMember(peer) : undefined;
        yield* report(peer, found === undefined ? waiting : toMember(found));
      }
    }
  } finally {
    stop();
    returns.stop();
  }
}

/**
 * Hides a member, given by name or peer id, on this node until it is alive again. Throws `NOT_FOUND`, or `CONFLICT` for
 * one that is alive or suspect and for a name that several members have.
 */
export function forgetMember(
  context: MembersContext & Pick<FeatureContext, "membership">,
  nameOrId: string,
): Member {
  const all = new Map(listMembers(context).map((member) => [member.peerId, member]));
  const isGone = (peer: PeerId): boolean => /^(?:failed|offline)$/.test(all.get(peer)!.status);
  const isAmong = (peer: PeerId): boolean => all.has(peer);
  const member = all.get(context.members.find(nameOrId, { isAmong, isPreferred: isGone }))!;
  if (member.status === "alive" || member.status === "suspect") {
    throw new CoterieError("CONFLICT", `that member is ${member.status}`, {
      hint: "only members that have failed or are offline can be forgotten",
    });
  }
  context.membership.hide(member.peerId);
  return member;
}
