/**
 * Decides who belongs to a network: a pure function of all statements, whatever order they arrived in.
 *
 * It works from the root key down. A key holds a rank if a statement in force grants it and none in force removes the key.
 * A statement is in force if its issuer holds the rank with which it signed, or if the removals of the issuer keep it. A grant
 * for which an invitation was used also needs that of the invitation. Only statements by higher ranks decide about a rank, so
 * there are no cycles.
 */
import { bytesKey } from "../core/codec.ts";
import {
  type Grant,
  type Invitation,
  type Rank,
  ranks,
  type Removal,
  type Statement,
} from "./statement.ts";
import { hasUntrustedTag } from "./untrusted.ts";

/** What a key is in the network. */
export type Standing =
  | {
      readonly kind: "member";
      readonly rank: Rank;
      readonly grant: Grant;
      /** @internal Set if a grant in force for this rank has the untrusted tag, even if a later one lacks it. */
      readonly isUntrusted?: true;
    }
  | { readonly kind: "removed"; readonly removal: Removal }
  /** Its grants are void because of what happened to their issuers; an admin can grant it membership again. */
  | { readonly kind: "waiting"; readonly grant: Grant };

export type Standings = {
  /** Those in force, by the public key of their subject. */
  readonly removals: ReadonlyMap<string, readonly Removal[]>;
  /** By public key, as `bytesKey` has it. */
  readonly byKey: ReadonlyMap<string, Standing>;
  /** In force and not revoked, by public key. */
  readonly invitations: ReadonlyMap<string, Invitation>;
};

const lowerRanks = [ranks.owner, ranks.admin, ranks.member] as const;

export function evaluate(statements: Iterable<Statement>): Standings {
  const byIssuerRank = new Map<Rank, Statement[]>();
  const grants: Grant[] = [];
  const invitationsByKey = new Map<string, Invitation[]>();
  for (const statement of statements) {
    if (statement.kind === "grant") grants.push(statement);
    if (statement.kind === "invitation") {
      addTo(invitationsByKey, bytesKey(statement.subject), statement);
    }
    addTo(byIssuerRank, statement.issuerRank, statement);
  }
  const inForce = new Set<Statement>(byIssuerRank.get(ranks.root));
  const byKey = new Map<string, Standing>();
  let removals = effectiveRemovals(inForce);
  let wholeRemovals = joinParts(removals);
  const isKept = ({ hash }: Statement, issuer: Uint8Array): boolean =>
    wholeRemovals
      .get(bytesKey(issuer))
      ?.every((parts) => parts.some((part) => keeps(part, hash))) === true;
  /** A grant by which somebody else admitted a key with an invitation depends on that invitation, too. */
  const isInvited = (grant: Grant): boolean => {
    const used = grant.invitation && invitationsByKey.get(bytesKey(grant.invitation));
    return used === undefined || used.some((one) => inForce.has(one) || isKept(grant, one.issuer));
  };
  for (const rank of lowerRanks) {
    for (const statement of inForce) {
      if (statement.kind !== "grant" || statement.rank !== rank) continue;
      const subject = bytesKey(statement.subject);
      if (removals.has(subject) || !isInvited(statement)) continue;
      const known = byKey.get(subject);
      const member = known?.kind === "member" ? known : undefined;
      if (member !== undefined && member.rank > rank) continue;
      const grant = member && isLater(member.grant, statement) ? member.grant : statement;
      const isUntrusted = member?.isUntrusted === true || hasUntrustedTag(statement.tags);
      byKey.set(subject, { kind: "member", rank, grant, ...(isUntrusted && { isUntrusted }) });
    }
    for (const statement of byIssuerRank.get(rank) ?? []) {
      const { issuer } = statement;
      if (byKey.has(bytesKey(issuer)) || isKept(statement, issuer)) inForce.add(statement);
    }
    removals = effectiveRemovals(inForce);
    wholeRemovals = joinParts(removals);
  }
  const granted = new Set(grants.map(({ subject }) => bytesKey(subject)));
  for (const [subject, list] of removals) {
    // their grants may be unknown here: a void grant is not published
    const isInvitation = invitationsByKey.has(subject) && !granted.has(subject);
    if (byKey.has(subject) || isInvitation) continue;
    const [removal] = list.toSorted((a, b) => (isLater(a, b) ? -1 : 1));
    byKey.set(subject, { kind: "removed", removal: removal! });
  }
  for (const grant of grants) {
    const subject = bytesKey(grant.subject);
    const known = byKey.get(subject);
    if (known === undefined || (known.kind === "waiting" && isLater(grant, known.grant))) {
      byKey.set(subject, { kind: "waiting", grant });
    }
  }
  return { byKey, removals, invitations: invitationsOf(inForce, removals) };
}

