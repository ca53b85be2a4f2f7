/** Routes with which admins and owners remove, promote, tag and readmit members. */
import { type Static, Type } from "typebox";
import { mentionsOf } from "./succession.ts";
import { Mention } from "../../framework/succession.ts";
import { jsonReply } from "../../../api/reply.ts";
import { MatchQuery, requireMatch } from "../../../api/precondition.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import { RankName } from "../../../api/schema.ts";
import { defineRoute, type Reply } from "../../../api/route.ts";
import { bytesKey } from "../../../core/codec.ts";
import { CoterieError } from "../../../core/errors.ts";
import { isPeerId, peerIdOf, publicKeyOf, systemNamespaces } from "../../../core/ids.ts";
import { limits } from "../../../core/limits.ts";
import type { Tags } from "../../../core/tags.ts";
import type { PeerId } from "../../../core/ports.ts";
import { timestampAt } from "../../../state/hybrid-clock.ts";
import { keysWrittenSince } from "../../../state/storage/recent-writes.ts";
import {
  type Grant,
  type Issuer,
  type Rank,
  rankName,
  ranks,
  type Removal,
  signGrant,
  signRemoval,
  type Statement,
} from "../../../trust/statement.ts";
import { hasUntrustedTag } from "../../../trust/untrusted.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { type AccessChange, accessLosses } from "../../safety/losses/access-losses.ts";
import type { LossContext } from "../../safety/losses/holder-losses.ts";
import { Losses, lossesField } from "../../safety/losses/loss-schema.ts";
import { keeperAccessRefusal } from "../../framework/namespace-errors.ts";
import { refusesRootKey, rootIssuer, RootKeyText } from "./recovery.ts";
import { rootKeyElsewhere } from "./root-key-refusal.ts";
import { memberArgument } from "../../../cli/member-argument.ts";
import { grantedTags, memberEtag, parseTags } from "./tags.ts";

type RanksContext = Pick<
  FeatureContext,
  "admission" | "clock" | "identity" | "members" | "node" | "state"
>;

const writtenMax = 20;
const dayMs = 86_400_000;

const MemberName = Type.String({ minLength: 1, maxLength: 256, description: "peer id or name" });

const RemoveRequest = Type.Object(
  {
    member: MemberName,
    rootKey: Type.Optional(RootKeyText),
    void: Type.Optional(
      Type.Boolean({
        description:
          "for an admin whose key may be compromised: also voids its grants and invitations, so that the members it admitted have to be readmitted; those that it removed stay removed",
      }),
    ),
  },
  { title: "RemoveRequest", additionalProperties: false },
);

const MemberRequest = Type.Object(
  { member: MemberName },
  { title: "MemberRequest", additionalProperties: false },
);

const ReadmitRequest = Type.Object(
  { member: MemberName, rootKey: Type.Optional(RootKeyText) },
  { title: "ReadmitRequest", additionalProperties: false },
);

const TagRequest = Type.Object(
  {
    member: MemberName,
    tags: Type.Array(Type.String({ description: "NAME=VALUE" }), { maxItems: limits.tagsMax }),
  },
  { title: "TagRequest", additionalProperties: false },
);

const LossesRequest = Type.Object(
  { ...RemoveRequest.properties, tags: Type.Optional(TagRequest.properties.tags) },
  { title: "MemberLossesRequest", additionalProperties: false },
);

export const RankChange = Type.Object(
  {
    peerId: Type.String(),
    name: Type.String(),
    rank: Type.Union([RankName, Type.Null()], {
      description: "null if it is no longer a member",
    }),
    untrusted: Type.Optional(
      Type.Boolean({ description: "true if it was invited as untrusted; otherwise absent" }),
    ),
    tags: Type.Record(Type.String(), Type.String()),
    admitted: Type.Array(Type.String(), {
      description: "names or peer ids of members that the removed one had admitted, and that stay",
    }),
    waiting: Type.Array(Type.String(), {
      description: "names or peer ids of members whose grants became void; they can be readmitted",
    }),
    removed: Type.Array(Type.String(), {
      description: "names or peer ids of members that the removed one had removed; they stay so",
    }),
    offline: Type.Array(Type.String(), {
      description: "names or peer ids of members that learn of it when they connect",
    }),
    wasAdmin: Type.Boolean({ description: "true if a removed member could admit others" }),
    written: Type.Array(Type.String(), {
      description: `what a removed member wrote since it was last heard from, or in the last day: NAMESPACE/KEY, ${writtenMax} at most`,
    }),
    mentions: Type.Optional(
      Type.Array(Mention, {
        description: "after a removal: what names the member, as far as this node can see",
      }),
    ),
    ...lossesField,
  },
  { title: "RankChange" },
);
export type RankChange = Static<typeof RankChange>;

