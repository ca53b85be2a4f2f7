import { type Static, Type } from "typebox";
import { eventStream, jsonReply } from "../../../api/reply.ts";
import { memberEtag } from "./tags.ts";
import { Etag } from "../../../api/precondition.ts";
import { defineRoute } from "../../../api/route.ts";
import { Ok, RankName } from "../../../api/schema.ts";
import { asWebAddress, webAddressProblem } from "../../../config/web-address.ts";
import { CoterieError } from "../../../core/errors.ts";
import { isPeerId } from "../../../core/ids.ts";
import { limits } from "../../../core/limits.ts";
import type { PeerId } from "../../../core/ports.ts";
import type { ConnectedPeer } from "../../../net/types.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { conditionForms, matchesPattern, tagFilter } from "./filter.ts";
import { forgetMember, listMemberNames, listMembers, watchMembers } from "./members.ts";
import { pingAt, withMemberNames } from "./ping-at.ts";
import { findPeer } from "./ranks.ts";

const RttMs = Type.Union([Type.Number(), Type.Null()], {
  description: "round-trip time of the last ping; null when there was none",
});

export const Identity = Type.Object(
  {
    peerId: Type.String(),
    name: Type.String(),
    network: Type.Object({ id: Type.String(), name: Type.String() }),
    writer: Type.String({ description: "id under which this node signs its writes, hex" }),
    addresses: Type.Array(Type.String()),
  },
  { title: "Identity" },
);
export type Identity = Static<typeof Identity>;

export const Relay = Type.Object(
  { peerId: Type.String(), name: Type.Union([Type.String(), Type.Null()]) },
  { title: "Relay" },
);

const Path = Type.Union(
  [Type.Literal("direct"), Type.Literal("punched"), Type.Literal("relayed")],
  { description: "punched: direct, through the routers of both sides" },
);

export const Peer = Type.Object(
  {
    peerId: Type.String(),
    name: Type.Union([Type.String(), Type.Null()]),
    address: Type.String(),
    direction: Type.Union([Type.Literal("inbound"), Type.Literal("outbound")]),
    path: Path,
    relay: Type.Union([Relay, Type.Null()], {
      description: "the member that relays the connection",
    }),
    transport: Type.Optional(
      Type.String({ description: "websocket or public-dht; absent for TCP and relays" }),
    ),
    proxy: Type.Optional(Type.String({ description: "the proxy that this node dialled through" })),
    connectedMs: Type.Number({ minimum: 0 }),
    rttMs: RttMs,
    bytesIn: Type.Number({ minimum: 0, description: "over the connections that are open now" }),
    bytesOut: Type.Number({ minimum: 0 }),
    outOfSyncForMs: Type.Optional(
      Type.Number({ description: "0 if its state is in sync; absent until they were compared" }),
    ),
  },
  { title: "Peer" },
);
export type Peer = Static<typeof Peer>;
export const Peers = Type.Object({ peers: Type.Array(Peer) }, { title: "Peers" });
export type Peers = Static<typeof Peers>;

const FailedPath = Type.Object(
  {
    path: Path,
    address: Type.Union([Type.String(), Type.Null()], { description: "null for hole punching" }),
    relay: Type.Union([Relay, Type.Null()]),
    reason: Type.String(),
    hint: Type.Optional(Type.String()),
    ageMs: Type.Optional(Type.Number({ description: "the time since the attempt failed" })),
  },
  { title: "FailedPath" },
);
export type FailedPath = Static<typeof FailedPath>;
const FailedPaths = Type.Object({ failedPaths: Type.Array(FailedPath) }, { title: "FailedPaths" });

const MemberStatus = Type.Union([
  Type.Literal("alive"),
  Type.Literal("suspect"),
  Type.Literal("failed"),
  Type.Literal("offline"),
]);

