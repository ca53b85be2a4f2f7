/**
 * Lets a node ask a neighbour to graft it. gossipsub refuses grafts when a mesh is full and for a minute after a
 * prune, so nothing would be relayed to the ninth member that has only a server as its neighbour.
 *
 * The request is a subscription to `graft:TOPIC`. Releases up to 0.3 ignore that, whereas they penalize a repeated GRAFT.
 */
import type { PeerId } from "../../../core/ports.ts";
import type { GossipRouter } from "../gossipsub.ts";

const requestPrefix = "graft:";

export function requestGraft(router: GossipRouter, peer: PeerId, topic: string): void {
  router.sendSubscriptions(peer, [requestPrefix + topic], true);
}

export function serveGraftRequests(router: GossipRouter): void {
  const { Dhi } = router.opts;
  /** Each connected peer that has asked gets an extra place in the meshes, so that it displaces nobody. */
  const dependants = new Set<PeerId>();
  router.addEventListener("subscription-change", ({ detail }) => {
    const peer = detail.peerId.toString();
    for (const { topic } of detail.subscriptions) {
      if (!topic.startsWith(requestPrefix)) continue;
      if (graft(router, peer, topic.slice(requestPrefix.length))) dependants.add(peer);
      router.opts.Dhi = Dhi + dependants.size;
    }
  });
  const removePeer = router.removePeer.bind(router);
  router.removePeer = (peer) => {
    removePeer(peer);
    dependants.delete(peer.toString());
    router.opts.Dhi = Dhi + dependants.size;
  };
  // A peer that grafts during a backoff answers a request, or has restarted and cannot know of the backoff.
  const handleGraft = router.handleGraft.bind(router);
  router.handleGraft = (peer, grafts) => {
    for (const { topicID = "" } of grafts) router.backoff.get(topicID)?.delete(peer);
    return handleGraft(peer, grafts);
  };
}

/** Returns whether the peer is now in the mesh. */
function graft(router: GossipRouter, peer: PeerId, topic: string): boolean {
  if (!router.mesh.has(topic) || !router.peers.has(peer) || router.getScore(peer) < 0) return false;
  router.addToMesh(peer, topic);
  router.sendGraft(peer, [topic]);
  return true;
}