/** Returns what this node needs to sign. Throws `REFUSED` if it cannot grant, or take, the rank. */
export function requireIssuer(
  { admission, identity }: Pick<RanksContext, "admission" | "identity">,
  rank: Rank,
  member = "NAME",
): Issuer {
  const issuer = admission.roster.issuer(identity);
  const own = issuer !== undefined && "rank" in issuer.proof ? issuer.proof.rank : ranks.member;
  if (issuer !== undefined && own > rank) return issuer;
  const needed =
    rank === ranks.member
      ? "an admin or owner"
      : rank === ranks.admin
        ? "an owner"
        : "the root key";
  throw new CoterieError("REFUSED", `this needs ${needed}; this node is ${article(own)}`, {
    hint:
      rank === ranks.owner
        ? `to remove an owner, run: coterie members remove ${member} --root-key; to become one: coterie network recover`
        : "run it on such a machine; coterie members shows the ranks",
  });
}

/** The root key signs for every rank. Without it, throws as `requireIssuer`. */
function issuerOf(
  context: RanksContext,
  peer: PeerId,
  rank: Rank,
  rootKey: string | undefined,
): Issuer {
  const { admission, identity } = context;
  if (rootKey !== undefined)
    return rootIssuer(admission.roster.proofOf(identity.publicKey), rootKey);
  if (rank === ranks.owner && refusesRootKey(context)) {
    const message = "this needs the root key, which must not be entered on this node";
    throw new CoterieError("REFUSED", message, { hint: rootKeyElsewhere });
  }
  return requireIssuer(context, rank, memberArgument(context.members.label(peer), peer));
}

function article(rank: Rank): string {
  return rank === ranks.member ? "a member" : `an ${rankName(rank)}`;
}

/**
 * Finds a member, also one that was removed; of several with a name, those that are members, or else those that are not. The end
 * of a peer id is enough, as tables show it. Throws `NOT_FOUND` or `CONFLICT`.
 */
export function findPeer(
  { members, admission }: Pick<FeatureContext, "members" | "admission">,
  nameOrId: string,
  preferred: "members" | "others" = "members",
): PeerId {
  const { roster } = admission;
  const isKnown = (peer: PeerId): boolean =>
    roster.standingOf(peer) !== undefined || admission.waiting.has(peer);
  if (isPeerId(nameOrId) && isKnown(nameOrId)) return nameOrId;
  const isPreferred = (peer: PeerId): boolean =>
    roster.isMember(peer) === (preferred === "members");
  return members.find(nameOrId, { isAmong: isKnown, isPreferred });
}

/** Signs a removal without publishing it. */
function planRemoval(
  context: RanksContext,
  { member, rootKey, void: isVoid = false }: Static<typeof RemoveRequest>,
): AccessChange & { peer: PeerId; signed: Statement[]; statements: Removal[] } {
  const { admission, clock, identity } = context;
  const { roster } = admission;
  const peer = findPeer(context, member);
  const standing = roster.standingOf(peer);
  if (standing?.kind === "removed" && !isVoid) {
    throw new CoterieError("CONFLICT", `${nameOf(context, peer)} was already removed`);
  }
  if (peer === identity.peer) {
    throw new CoterieError("REFUSED", "a node cannot remove itself", {
      hint: "run: coterie leave",
    });
  }
  const rank = standing?.kind === "member" ? standing.rank : ranks.member;
  const issuer = issuerOf(context, peer, rank, rootKey);
  const subject = publicKeyOf(peer);
  const signed = grantsThrough(context, peer);
  const kept = isVoid ? signed.filter(({ kind }) => kind === "removal") : signed;
  const keeps = kept.map(({ hash }) => hash);
  const removals: Removal[] = [];
  const signedAtMs = clock.wallMs();
  do {
    const part = keeps.splice(0, limits.removalKeepsMax);
    removals.push(signRemoval(issuer, { subject, signedAtMs, keeps: part }));
  } while (keeps.length > 0);
  return { peer, signed, statements: removals, adoptedFrom: isVoid ? undefined : peer };
}

