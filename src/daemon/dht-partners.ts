/** Chooses the members that this node may meet on the public DHT. */
import { equals } from "uint8arrays/equals";
import type { Identity } from "../core/identity.ts";
import { peerIdOf } from "../core/ids.ts";
import type { Clock, PeerId } from "../core/ports.ts";
import { dhtLimits } from "../net/public-dht/limits.ts";
import type { Partners } from "../net/public-dht/pair-keys.ts";
import { usesOf } from "../trust/invitation.ts";
import type { Roster } from "../trust/roster.ts";

type PartnersDeps = Pick<Partners, "ticket"> & {
  readonly identity: Identity;
  readonly roster: Roster;
  readonly clock: Pick<Clock, "wallMs">;
};

export function dhtPartners({ identity, roster, clock, ticket }: PartnersDeps): Partners {
  let members: PeerId[] | undefined;
  roster.onChange(() => (members = undefined));
  return {
    ticket,
    members: () => (members ??= nearestMembers(identity.peer, membersOf(roster))),
    // The roster does not say which members a ticket names, but every ticket names its issuer.
    invitations: () =>
      [...roster.standings.invitations.values()]
        .filter(({ expiresAtMs }) => expiresAtMs > clock.wallMs())
        .filter(({ issuer }) => equals(issuer, identity.publicKey))
        .filter(({ subject, uses }) => usesOf(roster, subject) < uses)
        .toSorted((a, b) => b.signedAtMs - a.signedAtMs)
        .slice(0, dhtLimits.invitationsMax)
        .map(({ subject }) => subject),
  };
}

function membersOf({ standings }: Roster): PeerId[] {
  return [...standings.byKey.values()].flatMap((standing) =>
    standing.kind === "member" ? peerIdOf(standing.grant.subject) : [],
  );
}

/** The choice is mutual, so a node calls only members that have left a note for it. */
export function nearestMembers(self: PeerId, members: readonly PeerId[]): PeerId[] {
  const sorted = members.toSorted();
  const ring = [...sorted.filter((peer) => peer > self), ...sorted.filter((peer) => peer < self)];
  const count = dhtLimits.partnersPerSide;
  return [...new Set([...ring.slice(0, count), ...ring.slice(-count)])];
}
