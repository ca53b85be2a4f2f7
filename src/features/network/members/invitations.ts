/** Routes of invitations: tickets with which others join, for some time and a number of uses. */
import { type Static, Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { RankName } from "../../../api/schema.ts";
import { defineRoute } from "../../../api/route.ts";
import { CoterieError } from "../../../core/errors.ts";
import { identityFromSeed } from "../../../core/identity.ts";
import { peerIdOf } from "../../../core/ids.ts";
import { limits } from "../../../core/limits.ts";
import { invitationSecretBytes } from "../../../core/network.ts";
import { recoveryInvitation } from "../../../core/recovery-ticket.ts";
import { encodeTicket } from "../../../core/ticket.ts";
import { untrustedInvitation } from "../../../core/untrusted-ticket.ts";
import { usesOf } from "../../../trust/invitation.ts";
import {
  type Invitation,
  originOf,
  rankName,
  ranks,
  signInvitation,
  signRemoval,
} from "../../../trust/statement.ts";
import { hasUntrustedTag } from "../../../trust/untrusted.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { requireIssuer } from "./ranks.ts";
import { grantedTags, parseTags } from "./tags.ts";

export const expiresMsDefault = 24 * 3_600_000;

const InviteQuery = Type.Object(
  {
    uses: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: 10_000,
        description: "machines that can join, 1 by default",
      }),
    ),
    expiresMs: Type.Optional(
      Type.Integer({ minimum: 1_000, description: "time until it expires, a day by default" }),
    ),
    admin: Type.Optional(Type.Boolean({ description: "makes those who join admins" })),
    untrusted: Type.Optional(
      Type.Boolean({ description: "those who join relay and store, but cannot write; permanent" }),
    ),
    tag: Type.Optional(
      Type.Array(Type.String({ description: "NAME=VALUE" }), {
        maxItems: limits.tagsMax,
        description: "tags of those who join, for access rules; may be repeated",
      }),
    ),
  },
  { additionalProperties: false },
);
export type InviteQuery = Static<typeof InviteQuery>;

export const InvitationInfo = Type.Object(
  {
    id: Type.String({ description: "its public key, hexadecimal" }),
    rank: RankName,
    tags: Type.Record(Type.String(), Type.String()),
    untrusted: Type.Optional(
      Type.Boolean({ description: "true if those who join are untrusted; otherwise absent" }),
    ),
    uses: Type.Integer({ description: "machines that can join" }),
    used: Type.Integer({ description: "machines that have joined" }),
    expiresAt: Type.Number({ description: "Unix ms" }),
    invitedBy: Type.String({ description: "peer id" }),
  },
  { title: "Invitation" },
);
export type InvitationInfo = Static<typeof InvitationInfo>;

export const Invite = Type.Object(
  {
    ticket: Type.String(),
    network: Type.Object({ id: Type.String(), name: Type.String(), epoch: Type.Integer() }),
    addresses: Type.Array(Type.String()),
    invitation: InvitationInfo,
    publicDht: Type.Optional(
      Type.Boolean({ description: "true if this node uses the public DHT; otherwise absent" }),
    ),
  },
  { title: "Invite" },
);
export type Invite = Static<typeof Invite>;

const RecoveryTicket = Type.Omit(Invite, ["invitation"], { title: "RecoveryTicket" });
type RecoveryTicket = Static<typeof RecoveryTicket>;

export const Invitations = Type.Object(
  { invitations: Type.Array(InvitationInfo) },
  { title: "Invitations" },
);

const RevokeRequest = Type.Object(
  { id: Type.String({ minLength: 4, maxLength: 64, description: "the id or a prefix of it" }) },
  { title: "RevokeRequest", additionalProperties: false },
);

type InvitationContext = Pick<
  FeatureContext,
  "admission" | "clock" | "identity" | "members" | "net" | "network" | "random"
>;

async function invite(context: InvitationContext, query: InviteQuery): Promise<Invite> {
  const { admission, clock, random } = context;
  const { uses = 1, expiresMs = expiresMsDefault, admin = false, untrusted = false } = query;
  if (admin && untrusted)
    throw new CoterieError("BAD_REQUEST", "an untrusted member cannot be an admin");
  const issuer = requireIssuer(context, admin ? ranks.admin : ranks.member);
  const seed = random.bytes(invitationSecretBytes);
  const secret = untrusted ? untrustedInvitation(seed) : seed;
  const ticket = ticketWith(context, secret);
  const tags = grantedTags(parseTags(query.tag ?? []), untrusted);
  const signedAtMs = clock.wallMs();
  const invitation = signInvitation(issuer, {
    subject: identityFromSeed(secret).publicKey,
    rank: admin ? ranks.admin : ranks.member,
    tags,
    uses,
    expiresAtMs: signedAtMs + expiresMs,
    signedAtMs,
  });
  await admission.publish([invitation]);
  return { ...ticket, invitation: describe(context, invitation) };
}