export async function removeMember(
  context: RanksContext,
  request: Static<typeof RemoveRequest>,
): Promise<RankChange> {
  const { admission } = context;
  const { roster } = admission;
  const { peer, signed, statements, adoptedFrom } = planRemoval(context, request);
  const membersBefore = admittedBy(context, peer);
  const written = writtenLately(context, peer);
  await context.node.scopes.adoptFrom(peer, adoptedFrom === undefined ? "settings" : "all");
  await admission.publish(statements);
  const stay = membersBefore.filter((other) => roster.isMember(other));
  return {
    ...describe(context, peer),
    wasAdmin: [...roster.statements].some(({ issuer: by }) => peerIdOf(by) === peer),
    admitted: stay.map((other) => nameOf(context, other)),
    waiting: membersBefore
      .filter((other) => !stay.includes(other))
      .map((other) => nameOf(context, other)),
    removed: removedAmong(context, signed).map((other) => nameOf(context, other)),
    written,
  };
}

/** Does not list what nodes write about themselves. */
function writtenLately({ clock, members, state }: RanksContext, peer: PeerId): string[] {
  const nowMs = clock.wallMs();
  const sinceMs = Math.min(members.get(peer, nowMs)?.lastHeardAt ?? nowMs, nowMs - dayMs);
  const keys = keysWrittenSince(state.signed, publicKeyOf(peer), timestampAt(sinceMs), writtenMax);
  const names = keys
    .filter(({ namespace }) => !systemNamespaces.includes(namespace))
    .map(({ namespace, key }) => `${namespace}/${key}`);
  return [...new Set(names)];
}

/** Members that are not here to hear of a change. */
function offlineMembers(context: RanksContext): string[] {
  const { clock, members } = context;
  return members
    .list(clock.wallMs())
    .filter(({ status, rank }) => rank !== undefined && status !== "alive")
    .map(({ peer }) => nameOf(context, peer));
}

/** What a member has signed and that should outlast it: all but its invitations, and the grants of those who used them. */
function grantsThrough({ admission }: RanksContext, peer: PeerId): (Grant | Removal)[] {
  const statements = [...admission.roster.statements];
  const invitations = new Set(
    statements.flatMap((one) =>
      one.kind === "invitation" && peerIdOf(one.issuer) === peer ? [bytesKey(one.subject)] : [],
    ),
  );
  return statements.flatMap((one) => {
    if (one.kind === "invitation") return [];
    const isInvited =
      one.kind === "grant" && one.invitation && invitations.has(bytesKey(one.invitation));
    return isInvited || peerIdOf(one.issuer) === peer ? [one] : [];
  });
}

function admittedBy(context: RanksContext, peer: PeerId): PeerId[] {
  const { roster } = context.admission;
  const subjects = grantsThrough(context, peer).flatMap((one) => {
    const admitted = peerIdOf(one.subject);
    return one.kind === "grant" && roster.isMember(admitted) ? [admitted] : [];
  });
  return [...new Set(subjects)];
}

/** Machines that one of these statements removed and that are still out. */
function removedAmong({ admission }: RanksContext, signed: readonly Statement[]): PeerId[] {
  const removed = signed.flatMap(({ kind, subject }) => {
    const peer = peerIdOf(subject);
    const isOut = admission.roster.standingOf(peer)?.kind === "removed";
    return kind === "removal" && isOut ? [peer] : [];
  });
  return [...new Set(removed)];
}

type GrantChange = {
  readonly rank: Rank;
  readonly tags: Tags;
  readonly readmits?: boolean;
  readonly rootKey?: string | undefined;
};