export const Member = Type.Object(
  {
    peerId: Type.String(),
    name: Type.String(),
    version: Type.String({ description: "Coterie version, as reported by the member" }),
    protocol: Type.Union([Type.String(), Type.Null()], {
      description:
        "version of the sync protocol, without which members exchange no state; null if it has not been connected to this node",
    }),
    status: MemberStatus,
    offlineSince: Type.Union([Type.Number(), Type.Null()], {
      description:
        "Unix ms when it announced that it stops, or that its machine is about to sleep; null unless it is offline",
    }),
    tags: Type.Record(Type.String(), Type.String(), {
      description: "granted by an admin; access rules rely on them",
    }),
    labels: Type.Record(Type.String(), Type.String(), {
      description: "set by the member itself; values may contain any characters",
    }),
    addresses: Type.Optional(
      Type.Array(Type.String(), { description: "multiaddrs, as reported by the member" }),
    ),
    lastHeardAt: Type.Union([Type.Number(), Type.Null()], {
      description:
        "Unix ms when this node or a neighbour last received anything from it; null if never",
    }),
    connected: Type.Boolean(),
    rttMs: RttMs,
    self: Type.Boolean(),
    rank: Type.Union([RankName, Type.Null()], {
      description: "null: its grant became void, and an admin can readmit it",
    }),
    untrusted: Type.Optional(
      Type.Boolean({ description: "true if it was invited as untrusted; otherwise absent" }),
    ),
    fork: Type.Union([Type.Literal("forked"), Type.Literal("equivocator"), Type.Null()], {
      description:
        "forked: its data directory was copied or restored, and it has since retired that writer id; " +
        "equivocator: it signed two conflicting batches and has not retired the writer id",
    }),
    gone: Type.Optional(
      Type.Boolean({
        description:
          "only in a watch: it was removed or hidden, or no longer matches the filter; status is then always offline",
      }),
    ),
    etag: Etag,
  },
  { title: "Member" },
);
export type Member = Static<typeof Member>;
export const Members = Type.Object({ members: Type.Array(Member) }, { title: "Members" });
export type Members = Static<typeof Members>;

const MemberNames = Type.Object(
  {
    members: Type.Array(
      Type.Object({ peerId: Type.String(), name: Type.String(), removed: Type.Boolean() }),
    ),
  },
  { title: "MemberNames" },
);
export type MemberNames = Static<typeof MemberNames>;

/** A member must match all given conditions. */
export const MembersQuery = Type.Object({
  name: Type.Optional(
    Type.String({ maxLength: 256, description: "a peer id, or a name in which * is any text" }),
  ),
  status: Type.Optional(MemberStatus),
  tag: Type.Optional(
    Type.Array(Type.String({ description: conditionForms }), {
      maxItems: limits.tagsMax,
      description: "may be repeated; a member must have all of these tags",
    }),
  ),
  label: Type.Optional(
    Type.Array(Type.String({ description: conditionForms }), {
      maxItems: limits.tagsMax,
      description: "the same for labels",
    }),
  ),
});
export type MembersQuery = Static<typeof MembersQuery>;

const ForgetRequest = Type.Object(
  { member: Type.String({ minLength: 1, maxLength: 256, description: "peer id or name" }) },
  { title: "ForgetRequest", additionalProperties: false },
);

export const MemberRequest = Type.Object(
  { member: Type.String({ minLength: 1, maxLength: 256, description: "peer id or name" }) },
  { title: "MemberRequest", additionalProperties: false },
);

const PingRequest = Type.Object(
  {
    ...MemberRequest.properties,
    address: Type.Optional(
      Type.String({
        maxLength: 1_024,
        description: "where to dial it first: HOST, HOST:PORT, a WebSocket URL or a multiaddr",
      }),
    ),
  },
  { title: "PingRequest", additionalProperties: false },
);

const DialRequest = Type.Object(
  { addresses: Type.Array(Type.String(), { minItems: 1, maxItems: 64 }) },
  { title: "DialRequest", additionalProperties: false },
);