/** Every grant contains the network's nonce, so any member can make this ticket. */
function recoveryTicket(context: InvitationContext): RecoveryTicket {
  const grant = context.admission.roster.proofOf(context.identity.publicKey);
  if (grant === undefined) {
    throw new CoterieError("REFUSED", "this node has not joined the network yet", {
      hint: "run it on a member",
    });
  }
  return ticketWith(context, recoveryInvitation(originOf(grant).nonce));
}

/** Throws `NO_ADDRESS`. */
function ticketWith(
  { net, network }: InvitationContext,
  invitation: Uint8Array,
): Omit<Invite, "invitation"> {
  const addresses = net.ticketAddresses();
  if (addresses.length === 0) {
    throw new CoterieError("NO_ADDRESS", "this node has no address that others could dial", {
      hint: "check network.listen with: coterie config show",
    });
  }
  const { name, epoch } = network;
  return {
    ticket: encodeTicket({ network, invitation, addresses }),
    network: { id: network.id.toHex(), name, epoch },
    addresses,
    ...(net.publicDht && { publicDht: true }),
  };
}

function describe({ admission }: InvitationContext, invitation: Invitation): InvitationInfo {
  const { subject, rank, tags, uses, expiresAtMs, issuer } = invitation;
  return {
    id: subject.toHex(),
    rank: rankName(rank),
    tags,
    ...(hasUntrustedTag(tags) && { untrusted: true }),
    uses,
    used: usesOf(admission.roster, subject),
    expiresAt: expiresAtMs,
    invitedBy: peerIdOf(issuer),
  };
}

/** Those that can still be used. */
function openInvitations(context: InvitationContext): InvitationInfo[] {
  const nowMs = context.clock.wallMs();
  return [...context.admission.roster.standings.invitations.values()]
    .filter(({ expiresAtMs }) => expiresAtMs > nowMs)
    .map((invitation) => describe(context, invitation))
    .filter(({ uses, used }) => used < uses)
    .toSorted((a, b) => a.expiresAt - b.expiresAt);
}

async function revoke(context: InvitationContext, id: string): Promise<InvitationInfo> {
  const { admission, clock } = context;
  const found = openInvitations(context).filter((invitation) => invitation.id.startsWith(id));
  const [info, another] = found;
  if (info === undefined || another !== undefined) {
    const message = another
      ? `${found.length} invitations begin with ${id}`
      : `no invitation ${id}`;
    throw new CoterieError(another ? "CONFLICT" : "NOT_FOUND", message, {
      hint: "list open invitations with: coterie invite ls",
    });
  }
  const invitations = [...admission.roster.standings.invitations.values()];
  const { subject, issuerRank } = invitations.find((one) => one.subject.toHex() === info.id)!;
  const issuer = requireIssuer(context, ranks.member);
  if ("rank" in issuer.proof && issuer.proof.rank < issuerRank) {
    throw new CoterieError("REFUSED", "an owner created this invitation", {
      hint: "only an owner can revoke it",
    });
  }
  await admission.publish([
    signRemoval(issuer, { subject, signedAtMs: clock.wallMs(), keeps: [] }),
  ]);
  return info;
}

export function invitationRoutes(context: InvitationContext) {
  return [
    defineRoute("POST /v1/invite", {
      summary: "Create a ticket with which others can join the network",
      query: InviteQuery,
      response: { as: "json", schema: Invite },
      handle: async ({ query }) => jsonReply(await invite(context, query)),
    }),
    defineRoute("GET /v1/network/recovery-ticket", {
      summary: "Get a ticket with which only the holder of the root key can join, as an owner",
      response: { as: "json", schema: RecoveryTicket },
      handle: () => jsonReply(recoveryTicket(context)),
    }),
    defineRoute("GET /v1/invitations", {
      summary: "List the invitations that can still be used",
      response: { as: "json", schema: Invitations },
      handle: () => jsonReply({ invitations: openInvitations(context) }),
    }),
    defineRoute("POST /v1/invitations/revoke", {
      summary: "Revoke an invitation; machines that joined with it stay members",
      body: { as: "json", schema: RevokeRequest },
      response: { as: "json", schema: InvitationInfo },
      handle: async ({ body }) => jsonReply(await revoke(context, body.value.id)),
    }),
  ];
}