/** Signs a grant without publishing it. */
function planGrant(
  context: RanksContext,
  peer: PeerId,
  change: GrantChange,
): { signed: Grant; removals: readonly Removal[] } {
  const { admission, clock } = context;
  const { roster } = admission;
  const issuer = issuerOf(context, peer, change.rank, change.rootKey);
  const subject = publicKeyOf(peer);
  const removals = roster.standings.removals.get(bytesKey(subject)) ?? [];
  const before: Grant | undefined = roster.proofOf(subject);
  const isUntrusted =
    roster.isUntrusted(peer) || hasUntrustedTag(admission.waiting.get(peer)?.tags ?? {});
  if (isUntrusted && change.rank > ranks.member) {
    throw new CoterieError("REFUSED", `${nameOf(context, peer)} is untrusted, which is permanent`, {
      hint: "to trust that machine, remove it, and let it join as a new member with an ordinary ticket",
    });
  }
  const signed = signGrant(issuer, {
    subject,
    rank: change.rank,
    tags: grantedTags(change.tags, isUntrusted),
    // later than the last one, also if that was signed with a clock that is ahead
    signedAtMs: Math.max(clock.wallMs(), (before?.signedAtMs ?? 0) + 1),
    overrides:
      change.readmits === true
        ? removals.slice(-limits.grantOverridesMax).map(({ hash }) => hash)
        : [],
  });
  return { signed, removals };
}

/** Reissues a rank or tags, and reverts removals where this node can. */
async function grant(
  context: RanksContext,
  peer: PeerId,
  change: GrantChange,
): Promise<RankChange> {
  const { admission } = context;
  const { roster } = admission;
  const { signed, removals } = planGrant(context, peer, change);
  const { readmits = false } = change;
  const isMember = roster.with([signed]).byKey.get(bytesKey(signed.subject))?.kind === "member";
  // Two owners may both have to readmit. A refused promotion is not published: it would count after the readmission.
  const isDemoted = roster.hasRank(peer, ranks.admin) && change.rank === ranks.member;
  if (isDemoted) await context.node.scopes.adoptFrom(peer);
  if (isMember || readmits) await admission.publish([signed]);
  if (isMember) return describe(context, peer);
  const names = removals.map(({ issuer: by, issuerRank }) =>
    issuerRank === ranks.root ? "the root key" : nameOf(context, peerIdOf(by)),
  );
  const by = [...new Set(names)].toSorted().join(", ");
  const word = memberArgument(context.members.label(peer), peer);
  throw new CoterieError("REFUSED", `${nameOf(context, peer)} was removed by ${by}`, {
    hint: readmits
      ? `each of them has to readmit it, or a higher rank; with the root key: coterie members readmit ${word} --root-key`
      : `run: coterie members readmit ${word}`,
  });
}

function describe(context: RanksContext, peer: PeerId): RankChange {
  const standing = context.admission.roster.standingOf(peer);
  return {
    peerId: peer,
    name: context.members.name(peer) ?? "",
    rank: standing?.kind === "member" ? rankName(standing.rank) : null,
    ...(context.admission.roster.isUntrusted(peer) && { untrusted: true }),
    tags: context.admission.roster.tagsOf(peer),
    admitted: [],
    waiting: [],
    removed: [],
    offline: offlineMembers(context),
    wasAdmin: false,
    written: [],
  };
}

function nameOf({ members }: RanksContext, peer: PeerId): string {
  return members.name(peer) === undefined ? peer : members.label(peer);
}

export function promoteMember(context: RanksContext, member: string): Promise<RankChange> {
  const peer = findPeer(context, member);
  const kept = context.node.scopes.policies.all().find((each) => each.keepers().includes(peer));
  // An admin could give itself access. `planGrant` refuses an untrusted member, for which `keeper rm` would not help.
  if (kept && !context.admission.roster.isUntrusted(peer))
    throw keeperAccessRefusal(context, kept, peer);
  return grant(context, peer, { rank: ranks.admin, tags: context.admission.roster.tagsOf(peer) });
}