/** An invitation is revoked by a removal of its key by the same rank or a higher one. */
function invitationsOf(
  inForce: Iterable<Statement>,
  removals: ReadonlyMap<string, readonly Removal[]>,
): Map<string, Invitation> {
  const invitations = new Map<string, Invitation>();
  for (const statement of inForce) {
    if (statement.kind !== "invitation") continue;
    const key = bytesKey(statement.subject);
    const revoking = removals.get(key) ?? [];
    if (revoking.some(({ issuerRank }) => issuerRank >= statement.issuerRank)) continue;
    invitations.set(key, statement);
  }
  return invitations;
}

/** Removals in force by subject, without those that a grant overrides. */
function effectiveRemovals(inForce: Iterable<Statement>): Map<string, Removal[]> {
  const overriding = new Map<string, Grant[]>();
  for (const statement of inForce) {
    if (statement.kind !== "grant") continue;
    for (const hash of statement.overrides) {
      addTo(overriding, bytesKey(hash), statement);
    }
  }
  const removals = new Map<string, Removal[]>();
  for (const statement of inForce) {
    if (statement.kind !== "removal") continue;
    const grants = overriding.get(bytesKey(statement.hash)) ?? [];
    if (grants.some((grant) => canOverride(grant, statement))) continue;
    addTo(removals, bytesKey(statement.subject), statement);
  }
  return removals;
}

/** The issuer of a removal can take it back, and so can a higher rank. */
function canOverride(
  grant: Pick<Grant, "issuer" | "issuerRank" | "subject">,
  removal: Removal,
): boolean {
  if (bytesKey(grant.subject) !== bytesKey(removal.subject)) return false;
  if (grant.issuerRank > removal.issuerRank) return true;
  const isSameIssuer = bytesKey(grant.issuer) === bytesKey(removal.issuer);
  return isSameIssuer && grant.issuerRank === removal.issuerRank;
}

/** Removals of a key that were signed at one time by one issuer are parts of one, which has a long list. */
function joinParts(removals: ReadonlyMap<string, readonly Removal[]>): Map<string, Removal[][]> {
  const joined = new Map<string, Removal[][]>();
  for (const [subject, list] of removals) {
    const whole = Map.groupBy(list, (one) => `${one.signedAtMs} ${bytesKey(one.issuer)}`);
    joined.set(subject, [...whole.values()]);
  }
  return joined;
}

/** The removal of an admin can list every member, and is evaluated again with each of them. */
const keptHashes = new WeakMap<Removal, ReadonlySet<string>>();

function keeps(removal: Removal, hash: Uint8Array): boolean {
  return keptHashes
    .getOrInsertComputed(removal, () => new Set(removal.keeps.map(bytesKey)))
    .has(bytesKey(hash));
}

/** The latest signing time counts, then the smaller hash. */
function isLater(a: Statement, b: Statement): boolean {
  if (a.signedAtMs !== b.signedAtMs) return a.signedAtMs > b.signedAtMs;
  return bytesKey(a.hash) < bytesKey(b.hash);
}

function addTo<K, V>(lists: Map<K, V[]>, name: K, value: V): void {
  lists.getOrInsert(name, []).push(value);
}
