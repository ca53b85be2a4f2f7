/** Shows the gossip mesh: the connected peers to which this node relays messages. */
import { type Static, Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import type { FeatureContext } from "../../framework/feature.ts";

const GossipPeer = Type.Object(
  {
    peerId: Type.String(),
    name: Type.Union([Type.String(), Type.Null()]),
    inMesh: Type.Boolean({ description: "true if it is in the mesh of `state`, which has writes" }),
    meshes: Type.Array(Type.String(), {
      description: "the topics in whose mesh it is, of `state`, `members` and `events`",
    }),
    rttMs: Type.Union([Type.Number(), Type.Null()]),
  },
  { title: "GossipPeer" },
);
export type GossipPeer = Static<typeof GossipPeer>;
const GossipMesh = Type.Object({ peers: Type.Array(GossipPeer) }, { title: "GossipMesh" });

export function gossipRoutes({ members, net }: FeatureContext) {
  return [
    defineRoute("GET /v1/gossip", {
      summary: "List the connected peers, and the gossip meshes that each is in",
      response: { as: "json", schema: GossipMesh },
      handle: () => {
        const topics = net.pubsub.topics().map(({ topic }) => ({
          // The rest of a topic is the network's id.
          name: topic.slice(topic.lastIndexOf("/") + 1),
          mesh: net.pubsub.meshPeers(topic),
        }));
        const peers = net.peers().map(({ peerId, rttMs }) => {
          const meshes = topics.filter(({ mesh }) => mesh.includes(peerId)).map(({ name }) => name);
          const name = members.name(peerId) ?? null;
          return { peerId, name, inMesh: meshes.includes("state"), meshes, rttMs };
        });
        return jsonReply({ peers });
      },
    }),
  ];
}