export function tagMember(
  context: RanksContext,
  { member, tags }: Static<typeof TagRequest>,
): Promise<RankChange> {
  const peer = findPeer(context, member);
  return grant(context, peer, retagged(context, peer, tags));
}

function retagged(context: RanksContext, peer: PeerId, tags: readonly string[]): GrantChange {
  const standing = context.admission.roster.standingOf(peer);
  const rank = standing?.kind === "member" ? standing.rank : ranks.member;
  return { rank, tags: parseTags(tags) };
}

/** New tags if there are any, or else a removal. Throws as the change itself would. */
function planChange(context: RanksContext, request: Static<typeof LossesRequest>): AccessChange {
  if (request.tags === undefined) return planRemoval(context, request);
  const peer = findPeer(context, request.member);
  return { statements: [planGrant(context, peer, retagged(context, peer, request.tags)).signed] };
}

export async function readmitMember(
  context: RanksContext,
  { member, rootKey }: Static<typeof ReadmitRequest>,
): Promise<RankChange> {
  const peer = findPeer(context, member, "others");
  const { roster, waiting } = context.admission;
  if (peer === context.identity.peer) {
    throw new CoterieError("REFUSED", "a node cannot readmit itself", {
      hint: "run it on the machine of an admin or owner",
    });
  }
  if (roster.isMember(peer)) {
    throw new CoterieError("CONFLICT", `${nameOf(context, peer)} is already a member`);
  }
  const { tags = {} } = roster.proofOf(publicKeyOf(peer)) ?? waiting.get(peer) ?? {};
  return grant(context, peer, { rank: ranks.member, tags, readmits: true, rootKey });
}

export function rankRoutes(context: RanksContext & LossContext) {
  const response = { as: "json", schema: RankChange } as const;
  /** The roster shows a change only once it is committed, so the next one checks its `ifMatch` after that. */
  const changes = new Semaphore(1);
  const changeAccess = async (
    request: Static<typeof LossesRequest>,
    ifMatch: string | undefined,
    change: () => Promise<RankChange>,
  ): Promise<Reply> => {
    const losses = await accessLosses(context, planChange(context, request));
    const changed = await changes.run(() => {
      const peer = findPeer(context, request.member);
      requireMatch(nameOf(context, peer), ifMatch, () => memberEtag(describe(context, peer)));
      return change();
    });
    return jsonReply({ ...changed, losses });
  };
  return [
    defineRoute("POST /v1/members/remove", {
      summary: "Remove a member from the network",
      query: MatchQuery,
      body: { as: "json", schema: RemoveRequest },
      response,
      handle: ({ query, body: { value } }) =>
        changeAccess(value, query.ifMatch, async () => {
          const mentions = mentionsOf(context, findPeer(context, value.member));
          return { ...(await removeMember(context, value)), mentions };
        }),
    }),
    defineRoute("POST /v1/members/losses", {
      summary: "List what would be lost by removing a member, or with `tags` by replacing its tags",
      body: { as: "json", schema: LossesRequest },
      response: { as: "json", schema: Losses },
      handle: async ({ body }) =>
        jsonReply({
          losses: await accessLosses(context, planChange(context, body.value), { isPreview: true }),
        }),
    }),
    defineRoute("POST /v1/members/promote", {
      summary: "Make a member an admin",
      body: { as: "json", schema: MemberRequest },
      response,
      handle: async ({ body }) =>
        jsonReply(await changes.run(() => promoteMember(context, body.value.member))),
    }),
    defineRoute("POST /v1/members/tag", {
      summary: "Replace the tags of a member, on which access rules rely",
      query: MatchQuery,
      body: { as: "json", schema: TagRequest },
      response,
      handle: ({ query, body: { value } }) =>
        changeAccess(value, query.ifMatch, () => tagMember(context, value)),
    }),
    defineRoute("POST /v1/members/readmit", {
      summary: "Readmit a member that was removed, or whose grant became void",
      body: { as: "json", schema: ReadmitRequest },
      response,
      handle: async ({ body }) =>
        jsonReply(await changes.run(() => readmitMember(context, body.value))),
    }),
  ];
}
