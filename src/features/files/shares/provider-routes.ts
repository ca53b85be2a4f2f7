/** Shows a search of the DHT for the providers of a share or CID. */
import { type Static, Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import type { PeerId } from "../../../core/ports.ts";
import { dhtKeyOf } from "../../../net/kademlia/peer-lookup.ts";
import { distanceBits } from "../../../net/kademlia/routing-table.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import type { Shares } from "./shares.ts";

const named = { peerId: Type.String(), name: Type.Union([Type.String(), Type.Null()]) };
type Named = Pick<Static<typeof Provider>, "peerId" | "name">;
const distance = Type.Integer({ description: "length in bits of its XOR distance to the root" });

const ProviderStep = Type.Object(
  {
    ...named,
    route: Type.Enum(["lookup", "closest"], {
      description: "closest: asked directly, as one of the members closest to the root",
    }),
    hop: Type.Integer({
      description: "0 for this node's records; one more than that of `namedBy`",
    }),
    namedBy: Type.Union([Type.Object(named), Type.Null()], {
      description: "the peer whose answer led to it; null up to hop 1",
    }),
    distanceBits: distance,
    providers: Type.Union([Type.Array(Type.Object(named)), Type.Null()], {
      description: "null if this peer did not answer",
    }),
    otherPeers: Type.Integer({ description: "how many other peers its answer named" }),
    tookMs: Type.Number(),
  },
  { title: "ProviderStep" },
);

const Provider = Type.Object(
  {
    ...named,
    inDht: Type.Boolean({
      description: "true if an answer named it; it may have no copy any more",
    }),
    isHolder: Type.Boolean({ description: "true if it has reported a copy by gossip" }),
  },
  { title: "Provider" },
);

const ProviderLookup = Type.Object(
  {
    root: Type.String(),
    distanceBits: Type.Integer({ description: "as in a step, for this node" }),
    steps: Type.Array(ProviderStep, { description: "in the order of their answers" }),
    providers: Type.Array(Provider),
    tookMs: Type.Number(),
  },
  { title: "ProviderLookup" },
);

export function providerRoutes({ clock, members, net }: FeatureContext, shares: () => Shares) {
  const withName = (peerId: PeerId): Named => ({ peerId, name: members.name(peerId) ?? null });
  return [
    defineRoute("GET /v1/files/{what}/providers", {
      summary: "Ask the DHT who provides a share or CID, and list the peers that were asked",
      response: { as: "json", schema: ProviderLookup },
      handle: async ({ params: { what }, signal }) => {
        const root = shares().resolve(what);
        const hash = root.multihash.bytes;
        const distanceOf = (peer: PeerId): number => distanceBits(dhtKeyOf(peer), hash);
        const startedMs = clock.monotonicMs();
        const steps = await net.traceProviders(hash, signal);
        const found = steps.flatMap(({ providers }) => providers ?? []);
        const holders = shares().holdersOf(root);
        return jsonReply({
          root: root.toString(),
          distanceBits: distanceOf(net.self),
          steps: steps.map(({ asked, namedBy, providers, ...step }) => ({
            ...withName(asked),
            ...step,
            namedBy: namedBy === null ? null : withName(namedBy),
            distanceBits: distanceOf(asked),
            providers: providers && providers.map(withName),
          })),
          providers: [...new Set([...found, ...holders])].map((peer) => ({
            ...withName(peer),
            inDht: found.includes(peer),
            isHolder: holders.includes(peer),
          })),
          tookMs: clock.monotonicMs() - startedMs,
        });
      },
    }),
  ];
}