export function memberRoutes(context: FeatureContext) {
  const { net, members, network } = context;
  const networkId = network.id.toHex();
  const nameOf = (peer: PeerId): string | null => members.name(peer) ?? null;
  const syncOf = (peer: PeerId): Pick<Peer, "outOfSyncForMs"> => {
    const outOfSyncForMs = context.node.sync.outOfSyncForMs(peer);
    return outOfSyncForMs === undefined ? {} : { outOfSyncForMs };
  };
  const namedRelay = (relay: PeerId | null): Peer["relay"] =>
    relay === null ? null : { peerId: relay, name: nameOf(relay) };
  const withNames = ({ relay, ...peer }: ConnectedPeer): Peer => ({
    ...peer,
    ...syncOf(peer.peerId),
    name: nameOf(peer.peerId),
    relay: namedRelay(relay),
  });
  return [
    defineRoute("GET /v1/id", {
      summary: "Get the identity and addresses of this node",
      response: { as: "json", schema: Identity },
      handle: () =>
        jsonReply({
          peerId: net.self,
          name: context.config().node.name,
          network: { id: networkId, name: network.name },
          writer: context.state.author.writer.toHex(),
          addresses: net.addresses(),
        }),
    }),
    defineRoute("GET /v1/peers", {
      summary: "List the peers that this node is connected to",
      response: { as: "json", schema: Peers },
      handle: () => jsonReply({ peers: net.peers().map(withNames) }),
    }),
    defineRoute("POST /v1/ping", {
      summary: "Measure the round-trip time to a member, after connecting to it if necessary",
      body: { as: "json", schema: PingRequest },
      response: { as: "json", schema: Peer },
      handle: async ({ body, signal }) => {
        const { address, member } = body.value;
        // A machine that is joining is unknown here until it connects, which it cannot do if this node is behind NAT.
        const peer = address !== undefined && isPeerId(member) ? member : findPeer(context, member);
        if (peer === net.self) throw new CoterieError("BAD_REQUEST", "a node cannot ping itself");
        const rttMs = await (address === undefined
          ? net.ping(peer, signal)
          : pingAt(context, peer, address, signal));
        const connected = net.peers().find(({ peerId }) => peerId === peer);
        if (connected !== undefined) return jsonReply({ ...withNames(connected), rttMs });
        throw new CoterieError("UNREACHABLE", "the connection was lost");
      },
    }),
    defineRoute("GET /v1/failed-paths", {
      summary:
        "List the paths that failed in the latest attempt to reach a member, or to reach it directly",
      query: Type.Object(MemberRequest.properties),
      response: { as: "json", schema: FailedPaths },
      handle: ({ query }) => {
        const failed = net.failedPaths(findPeer(context, query.member));
        return jsonReply({
          failedPaths: failed.map((each) => ({
            ...each,
            relay: namedRelay(each.relay),
            reason: withMemberNames(context, each.reason),
          })),
        });
      },
    }),
    defineRoute("POST /v1/dial", {
      summary: "Connect to a peer at one of these multiaddrs or WebSocket URLs",
      body: { as: "json", schema: DialRequest },
      response: { as: "json", schema: Ok },
      handle: async ({ body, signal }) => {
        const addresses = body.value.addresses.map(asWebAddress);
        const usable = addresses.filter((address) => webAddressProblem(address) === undefined);
        const [problem = ""] = addresses.map(webAddressProblem);
        if (usable.length === 0) throw new CoterieError("BAD_REQUEST", problem);
        await net.dial(usable, signal);
        return jsonReply({ ok: true });
      },
    }),
    defineRoute("GET /v1/members", {
      summary: "List the members of the network as this node sees them",
      query: MembersQuery,
      response: { as: "json", schema: Members },
      handle: ({ query }) => {
        const found = listMembers(context).filter(memberFilter(query));
        return jsonReply({ members: found.map(withEtag) });
      },
    }),
    defineRoute("GET /v1/members/names", {
      summary: "List the names of all members, including removed and hidden ones",
      response: { as: "json", schema: MemberNames },
      handle: () => jsonReply(listMemberNames(context)),
    }),
    defineRoute("GET /v1/members/watch", {
      summary: "Stream all members, then each one that changes or is no longer listed",
      query: MembersQuery,
      response: { as: "events", schema: Member },
      handle: ({ query, signal }) => {
        const changes = watchMembers(context, signal, memberFilter(query));
        return eventStream(changes, (member) => ({ data: JSON.stringify(withEtag(member)) }));
      },
    }),
    defineRoute("POST /v1/members/forget", {
      summary: "Hide a failed or offline member on this node until it is alive again",
      body: { as: "json", schema: ForgetRequest },
      response: { as: "json", schema: Member },
      handle: ({ body }) => jsonReply(forgetMember(context, body.value.member)),
    }),
  ];
}

type MemberFilter = (member: Member) => boolean;

/** Throws `BAD_REQUEST` for a malformed tag or label. */
/** @internal */
export function memberFilter({ name, status, tag = [], label = [] }: MembersQuery): MemberFilter {
  const [hasTags, hasLabels] = [tagFilter(tag), tagFilter(label)];
  return (member) =>
    (name === undefined || name === member.peerId || matchesPattern(member.name, name)) &&
    (status === undefined || member.status === status) &&
    hasTags(member.tags) &&
    hasLabels(member.labels);
}

function withEtag(member: Member): Member {
  return { ...member, etag: memberEtag(member) };
}
