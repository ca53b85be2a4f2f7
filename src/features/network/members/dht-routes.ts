/** Shows the DHT: this node's routing table, and a search for a member's addresses. */
import { type Static, Type } from "typebox";
import { memberArgument } from "../../../cli/member-argument.ts";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { PeerId } from "../../../core/ports.ts";
import { dhtKeyOf } from "../../../net/kademlia/peer-lookup.ts";
import { distanceBits } from "../../../net/kademlia/routing-table.ts";
import type { SearchStep } from "../../../net/types.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { findPeer } from "./ranks.ts";
import { MemberRequest } from "./routes.ts";

const named = { peerId: Type.String(), name: Type.Union([Type.String(), Type.Null()]) };

const distance = (between: string) =>
  Type.Integer({ description: `length in bits of the XOR distance ${between}` });

const DhtPeer = Type.Object(
  {
    ...named,
    bucket: Type.Integer({ description: "leading bits that its key shares with this node's" }),
    distanceBits: distance("from this node"),
    connected: Type.Boolean(),
    addresses: Type.Array(Type.String()),
  },
  { title: "DhtPeer" },
);
export type DhtPeer = Static<typeof DhtPeer>;
const DhtTable = Type.Object({ peers: Type.Array(DhtPeer) }, { title: "DhtTable" });

const LookupStep = Type.Object(
  {
    ...named,
    addresses: Type.Union([Type.Array(Type.String()), Type.Null()], {
      description: "of the member that is sought; null if this peer did not answer",
    }),
    hop: Type.Integer({ description: "1, or one more than the hop of `namedBy`" }),
    namedBy: Type.Union([Type.Object(named), Type.Null()], {
      description: "the first peer whose answer named it; null at hop 1",
    }),
    distanceBits: distance("to what is sought"),
    otherPeers: Type.Integer({ description: "how many other peers its answer named" }),
    tookMs: Type.Number(),
  },
  { title: "LookupStep" },
);
export type LookupStep = Static<typeof LookupStep>;

const Lookup = Type.Object(
  {
    ...named,
    distanceBits: distance("from this node"),
    steps: Type.Array(LookupStep, { description: "the peers that were asked" }),
    rateLimited: Type.Boolean({ description: "true if a rate limit ended the search" }),
    addresses: Type.Array(Type.String(), { description: "from the answers, or known before" }),
    connected: Type.Boolean({ description: "true if it answered a ping afterwards" }),
    wasConnected: Type.Boolean({ description: "before the search" }),
    tookMs: Type.Number(),
  },
  { title: "Lookup" },
);
export type Lookup = Static<typeof Lookup>;

export function dhtRoutes(context: FeatureContext) {
  const { admission, clock, members, net } = context;
  const withName = (peerId: PeerId): Pick<DhtPeer, "peerId" | "name"> => ({
    peerId,
    name: members.name(peerId) ?? null,
  });
  const between = (a: PeerId, b: PeerId): number => distanceBits(dhtKeyOf(a), dhtKeyOf(b));
  const isConnected = (peer: PeerId): boolean => net.connected().includes(peer);
  const isRemoved = (peer: PeerId): boolean =>
    admission.roster.standingOf(peer)?.kind === "removed";
  return [
    defineRoute("GET /v1/dht", {
      summary: "List the peers in this node's routing table",
      response: { as: "json", schema: DhtTable },
      handle: async () => {
        // Kademlia evicts a peer only when its bucket is full.
        const entries = (await net.dhtEntries()).filter(({ peer }) => !isRemoved(peer));
        const peers = entries.map(({ peer, bucket, addresses }) => {
          const entry = { bucket, connected: isConnected(peer), addresses: [...addresses] };
          return { ...withName(peer), ...entry, distanceBits: between(net.self, peer) };
        });
        return jsonReply({ peers });
      },
    }),
    defineRoute("POST /v1/dht/find", {
      summary: "Ask the DHT for a member's addresses, and connect to it",
      body: { as: "json", schema: MemberRequest },
      response: { as: "json", schema: Lookup },
      handle: async ({ body, signal }) => {
        const peer = findPeer(context, body.value.member);
        if (peer === net.self) throw new CoterieError("BAD_REQUEST", "that member is this node");
        if (isRemoved(peer)) {
          throw new CoterieError("NOT_FOUND", "that member was removed from the network", {
            hint: `to let it back in, run: coterie members readmit ${memberArgument(members.label(peer), peer)}`,
          });
        }
        const startedMs = clock.monotonicMs();
        const wasConnected = isConnected(peer);
        const steps: LookupStep[] = [];
        let rateLimited = false;
        const addresses = await net.lookUp(peer, {
          onStep: ({ asked, addresses: found, namedBy, ...step }: SearchStep) =>
            void steps.push({
              ...withName(asked),
              addresses: found && [...found],
              ...step,
              namedBy: namedBy === null ? null : withName(namedBy),
              distanceBits: between(asked, peer),
            }),
          onLimit: () => void (rateLimited = true),
        });
        const tookMs = clock.monotonicMs() - startedMs;
        // A connection stays open for a while after its peer has frozen.
        const connected =
          isConnected(peer) &&
          (await net.ping(peer, signal).then(
            () => true,
            () => false,
          ));
        const search = {
          steps,
          rateLimited,
          addresses,
          tookMs,
          distanceBits: between(net.self, peer),
        };
        return jsonReply({ ...withName(peer), ...search, connected, wasConnected });
      },
    }),
  ];
}
