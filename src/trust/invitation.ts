/**
 * Invitations: a ticket contains a secret key, and the network knows its public key with the rank, the number of uses and the
 * expiry. A newcomer signs its own key with the secret key; an admin answers with a grant.
 */
import { equals } from "uint8arrays/equals";
import { badFormat, BinaryReader, BinaryWriter, bytesKey, concatBytes } from "../core/codec.ts";
import { domainTag, type Identity, identityFromSeed, verifySignature } from "../core/identity.ts";
import { authorBytes, peerIdOf } from "../core/ids.ts";
import { invariant } from "../core/invariant.ts";
import type { Roster } from "./roster.ts";
import {
  type Grant,
  type Issuer,
  type Rank,
  ranks,
  signGrant,
  type Statement,
} from "./statement.ts";
import { hasUntrustedTag, withUntrustedTag } from "./untrusted.ts";

const requestTag = domainTag("coterie/join");
const signatureBytes = 64;

/** Why somebody is not admitted. `asked`: the request was passed on to the admins. */
export type RefusalReason =
  | "stranger"
  | "removed"
  | "waiting"
  | "asked"
  | "revoked"
  | "unknown"
  | "expired"
  | "usedUp";

export type JoinRequest = {
  /** Public key of the invitation, 32 bytes. */
  readonly invitation: Uint8Array;
  /** By the invitation's secret key, of the network id and the newcomer's key. */
  readonly signature: Uint8Array;
};

function requestMessage(network: Uint8Array, subject: Uint8Array): Uint8Array {
  return concatBytes(requestTag, network, subject);
}

/** `secret` is the seed (32 bytes) from the ticket. */
export function signJoinRequest(
  secret: Uint8Array,
  network: Uint8Array,
  { publicKey }: Pick<Identity, "publicKey">,
): JoinRequest {
  const key = identityFromSeed(secret);
  return { invitation: key.publicKey, signature: key.sign(requestMessage(network, publicKey)) };
}

export function encodeJoinRequest({ invitation, signature }: JoinRequest): Uint8Array {
  return new BinaryWriter().bytes(invitation).bytes(signature).finish();
}

/** Does not verify the signature. Throws `BAD_FORMAT`. */
export function readJoinRequest(bytes: Uint8Array): JoinRequest {
  const reader = new BinaryReader(bytes);
  const invitation = reader.bytes(authorBytes).slice();
  const signature = reader.bytes(signatureBytes).slice();
  reader.end();
  return { invitation, signature };
}

/** Throws `BAD_FORMAT`, also for a wrong signature. `subject` is the newcomer's key. */
export function decodeJoinRequest(
  bytes: Uint8Array,
  network: Uint8Array,
  subject: Uint8Array,
): JoinRequest {
  const { invitation, signature } = readJoinRequest(bytes);
  if (!verifySignature(invitation, requestMessage(network, subject), signature)) {
    badFormat("a request to join with a wrong signature");
  }
  return { invitation, signature };
}

/** Returns the number of keys that joined with an invitation. */
export function usesOf(roster: Roster, invitation: Uint8Array): number {
  return roster.invitedWith(invitation).size;
}

/**
 * Answers a request with a grant, or says why not. Returns `asked` if this issuer cannot grant the rank of the invitation, or
 * if there is no issuer: another member has to answer. `pending` has the grants that were signed and are not in the roster yet.
 */
export function answerJoinRequest(
  roster: Roster,
  issuer: Issuer | undefined,
  { invitation }: Pick<JoinRequest, "invitation">,
  at: { readonly subject: Uint8Array; readonly nowMs: number },
  pending: readonly Grant[] = [],
): Grant | RefusalReason {
  const { byKey, invitations } = roster.standings;
  if (byKey.get(bytesKey(at.subject))?.kind === "removed") return "removed";
  const terms = invitations.get(bytesKey(invitation));
  if (terms === undefined) return isRevoked(roster, invitation) ? "revoked" : "unknown";
  if (at.nowMs > terms.expiresAtMs) return "expired";
  const unrecorded = [...usersAmong(pending, invitation), bytesKey(at.subject)];
  if (new Set([...roster.invitedWith(invitation), ...unrecorded]).size > terms.uses)
    return "usedUp";
  if (issuer === undefined || !canGrant(issuer, terms.rank)) return "asked";
  const recounted = new Set([...usersAmong(roster.statements, invitation), ...unrecorded]);
  invariant(recounted.size <= terms.uses, "an invitation admits no more keys than it allows");
  // An untrusted member whose grant became void gains nothing from a ticket for a trusted one.
  const isMisplaced = roster.isUntrusted(peerIdOf(at.subject)) && !hasUntrustedTag(terms.tags);
  const { rank, tags } = isMisplaced ? { rank: ranks.member, tags: withUntrustedTag({}) } : terms;
  return signGrant(issuer, { subject: at.subject, rank, tags, invitation, signedAtMs: at.nowMs });
}

/** As `Roster.invitedWith`, without an index. */
function usersAmong(statements: Iterable<Statement>, invitation: Uint8Array): Set<string> {
  const users = new Set<string>();
  for (const one of statements) {
    const used = one.kind === "grant" ? one.invitation : undefined;
    if (used !== undefined && equals(used, invitation)) users.add(bytesKey(one.subject));
  }
  return users;
}

function isRevoked(roster: Roster, invitation: Uint8Array): boolean {
  // an invitation that is known and not in force went with its issuer
  return roster.about(invitation).some(({ kind }) => kind !== "grant");
}

function canGrant({ proof }: Issuer, rank: Rank): boolean {
  return "rank" in proof && proof.rank > rank;
}
